//! Standbys are promoted while they run, and the former primary region returns as their standby.

use std::fs;
use std::path::{Path, PathBuf};

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{add, join_command, refused};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{TestServer, address};

use super::pair::{Places, await_copies, await_restore_point, await_subjects, is_primary, send};
use crate::support::calendars::{accept, invite};
use crate::support::incoming::json;
use crate::support::mail;

#[test]
fn three_promoted_standbys_survive_loss_of_one() {
    let places = Places::new();
    let (mut south, mut north) =
        Places::start_nodes::<3>(|region| places.options_with_default_backups(region));
    send(&south, "long").expect("accepted");
    invite(&south, "meeting");
    await_restore_point(&south);
    north.iter().for_each(await_copies);
    let backups = places.path("north").join("metadata-backups");
    assert!(!backups.exists(), "a standby makes no backups");
    south.kill();
    fs::remove_dir_all(places.path("south")).expect("a folder");
    wait_for("the standby to hold mail", || send(&north[2], "held").ok());

    let shown = north[0].cli(&["region", "promote", "--accept-loss"]).all();
    assert!(shown.contains("Region north is the primary one now"), "{shown}");
    north[0].kill();
    wait_for("the other two to serve", || north[1..].iter().all(is_primary).then_some(()));
    wait_for("a leader", || mail::messages_now(&north[1], "ann"));
    wait_for("the other two to accept mail", || send(&north[1], "after").ok());
    await_subjects(&north[1], &["long", "held", "after"]);
    accept(&north[2], "meeting");
    await_restore_point(&north[1]);
    assert!(backups.exists(), "the backups follow the bodies");
}

#[test]
fn former_primary_merges_and_becomes_standby() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    send(&south, "long, not copied").expect("accepted");
    await_subjects(&south, &["long, not copied"]);
    await_copies(&north);
    north.stop();
    // The same state as if the standby had the record of this body, and had not copied its object yet.
    let [copied] = &long_objects(&places.path("north"))[..] else { panic!("not one object") };
    fs::remove_file(copied).expect("a file");
    south.cli(&["cluster", "key", "rotate"]);
    for subject in ["alone", "long, alone"] {
        send(&south, subject).expect("accepted");
    }
    invite(&south, "alone");
    south.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();
    north.cli(&["cluster", "key", "rotate"]);
    send(&north, "after").expect("accepted");
    invite(&north, "after");

    rejoin(&mut south, &north);
    await_merge(&south);
    let all = ["long, not copied", "alone", "long, alone", "after"];
    await_subjects(&north, &all);
    await_copies(&south);
    south.cli(&["region", "switch"]);
    north.kill();
    fs::remove_dir_all(places.path("north")).expect("a folder");
    await_subjects(&south, &all);
    accept(&south, "alone");
    accept(&south, "after");
}

pub(crate) fn rejoin(removed: &mut TestServer, promoted: &TestServer) {
    let mut command = join_command(promoted, 1);
    command.splice(..2, ["region".to_owned(), "rejoin".to_owned()]);
    removed.cli(&command.iter().map(String::as_str).collect::<Vec<_>>());
    removed.run();
}

pub(super) fn await_merge(node: &TestServer) {
    let is_merged = || node.log().contains("former state is merged and deleted");
    wait_within(2 * TIMEOUT, "the merge", || is_merged().then_some(()));
}

/// Returns the files above 100 kB below `folder`.
fn long_objects(folder: &Path) -> Vec<PathBuf> {
    let within = |entry: std::io::Result<fs::DirEntry>| {
        let path = entry.expect("an entry").path();
        let facts = fs::metadata(&path).expect("a file or folder");
        match facts.is_dir() {
            true => long_objects(&path),
            false => (facts.len() > 100_000).then_some(path).into_iter().collect(),
        }
    };
    fs::read_dir(folder).expect("a folder").flat_map(within).collect()
}

