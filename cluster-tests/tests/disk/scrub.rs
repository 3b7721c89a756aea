//! Damaged bodies reach the record of damage, whether a client meets them or nothing reads them.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, Service, TestServer};

use crate::support::many_accounts::random_text;
use crate::support::{incoming, mail};

const OPEN: &str = "sterna_damage_findings{place=\"bodies\",state=\"open\"}";
const SCRUBBED: &str = "sterna_background_done_total{kind=\"scrub\"}";

/// Starts a server on which nothing reads bodies by itself, with messages of these lengths in ann's folder Work.
fn server_with(names: &NameServer, settings: &str, lengths: &[usize]) -> TestServer {
    let options = Options {
        name_server: Some(names.address()),
        settings: format!("[search]\nindex = false\n{settings}"),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "CREATE Work");
    let literal = |length: &usize| {
        let message = format!("Subject: text\r\n\r\n{}", random_text(*length));
        format!(" {{{}+}}\r\n{message}", message.len())
    };
    for length in lengths {
        mail::command(&mut wire, &format!("APPEND Work{}", literal(length)));
    }
    server
}

/// Returns the objects in a folder. Those of long bodies are in the order of their arrival.
fn objects(server: &TestServer, folder: &str) -> Vec<PathBuf> {
    let files = fs::read_dir(server.data().join("bodies").join(folder)).into_iter().flatten();
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    paths
}

fn flip(file: &Path) {
    let mut octets = fs::read(file).expect("a file");
    let middle = octets.len() / 2;
    octets[middle] ^= 4;
    fs::write(file, octets).expect("a writable folder");
}

fn metric(server: &TestServer, series: &str) -> Option<u64> {
    let (_, page) = server.get(Service::Monitoring, "/metrics")?;
    page.lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok())
}

fn list(server: &TestServer) -> Value {
    incoming::json(server, &["damage", "list"])
}

fn complete_scrub(server: &TestServer) -> Value {
    wait_for("a complete scrub", || {
        Some(list(server)).filter(|list| list["scrubs"]["completed"][0]["at"].is_u64())
    })
}

/// Asserts that the metric and doctor report this many open findings.
#[track_caller]
fn assert_open(server: &TestServer, count: u64) {
    wait_for("the metric", || metric(server, OPEN).filter(|open| *open == count));
    // Other checks fail too, because the domain has no records.
    let printed = run(&mut server.command(&["doctor", "--store", "--json"])).stdout;
    let run: Value = serde_json::from_str(&printed).expect("JSON");
    let found = run["findings"].as_array().into_iter().flatten().find(|one| one["check"] == "damage");
    assert_eq!(found.expect("the check")["state"], if count == 0 { "ok" } else { "problem" }, "{run:#}");
    let sample = run["findings"].as_array().into_iter().flatten().find(|one| one["check"] == "bodies");
    assert!(count > 0 || sample.expect("the check")["state"] == "ok", "{run:#}");
}

#[test]
fn damage_that_client_meets_is_shown_until_accepted() {
    let names = NameServer::start();
    let mut server = server_with(&names, "[bodies]\nsegment_age_seconds = 1\n", &[100, 50_000]);
    wait_for("packing", || (incoming::json(&server, &["bodies", "status"])["staged"] == 0).then_some(()));
    server.stop();
    let segments = objects(&server, "segments");
    flip(segments.iter().max_by_key(|file| file.metadata().expect("a file").len()).expect("a segment"));
    server.shorten_intervals("damage_metrics=1");
    server.run();
    assert_eq!(list(&server)["items"], json!([]));

    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "SELECT Work");
    wire.send_line("f UID FETCH 2 BODY.PEEK[]");
    let finding = wait_for("the finding", || list(&server)["items"].get(0).cloned());
    assert_eq!(finding["messages"], json!(["ann@example.test, Work, UID 2"]), "{finding:#}");
    assert_open(&server, 1);
    let id = finding["id"].as_str().expect("an id");
    let text = server.cli(&["damage", "list"]).stdout;
    assert!(text.contains(id) && text.contains("- ann@example.test, Work, UID 2\n"), "{text}");
    let verified = run(&mut server.command(&["bodies", "verify", "--read"])).failed().stdout;
    assert!(verified.contains("ann@example.test, Work, UID 2") && !verified.contains("UID 1"), "{verified}");
    server.add_account("bob");
    server.cli(&["account", "role", "bob@example.test", "--whole-server", "--no-mail-access"]);
    let shown = ApiCaller::log_in(&server, "bob@example.test").get("/damage").to_string();
    assert!(shown.contains("ann@example.test, folder ") && !shown.contains("Work"), "{shown}");

    run(&mut server.command(&["damage", "accept", id, "unknown"])).failed();
    assert_eq!(list(&server)["items"][0]["accepted"], false);
    server.cli(&["damage", "accept", id]);
    let audit = server.cli(&["audit", "--json"]).stdout;
    assert!(audit.contains(finding["name"].as_str().expect("a path")), "{audit}");
    server.stop();
    server.run();
    assert_eq!(list(&server)["items"][0]["at"], finding["at"]);
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "SELECT Work");
    for _ in 0..6 {
        mail::command(&mut wire, "UID COPY 2:* Work");
    }
    server.cli(&["damage", "scrub"]);
    let finding = complete_scrub(&server)["items"][0].take();
    assert!(finding["accepted"] == true && finding["more_messages"] == true, "{finding:#}");
    assert_eq!(finding["messages"].as_array().map(Vec::len), Some(50));
    assert_open(&server, 0);
    server.cli(&["damage", "reopen", id]);
    assert_eq!(list(&server)["items"][0]["accepted"], false);
}

#[test]
fn scrub_finds_unread_damage_and_resumes_after_kill() {
    const OBJECTS: u64 = 12;
    let names = NameServer::start();
    let mut server = server_with(&names, "[scrub]\nmetadata = false\n", &[1_000_000; OBJECTS as usize]);
    server.stop();
    let objects = objects(&server, "bodies");
    assert_eq!(objects.len() as u64, OBJECTS);
    flip(&objects[0]);
    fs::remove_file(&objects[11]).expect("a writable folder");
    // One object takes about a second.
    let slow = "interval_seconds = 1\noctets_per_second = 750000\n";
    server.reconfigure("[scrub]\n", &format!("[scrub]\n{slow}"));
    server.shorten_intervals("body_scrub=1,damage_metrics=1");
    server.run();
    wait_for("five objects", || metric(&server, SCRUBBED).filter(|count| *count >= 5));
    server.kill();

    server.reconfigure(slow, "octets_per_second = 100000000\n");
    server.run();
    let list = complete_scrub(&server);
    let scrubbed = metric(&server, SCRUBBED).expect("the metric");
    assert!((1..OBJECTS).contains(&scrubbed), "{scrubbed} objects were read after the restart");
    let findings = list["items"].as_array().expect("a list");
    let mut messages: Vec<_> = findings.iter().map(|finding| finding["messages"].to_string()).collect();
    messages.sort();
    assert_eq!(messages, [1, 12].map(|uid| format!("[\"ann@example.test, Work, UID {uid}\"]")), "{list:#}");
    assert_open(&server, 2);
    server.cli(&["damage", "accept", "--all"]);
    assert_open(&server, 0);
}
