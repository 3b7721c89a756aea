//! `sterna region switch`

use std::fs;
use std::time::Duration;

use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::cluster::{node, refused};
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::server::TestServer;

use super::backup_mx::{found, join, status};
use super::pair::{Places, await_copies, await_subjects, is_primary, send};
use crate::support::mail;

fn start(places: &Places) -> [TestServer; 2] {
    let (south, [north]) = places.start();
    for subject in ["short", "long"] {
        send(&south, subject).expect("accepted");
    }
    await_copies(&north);
    [south, north]
}

#[test]
fn switch_moves_voters_and_bodies_and_back() {
    let places = Places::new();
    let [mut south, mut north] = start(&places);
    let [uid_validity, ..] = mail::numbers(&south, "ann");
    south.cli(&["backup", "run"]);
    send(&south, "long, just before").expect("accepted");
    let shown = south.cli(&["region", "switch"]).all();
    assert!(shown.contains("Region north is the primary one now"), "{shown}");
    wait_for("the new primary", || is_primary(&north).then_some(()));
    assert!(!is_primary(&south));
    send(&north, "long in north").expect("accepted");
    await_copies(&south);
    north.cli(&["region", "switch", "north"]);
    north.cli(&["backup", "run"]);

    // The new primary needs neither the old region nor its bucket.
    south.stop();
    fs::rename(places.path("south"), places.path("away")).expect("a folder");
    north.stop();
    north.run();
    send(&north, "long, alone").expect("accepted");
    let all = ["short", "long", "long, just before", "long in north", "long, alone"];
    await_subjects(&north, &all);

    fs::remove_dir_all(places.path("south")).expect("the start has created it");
    fs::rename(places.path("away"), places.path("south")).expect("a folder");
    south.run();
    await_copies(&south);
    south.cli(&["region", "switch"]);
    north.kill();
    fs::remove_dir_all(places.path("north")).expect("a folder");
    south.stop();
    south.run();
    await_subjects(&south, &all);
    south.cli(&["backup", "run"]);
    south.cli(&["backup", "verify"]);
    assert_eq!(mail::numbers(&south, "ann")[..2], [uid_validity, 6], "a switch skips no UIDs");
}

#[test]
fn killed_switch_ends_with_one_primary() {
    let places = Places::new();
    let mut nodes = start(&places);
    // Each pair is the node to kill, and the line of its log after which that happens.
    let steps = [
        (0, "the primary region is being switched"),
        (0, "waiting for the switch of the primary region"),
        (1, "waiting for the switch of the primary region"),
        (0, "the roles of the regions have changed"),
    ];
    for (round, (victim, line)) in steps.into_iter().enumerate() {
        let (from, to) = (round % 2, 1 - round % 2);
        let seen = nodes[victim].log().matches(line).count();
        let mut command = nodes[from].command(&["region", "switch"]);
        let mut command = command.stdout(std::process::Stdio::null()).spawn().expect("the binary runs");
        wait_for(line, || (nodes[victim].log().matches(line).count() > seen).then_some(()));
        nodes[victim].kill();
        nodes[victim].launch();
        wait_within(2 * TIMEOUT, "the new primary", || is_primary(&nodes[to]).then_some(()));
        assert!(wait_for("the command", || command.try_wait().expect("a child")).success());
        await_copies(&nodes[from]);
        await_subjects(&nodes[to], &["short", "long"]);
    }
}

