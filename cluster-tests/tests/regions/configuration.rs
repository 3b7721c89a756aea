//! The cluster's settings in a backup region, and after a takeover, a merge, a rotation and a restore.

use std::fs;

use serde_json::json;
use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::host::wait_for;

use super::backup_mx::status;
use super::merge_directory::{await_pass, begin_gap, report, take_over};
use super::pair::Places;
use super::promotion::rejoin;
use crate::cluster::configuration::{set, size};
use crate::support::keys::rotate;

#[test]
fn settings_survive_failover_merge_and_restore() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    let set_size = |node: &_, octets: u64| set(node, json!({ "smtp.message_octets": octets }));
    wait_for("the reports of both regions", || (set_size(&south, 1_000_000)["of_nodes"] == 2).then_some(()));
    wait_for("the backup MX", || (size(&north) == 1_000_000).then_some(()));
    north.stop();
    set_size(&south, 2_000_000);
    north.run();
    assert_eq!(size(&north), 2_000_000, "a node that was off follows before it is ready");

    begin_gap(&mut north);
    set_size(&south, 3_000_000);
    take_over(&mut south, &mut north);
    assert_eq!(size(&north), 2_000_000);
    set_size(&north, 4_000_000);
    rejoin(&mut south, &north);
    await_pass(&south);
    wait_for("the status", || (status(&north)["unfinished_merges"] == 1).then_some(()));
    let (_, lines) = report(&north);
    assert!(lines.iter().any(|line| line.contains("revision 3 of the configuration")), "{lines:?}");
    assert_eq!([size(&south), size(&north)], [4_000_000; 2]);

    rotate(&north);
    north.cli(&["backup", "run"]);
    let key = places.path("cluster.key");
    fs::copy(north.data().join("cluster.key"), &key).expect("copied");
    drop((south, north));
    let mut restored = node(&places.options("north"));
    restored.cli(&["backup", "restore", "--all", "--cluster-key", key.to_str().expect("a path")]);
    restored.run();
    assert_eq!(size(&restored), 4_000_000);
    restored.cli(&["config", "rollback"]);
    assert_eq!(size(&restored), 2_000_000);
}
