//! The nodes of a cluster share the passwords that they have verified.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Service, TestServer};

use crate::support::mail;

pub(super) fn hashes(node: &TestServer) -> u64 {
    let (_, page) = node.get(Service::Monitoring, "/metrics").expect("the port is open");
    let count = |line: &str| line.strip_prefix("sterna_password_checks_total ")?.parse().ok();
    page.lines().find_map(count).expect("the series")
}

#[test]
fn three_nodes_hash_password_once() {
    for cluster in TestCluster::on_each_engine(&[]) {
        let all_hashes = || cluster.nodes.iter().map(hashes).sum::<u64>();
        let mut accounts = 0;
        // On a busy machine a call may come too late, and cost a further hash.
        wait_for("one hash for logins on all nodes", || {
            accounts += 1;
            let name = format!("user{accounts}");
            cluster.nodes[0].add_account(&name);
            let before = all_hashes();
            for node in &cluster.nodes {
                mail::log_in(node, &name);
            }
            (all_hashes() == before + 1).then_some(())
        });
    }
}
