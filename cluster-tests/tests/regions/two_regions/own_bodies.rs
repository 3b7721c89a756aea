//! A standby with its own copy of the bodies: the copy is incomplete at the promotion, or damaged at a drill.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Service, TestServer, address};
use tempfile::TempDir;

use super::destruction::{readable_messages, wait_for_held_mail};
use super::export::exported;
use crate::disk::full::incompressible;
use crate::regions::backup_mx::{found, in_region, join, status};
use crate::regions::equal_mx::activate;
use crate::support::incoming;
use crate::support::mail::{self, send_text};

struct Regions {
    primary: TestServer,
    standby: TestServer,
    south: TempDir,
    north: TempDir,
    _names: NameServer,
}

impl Regions {
    /// Starts a node in each region. The standby copies bodies at this rate.
    fn start(octets_per_second: u64) -> Self {
        let [south, north] = [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder"));
        let names = NameServer::start();
        let options = |region| {
            let mut options = in_region(region, &south);
            options.settings += "segment_age_seconds = 1\n[search]\nindex = false\n";
            options.name_server = Some(names.address());
            options
        };
        let mut primary = node(&options("south"));
        found(&mut primary);
        let mut options = options("north");
        options.cluster += "standby = true\n";
        options.settings += &format!(
            "[standby]\nbodies = {{ folder = {:?} }}\noctets_per_second = {octets_per_second}\n",
            north.path()
        );
        let mut standby = node(&options);
        join(&mut standby, &primary);
        Self { primary, standby, south, north, _names: names }
    }

    fn send(&self, subject: &str, text: &str) {
        let port = self.standby.port(Service::Mx);
        wait_for("the standby", || send_text(port, &address("ann"), subject, text).ok());
    }

    /// Returns the state and the text of the drill's finding about the sample of bodies.
    fn sample(&self) -> Option<(String, String)> {
        let report = run(&mut self.standby.command(&["region", "drill", "--json"])).stdout;
        let report: Value = serde_json::from_str(&report).ok()?;
        let sample = report["findings"].as_array()?.iter().find(|one| one["check"] == "sample of bodies")?;
        Some((sample["state"].as_str()?.to_owned(), sample["text"].as_str()?.to_owned()))
    }
}

/// Returns the objects with message bodies in a folder.
fn objects(folder: &Path) -> Vec<PathBuf> {
    let within = |kind| fs::read_dir(folder.join(kind)).into_iter().flatten().flatten();
    ["bodies", "segments"].into_iter().flat_map(within).map(|file| file.path()).collect()
}

#[test]
fn promotion_writes_uncopied_bodies_from_held_mail() {
    let mut regions = Regions::start(1);
    let long = incompressible(300_000);
    // The first object uses up the rate limit, so the later ones are never copied.
    send_text(regions.primary.port(Service::Mx), &address("bob"), "first", &long).expect("accepted");
    let messages = [("deleted", long.as_str()), ("long", &long), ("short", "Hello.")];
    for (number, (subject, text)) in messages.into_iter().enumerate() {
        regions.send(subject, text);
        mail::wait_for_messages(&regions.primary, "ann", number + 1);
    }
    wait_for("packing", || {
        let bodies: Value =
            serde_json::from_str(&regions.primary.cli(&["bodies", "status", "--json"]).stdout).ok()?;
        (bodies["staged_octets"] == 0).then_some(())
    });
    let mut wire = mail::log_in(&regions.primary, "ann");
    for command in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, command);
    }
    let changed = std::time::Instant::now();
    wait_for("a complete copy of the metadata", || {
        let age = status(&regions.standby)["backup"]["copy_age_seconds"].as_u64()?;
        (age + 1 < changed.elapsed().as_secs()).then_some(())
    });
    let sample = regions.sample().expect("a drill");

    let Regions { primary, standby, south, .. } = &mut regions;
    primary.kill();
    standby.kill();
    fs::remove_dir_all(south.path()).expect("destroyed");
    let shown = standby.cli(&["region", "promote", "--accept-loss"]).stdout;
    assert!(shown.contains("would lack their bodies"), "{shown}");
    standby.run();
    wait_for_held_mail(std::slice::from_ref(standby));
    let arrived = readable_messages(standby);
    assert_eq!((arrived.len(), mail::count(standby, "ann")), (2, 2), "readable and listed messages");
    for (message, (subject, text)) in arrived.iter().zip(&messages[1..]) {
        assert!(message.ends_with(&format!("Subject: {subject}\r\n\r\n{text}\r\n")), "{subject} differs");
    }
    assert_eq!(sample, ("problem".into(), "0 read, although mail is stored".into()));
}

