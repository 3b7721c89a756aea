//! A power loss during the removal of a store leaves it whole or not at all. A start would refuse a part of it.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use sterna_cluster_tests::faulty_disk::{Disk, DiskFaults};
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::{needs, require};

use super::disks::victim;

/// Each seed selects which of the unsynced changes survive.
const SEEDS: u64 = 4;

/// Cuts the power at each action of a removal. Returns the different results of the checks that follow.
fn results_after_cuts(manner: &str) -> Vec<String> {
    let disk = Disk::mount().expect("a faulty disk");
    let run = |life: &str, plan: DiskFaults| {
        let start = |folder: &Path| {
            let arguments = ["0", life, "removal", "0", manner];
            Command::new(victim()).arg(folder).args(arguments).stdout(Stdio::piped()).spawn()
        };
        let output = disk.start(plan, start).expect("starts").wait_with_output().expect("ends");
        disk.lose_power();
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    };
    let mut results = BTreeSet::new();
    for seed in 0..SEEDS {
        let is_finished = |action| {
            disk.format();
            assert_eq!(run("0", DiskFaults::default()), "done");
            let removal = run("1", DiskFaults { cut_at: Some(action), seed, ..DiskFaults::default() });
            results.insert(run("2", DiskFaults::default()));
            removal == "done"
        };
        assert!((1..20).any(is_finished), "the removal never ends");
    }
    results.into_iter().collect()
}

#[test]
fn power_loss_leaves_no_part_of_removed_store() {
    require!(needs::fuse());
    assert_eq!(results_after_cuts("liar"), ["damage a part of the store is left", "done"]);
    assert_eq!(results_after_cuts("honest"), ["done"]);
}

#[test]
fn start_finishes_interrupted_removal() {
    let mut server = TestServer::start(&["ann"]);
    server.stop();
    let [remains, other] = [".removing-holding", "removing"].map(|name| server.data().join(name));
    fs::create_dir_all(remains.join("metadata/log")).expect("created");
    fs::create_dir(&other).expect("created");
    server.run();
    assert_eq!((remains.exists(), other.exists()), (false, true));
}
