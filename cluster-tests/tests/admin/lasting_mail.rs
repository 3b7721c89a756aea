//! Mail stays readable after the deadlines of keys and backups, in the store and in each backup that is listed as good.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::s3::{Fault, S3Server};
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::{binary, needs, require, store_clock};
use sterna_storage_bodies::RequestKind;
use sterna_storage_kv::{Database, KeyRange, LocalConfig, LocalEngine, RangeOptions};

use super::backup_faults::{back_up, files, flip_bit, is_readable, lose, restore_all};
use super::mail_backup::{json, utc};
use crate::bucket::server::{deliver, wait_until_packed};
use crate::support::mail;

const PAST_KEY_RETENTION: Duration = Duration::from_secs(32 * 24 * 60 * 60);
const KEY_DESTROYED: &str = "encryption key of a deleted domain destroyed";
const FAST_REMOVAL: &str = "garbage_collection=1,mailbox_tasks=1,purges=1";

fn backup_settings(folder: &Path, keep_last: u32) -> String {
    format!(
        "[metadata]\nengine = \"local\"\n[backup]\nstore = \"folder\"\nfolder = {folder:?}\ninterval_seconds = 0\n\
         keep_last = {keep_last}\nkeep_daily = 0\nkeep_weekly = 0\nkeep_monthly = 0\n"
    )
}

/// Starts a server on which ann has two short messages and a long one.
fn start(folder: &Path, keep_last: u32) -> TestServer {
    start_binary(None, folder, keep_last)
}

fn start_binary(binary: Option<PathBuf>, folder: &Path, keep_last: u32) -> TestServer {
    let settings = backup_settings(folder, keep_last) + "[bodies]\nsegment_age_seconds = 1\n";
    let server = TestServer::start_with(&["ann"], &Options { binary, settings, ..Options::default() });
    deliver(&server, 0..2, 20_000);
    deliver(&server, 2..3, 600_000);
    mail::wait_for_empty_queue(&server);
    wait_until_packed(&server);
    server
}

/// Replaces the values of all keys with a prefix in the metadata of a stopped server, or clears those keys.
fn overwrite(server: &TestServer, prefix: &[u8], value: Option<&'static [u8]>) {
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let config = LocalConfig { path: server.data().join("metadata"), ..LocalConfig::default() };
        let database = Database::new(LocalEngine::open(config).await.expect("opens"));
        let mut tx = database.begin();
        let pairs =
            tx.range(KeyRange::prefix(prefix), RangeOptions::default()).collect().await.expect("reads");
        for (key, _) in pairs {
            match value {
                Some(value) => tx.set(key, value),
                None => tx.clear(key),
            }
        }
        tx.commit().await.expect("commits");
        database.close().await;
    });
}

/// Destroys the key with this copy in a stopped server, whatever needs it.
fn destroy_key(server: &TestServer, copy: &Path) {
    let domain = copy.file_name().and_then(|id| u64::from_str_radix(id.to_str()?, 16).ok()).expect("an id");
    overwrite(server, &[&b"bd"[..], &domain.to_be_bytes()].concat(), Some(&[1]));
    fs::remove_file(copy).expect("removed");
}

fn pass_key_retention(server: &mut TestServer) {
    server.stop();
    store_clock::advance(server, PAST_KEY_RETENTION);
    server.shorten_intervals(FAST_REMOVAL);
    server.run();
}

fn wait_for_log(server: &TestServer, line: &str) {
    wait_for(line, || server.log().contains(line).then_some(()));
}

fn readable(server: &TestServer) -> [bool; 3] {
    [1, 2, 3].map(|uid| is_readable(server, uid))
}

/// Returns the time and the state of each backup.
fn backups(server: &TestServer) -> Vec<(i64, String)> {
    let list = json(server, &["backup", "list"]);
    let items = list["items"].as_array().expect("a list").iter();
    items
        .map(|it| (it["at"].as_i64().expect("a time"), it["state"].as_str().expect("a state").into()))
        .collect()
}

fn good_backups(server: &TestServer) -> Vec<i64> {
    backups(server).into_iter().filter(|(_, state)| state == "good").map(|(at, _)| at).collect()
}

/// Checks ann's messages in the store, and in a complete restore of a new backup.
fn assert_sound(server: &mut TestServer) {
    assert_eq!(readable(server), [true; 3]);
    server.cli(&["bodies", "verify", "--read"]);
    let at = back_up(server);
    assert!(good_backups(server).contains(&at));
    lose(server);
    restore_all(server, &[]).succeeded();
    server.run();
    assert_eq!(readable(server), [true; 3]);
}

#[test]
fn restored_mail_outlasts_key_of_deleted_domain() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(folder.path(), 1);
    back_up(&server);
    server.cli(&["domain", "delete", "--yes", DOMAIN, "--with-accounts"]);
    server.cli(&["domain", "purge", "--yes", DOMAIN]);
    server.cli(&["domain", "add", DOMAIN]);
    assert_eq!(
        json(&server, &["backup", "restore", "--skip-erasures", "--account", &address("ann")])["restored"],
        3
    );
    pass_key_retention(&mut server);
    wait_for_log(&server, KEY_DESTROYED);
    assert_sound(&mut server);
}