#[test]
fn promoted_node_retries_refused_message() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    await_copies(&north);
    south.kill();
    wait_for("the standby to hold mail", || send(&north, "long, held").ok());
    north.stop();
    // The hand-over of an unreadable message is refused like that for a deleted domain.
    let objects = long_objects(&north.data().join("holding/bodies"));
    let [object] = &objects[..] else { panic!("{objects:?}") };
    let sound = fs::read(object).expect("a file");
    fs::write(object, vec![0; sound.len()]).expect("damaged");
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();
    wait_for("the refusal", || north.log().contains("refuses a held message").then_some(()));
    let id = wait_for("the refused message", || {
        let held: serde_json::Value =
            serde_json::from_str(&north.cli(&["region", "held", "--json"]).stdout).expect("JSON");
        held[0]["id"].as_str().filter(|_| held[0]["state"] == "held").map(str::to_owned)
    });

    let findings = ApiCaller::token(&north).get("/checks?hosts=false").to_string();
    assert!(findings.contains("cannot hand over"), "{findings}");

    fs::write(object, sound).expect("put back");
    north.cli(&["region", "retry", &id]);
    await_subjects(&north, &["long, held"]);
    wait_for("the end of the holding store", || (!north.data().join("holding").exists()).then_some(()));
}

#[test]
fn administrators_hear_of_mail_stuck_on_backup_node() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    south.add_account("root");
    south.cli(&["account", "role", &address("root"), "--whole-server"]);
    await_copies(&north);
    south.kill();
    wait_for("the standby to hold mail", || send(&north, "long, held").ok());
    north.stop();
    let objects = long_objects(&north.data().join("holding/bodies"));
    let [object] = &objects[..] else { panic!("{objects:?}") };
    fs::write(object, vec![0; fs::read(object).expect("a file").len()]).expect("damaged");
    // Without a name server, each run of the doctor would wait for its timeouts.
    let names = NameServer::start();
    south.reconfigure("[\"127.0.0.1:9\"]", &format!("[\"{}\"]", names.address()));
    south.run();
    north.run();
    let id = wait_within(2 * TIMEOUT, "the refused message", || {
        let held = json(&north, &["region", "held"]);
        held[0]["id"].as_str().filter(|_| held[0]["state"] == "held").map(str::to_owned)
    });

    let notices_after_run = || {
        wait_for("a run", || {
            // The command fails if it finds a problem.
            let output = run(&mut south.command(&["doctor", "--store", "--json"]));
            serde_json::from_str::<serde_json::Value>(&output.stdout).ok()?["started"].as_i64()
        });
        mail::wait_for_empty_queue(&south);
        let mut notices = mail::messages(&south, "root");
        notices.retain(|notice| notice.contains("hand-over by node"));
        notices
    };
    wait_within(2 * TIMEOUT, "the notice", || notices_after_run().pop());
    north.stop();
    assert_eq!(notices_after_run().len(), 1, "the problem lasts while its node is silent");
    north.run();
    assert_eq!(notices_after_run().len(), 1, "it is sent once");
    north.cli(&["region", "cancel", "--yes", &id]);
    let notices = wait_for("its end", || Some(notices_after_run()).filter(|notices| notices.len() == 2));
    assert!(notices[1].contains("have ended:"), "{notices:?}");
}

#[test]
fn rebuilt_region_creates_no_second_cluster() {
    let places = Places::new();
    let (mut south, [north]) = places.start();
    await_copies(&north);
    south.kill();
    for folder in [south.data(), places.path("south")] {
        fs::remove_dir_all(folder).expect("a folder");
    }
    let text = fs::read_to_string(south.configuration()).expect("its configuration");
    let own = text.lines().find_map(|line| line.strip_prefix("address = ")).expect("an address");
    let secret = places.path("cluster-secret");
    south.reconfigure("[cluster]\n", &format!("[cluster]\nvoters = [{own}]\nsecret_file = {secret:?}\n"));
    south.launch();
    let is_refusal =
        |line: &str| line.contains("ERROR") && line.contains("standby.bodies belongs to a cluster");
    wait_for("the refusal", || south.log().lines().any(is_refusal).then_some(()));
    assert!(!south.is_ready());
}

