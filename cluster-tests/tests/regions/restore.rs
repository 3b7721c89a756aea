//! `sterna backup restore --all` after a switch and the loss of all nodes.

use std::fs;
use std::process::Command;

use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::TestServer;

use super::backup_mx::join;
use super::pair::{Places, await_copies, await_subjects, is_primary, send};
use crate::support::incoming::json;

/// Makes a backup before and after a switch to `north`, and loses all nodes. Returns the time of the first backup.
fn switch_and_lose_nodes(places: &Places) -> String {
    let (south, [north]) = places.start();
    send(&south, "long in south").expect("accepted");
    await_copies(&north);
    let seconds = json(&south, &["backup", "run"])["at"].as_i64().expect("a time") / 1000;
    south.cli(&["region", "switch"]);
    wait_for("the new primary", || is_primary(&north).then_some(()));
    send(&north, "long in north").expect("accepted");
    north.cli(&["backup", "run"]);
    fs::copy(north.data().join("cluster.key"), places.path("cluster.key")).expect("copied");
    let date = run(Command::new("date").args(["-u", "-d", &format!("@{seconds}"), "+%FT%T"])).succeeded();
    date.stdout.trim().to_owned()
}

fn restore(places: &Places, region: &str, more: &[&str]) -> TestServer {
    let mut restored = node(&places.options(region));
    let key = places.path("cluster.key");
    let arguments = ["backup", "restore", "--all", "--cluster-key", key.to_str().expect("a path")];
    restored.cli(&[&arguments[..], more].concat());
    restored.run();
    restored
}

#[test]
fn restore_after_switch_uses_bucket_of_backup() {
    let places = Places::new();
    switch_and_lose_nodes(&places);
    let north = restore(&places, "north", &[]);
    send(&north, "long, restored").expect("accepted");
    await_subjects(&north, &["long in south", "long in north", "long, restored"]);
    north.cli(&["backup", "run"]);

    fs::remove_dir_all(places.path("south")).expect("a folder");
    fs::create_dir(places.path("south")).expect("a writable folder");
    let mut south = node(&places.options("south"));
    join(&mut south, &north);
    await_copies(&south);
}

#[test]
fn restore_from_before_switch_continues_backups() {
    let places = Places::new();
    let before = switch_and_lose_nodes(&places);
    let south = restore(&places, "south", &["--at", &before]);
    await_subjects(&south, &["long in south"]);
    south.cli(&["backup", "run"]);
    south.cli(&["backup", "verify"]);
}