#[test]
fn mail_that_last_release_has_restored_is_saved() {
    require!(needs::last_release());
    for is_upgrade_late in [false, true] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut server = start_binary(binary::last_release(), folder.path(), 2);
        let first = utc(back_up(&server));
        server.cli(&["domain", "delete", DOMAIN, "--with-accounts"]);
        server.cli(&["domain", "add", DOMAIN]);
        let ann = address("ann");
        server.cli(&["backup", "restore", "--account", &ann]);
        if !is_upgrade_late {
            server.install(binary::sterna());
        }
        pass_key_retention(&mut server);
        wait_for_log(&server, KEY_DESTROYED);
        if is_upgrade_late {
            back_up(&server);
            server.stop();
            server.install(binary::sterna());
            server.run();
            back_up(&server);
            for at in good_backups(&server).into_iter().map(utc) {
                server.cli(&["backup", "restore", "--account", &ann, "--at", &at, "--into", &at]);
            }
            server.cli(&["backup", "restore", "--account", &ann, "--at", &first]);
        }
        assert_sound(&mut server);
    }
}

/// Stops the server with ann in a new domain. Her mail has the key of a deleted one, and nothing records that, as after
/// a restore by Sterna 1.1.
fn share_key_of_deleted_domain(server: &mut TestServer) {
    server.cli(&["domain", "add", "between.test"]);
    server.cli(&["account", "rename", &address("ann"), "ann@between.test"]);
    server.cli(&["domain", "delete", "--yes", DOMAIN]);
    server.cli(&["domain", "purge", "--yes", DOMAIN]);
    server.cli(&["domain", "add", DOMAIN]);
    server.cli(&["account", "rename", "ann@between.test", &address("ann")]);
    server.stop();
    overwrite(server, b"dY", None);
}

#[test]
fn key_is_destroyed_without_mail_of_closed_account() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(folder.path(), 1);
    let old_key = files(&server.data().join("bodies/keys")).remove(0);
    share_key_of_deleted_domain(&mut server);
    store_clock::advance(&server, PAST_KEY_RETENTION * 3 / 4);
    server.run();
    server.cli(&["account", "delete", &address("ann"), "--yes"]);
    server.stop();
    store_clock::advance(&server, PAST_KEY_RETENTION / 4);
    server.run();
    wait_for_log(&server, KEY_DESTROYED);
    assert!(!old_key.exists());
    server.cli(&["account", "undelete", &address("ann")]);
    assert_sound(&mut server);
}

#[test]
fn upgrade_frees_mail_from_deleted_domain() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(folder.path(), 1);
    let old_key = files(&server.data().join("bodies/keys")).remove(0);
    share_key_of_deleted_domain(&mut server);
    overwrite(&server, b"Wcshared_keys", None);
    let conversions = |server: &TestServer| server.log().matches("conversion=\"shared_keys\"").count();
    let earlier = conversions(&server);
    server.run();
    wait_for("the conversion", || (conversions(&server) > earlier).then_some(()));
    server.stop();
    destroy_key(&server, &old_key);
    server.run();
    assert_sound(&mut server);
}

#[test]
fn queued_mail_keeps_key_of_deleted_domain() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(folder.path(), 1);
    let text = "Subject: waits\r\n\r\nHello.\r\n";
    mail::submit_with(&server, "ann", " HOLDFOR=3600", &["someone@elsewhere.test"], text);
    let id = mail::queue(&server).remove(0);
    server.cli(&["queue", "hold", &id]);
    server.cli(&["domain", "delete", "--yes", DOMAIN, "--with-accounts"]);
    server.cli(&["domain", "purge", "--yes", DOMAIN]);
    pass_key_retention(&mut server);
    wait_for_log(&server, "encryption key of a deleted domain");
    assert!(!server.log().contains(KEY_DESTROYED), "the queue needs the key");
    server.cli(&["queue", "cancel", "--yes", &id]);
    wait_for_log(&server, KEY_DESTROYED);
    server.cli(&["bodies", "verify", "--read"]);
}

#[test]
fn mail_without_key_is_reported_and_restored() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = start(folder.path(), 1);
    let first = back_up(&server);
    let old_key = files(&server.data().join("bodies/keys")).remove(0);
    share_key_of_deleted_domain(&mut server);
    destroy_key(&server, &old_key);
    server.run();
    for _ in 0..2 {
        back_up(&server);
        assert_eq!(good_backups(&server), [first]);
    }
    assert_eq!(backups(&server).len(), 2);
    run(&mut server.command(&["backup", "verify"])).failed();
    server.cli(&["damage", "scrub"]);
    wait_for_log(&server, "scrub of bodies complete");
    let findings = || run(&mut server.command(&["damage", "list", "--json"])).stdout;
    assert!(findings().matches("key is destroyed or missing").count() >= 3, "{}", findings());
    run(&mut server.command(&["bodies", "verify"])).failed();

    let restored = json(&server, &["backup", "restore", "--account", &address("ann"), "--at", &utc(first)]);
    assert_eq!(restored["restored"], 3);
    assert_sound(&mut server);
}

