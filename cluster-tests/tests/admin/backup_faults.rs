//! Backups and restores with wrong clocks, full disks, damaged objects, earlier restores and reused addresses.

use std::fs;
use std::path::{Path, PathBuf};

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{Run, run};
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::mail_backup::{json, utc};
use crate::bucket::server::{deliver, wait_until_packed};
use crate::disk::full::Mount;
use crate::support::mail;

const YEAR_SECONDS: i64 = 365 * 86_400;

pub(super) fn options(folder: &Path) -> Options {
    let settings = format!(
        "[backup]\nstore = \"folder\"\nfolder = {folder:?}\ninterval_seconds = 0\n\
         [bodies]\nsegment_age_seconds = 1\n"
    );
    Options { settings, ..Options::default() }
}

/// Starts a server that has five short messages in one segment, and `long` messages in objects of their own. Packing
/// begins after the last delivery, because it would otherwise divide messages that arrive slowly.
fn start_with_one_segment(options: Options, long: usize) -> TestServer {
    let [soon, late] = ["segment_age_seconds = 1\n", "segment_age_seconds = 86400\n"];
    let options = Options { settings: options.settings.replace(soon, late), ..options };
    let mut server = TestServer::start_with(&["ann"], &options);
    deliver(&server, 0..5, 20_000);
    deliver(&server, 5..5 + long, 600_000);
    mail::wait_for_empty_queue(&server);
    server.restart_with(late, soon);
    wait_until_packed(&server);
    server
}

/// Makes a backup, and returns its time.
pub(super) fn back_up(server: &TestServer) -> i64 {
    json(server, &["backup", "run"])["at"].as_i64().expect("a time")
}

#[test]
fn backups_continue_after_clock_was_ahead() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let options = Options { environment: clock.environment(), ..options(folder.path()) };
    let mut server = TestServer::start_with(&["ann"], &options);
    let back_up_ahead = |server: &TestServer, years: i64| {
        clock.set(years * YEAR_SECONDS);
        let at = back_up(server);
        clock.set(0);
        at
    };
    let wrong = back_up_ahead(&server, 1);
    let right = back_up(&server);
    assert!(right < wrong, "a later backup has inherited the wrong date");
    let ann = address("ann");
    let restore = ["backup", "restore", "--account", &ann];
    assert_eq!(json(&server, &restore)["at"], right);
    for at in [right, wrong] {
        assert_eq!(json(&server, &[&restore[..], &["--at", &utc(at)]].concat())["at"], at);
    }

    back_up_ahead(&server, 2);
    server.shorten_intervals("backup=1");
    server.stop();
    server.run();
    let published: f64 = wait_for("the metric", || {
        let (_, page) = server.get(Service::Monitoring, "/metrics")?;
        let name = "sterna_backup_last_success_timestamp_seconds ";
        page.lines().find_map(|line| line.strip_prefix(name)?.parse().ok()).filter(|at: &f64| *at > 0.0)
    });
    assert!(published < (wrong / 1000) as f64, "{published}");

    let schedule = "\ninterval_seconds = 2\nkeep_last = 1\nkeep_daily = 0\nkeep_weekly = 0\nkeep_monthly = 0";
    server.restart_with("\ninterval_seconds = 0", schedule);
    wait_for("a scheduled backup that replaces all others", || {
        let first = json(&server, &["backup", "list"])["items"][0]["at"].as_i64()?;
        (right < first && first < wrong).then_some(())
    });
}

