//! Imported mail does not expire unasked.

use std::fs;
use std::time::Duration;

use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};
use sterna_cluster_tests::{needs, require, store_clock};

use crate::support::mail;

const MONTH_SECONDS: u32 = 32 * 86_400;
const FOLDERS: [&str; 3] = ["Junk", "Trash", "Trash/Contracts"];

fn counts(server: &TestServer) -> [usize; 3] {
    let mut session = mail::log_in(server, "ann");
    FOLDERS.map(|folder| {
        mail::command(&mut session, &format!("EXAMINE {folder}"));
        mail::command(&mut session, "SEARCH ALL").concat().split(' ').count() - 2
    })
}

#[test]
fn imported_trash_expires_only_by_age_limit() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let backups = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", backups.path());
    let options = Options { settings, environment: clock.environment(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    let maildir = tempfile::tempdir().expect("a temporary folder");
    for folder in ["", ".Junk", ".Trash", ".Trash.Contracts"] {
        let cur = maildir.path().join(folder).join("cur");
        fs::create_dir_all(&cur).expect("created");
        fs::write(cur.join("1700000000.a:2,S"), format!("Subject: in {folder}\n\nText\n")).expect("written");
    }
    server.cli(&["import", "maildir", &address("ann"), maildir.path().to_str().expect("UTF-8")]);
    // The user deletes an imported message.
    let mut session = mail::log_in(&server, "ann");
    mail::command(&mut session, "SELECT INBOX");
    mail::command(&mut session, "MOVE 1 Trash");
    // An undelete brings back the first, and a restore the second.
    server.cli(&["backup", "run"]);
    for folder in ["Junk", "Trash/Contracts"] {
        for line in [format!("SELECT {folder}").as_str(), "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
            mail::command(&mut session, line);
        }
    }
    drop(session);
    assert_eq!(counts(&server), [0, 2, 0]);
    server.cli(&["account", "undelete", &address("ann"), "--mailbox", "Junk"]);
    server.cli(&["backup", "restore", "--account", &address("ann")]);
    assert_eq!(counts(&server), [1, 2, 1]);

    server.shorten_intervals("upkeep=1");
    let reach_month = |server: &mut TestServer, month: u8| {
        server.stop();
        store_clock::advance(server, Duration::from_secs(MONTH_SECONDS.into()));
        clock.set(i64::from(month) * i64::from(MONTH_SECONDS));
        server.run();
        wait_for("the expiry", || {
            server.log().matches("with an age limit deleted").nth(usize::from(month) - 1).map(drop)
        });
    };
    reach_month(&mut server, 1);
    assert_eq!(counts(&server), [1, 1, 1]);
    server.cli(&["domain", "set", DOMAIN, "--age-limit", "\\Trash=30"]);
    reach_month(&mut server, 2);
    assert_eq!(counts(&server), [1, 0, 0]);
}

#[test]
fn files_return_no_deleted_mail_after_its_hash_expires() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let options = Options { environment: clock.environment(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    server.shorten_intervals("upkeep=1");
    let maildir = tempfile::tempdir().expect("a temporary folder");
    let cur = maildir.path().join("cur");
    fs::create_dir(&cur).expect("created");
    let add = |time: u32| {
        fs::write(cur.join(format!("{time}.a:2,S")), format!("Subject: of {time}\n\nText\n"))
            .expect("written");
    };
    let ann = address("ann");
    let import = ["import", "maildir", ann.as_str(), maildir.path().to_str().expect("UTF-8")];
    add(1_700_000_000);
    add(1_700_000_001);
    server.cli(&import);
    let mut session = mail::log_in(&server, "ann");
    for line in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut session, line);
    }
    drop(session);
    add(1_700_000_002);

    // The first review notes the loss, and the second one erases the hash.
    for months in [4, 8] {
        server.stop();
        store_clock::advance(&server, Duration::from_secs(4 * u64::from(MONTH_SECONDS)));
        clock.set(months * i64::from(MONTH_SECONDS));
        server.run();
        wait_for("the upkeep", || {
            let (_, metrics) = server.get(Service::Monitoring, "/metrics")?;
            let series = "sterna_background_done_total{kind=\"upkeep\"} ";
            let done: f64 = metrics.lines().find_map(|line| line.strip_prefix(series)?.parse().ok())?;
            (done > 0.0).then_some(())
        });
    }
    let warnings = server.cli(&import).stderr;
    assert_eq!(mail::count(&server, "ann"), 2, "the deleted message is back, or the new one is missing");
    assert!(warnings.contains("1 messages are skipped"), "{warnings}");
    assert_eq!(warnings.matches(" is skipped").count(), 1, "{warnings}");
    server.cli(&["import", "forget", &ann, "--yes"]);
    server.cli(&import);
    assert_eq!(mail::count(&server, "ann"), 3);
}
