//! `sterna migrate`: from a single server to a cluster of three with a bucket, and from a bucket back to a
//! folder. UIDs and all other numbers that clients know must be kept. The tests also cover faults during a
//! migration, and the errors for wrong commands.

use std::fs;
use std::process::Command;
use std::time::Duration;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{self, Run};
use sterna_cluster_tests::s3::{ACCESS_KEY, Fault, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::test_env::print_uncaptured;
use sterna_cluster_tests::{cluster, needs, require};

use crate::bucket::server;
use crate::bucket::support::{BUCKET, noise};
use crate::disk::full::Mount;
use crate::support::mail;

/// Returns the command `sterna migrate` from one installation to another, without running it.
fn migration(old: &TestServer, new: &TestServer, more: &[&str]) -> Command {
    let mut command = old.command(&["migrate"]);
    command.arg("--to").arg(new.configuration()).args(more);
    command.envs([("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)]);
    command
}

#[track_caller]
fn migrate(old: &TestServer, new: &TestServer, more: &[&str]) -> Run {
    programs::run(&mut migration(old, new, more)).succeeded()
}

/// Checks that a migration fails with an error that contains `words`.
#[track_caller]
fn refused(old: &TestServer, new: &TestServer, words: &str) {
    let said = programs::run(&mut migration(old, new, &[])).failed().all();
    assert!(said.contains(words), "the error does not contain {words}: {said}");
}

/// Returns the options of a single server that packs bodies after a short delay.
fn on_one_machine() -> Options {
    Options { settings: "[bodies]\nsegment_age_seconds = 1\n".into(), ..Options::default() }
}

fn stop(server: &mut TestServer) {
    server.terminate();
    assert_eq!(server.wait().code(), Some(0));
}

/// Starts a server that must refuse to start. Returns its log.
fn refuses_to_start(server: &mut TestServer) -> String {
    server.launch();
    assert_eq!(server.wait().code(), Some(1));
    server.log()
}

/// Creates mail of every kind: short and long, read and unread, copied and expunged, staged and packed, and
/// queued.
fn fill(server: &TestServer) {
    for number in 0..25 {
        mail::deliver(server, "ann", &format!("number {number}"));
    }
    for octets in [700_000, 7_000_000] {
        use base64::Engine as _;
        let text = base64::engine::general_purpose::STANDARD.encode(noise(9, octets));
        let lines: Vec<_> = text.as_bytes().chunks(76).map(String::from_utf8_lossy).collect();
        let message = format!("Subject: long\r\n\r\n{}\r\n", lines.join("\r\n"));
        mail::submit(server, "bob", &[&address("ann")], &message);
    }
    mail::wait_for_messages(server, "ann", 27);
    let mut wire = mail::log_in(server, "ann");
    for command in [
        "CREATE Archive/2026",
        "SELECT INBOX",
        "STORE 3:9 +FLAGS.SILENT (\\Seen $Forwarded)",
        "STORE 5 +FLAGS.SILENT (\\Flagged \\Answered)",
        "COPY 2:6 Archive/2026",
        "STORE 10:12 +FLAGS.SILENT (\\Deleted)",
        "EXPUNGE",
    ] {
        mail::command(&mut wire, command);
    }
    server::wait_until_packed(server);
    mail::deliver(server, "ann", "staged, perhaps");
    mail::submit(server, "ann", &["somebody@elsewhere.test"], "Subject: away\r\n\r\nHello.\r\n");
    wait_for("the queue entry", || (mail::queue(server).len() == 1).then_some(()));
}

/// Returns everything that a client can see: numbers, flags, dates and texts, and the queue.
fn seen(server: &TestServer) -> Vec<String> {
    let mut seen = Vec::new();
    let mut wire = mail::log_in(server, "ann");
    mail::command(&mut wire, "ENABLE CONDSTORE");
    for mailbox in ["INBOX", "Archive/2026"] {
        seen.extend(mail::command(&mut wire, &format!("EXAMINE {mailbox}")));
        let facts = "FETCH 1:* (UID FLAGS INTERNALDATE RFC822.SIZE MODSEQ ENVELOPE BODYSTRUCTURE)";
        seen.extend(mail::command(&mut wire, facts));
        let status = "(MESSAGES UIDNEXT UIDVALIDITY UNSEEN SIZE HIGHESTMODSEQ)";
        seen.extend(mail::command(&mut wire, &format!("STATUS {mailbox} {status}")));
    }
    seen.extend(mail::messages(server, "ann"));
    seen.extend(mail::queue(server));
    // Ignore RECENT, because reading the mailbox here selects it and thereby clears the `\Recent` flags.
    seen.retain(|line| !line.ends_with(" RECENT"));
    for line in &mut seen {
        *line = line.replace(" \\Recent", "").replace("\\Recent ", "").replace("\\Recent", "");
    }
    assert!(seen.iter().any(|line| line.contains("$Forwarded")), "no response contains the keyword");
    assert!(seen.len() > 60, "too few lines for 30 messages and their texts: {}", seen.len());
    seen
}

#[test]
fn single_server_migrates_to_cluster_with_bucket() {
    let s3 = S3Server::start(&[BUCKET]);
    let mut old = TestServer::start_with(&["ann", "bob"], &on_one_machine());
    fill(&old);
    let options = server::options(&s3, "");
    let mut new = cluster::node(&options);
    refused(&old, &new, "uses this installation: stop it first");
    let said = migrate(&old, &new, &["--ahead"]).all();
    assert!(said.contains("Copied ahead"), "{said}");
    mail::deliver(&old, "ann", "after the copy");
    let before = seen(&old);
    stop(&mut old);
    // The new installation is not complete yet.
    let told = refuses_to_start(&mut new);
    assert!(told.contains("the migration into this installation is unfinished"), "{told}");

    let said = migrate(&old, &new, &[]).all();
    assert!(said.contains("Moved in") && said.contains("HASH OF BOTH"), "{said}");
    let told = refuses_to_start(&mut old);
    assert!(told.contains("has moved to raft in"), "{told}");
    assert!(migrate(&old, &new, &[]).all().contains("The migration was already complete"));

    new.run();
    assert_eq!(seen(&new), before);
    new.cli(&["bodies", "verify", "--read"]);
    let mut others = [cluster::node(&options), cluster::node(&options)];
    let join = cluster::join_command(&new, 2);
    for (number, other) in (2..).zip(&mut others) {
        other.cli(&join.iter().map(String::as_str).collect::<Vec<_>>());
        other.run();
        cluster::add(&new, number);
    }
    assert_eq!(seen(&others[1]), before);
    mail::deliver(&others[0], "ann", "new");
    let mut wire = mail::log_in(&others[1], "ann");
    mail::command(&mut wire, "EXAMINE INBOX");
    let last = mail::command(&mut wire, "FETCH * (UID)");
    let uid_next = before.iter().find_map(|line| line.split("[UIDNEXT ").nth(1)).expect("a UIDNEXT response");
    let uid_next: u32 = uid_next.split(']').next().and_then(|uid| uid.parse().ok()).expect("a UID");
    assert!(last[0].contains(&format!("UID {uid_next}")), "{last:?}, UIDNEXT was {uid_next}");
    stop(&mut new);
    refused(&new, &old, "has other voters");
}

#[test]
fn single_voter_migrates_from_bucket_to_folder() {
    let s3 = S3Server::start(&[BUCKET]);
    let mut old = cluster::node(&server::options(&s3, ""));
    old.cli(&["cluster", "init"]);
    old.run();
    old.cli(&["domain", "add", "example.test"]);
    ["ann", "bob"].into_iter().for_each(|account| old.add_account(account));
    fill(&old);
    let before = seen(&old);
    stop(&mut old);
    let mut new = TestServer::prepare(&on_one_machine());
    migrate(&old, &new, &[]);
    new.run();
    assert_eq!(seen(&new), before);
    new.cli(&["bodies", "verify", "--read"]);
    let told = refuses_to_start(&mut old);
    assert!(told.contains("has moved to local in"), "{told}");
}

/// The usual case: only the setting `metadata.engine` changes.
#[test]
fn engine_migration_keeps_data_and_body_folders() {
    let mut old = TestServer::start_with(&["ann", "bob"], &on_one_machine());
    fill(&old);
    let before = seen(&old);
    stop(&mut old);
    let settings = format!("[bodies]\nfolder = {:?}\n", old.data().join("bodies"));
    let mut new = cluster::node(&Options { data: Some(old.data()), settings, ..Options::default() });
    migrate(&old, &new, &[]);
    let told = refuses_to_start(&mut old);
    assert!(told.contains("metadata.engine must be"), "{told}");
    new.run();
    assert_eq!(seen(&new), before);
    new.cli(&["bodies", "verify", "--read"]);
}

#[test]
fn killed_migration_completes_when_repeated() {
    let mut old = TestServer::start_with(&["ann", "bob"], &on_one_machine());
    fill(&old);
    let before = seen(&old);
    stop(&mut old);
    let mut new = TestServer::prepare(&on_one_machine());
    // Kill the first run before it has written anything. Kill each further run as soon as it has written the
    // next of these: the new metadata, the ownership marker, the first long body, and the first segment.
    let holds = |folder: &str| {
        let mut files = fs::read_dir(new.data().join(folder)).into_iter().flatten();
        files.next().is_some()
    };
    for stage in [".", "metadata/log", "bodies", "bodies/bodies", "bodies/segments"] {
        let mut run = migration(&old, &new, &[]).spawn().expect("the binary runs");
        wait_for("a migration stage", || {
            (stage == "." || holds(stage) || run.try_wait().expect("a child").is_some()).then_some(())
        });
        // The migration may have exited already.
        let _ = run.kill();
        run.wait().expect("a child");
    }
    migrate(&old, &new, &[]);
    new.run();
    assert_eq!(seen(&new), before);
    new.cli(&["bodies", "verify", "--read"]);
}

#[test]
fn wrong_migration_commands_are_rejected() {
    let mut old = TestServer::start_with(&["ann"], &on_one_machine());
    mail::deliver(&old, "ann", "one");
    stop(&mut old);
    let new = TestServer::prepare(&on_one_machine());
    refused(&new, &old, "are `--config` and `--to` swapped?");
    refused(&old, &old, "both configurations use the same metadata");
    let mut other = TestServer::start_with(&["bob"], &on_one_machine());
    refused(&old, &other, "must have the old one's cluster key");
    stop(&mut other);
    fs::copy(old.data().join("cluster.key"), other.data().join("cluster.key")).expect("copied");
    refused(&old, &other, "is not empty");

    migrate(&old, &new, &[]);
    refused(&old, &other, "has moved to local in");
    refused(&new, &old, "is not empty");
    let undo = old.cli(&["migrate", "--undo"]).all();
    assert!(undo.contains("may serve again"), "{undo}");
    old.run();
    assert_eq!(mail::count(&old, "ann"), 1);
    stop(&mut old);
    refused(&old, &new, "is not empty");
    let again = programs::run(&mut old.command(&["migrate", "--undo"])).failed().all();
    assert!(again.contains("was not retired by a migration"), "{again}");
}

/// This test covers only short faults. A longer outage ends the run, and the next run continues the
/// migration. The tests in `storage` cover that case with a shorter timeout.
#[test]
fn migration_retries_failed_bucket_requests() {
    let s3 = S3Server::start(&[BUCKET]);
    let mut old = TestServer::start_with(&["ann", "bob"], &on_one_machine());
    fill(&old);
    let before = seen(&old);
    stop(&mut old);
    let mut new = cluster::node(&server::options(&s3, ""));
    let seed = 5;
    print_uncaptured(&format!("seed {seed}"));
    s3.plan().chance(seed, 0.3, &Fault::common(Duration::from_millis(50)));
    migrate(&old, &new, &[]);
    assert!(s3.plan().failed() > 3, "{} requests failed", s3.plan().failed());
    s3.plan().clear();
    new.run();
    assert_eq!(seen(&new), before);
    new.cli(&["bodies", "verify", "--read"]);
}

#[test]
fn migration_continues_after_full_disk() {
    require!(needs::tmpfs());
    let disk = Mount::new(300);
    let mut old = TestServer::start_with(&["ann", "bob"], &on_one_machine());
    fill(&old);
    let before = seen(&old);
    let data = Some(disk.folder.path().join("data"));
    let mut new = TestServer::prepare(&Options { data, ..on_one_machine() });
    migrate(&old, &new, &["--ahead"]);
    stop(&mut old);
    disk.fill();
    let said = programs::run(&mut migration(&old, &new, &[])).failed().all();
    assert!(said.contains("no room left") || said.contains("No space left"), "{said}");
    disk.empty();
    migrate(&old, &new, &[]);
    new.run();
    assert_eq!(seen(&new), before);
}