#[test]
fn last_sound_backup_outlasts_later_damage() {
    for is_removed in [false, true] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let segments = folder.path().join("segments");
        let mut server = start(folder.path(), 2);
        let first = back_up(&server);
        let former = files(&segments);
        server.cli(&["bodies", "repack", "--older-than", "0", "--wait"]);
        // After the grace period, a repair no longer knows where the bodies were before.
        server.stop();
        overwrite(&server, b"bRf", None);
        server.run();
        back_up(&server);
        let new = files(&segments).into_iter().find(|file| !former.contains(file)).expect("a new segment");
        match is_removed {
            true => fs::remove_file(new).expect("removed"),
            false => flip_bit(&new),
        }
        lose(&mut server);
        restore_all(&server, &[]).failed();
        server.run();
        for _ in 0..3 {
            back_up(&server);
            assert_eq!(good_backups(&server), [first], "{:?}", backups(&server));
        }
        assert_eq!(backups(&server).len(), 3);
        server.cli(&["backup", "restore", "--account", &address("ann"), "--at", &utc(first)]);
        assert_eq!(readable(&server), [true; 3]);
    }
}

/// Starts a server with its bodies in `s3`, whose only backup has six long messages that it no longer has.
fn start_with_deleted_mail(s3: &S3Server, folder: &Path) -> TestServer {
    let mut options = crate::bucket::server::options(s3, "");
    options.settings += &backup_settings(folder, 1);
    let mut server = TestServer::start_with(&["ann"], &options);
    deliver(&server, 0..6, 600_000);
    mail::wait_for_empty_queue(&server);
    back_up(&server);
    for command in ["delete", "purge"] {
        server.cli(&["account", command, &address("ann"), "--yes"]);
    }
    server.stop();
    server.shorten_intervals(FAST_REMOVAL);
    server.run();
    wait_for("the removal", || (json(&server, &["bodies", "verify"])["bodies"] == 0).then_some(()));
    server
}

#[test]
fn restore_of_account_holds_its_backup() {
    let s3 = S3Server::start(&["mail"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = start_with_deleted_mail(&s3, folder.path());
    s3.plan().next(RequestKind::Put, Fault::Slow(Duration::from_secs(5)));
    std::thread::scope(|scope| {
        let restore = scope.spawn(|| {
            run(&mut server.command(&["backup", "restore", "--skip-erasures", "--account", &address("ann")]))
        });
        wait_for("the first write of the restore", || (s3.plan().left() == 0).then_some(()));
        back_up(&server);
        restore.join().expect("no panic").succeeded();
    });
    assert_eq!(mail::messages(&server, "ann").len(), 6);
    let last = back_up(&server);
    assert_eq!(good_backups(&server), [last]);
}

#[test]
fn complete_restores_hold_their_backup() {
    for flag in ["--trial", "--ignore-running"] {
        let s3 = S3Server::start(&["mail"]);
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = start_with_deleted_mail(&s3, folder.path());
        let settings = backup_settings(folder.path(), 1);
        let mut copy = TestServer::prepare(&Options { settings, ..Options::default() });
        let key = server.data().join("cluster.key");
        let mut restore = copy.command(&["backup", "restore", "--all", "--skip-erasures", flag]);
        let mut restore = restore.arg("--cluster-key").arg(key).spawn().expect("runs");
        let id = restore.id().to_string();
        let signal = |name: &str| run(std::process::Command::new("kill").args([name, &id])).succeeded();
        while !copy.data().join("metadata").exists() {
            assert_eq!(restore.try_wait().expect("a child"), None, "{flag}");
            std::thread::yield_now();
        }
        signal("-STOP");
        let made = run(&mut server.command(&["backup", "run"]));
        signal("-CONT");
        assert!(restore.wait().expect("a child").success(), "{flag}");
        made.succeeded();
        copy.run();
        assert_eq!(mail::messages(&copy, "ann").len(), 6);
        let last = back_up(&server);
        assert_eq!(good_backups(&server), [last]);
    }
}

#[test]
fn abandoned_hold_ends_after_an_hour() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = start(folder.path(), 1);
    let first = back_up(&server);
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("a time").as_secs();
    let hold = |age: u64| folder.path().join(format!("holds/{}-0-{}", now - age, first / 1000));
    fs::write(hold(3000), "").expect("written");
    let second = back_up(&server);
    assert_eq!(good_backups(&server), [first, second]);
    fs::rename(hold(3000), hold(3600)).expect("renamed");
    let third = back_up(&server);
    assert!(good_backups(&server) == [third] && !hold(3600).exists());
}