#[test]
fn lower_keep_rule_frees_full_disk() {
    require!(needs::tmpfs());
    let disk = Mount::new(16);
    let folder = disk.folder.path().join("backups");
    let mut server = TestServer::start_with(&["ann"], &options(&folder));
    let times: Vec<_> = (0..4)
        .map(|number| {
            server.add_account(&format!("user{number}"));
            back_up(&server)
        })
        .collect();
    let listed = |server: &TestServer| -> Vec<i64> {
        let list = json(server, &["backup", "list"]);
        list["items"].as_array().expect("a list").iter().filter_map(|item| item["at"].as_i64()).collect()
    };
    // This message needs more space than the expiry frees.
    deliver(&server, 0..1, 600_000);
    mail::wait_for_empty_queue(&server);
    disk.fill();
    let pieces = files(&folder.join("metadata")).len();
    let rule = "\ninterval_seconds = 0\nkeep_last = 2\nkeep_daily = 0\nkeep_weekly = 0\nkeep_monthly = 0";
    server.restart_with("\ninterval_seconds = 0", rule);
    for _ in 0..3 {
        run(&mut server.command(&["backup", "run"])).failed();
        assert_eq!(listed(&server), times[2..]);
        assert!(files(&folder.join("metadata")).len() < pieces);
    }
    server.cli(&["backup", "verify"]);
    disk.empty();
    let newest = back_up(&server);
    assert_eq!(listed(&server), [times[3], newest]);
    server.cli(&["backup", "verify"]);
}

/// Kills the server, and leaves only the cluster key in its data folder.
pub(super) fn lose(server: &mut TestServer) {
    server.kill();
    empty_data_folder(server);
}

fn empty_data_folder(server: &TestServer) {
    let file = server.data().join("cluster.key");
    let key = fs::read(&file).expect("a key");
    fs::remove_dir_all(server.data()).expect("removed");
    fs::create_dir(server.data()).expect("created");
    fs::write(file, key).expect("written");
}

pub(super) fn restore_all(server: &TestServer, more: &[&str]) -> Run {
    run(server.command(&["backup", "restore", "--all", "--ignore-running"]).args(more))
}

#[test]
fn repeated_restores_reuse_no_numbers() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    let first = utc(back_up(&server));
    let mut seen = mail::numbers(&server, "ann");
    for round in 0..4 {
        lose(&mut server);
        restore_all(&server, &["--at", &first]).succeeded();
        server.run();
        let now = mail::numbers(&server, "ann");
        assert!(now[0] == seen[0] && now[1] >= seen[1] && now[2] > seen[2], "{round}: {seen:?}, {now:?}");
        if round == 1 {
            // Another kind of loss, which no backup records.
            server.stop();
            server.cli(&["restored"]);
            server.run();
        }
        mail::deliver(&server, "ann", "new");
        mail::wait_for_messages(&server, "ann", 1);
        seen = mail::numbers(&server, "ann");
        if round == 0 {
            fs::remove_file(folder.path().join("losses/1")).expect("removed");
        } else if round == 1 {
            wait_for("the note of the loss", || folder.path().join("losses/3").exists().then_some(()));
        } else if round == 2 {
            // Sterna 1.0 leaves only a later backup.
            back_up(&server);
            for name in ["losses", "spare/losses"] {
                fs::remove_dir_all(folder.path().join(name)).expect("removed");
            }
        }
    }
}

/// Returns the files of a folder, the largest one first.
pub(super) fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> =
        fs::read_dir(folder).expect("a folder").map(|file| file.expect("a file").path()).collect();
    files.sort_by_key(|file| std::cmp::Reverse(file.metadata().expect("a file").len()));
    files
}

pub(super) fn flip_bit(file: &Path) {
    let mut octets = fs::read(file).expect("reads");
    let third = octets.len() / 3;
    octets[third] ^= 1;
    fs::write(file, octets).expect("writes");
}

/// Returns whether the message with this UID in ann's INBOX can be fetched.
pub(super) fn is_readable(server: &TestServer, uid: usize) -> bool {
    let mut wire = mail::log_in(server, "ann");
    mail::command(&mut wire, "EXAMINE INBOX");
    wire.send_line(&format!("fetch UID FETCH {uid} BODY.PEEK[]"));
    let mut lines = std::iter::from_fn(|| wire.line());
    lines.find(|line| line.starts_with("fetch ")).is_some_and(|line| line.starts_with("fetch OK"))
}

