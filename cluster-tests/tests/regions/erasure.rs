//! Purged mail leaves a Raft node and its standby by its deadline.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::time::Duration;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{TestServer, address};
use sterna_node_cluster::OfflineGroups;
use sterna_node_config::Config;
use sterna_storage_kv::lsm::salvage::files_with;

use super::pair::{Places, await_copies};
use crate::bucket::server::wait_until_packed;
use crate::support::incoming::json;
use crate::support::mail;

const ERASED: &str = "words to be erased";
const KEPT: &str = "words to be kept";

/// Lets days pass for the only voter, and waits until both nodes have rewritten the files of their mail group.
fn pass_days(voter: &mut TestServer, standby: &TestServer, days: u64) {
    let rewrites = |node: &TestServer| {
        node.log()
            .lines()
            .filter(|line| line.contains("metadata rewritten") && line.contains("/mail"))
            .count()
    };
    voter.stop();
    let before = [rewrites(voter), rewrites(standby)];
    let config = Config::load(&voter.configuration()).expect("a valid configuration");
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let groups = OfflineGroups::open(&config).await.expect("the only voter");
        for database in [groups.mail_database(), groups.config_database()] {
            database.advance_clock(Duration::from_hours(24 * days)).await.expect("committed");
        }
        groups.close().await;
    });
    voter.run();
    wait_for("both rewrites", || {
        (rewrites(voter) > before[0] && rewrites(standby) > before[1]).then_some(())
    });
}

#[test]
fn purged_mail_leaves_standby_after_sixty_days() {
    let places = Places::new();
    let (mut south, [north]) = Places::start_nodes(|region| {
        let mut options = places.options(region);
        // A file of the log is deleted only after a scan of its values.
        options.environment.push(("STERNA_TEST_LIMITS", "value_scan_seconds=1"));
        options
    });
    let segments = |region: &str| -> BTreeSet<OsString> {
        let files = fs::read_dir(places.path(region).join("segments")).into_iter().flatten();
        files.map(|file| file.expect("a file").file_name()).collect()
    };
    let has = |node: &TestServer, text: &str| Some(!files_with(&node.data(), text).ok()?.is_empty());
    south.shorten_intervals("garbage_collection=1,mailbox_tasks=1,purges=1,cleanup=1,expiry=1");
    south.stop();
    south.run();
    let store = |account: &str, subject: &str| {
        mail::deliver(&south, account, subject);
        mail::wait_for_empty_queue(&south);
        wait_until_packed(&south);
        await_copies(&north);
        segments("north")
    };
    let erased = store("ann", ERASED);
    assert!(!erased.is_empty() && store("bob", KEPT).len() > erased.len());
    wait_for("the subject on the standby", || has(&north, ERASED).filter(|has| *has));
    for command in ["delete", "purge"] {
        south.cli(&["account", command, &address("ann"), "--yes"]);
    }
    wait_for("the purge", || (json(&south, &["bodies", "verify"])["bodies"] == 1).then_some(()));

    for days in [16, 16] {
        pass_days(&mut south, &north, days);
    }
    wait_for("the end of the trace", || {
        let trace = run(&mut south.command(&["trace", "--recipient", &address("bob")]));
        (!trace.stdout.contains(KEPT)).then_some(())
    });
    for days in [14, 14] {
        pass_days(&mut south, &north, days);
    }
    for (node, region) in [(&south, "south"), (&north, "north")] {
        wait_for(&format!("the bodies to leave {region}"), || {
            segments(region).is_disjoint(&erased).then_some(())
        });
        wait_for(&format!("the subject to leave {region}"), || has(node, ERASED).filter(|has| !has));
        assert!(!segments(region).is_empty());
    }
    assert!(mail::messages(&south, "bob")[0].contains(KEPT));
}
