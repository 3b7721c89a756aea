//! Rotations of the cluster key with a backup region: held mail, promotion, and the later merge.

use serde_json::json;
use sterna_cluster_tests::cluster::{node_behind, refused};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::server::TestServer;

use super::backup_mx::{found, held, in_region, join};
use crate::support::keys::{deliver_long, key, rotate, wait_for_subjects};

fn cut(network: &Network, primary: &TestServer, backup: &TestServer) {
    network.set_process(0, primary.pid());
    network.set_process(1, backup.pid());
    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| network.trouble(from, to, LinkFault::Cut));
}

#[test]
fn held_mail_survives_rotations_and_restart() {
    let bodies = tempfile::tempdir().expect("a folder");
    let network = Network::default();
    let mut primary = node_behind(&in_region("south", &bodies), |port| network.add_proxy(0, port));
    found(&mut primary);
    let mut backup = node_behind(&in_region("north", &bodies), |port| network.add_proxy(1, port));
    join(&mut backup, &primary);
    let refuses = || refused(&backup, &["cluster", "key", "rotate"]).contains("node of the primary region");
    wait_for("the complete admin API", || refuses().then_some(()));

    cut(&network, &primary, &backup);
    deliver_long(&backup, "one");
    assert_eq!(rotate(&primary)["pending_nodes"], json!([2]));
    deliver_long(&backup, "two");
    network.heal();
    wait_for_subjects(&primary, &["one", "two"]);
    wait_for("the new key", || (key(&backup) == key(&primary)).then_some(()));

    assert_eq!(rotate(&primary)["pending_nodes"], json!([]));
    primary.kill();
    deliver_long(&backup, "three");
    backup.stop();
    backup.launch();
    deliver_long(&backup, "four");
    wait_for("held mail", || held(&backup).filter(|held| *held == 2));
    primary.run();
    wait_for_subjects(&primary, &["one", "two", "three", "four"]);
}

#[test]
fn merge_works_after_rotations_in_both_regions() {
    let bodies = tempfile::tempdir().expect("a folder");
    let network = Network::default();
    let mut options = in_region("south", &bodies);
    let mut primary = node_behind(&options, |port| network.add_proxy(0, port));
    found(&mut primary);
    options.cluster = "region = \"north\"\nstandby = true\n".into();
    let mut standby = node_behind(&options, |port| network.add_proxy(1, port));
    join(&mut standby, &primary);
    deliver_long(&primary, "before");
    rotate(&primary);
    deliver_long(&primary, "rotated");
    let delivered = std::time::Instant::now();
    wait_for("complete copies", || {
        let lag = super::backup_mx::status(&standby)["backup"]["copy_age_seconds"].as_u64();
        lag.filter(|lag| lag + 1 < delivered.elapsed().as_secs())
    });

    cut(&network, &primary, &standby);
    rotate(&primary);
    deliver_long(&primary, "alone");
    primary.kill();
    standby.stop();
    network.heal();
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    wait_for_subjects(&standby, &["before", "rotated"]);
    assert_eq!(rotate(&standby)["rotations"], 2);
    assert_ne!(key(&standby), key(&primary));
    standby.cli(&["region", "merge", primary.data().to_str().expect("a path")]);
    wait_for_subjects(&standby, &["before", "rotated", "alone"]);
}
