//! The server opens data folders that released versions wrote, and clients see the same content as before
//! (invariant I8 in `docs/develop/architecture.md`).

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::DavClient;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, Service, TestServer};
use sterna_cluster_tests::test_env::brief_or_thorough;
use sterna_cluster_tests::{needs, require};
use sterna_fdb_server::TestDatabase;
use tempfile::TempDir;

use crate::support::{calendars, moving};

fn samples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released")
}

/// Returns one folder for each released version for which the repository keeps data of this engine.
fn versions(engine: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(samples()).expect("the samples").flatten().map(|entry| entry.path());
    let versions: Vec<_> = entries.filter(|path| path.join(format!("{engine}.json")).exists()).collect();
    assert!(!versions.is_empty(), "no samples below {}", samples().display());
    versions
}

/// Returns what an IMAP client sees on the server.
fn state(server: &TestServer) -> Value {
    let port = server.port(Service::Imap).to_string();
    let found = run(Command::new("python3").arg(samples().join("state.py")).args(["127.0.0.1", &port]));
    serde_json::from_str(&found.succeeded().stdout).expect("JSON")
}

/// Prepares a server on a sample. Also returns its folder, and what clients must see.
fn unpack(version: &Path, engine: &str, settings: impl Fn(&Path) -> String) -> (TempDir, TestServer, Value) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let packed = fs::read(version.join(format!("{engine}.tar.zst"))).expect("a sample");
    // The logs are mostly zeros, and too large to buffer cheaply. With `--ignore-zeros`, tar reads its whole input.
    let mut tar = Command::new("tar");
    tar.args(["-x", "--ignore-zeros", "-C"]).arg(folder.path()).stdin(Stdio::piped());
    let mut tar = tar.spawn().expect("tar runs");
    zstd::stream::copy_decode(packed.as_slice(), tar.stdin.take().expect("a pipe")).expect("zstd");
    assert!(tar.wait().expect("a child").success());
    let settings = settings(folder.path()) + "[login]\ntrusted_networks = [\"127.0.0.1\"]\n";
    let data = Some(folder.path().join("data"));
    let server = TestServer::prepare(&Options { data, settings, ..Options::default() });

    let expected = fs::read_to_string(version.join(format!("{engine}.json"))).expect("the expected state");
    (folder, server, serde_json::from_str(&expected).expect("JSON"))
}

fn assert_opens(version: &Path, engine: &str, settings: impl Fn(&Path) -> String) {
    let (_folder, mut server, expected) = unpack(version, engine, settings);
    // The second start opens the data that the current version wrote during the first start.
    let starts = if engine == "local" { brief_or_thorough(1, 2) } else { 2 };
    for _ in 0..starts {
        server.run();
        assert_eq!(state(&server), expected, "{} of {}", engine, version.display());
        if let Ok(calendars) = fs::read(version.join(format!("{engine}-calendars.json"))) {
            let port = server.port(Service::Http).to_string();
            let found =
                run(Command::new("python3").arg(samples().join("calendars.py")).arg(port)).succeeded();
            let [found, expected] = [found.stdout.as_bytes(), &calendars]
                .map(|json| serde_json::from_slice::<Value>(json).expect("JSON"));
            assert_eq!(found, expected, "calendars in {} of {}", engine, version.display());
        }
        let queue = server.cli(&["queue", "list", "--json"]).stdout;
        assert_eq!(queue.matches("\"sender\"").count(), 1, "{queue}");
        let count = |listed: &str| serde_json::from_str::<Vec<Value>>(listed).ok().map(|all| all.len());
        let indexed = wait_for("the index of accounts", || {
            count(&run(&mut server.command(&["account", "list", "--sort", "storage", "--json"])).stdout)
        });
        assert_eq!(Some(indexed), count(&server.cli(&["account", "list", "--json"]).stdout));
        // Older versions have marked some objects for deletion. `bodies verify` also fails if the current
        // version cannot read these marks.
        server.cli(&["bodies", "verify", "--read"]);
        server.terminate();
        assert!(server.wait().success());
    }
}

#[test]
fn released_single_server_opens_unchanged() {
    require!(needs::program("python3"));
    for version in versions("local") {
        assert_opens(&version, "local", |_| String::new());
    }
}

fn with_backups(folder: &Path) -> String {
    format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.join("backup"))
}

