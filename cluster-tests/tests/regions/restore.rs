//! `sterna backup restore --all` after a switch and the loss of all nodes.

use std::fs;
use std::process::Command;

use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, TestServer, address};

use super::backup_mx::join;
use super::pair::{Places, await_copies, await_restore_point, await_subjects, is_primary, send};
use crate::support::incoming::json;
use crate::support::mail;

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
    utc(seconds)
}

fn utc(seconds: i64) -> String {
    let date = run(Command::new("date").args(["-u", "-d", &format!("@{seconds}"), "+%FT%T"])).succeeded();
    date.stdout.trim().to_owned()
}

fn restore(places: &Places, options: &Options, more: &[&str]) -> TestServer {
    let mut restored = node(options);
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
    let north = restore(&places, &places.options("north"), &[]);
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
    let south = restore(&places, &places.options("south"), &["--at", &before]);
    await_subjects(&south, &["long in south"]);
    south.cli(&["backup", "run"]);
    south.cli(&["backup", "verify"]);
}

#[test]
fn default_backups_reach_back_before_promotion() {
    let places = Places::new();
    let options = |region: &str| places.options_with_default_backups(region);
    let (mut south, [north]) = Places::start_nodes(options);
    send(&south, "long in south").expect("accepted");
    await_subjects(&south, &["long in south"]);
    let listed = |region: &str| {
        let folder = fs::read_dir(places.path(region).join("metadata-backups/accounts"));
        let entries = folder.into_iter().flatten().flatten();
        entries.filter(|one| !one.file_name().to_string_lossy().contains('#')).count()
    };
    let [bob, eve] = ["bob", "eve"].map(address);
    south.cli(&["account", "add", &eve, "--generate"]);
    south.cli(&["account", "hold", &eve, "--reason", "case"]);
    wait_for("the listing of the hold", || (listed("south") == 1).then_some(()));
    let seconds = await_restore_point(&south);
    let before = utc(seconds);
    await_copies(&north);
    south.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    wait_for("the new primary", || is_primary(&north).then_some(()));
    wait_for("mail to be accepted", || send(&north, "long in north").ok());
    await_subjects(&north, &["long in south", "long in north"]);
    let [_, next_uid, _] = mail::numbers(&north, "ann");
    await_restore_point(&north);
    north.cli(&["backup", "restore", "--account", &address("ann"), "--at", &before]);
    let list = json(&north, &["backup", "list"]);
    assert!(list["items"][0]["at"].as_i64().is_some_and(|at| at / 1000 <= seconds), "{list}");
    let verified = json(&north, &["backup", "verify"])["backups"].as_u64();
    let backups = list["items"].as_array().map(|items| items.len() as u64);
    assert!(verified >= backups, "{verified:?} backups are verified of {list}");

    north.cli(&["account", "hold", &eve, "--release", "--yes"]);
    for account in [&eve, &bob] {
        for command in ["delete", "purge"] {
            north.cli(&["account", command, account, "--yes"]);
        }
    }
    wait_for("the listing of the purges", || (listed("north") == 2).then_some(()));
    let remains = north.cli(&["account", "remains", &bob]).stdout;
    assert!(remains.contains("has not searched for them yet"), "{remains}");
    let refused =
        run(&mut north.command(&["backup", "restore", "--account", &eve, "--at", &before])).failed();
    assert!(refused.stderr.contains("was erased by a purge"), "{}", refused.stderr);
    fs::copy(north.data().join("cluster.key"), places.path("cluster.key")).expect("copied");
    drop(north);

    let restored = restore(&places, &options("south"), &["--at", &before]);
    await_subjects(&restored, &["long in south"]);
    run(&mut restored.command(&["account", "show", &bob])).failed();
    assert!(mail::numbers(&restored, "ann")[1] >= next_uid, "the UIDs of north are skipped");
}