#[test]
fn damaged_objects_come_back_from_backup() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    deliver(&server, 0..1, 20_000);
    deliver(&server, 1..2, 600_000);
    mail::wait_for_empty_queue(&server);
    wait_until_packed(&server);
    let messages = mail::messages(&server, "ann");
    back_up(&server);
    server.stop();
    let objects =
        ["segments", "bodies"].map(|kind| files(&server.data().join("bodies").join(kind)).remove(0));
    let read = || objects.each_ref().map(|file| fs::read(file).ok());
    let sound = read();
    flip_bit(&objects[0]);
    fs::remove_file(&objects[1]).expect("removed");
    server.shorten_intervals("repair=1");
    server.run();
    wait_for("the repair", || ([1, 2].map(|uid| is_readable(&server, uid)) == [true; 2]).then_some(()));
    assert!(read() == sound && mail::messages(&server, "ann") == messages);
    wait_for("the end of the findings", || {
        json(&server, &["damage", "list"])["items"].as_array()?.is_empty().then_some(())
    });
}

#[test]
fn damaged_objects_cost_only_listed_messages() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = start_with_one_segment(options(folder.path()), 2);
    let at = utc(back_up(&server));
    let segment = files(&folder.path().join("segments")).remove(0);
    let body = files(&folder.path().join("bodies")).remove(0);
    for (damage, file) in [("flip", &segment), ("remove", &segment), ("loop", &body), ("cut", &segment)] {
        lose(&mut server);
        let sound = fs::read(file).expect("reads");
        match damage {
            "flip" => flip_bit(file),
            "cut" => fs::write(file, &sound[..sound.len() / 2]).expect("writes"),
            _ => fs::remove_file(file).expect("removed"),
        }
        let mut arguments = vec!["--at", at.as_str()];
        if damage == "loop" {
            // Each read of a link to itself fails, like that of a bad sector.
            std::os::unix::fs::symlink(file, file).expect("a link");
            arguments.push("--skip-unreadable");
        }
        let told = restore_all(&server, &arguments).failed().stderr;
        assert!(told.contains("All else is restored"), "{damage}: {told}");
        let list = fs::read_to_string(server.data().join("not-restored.txt")).expect("a list");
        assert!(damage != "flip" || list.lines().count() == 1, "{list}");
        server.run();
        for uid in 1..=7 {
            let is_listed = list.contains(&format!("{}, INBOX, UID {uid}\n", address("ann")));
            assert_ne!(is_readable(&server, uid), is_listed, "{damage}, UID {uid}: {list}");
        }
        if damage == "loop" {
            fs::remove_file(file).expect("removed");
        }
        back_up(&server);
        fs::write(file, sound).expect("writes");
    }
}

#[test]
fn restored_server_fetches_object_that_turns_up() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    deliver(&server, 0..1, 600_000);
    mail::wait_for_empty_queue(&server);
    back_up(&server);
    lose(&mut server);
    let body = files(&folder.path().join("bodies")).remove(0);
    let sound = fs::read(&body).expect("reads");
    fs::remove_file(&body).expect("removed");
    flip_bit(&files(&folder.path().join("backups")).remove(0));
    let told = restore_all(&server, &[]).failed().stderr;
    assert!(told.contains("was read from its spare") && told.contains("All else is restored"), "{told}");

    fs::write(&body, &sound).expect("put back");
    server.shorten_intervals("repair=1");
    server.run();
    let restored = server.data().join("bodies/bodies").join(body.file_name().expect("a name"));
    wait_for("the repair without a client's read", || (fs::read(&restored).ok()? == sound).then_some(()));
    assert!(is_readable(&server, 1));
}