/// The sample's backups have the imported hash, and its directory has the one that a login has stored since.
#[test]
fn released_password_stays_the_same_after_its_rehash() {
    let address = "imported@example.org";
    let (_folder, mut server, _) = unpack(&samples().join("eed8553"), "local", with_backups);
    server.run();
    server.cli(&["account", "delete", address, "--yes"]);
    server.cli(&["account", "purge", address, "--yes"]);
    let report = server.cli(&["backup", "restore", "--skip-erasures", "--account", address, "--json"]).stdout;
    assert_eq!(serde_json::from_str::<Value>(&report).expect("JSON")["password_removed"], false);
}

#[test]
fn released_hold_gets_name_and_outlasts_another() {
    let (_folder, mut server, _) = unpack(&samples().join("ad36ba2f"), "local", |_| String::new());
    server.run();
    let hold = |options: &[&str]| {
        let printed =
            server.cli(&[&["account", "hold", "bob@example.org", "--json"], options].concat()).stdout;
        serde_json::from_str::<Value>(&printed).expect("JSON")
    };
    let stored = hold(&[]);
    assert_eq!(hold(&["--reason", "later"])["reason"], "later; sample");
    let left = hold(&["--release", "--yes", "--name", "later"]);
    assert_eq!((&left["reason"], &left["created"]), (&json!("sample"), &stored["created"]));
    assert_eq!(left["holds"][0], stored["holds"][0]);
}

#[test]
fn released_backups_are_verified_and_continued() {
    let mut found = 0;
    for version in versions("local") {
        let (folder, mut server, _) = unpack(&version, "local", with_backups);
        if !folder.path().join("backup").exists() {
            continue;
        }
        found += 1;
        server.run();
        server.cli(&["backup", "verify"]);
        server.cli(&["backup", "run"]);
        server.cli(&["backup", "verify"]);
    }
    assert!(found > 0, "no sample has a backup");
}

/// `jmap.json` holds what JMAP reported of a sample, for the older ones before Threads were stored.
#[test]
fn released_jmap_ids_and_states_stay_valid() {
    for version in versions("jmap") {
        let (_folder, mut server, _) = unpack(&version, "local", |_| String::new());
        server.run();
        let client = JmapClient::log_in_as(&server, "ann@example.org").expect("a session");
        let properties = ["threadId", "blobId", "mailboxIds", "keywords"];
        let mut emails = client.call("Email/get", json!({"properties": properties})).expect("Emails");
        emails["list"].as_array_mut().expect("a list").sort_by_key(|email| email["id"].to_string());
        let former = fs::read(version.join("jmap.json")).expect("a sample");
        let former: Value = serde_json::from_slice(&former).expect("JSON");
        assert_eq!(emails["list"], former["list"], "{}", version.display());
        let new = client.import(b"Subject: New\r\n\r\nText\r\n").expect("stored");
        let changes = client.call("Email/changes", json!({"sinceState": former["state"]})).expect("changes");
        assert_eq!([&changes["created"], &changes["updated"]], [&json!([new["id"]]), &json!([])]);
    }
}

/// Uses what a listing does not read: the indexes, the change log, the history, and the records of a meeting.
#[test]
fn released_calendars_keep_history_and_meetings() {
    for version in versions("local-calendars") {
        let (_folder, mut server, _) = unpack(&version, "local", |_| String::new());
        server.run();
        let [ann, bob] =
            ["ann@example.org", "bob@example.org"].map(|address| DavClient::new(&server, address));
        let former = fs::read(version.join("local-calendars.json")).expect("a sample");
        let former: Value = serde_json::from_slice(&former).expect("JSON");
        let range = "<c:time-range start='20990101T000000Z' end='20990108T000000Z'/>";
        let events = format!(
            "<c:comp-filter name='VCALENDAR'><c:comp-filter name='VEVENT'>{range}</c:comp-filter></c:comp-filter>"
        );
        let week = format!("<d:prop><d:getetag/></d:prop><c:filter>{events}</c:filter>");
        let found = ann.report(&ann.calendars("work/"), "c:calendar-query", &week).hrefs();
        assert_eq!(found, [ann.calendars("work/weekly.ics")]);

        let history = server.cli(&["calendar", "deleted", &ann.address, "--json"]).stdout;
        let history: Vec<Value> = serde_json::from_str(&history).expect("a list");
        for title in ["Deleted friend", "First title"] {
            let id = history.iter().find(|one| one["title"] == title).expect("a version")["id"].to_string();
            server.cli(&["calendar", "undelete", &ann.address, "--id", id.trim_matches('"')]);
        }
        assert!(ann.get(&ann.calendars("work/weekly.ics")).body.contains("First title"));
        let book = ann.contacts("contacts/");
        let changes =
            ann.sync(&book, former[&book]["sync-token"].as_str().expect("a token"), None).expect("changes");
        assert_eq!(
            changes.changed.iter().map(|(path, _)| path).collect::<Vec<_>>(),
            [&format!("{book}deleted.vcf")]
        );
        server.cli(&["calendar", "undelete", &ann.address, "--collection", "old"]);
        ann.get(&ann.calendars("old/old.ics")).expect(200);

        let is_invited =
            || calendars::find(&bob, "meeting").is_some_and(|copy| copy.value("STATUS") != Some("CANCELLED"));
        assert!(is_invited());
        ann.delete(&ann.calendars("calendar/meeting.ics")).expect(204);
        wait_for("the cancellation", || (!is_invited()).then_some(()));
    }
}