#[test]
fn switch_is_refused_unless_all_nodes_are_ready() {
    let places = Places::new();
    let mut options = places.options("south");
    options.settings = options.settings.split("[standby]").next().expect("a first part").to_owned();
    let mut south = node(&options);
    found(&mut south);
    let shown = refused(&south, &["region", "switch"]);
    assert!(shown.contains("no region has a standby"), "{shown}");

    let mut north = node(&places.options("north"));
    join(&mut north, &south);
    await_copies(&north);
    let shown = refused(&south, &["region", "switch", "--not-after", "2020-01-31T14:00"]);
    assert!(shown.contains("--not-after has passed"), "{shown}");
    let shown = refused(&south, &["region", "switch", "west", "--not-after", "2999-01-31T14:00"]);
    assert!(shown.contains("the region west has no standby"), "{shown}");
    let shown = refused(&north, &["region", "switch"]);
    assert!(shown.contains("has other buckets than the standby"), "{shown}");
    let shown = refused(&north, &["region", "promote", "--accept-loss"]);
    assert!(shown.contains("the primary region still runs"), "{shown}");
    north.kill();
    let shown = refused(&south, &["region", "switch"]);
    assert!(shown.contains("does not answer"), "{shown}");
    assert!(is_primary(&south) && status(&south)["switching_to"].is_null());
}

#[test]
fn switch_replaces_lost_bucket_of_primary_region() {
    let places = Places::new();
    let [south, north] = start(&places);
    fs::remove_dir_all(places.path("south")).expect("a folder");
    south.cli(&["region", "switch"]);
    wait_for("the new primary", || is_primary(&north).then_some(()));
    await_subjects(&north, &["short", "long"]);
    await_copies(&south);
}

#[test]
fn switch_back_waits_for_no_lost_body() {
    let places = Places::new();
    let [mut south, mut north] = start(&places);
    send(&south, "long too").expect("accepted");
    await_copies(&north);
    south.kill();
    north.stop();
    fs::remove_dir_all(places.path("south")).expect("a folder");
    // The same state as if the standby had not copied the two long bodies.
    let files = fs::read_dir(places.path("north/bodies")).expect("a folder");
    let files: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    let content = fs::read(&files[0]).expect("an object");
    files.iter().for_each(|file| fs::remove_file(file).expect("a file"));
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();
    let mut south = node(&places.options("south"));
    join(&mut south, &north);
    await_copies(&south);
    // Giving up the lost objects takes half a minute, and a switch needs younger copies.
    await_copies(&south);
    let before = status(&south);

    fs::write(places.path("returned"), &content).expect("written");
    fs::rename(places.path("returned"), &files[0]).expect("one object returns");
    let mut command = north.command(&["region", "switch"]);
    let _command = Background::start(&mut command, &places.path(""));
    wait_within(2 * TIMEOUT, "the new primary", || is_primary(&south).then_some(()));
    let copy = places.path("south/bodies").join(files[0].file_name().expect("a name"));
    assert!(fs::read(copy).is_ok_and(|copy| copy == content), "the object that exists was given up");
    assert_eq!(before["backup"]["bodies"]["lost_objects"], 2);
    send(&south, "after").expect("accepted");
}

#[test]
fn stalled_switch_is_called_off() {
    let places = Places::new();
    let (south, [mut north]) = places.start();
    north.restart_with("[standby]\n", "[standby]\noctets_per_second = 1\n");
    await_copies(&north);
    // The first read after each start is free, and the switch restarts the standby. That completes one copy.
    let subjects = ["long", "longer"];
    for subject in subjects {
        send(&south, subject).expect("accepted");
    }
    let mut command = south.command(&["region", "switch"]);
    let _command = Background::start(&mut command, &places.path(""));
    wait_for("the pause", || south.log().contains("waiting for the switch").then_some(()));
    wait_within(Duration::from_secs(60) + 2 * TIMEOUT, "service", || is_primary(&south).then_some(()));
    await_subjects(&south, &subjects);
}

#[test]
fn switch_is_refused_while_copying_fails() {
    let places = Places::new();
    let (south, [north]) = places.start();
    await_copies(&north);
    // Without its marker the folder fails at once, while the copies are still young enough for a switch.
    fs::remove_file(places.path("north/cluster")).expect("a marker");
    send(&south, "long").expect("accepted");
    wait_for("the failure", || status(&north)["backup"]["bodies"]["problem"].as_str().map(drop));
    let shown = refused(&south, &["region", "switch"]);
    assert!(shown.contains("cannot copy the last bodies") || shown.contains("are not current"), "{shown}");
    assert!(is_primary(&south));
}