#[test]
fn standby_that_missed_promotion_gets_its_vote() {
    let places = Places::new();
    let (mut south, mut north) = places.start::<3>();
    north.iter().for_each(await_copies);
    south.kill();
    north[2].kill();
    north[0].cli(&["region", "promote", "--accept-loss"]);
    let [promoted, _, missed] = &mut north;
    rejoin(missed, promoted);
    let has_three_voters = || {
        let status = north[0].cli(&["cluster", "status", "--json"]).stdout;
        let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
        (0..2).all(|group| status["groups"][group]["voters"].as_array().expect("a list").len() == 3)
    };
    wait_for("three voters", || has_three_voters().then_some(()));
}

#[test]
fn promotion_without_majority_of_standbys_is_refused() {
    let places = Places::new();
    let (mut south, mut north) = places.start_with_absent_witness::<3>();
    north.iter().rev().for_each(await_copies);
    south.kill();
    north[1].kill();
    north[2].kill();
    let shown = refused(&north[0], &["region", "promote", "--accept-loss"]);
    assert!(shown.contains("too few standbys answer"), "{shown}");

    north[0].stop();
    north[0].cli(&["region", "promote", "--accept-loss"]);
    north[0].run();
    wait_for("the stopped standby's promotion", || is_primary(&north[0]).then_some(()));
}

#[test]
fn second_of_two_standbys_is_not_promoted_alone() {
    let places = Places::new();
    let (mut south, mut north) = places.start::<2>();
    north.iter().rev().for_each(await_copies);
    south.kill();
    north[0].stop();
    let shown = refused(&north[1], &["region", "promote", "--accept-loss"]);
    assert!(shown.contains("too few standbys answer"), "{shown}");
}

#[test]
fn two_coordinators_make_one_cluster() {
    let places = Places::new();
    let (mut south, mut north) = places.start_with_absent_witness::<2>();
    north.iter().rev().for_each(await_copies);
    south.kill();
    // Each standby has got the command, and has restarted before it reached the other.
    for (standby, number) in north.iter_mut().zip([2, 3]) {
        standby.stop();
        let begun = serde_json::json!({
            "epoch": 1, "coordinator": number, "is_automatic": false, "uses_standby_bodies": true, "stage": "joined"
        });
        fs::write(standby.data().join("cluster/promotion.json"), begun.to_string())
            .expect("a writable folder");
    }
    north[1].launch();
    wait_within(2 * TIMEOUT, "the coordinator to wait", || {
        let log = north[1].log();
        assert!(!log.contains("this region is the primary one now"), "one of two standbys has gone on alone");
        log.contains("too few standbys answer").then_some(())
    });

    north[0].launch();
    wait_within(2 * TIMEOUT, "the promotion", || north.iter().all(is_primary).then_some(()));
    wait_for("a leader", || mail::messages_now(&north[1], "ann"));
    wait_for("mail to be accepted", || send(&north[1], "after").ok());
    await_subjects(&north[0], &["after"]);
}

#[test]
fn voter_added_by_hand_serves_after_restart() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    await_copies(&north);
    south.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    rejoin(&mut south, &north);
    await_merge(&south);
    await_copies(&south);

    let number = |node: &TestServer| json(node, &["cluster", "status"])["node"].as_u64().expect("a number");
    let old_voter = number(&north).to_string();
    add(&north, number(&south));
    south.cli(&["cluster", "remove", "--yes", &old_voter]);
    south.stop();
    north.kill();
    south.launch();
    wait_for("the new primary region", || is_primary(&south).then_some(()));
    send(&south, "long").expect("accepted");
    await_subjects(&south, &["long"]);
}