/// Returns the state of the newest backup, and what the checks say about backups.
fn verdicts(server: &TestServer) -> [String; 2] {
    let list = json(server, &["backup", "list"]);
    let newest = list["items"].as_array().and_then(|items| items.last()).expect("a backup");
    let checks = ApiCaller::token(server).get("/checks?hosts=false");
    let findings = checks.as_array().expect("a list");
    let finding = findings.iter().find(|finding| finding["check"] == "backup").expect("a finding");
    [newest, finding].map(|value| value["state"].as_str().expect("a state").to_owned())
}

#[test]
fn damaged_originals_never_make_good_backup() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..options(folder.path()) };
    let mut server = start_with_one_segment(options, 1);
    // A restart empties the caches, from which the server could repair the objects.
    server.stop();
    let originals =
        ["bodies", "segments"].map(|name| files(&server.data().join("bodies").join(name)).remove(0));
    let sound = originals.each_ref().map(|file| fs::read(file).expect("reads"));
    flip_bit(&originals[0]);
    // This leaves two of the five short messages.
    fs::write(&originals[1], &sound[1][..40_000]).expect("truncated");
    server.run();

    assert_eq!(json(&server, &["backup", "run"])["missing_objects"], 2);
    assert_eq!(verdicts(&server), ["incomplete", "problem"]);
    let ann = address("ann");
    let restore = |into| run(&mut server.command(&["backup", "restore", "--account", &ann, "--into", into]));
    let told = restore("First").failed().all();
    assert!(told.contains("2 messages restored") && told.contains("4 messages cannot be read"), "{told}");
    run(&mut server.command(&["backup", "verify"])).failed();
    assert_eq!(verdicts(&server), ["damaged", "problem"]);

    originals.iter().zip(&sound).for_each(|(file, content)| fs::write(file, content).expect("put back"));
    let first = utc(json(&server, &["backup", "list"])["items"][0]["at"].as_i64().expect("a time"));
    back_up(&server);
    assert_eq!(verdicts(&server), ["good", "ok"]);
    server.cli(&["backup", "verify"]);
    server.cli(&["backup", "restore", "--account", &ann, "--into", "Second", "--at", &first]);
}

#[test]
fn scrub_repairs_backup_without_operator() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let names = NameServer::start();
    let mut options = Options { name_server: Some(names.address()), ..options(folder.path()) };
    options.settings += "[scrub]\ninterval_seconds = 1\n";
    let mut server = TestServer::start_with(&["ann"], &options);
    deliver(&server, 0..1, 600_000);
    mail::wait_for_empty_queue(&server);
    back_up(&server);
    server.stop();
    let copies =
        ["bodies", "metadata", "spare/backups"].map(|name| files(&folder.path().join(name)).remove(0));
    let read = || copies.each_ref().map(|file| fs::read(file).expect("reads"));
    let sound = read();
    copies.iter().for_each(|file| flip_bit(file));
    server.shorten_intervals("backup_scrub=1");
    server.run();
    wait_for("the repair", || (read() == sound && verdicts(&server) == ["good", "ok"]).then_some(()));
}

/// Leaves the backups as Sterna 1.0 writes them.
fn remove_spares(folder: &Path) {
    if folder.join("spare").exists() {
        fs::remove_dir_all(folder.join("spare")).expect("removed");
    }
}

#[test]
fn damaged_shared_metadata_costs_nothing() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    back_up(&server);
    remove_spares(folder.path());
    deliver(&server, 0..1, 600_000);
    mail::wait_for_empty_queue(&server);
    back_up(&server);
    let mut objects = ["metadata", "backups"].map(|name| files(&folder.path().join(name))).concat();
    objects.push(folder.path().join("backup"));
    let mut next_uid = 0;
    for damage in ["flip", "remove"] {
        lose(&mut server);
        for file in &objects {
            match damage {
                "flip" => flip_bit(file),
                _ => fs::remove_file(file).expect("removed"),
            }
        }
        assert!(restore_all(&server, &[]).succeeded().stdout.contains("Everything is restored"), "{damage}");
        server.run();
        assert!(mail::count(&server, "ann") == 1 && is_readable(&server, 1), "{damage}");
        let before = std::mem::replace(&mut next_uid, mail::numbers(&server, "ann")[1]);
        assert!(next_uid > before, "{damage}: the earlier restore was not counted");
    }
}

