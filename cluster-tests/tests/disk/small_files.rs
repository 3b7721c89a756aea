//! A node repairs its small files, at its start and while it runs.

use std::fs;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::TestServer;

use super::metadata_scrub::{findings, flip, start_cluster};
use crate::support::mail;

/// Files that do not change while the test runs.
const LASTING: [&str; 7] = [
    "cluster.key",
    "cluster/node.pem",
    "cluster/authority.pem",
    "groups/mail/identity",
    "groups/config/identity",
    "admin.token",
    "self-signed.pem",
];

fn read(node: &TestServer, name: &str) -> Option<Vec<u8>> {
    fs::read(node.data().join(name)).ok()
}

/// Returns the lasting files that the node has, once each has its spare.
fn spared(node: &TestServer) -> Vec<(&'static str, Vec<u8>)> {
    let found: Vec<_> = LASTING.into_iter().filter_map(|name| Some((name, read(node, name)?))).collect();
    for (name, _) in &found {
        wait_for("a spare", || read(node, &format!("{name}.spare")));
    }
    found
}

#[test]
fn voter_starts_with_damaged_small_files() {
    let bodies = tempfile::tempdir().expect("a folder");
    let mut cluster = start_cluster(&bodies);
    let node = &mut cluster.nodes[1];
    let sound = spared(node);
    node.stop();
    sound.iter().for_each(|(name, _)| flip(&node.data().join(name), 9));
    for name in ["cluster/peers.json", "cluster/node.pem", "groups/mail/identity"] {
        fs::remove_file(node.data().join(name)).expect("removes");
    }
    node.run();
    assert_eq!(spared(node), sound);
    assert!(!node.log().contains("moved aside"), "{}", node.log());
    mail::wait_for_messages(node, "ann", 1);
}

#[test]
fn voter_with_two_damaged_generations_is_rebuilt() {
    let bodies = tempfile::tempdir().expect("a folder");
    let mut cluster = start_cluster(&bodies);
    let node = &mut cluster.nodes[1];
    node.stop();
    for group in ["mail", "config"] {
        flip(&node.data().join("groups").join(group).join("generation"), 5);
    }
    node.run();
    mail::wait_for_messages(node, "ann", 1);
}

#[test]
fn scrub_repairs_or_reports_small_files() {
    let bodies = tempfile::tempdir().expect("a folder");
    let mut cluster = start_cluster(&bodies);
    let node = &mut cluster.nodes[1];
    let sound = spared(node);
    sound.iter().for_each(|(name, _)| flip(&node.data().join(name), 9));
    for name in ["groups/mail/anchor", "groups/mail/log.end"] {
        fs::remove_file(node.data().join(name)).expect("removes");
        wait_for(name, || read(node, name));
    }
    wait_for("the repairs", || (spared(node) == sound).then_some(()));

    let name = "groups/config/identity";
    let path = node.data().join(name);
    let identity = read(node, name).expect("a file");
    // The scrub may repair one of the two in between.
    wait_for("the finding", || {
        for file in [path.clone(), path.with_extension("spare")] {
            fs::write(file, "wrong").expect("writes");
        }
        findings(node).contains(name).then_some(())
    });
    fs::write(&path, identity).expect("writes");
    wait_for("the end of the finding", || (!findings(node).contains(name)).then_some(()));
    node.stop();
    node.run();
    assert!(!node.log().contains("moved aside"), "{}", node.log());
}