/// Returns the settings of a cluster's only node.
fn with_raft(folder: &Path) -> String {
    let port = free_port();
    let bodies = folder.join("bodies");
    format!(
        "[metadata]\nengine = \"raft\"\n[cluster]\nlisten = [\"127.0.0.1:{port}\"]\n\
         address = \"127.0.0.1:{port}\"\n[bodies]\nfolder = {bodies:?}\n"
    )
}

#[test]
fn released_cluster_node_opens_unchanged() {
    require!(needs::program("python3"));
    for version in versions("raft") {
        assert_opens(&version, "raft", with_raft);
    }
}

#[test]
fn cluster_nodes_of_first_and_last_release_open() {
    require!(needs::program("python3"));
    for commit in ["caaaab9", "ad36ba2f"] {
        assert_opens(&samples().join(commit), "raft", with_raft);
    }
}

/// Returns the settings of a single server that uses FoundationDB, or moves there.
fn with_database(folder: &Path, engines: &str, database: &TestDatabase) -> String {
    format!(
        "[metadata]\n{engines}{}[bodies]\nfolder = {:?}\n",
        database.settings(),
        folder.join("data/bodies")
    )
}

#[test]
fn released_foundationdb_opens_unchanged() {
    require!(needs::program("python3"));
    for version in versions("foundationdb") {
        let database = TestDatabase::double();
        assert_opens(&version, "foundationdb", |folder| {
            let pairs = fs::read(folder.join("pairs.json")).expect("the database");
            database.server().load(serde_json::from_slice(&pairs).expect("JSON"));
            with_database(folder, &moving::engine("foundationdb"), &database)
        });
    }
}

/// With `STERNA_WRITE_SAMPLE`, this test also writes the sample of FoundationDB to that folder.
#[test]
fn single_server_moves_to_foundationdb_and_back() {
    require!(needs::program("python3"));
    let database = TestDatabase::any();
    let there = moving::engines("local", "foundationdb");
    let back = moving::engines("foundationdb", "local");
    let (folder, mut server, expected) =
        unpack(&samples().join("943daa4"), "local", |folder| with_database(folder, &there, &database));
    server.run();
    moving::run(&server);
    assert_eq!(state(&server), expected);
    server.stop();
    if let Some(sample) = std::env::var_os("STERNA_WRITE_SAMPLE").map(PathBuf::from) {
        let pairs = serde_json::to_vec(&database.server().pairs()).expect("JSON");
        fs::write(folder.path().join("pairs.json"), pairs).expect("written");
        fs::write(sample.join("foundationdb.json"), format!("{expected}\n")).expect("written");
        let mut tar = Command::new("tar");
        tar.args(["--zstd", "-cf"]).arg(sample.join("foundationdb.tar.zst")).current_dir(folder.path());
        run(tar.args(["pairs.json", "data/bodies", "data/cluster.key"])).succeeded();
    }
    server.reconfigure(&there, &moving::engine("local"));
    let refusal = run(&mut server.command(&["serve"])).failed().all();
    assert!(refusal.contains("has moved to foundationdb"), "{refusal}");
    server.reconfigure(&moving::engine("local"), &back);
    server.run();
    moving::run(&server);
    server.restart_with(&back, &moving::engine("local"));
    assert_eq!(state(&server), expected);
    server.cli(&["bodies", "verify", "--read"]);
}
