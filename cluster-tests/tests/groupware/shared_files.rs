//! The file of a meeting is stored once, and stays for as long as any copy needs it.

use std::fs;
use std::path::Path;

use rand::distr::{Alphanumeric, SampleString};
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{INTERVALS, Options, TestServer, address};
use sterna_storage_kv::{Database, KeyRange, LocalConfig, LocalEngine, PageOptions, Pager};
use sterna_storage_transfer::ALL_TABLES;

use crate::support::calendars::find;

fn start(backups: &Path) -> TestServer {
    let settings = format!(
        "[metadata]\nengine = \"local\"\n[public]\ndav = true\n\
         [backup]\nstore = \"folder\"\nfolder = {backups:?}\ninterval_seconds = 0\n"
    );
    let environment = vec![(INTERVALS, "cleanup=1")];
    TestServer::start_with(&["ann", "bob", "cat"], &Options { settings, environment, ..Options::default() })
}

/// Lets ann invite guests to a meeting with a random file, waits until all have it, and returns the file.
fn invite(ann: &DavClient, guests: &[String], file_octets: usize) -> String {
    let file = Alphanumeric.sample_string(&mut rand::rng(), file_octets);
    let attendees: String =
        guests.iter().map(|guest| format!("ATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{guest}\n")).collect();
    let lines = format!(
        "DTSTART:20980104T090000Z\nORGANIZER:mailto:{}\n{attendees}ATTACH;ENCODING=BASE64;VALUE=BINARY:{file}",
        ann.address
    );
    ann.put(&ann.calendars("calendar/plan.ics"), &event("plan", &lines)).expect(201);
    let has_arrived = |text: &str| text.matches("SCHEDULE-STATUS=1.2").count() == guests.len();
    wait_for("the statuses", || find(ann, "plan").filter(|own| has_arrived(&own.text)));
    file
}

/// Stops the server, and returns the size of all that its calendars store.
fn stored_octets(server: &mut TestServer) -> usize {
    server.stop();
    let path = server.data().join("metadata");
    let is_counted = |key: &[u8]| ALL_TABLES.find(key).is_some_and(|table| table.file.contains("groupware"));
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let engine = LocalEngine::open(LocalConfig { path, ..LocalConfig::default() }).await.expect("opens");
        let database = Database::new(engine);
        let mut pager = Pager::new(KeyRange::new(vec![0], vec![0xff]), PageOptions::pairs(512));
        let mut octets = 0;
        while let Some(pairs) = pager.next(&database).await.expect("reads") {
            let counted = pairs.iter().filter(|(key, _)| is_counted(key));
            octets += counted.map(|(key, value)| key.len() + value.len()).sum::<usize>();
        }
        database.close().await;
        octets
    })
}

#[test]
fn file_for_twenty_guests_is_stored_once() {
    let backups = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(backups.path());
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| DavClient::new(&server, name));
    let mut guests: Vec<String> = (0..18).map(|number| address(&format!("guest{number}"))).collect();
    let accounts: Vec<Value> = guests.iter().map(|guest| json!({ "address": guest })).collect();
    ApiCaller::token(&server).ok("POST", "/accounts/import", &json!(accounts));
    guests.extend(["bob", "cat"].map(address));
    let file = invite(&ann, &guests, 1_000_000);

    let copy = find(&bob, "plan").expect("a copy");
    let answer = |line: &str| match line.ends_with(&bob.address) {
        true => line.replace("NEEDS-ACTION", "ACCEPTED") + "\r\n",
        false => format!("{line}\r\n"),
    };
    bob.put(&copy.path, &copy.text.lines().map(answer).collect::<String>()).expect(204);
    let own =
        wait_for("the answer", || find(&ann, "plan").filter(|own| own.text.contains("PARTSTAT=ACCEPTED")));
    ann.put(&own.path, &own.text.replace("20980104T09", "20980105T09").replace('\n', "\r\n")).expect(204);
    let moved =
        wait_for("the new time", || find(&cat, "plan").filter(|copy| copy.text.contains("20980105T09")));
    assert!(moved.value("ATTACH") == Some(file.as_str()));
    // A task in the outbox has the file too, and the first version has the client's own folding.
    let stored = stored_octets(&mut server);
    assert!((file.len() / 2..4 * file.len()).contains(&stored), "{stored} octets");
}

#[test]
fn file_outlasts_organizer_and_returns_from_backup() {
    let backups = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(backups.path());
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| DavClient::new(&server, name));
    let file = invite(&ann, &["bob", "cat"].map(address), 100_000);
    let has_file =
        |user: &DavClient| wait_for("the copy", || find(user, "plan")).value("ATTACH") == Some(file.as_str());
    let saved = find(&cat, "plan").expect("a copy");
    server.cli(&["backup", "run"]);
    let purge = |user: &DavClient| {
        server.cli(&["account", "delete", &user.address, "--yes"]);
        server.cli(&["account", "purge", &user.address, "--yes"]);
        let is_purge =
            |line: &str| line.contains("removing the mail of a deleted") && line.contains(&user.address);
        wait_for("the purge", || server.log().lines().any(is_purge).then_some(()));
    };
    purge(&ann);
    purge(&bob);
    assert!(has_file(&cat));

    purge(&cat);
    server.cli(&["backup", "restore", "--skip-erasures", "--account", &bob.address]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    server.cli(&["export", &bob.address, folder.path().to_str().expect("UTF-8")]);
    assert!(has_text(folder.path(), &file));

    server.stop();
    let key_file = server.data().join("cluster.key");
    let key = fs::read(&key_file).expect("a key");
    fs::remove_dir_all(server.data()).expect("removed");
    fs::create_dir(server.data()).expect("created");
    fs::write(key_file, key).expect("written");
    server.cli(&["backup", "restore", "--all", "--ignore-running", "--skip-erasures"]);
    server.run();
    assert!(has_file(&ann) && has_file(&cat));
    assert_eq!(find(&cat, "plan").expect("a copy").etag, saved.etag);
}

/// Returns whether a calendar file below a path has a text.
fn has_text(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| has_text(&entry.expect("an entry").path(), text)),
        Err(_) => {
            path.extension().is_some_and(|ending| ending == "ics")
                && fs::read_to_string(path).expect("a calendar").replace("\r\n ", "").contains(text)
        }
    }
}
