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
use crate::support::incoming::json;
use crate::support::keys::rotate;

#[test]
fn settings_survive_failover_merge_and_restore() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    let set_size = |node: &_, octets: u64| set(node, json!({ "smtp.message_octets": octets }));
    wait_for("the reports of both regions", || (set_size(&south, 1_000_000)["of_nodes"] == 2).then_some(()));
    wait_for("the backup MX", || (size(&north) == 1_000_000).then_some(()));
    set(&south, json!({ "imap.connections": 700 }));
    north.stop();
    set_size(&south, 2_000_000);
    north.run();
    assert_eq!(size(&north), 2_000_000, "a node that was off follows before it is ready");

    begin_gap(&mut north);
    let gap = json!({
        "smtp.message_octets": 3_000_000, "smtp.recipients": 300, "audit.days": 500,
        "queue.first_retry_seconds": 1000,
    });
    set(&south, gap);
    south.cli(&["config", "unset", "imap.connections"]);
    rotate(&south);
    take_over(&mut south, &mut north);
    assert_eq!(size(&north), 2_000_000);
    set(&north, json!({ "smtp.message_octets": 4_000_000, "queue.longest_retry_seconds": 900 }));
    rejoin(&mut south, &north);
    await_pass(&south);
    wait_for("the status", || (status(&north)["unfinished_merges"] == 1).then_some(()));
    let (_, lines) = report(&north);
    let expected = [
        "setting audit.days: changed, and needs the admin token",
        "setting queue.first_retry_seconds: changed, and does not fit the other settings",
        "setting smtp.message_octets: changed in both regions",
    ];
    assert_eq!(lines, expected);
    let merged = json!({
        "smtp": { "message_octets": 4_000_000, "recipients": 300 }, "queue": { "longest_retry_seconds": 900 },
    });
    assert_eq!(json(&north, &["config", "get", "--toml"]), merged);
    let history = north.cli(&["config", "history", "--limit", "1"]).stdout;
    assert!(history.contains("admin token  (merged from"), "{history}");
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
    assert_eq!(json(&restored, &["config", "get", "--toml"]), merged);
    restored.cli(&["config", "rollback", "3"]);
    assert_eq!(size(&restored), 2_000_000);
}