#[test]
fn damaged_metadata_leads_to_sound_backup() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    let metadata = || ["metadata", "backups"].map(|name| files(&folder.path().join(name))).concat();
    let first = utc(back_up(&server));
    let shared = metadata();
    deliver(&server, 0..1, 600_000);
    mail::wait_for_empty_queue(&server);
    back_up(&server);
    remove_spares(folder.path());
    let mut complete = 0;
    for file in metadata().into_iter().filter(|file| !shared.contains(file)) {
        lose(&mut server);
        flip_bit(&file);
        let restore = restore_all(&server, &[]);
        if !restore.status.success() {
            assert!(restore.stderr.contains(&format!("--at {first}")), "{restore:?}");
            restore_all(&server, &["--at", &first]).succeeded();
        }
        server.run();
        let messages = mail::messages(&server, "ann").len();
        assert_eq!(messages, usize::from(restore.status.success()));
        complete += messages;
        flip_bit(&file);
    }
    assert!(complete >= 2, "neither the list of objects nor its index is needed");
}

#[test]
fn messages_of_skipped_metadata_stay_usable() {
    const MESSAGES: usize = 200;
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    // Long subjects make the summaries fill several pieces of the backup.
    for number in 0..MESSAGES {
        let lines = (0..250).map(|line| format!("{number:030} {line:030}"));
        mail::deliver(&server, "ann", &lines.collect::<Vec<_>>().join("\r\n "));
    }
    mail::wait_for_empty_queue(&server);
    wait_until_packed(&server);
    back_up(&server);
    remove_spares(folder.path());
    server.kill();
    let list = files(&folder.path().join("metadata")).into_iter().find_map(|file| {
        empty_data_folder(&server);
        flip_bit(&file);
        restore_all(&server, &["--skip-unreadable"]);
        flip_bit(&file);
        let list = fs::read_to_string(server.data().join("not-restored.txt")).ok();
        list.filter(|list| list.contains("headers of messages"))
    });
    server.run();
    assert!((1..=MESSAGES).all(|uid| is_readable(&server, uid)));
    let list = list.expect("a piece has only summaries");
    assert!(list.contains("is restored without the header lines of the delivery"), "{list}");
    let mut wire = mail::log_in(&server, "ann");
    for command in ["SELECT INBOX", "FETCH 1:* ENVELOPE", "STORE 1:* +FLAGS.SILENT (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, command);
    }
    assert_eq!(mail::count(&server, "ann"), 0);
}

#[test]
fn newcomer_gets_old_mail_only_on_request() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = TestServer::start_with(&["ann", "archive"], &options(folder.path()));
    mail::deliver(&server, "ann", "private");
    mail::wait_for_messages(&server, "ann", 1);
    back_up(&server);
    let ann = address("ann");
    server.cli(&["account", "delete", &ann, "--yes"]);
    server.cli(&["account", "purge", &ann, "--yes"]);
    server.add_account("ann");
    let restore = |more: &[&str]| {
        run(server.command(&["backup", "restore", "--skip-erasures", "--account", &ann]).args(more))
    };
    for more in [&[][..], &["--into", "Restored"], &["--folder", "INBOX"]] {
        assert!(restore(more).failed().stderr.contains("--to ADDRESS"));
    }
    restore(&["--to", &address("nobody")]).failed();
    restore(&["--to", &address("archive")]).succeeded();
    assert_eq!(["ann", "archive"].map(|name| mail::count(&server, name)), [0, 1]);
    restore(&["--to", &ann]).succeeded();
    assert_eq!(mail::count(&server, "ann"), 1);
}