#[test]
fn missing_object_comes_back_from_standby() {
    let mut regions = Regions::start(0);
    let Regions { primary, south, north, .. } = &mut regions;
    let text = incompressible(600_000);
    send_text(primary.port(Service::Mx), &address("ann"), "long", &text).expect("accepted");
    let messages = mail::wait_for_messages(primary, "ann", 1);
    let [object] = objects(south.path()).try_into().expect("one object");
    let sound = fs::read(&object).expect("reads");
    wait_for("the copy", || (fs::read(objects(north.path()).first()?).ok()? == sound).then_some(()));
    primary.stop();
    fs::remove_file(&object).expect("removed");
    primary.shorten_intervals("repair=1");
    primary.run();
    // Unlike a client's read, this one bypasses the cache on the disk.
    run(&mut primary.command(&["bodies", "verify", "--read"])).failed();
    wait_for("the repair", || (fs::read(&object).ok()? == sound).then_some(()));
    assert!(readable_messages(primary) == messages);
}

#[test]
fn promotion_writes_all_bodies_of_held_mail() {
    check_bodies_after_promotion("");
}

#[test]
fn promotion_writes_bodies_with_long_changed_headers() {
    let fields: Vec<_> = (0..250).map(|number| format!("X-Filler: {number:0900}\r\n")).collect();
    check_bodies_after_promotion(&fields.concat());
}

/// Checks that a promotion keeps all copies of messages whose headers begin with `fields`.
fn check_bodies_after_promotion(fields: &str) {
    let mut regions = Regions::start(1);
    let Regions { primary, standby, south, .. } = &mut regions;
    let [ann, bob, list] = ["ann", "bob", "list"].map(address);
    let eve = "eve@other.test";
    primary.cli(&["domain", "add", "other.test"]);
    primary.cli(&["account", "add", eve, "--no-password"]);
    activate(primary, "bob", r#"require "editheader"; addheader "X-Edited" "yes";"#);
    primary.cli(&["group", "add", &list, "--list", "--owner", &ann, "--member", &format!("{bob},{eve}")]);
    primary.cli(&["group", "set", &list, "--senders", "anyone"]);
    // The first object uses up the rate limit, so the later ones are never copied. The list removes `List-Id`.
    let long = incompressible(300_000);
    for (subject, recipients) in [("direct", vec![&ann[..], &bob, eve]), ("listed", vec![&list[..]])] {
        let message = format!("{fields}List-Id: <far.test>\r\nSubject: {subject}\r\n\r\n{long}");
        incoming::send(standby, "someone@far.test", &recipients, &message);
        wait_for("the delivery", || {
            let is_last = |text: &String| text.contains(&format!("Subject: {subject}"));
            mail::messages_now(primary, "bob")?.last().is_some_and(is_last).then_some(())
        });
        mail::wait_for_empty_queue(primary);
    }
    let delivered = std::time::Instant::now();
    wait_for("a complete copy of the metadata", || {
        let age = status(standby)["backup"]["copy_age_seconds"].as_u64()?;
        (age + 1 < delivered.elapsed().as_secs()).then_some(())
    });
    let accounts = [&ann[..], &bob, eve];
    let before = accounts.map(|account| exported(primary, account));
    assert_eq!(before.each_ref().map(Vec::len), [1, 2, 2]);

    primary.kill();
    standby.kill();
    fs::remove_dir_all(south.path()).expect("destroyed");
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    wait_for_held_mail(std::slice::from_ref(standby));
    assert!(accounts.map(|account| exported(standby, account)) == before, "the messages differ");
}

#[test]
fn drill_reads_all_bodies_and_finds_damage() {
    let regions = Regions::start(0);
    let empty = wait_for("a drill", || regions.sample());
    (0..5).for_each(|number| regions.send(&format!("message {number}"), "Hello."));
    mail::wait_for_messages(&regions.primary, "ann", 5);
    wait_for("the standby to release its mail", || {
        let backup = &status(&regions.standby)["backup"];
        let is_released =
            backup["messages"]["entries"] == 0 && backup["kept_messages"].as_u64().unwrap_or(0) == 0;
        is_released.then_some(())
    });
    assert_eq!(regions.sample(), Some(("ok".into(), "5 read".into())));
    assert_eq!(empty.0, "unknown", "{empty:?}");
    for object in objects(regions.north.path()) {
        let damaged: Vec<u8> = fs::read(&object).expect("a file").iter().map(|octet| !octet).collect();
        fs::write(object, damaged).expect("a writable folder");
    }
    let (state, text) = regions.sample().expect("a drill");
    assert!(state == "problem" && text.starts_with("5 of 5 cannot be read"), "{state}: {text}");
}
