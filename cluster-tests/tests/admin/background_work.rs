//! Background workers of the real binary: their progress in the metrics, and the conversions of old data.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, Service, TestServer};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine};

use crate::support::incoming::json;

/// Writes keys into the metadata of a stopped server.
pub(super) fn write(server: &TestServer, pairs: &[(Vec<u8>, Vec<u8>)]) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let path = server.data().join("metadata");
        let engine = LocalEngine::open(LocalConfig { path, ..LocalConfig::default() }).await.expect("opens");
        let database = Database::new(engine);
        let mut tx = database.begin();
        pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
        tx.commit().await.expect("commits");
        database.close().await;
    });
}

/// The other worker of the same duty catches up every ten seconds.
#[test]
fn stuck_email_index_shows_in_task_age() {
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let mut server = TestServer::start_with(&[], &Options { settings, ..Options::default() });
    server.stop();
    // An account is due, and the head of its index cannot be decoded.
    let account = 7_u64.to_be_bytes().to_vec();
    let due = [b"j".to_vec(), vec![0; 8], vec![1], account.clone()].concat();
    let head = [b"j".to_vec(), account, vec![0]].concat();
    write(&server, &[(due, Vec::new()), (head, vec![0xff])]);
    server.run();
    wait_for("the failure", || server.log().contains("cannot index Emails").then_some(()));
    wait_for("the age to exceed the interval", || {
        let (_, page) = server.get(Service::Monitoring, "/metrics")?;
        let series = "sterna_background_oldest_task_age_seconds{kind=\"mailbox_tasks\"} ";
        let age: f64 = page.lines().find_map(|line| line.strip_prefix(series))?.parse().ok()?;
        (age > 14.0).then_some(())
    });
}

#[test]
fn backups_follow_schedule_without_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let environment = vec![("STERNA_TEST_INTERVALS", "backup=1")];
    let server = TestServer::start_with(&["ann"], &Options { settings, environment, ..Options::default() });
    server.reconfigure("\ninterval_seconds = 0", "");
    server.reload();
    wait_for("a backup", || server.log().contains("backup complete").then_some(()));

    server.cli(&["config", "set", "backup.point_interval_seconds", "1"]);
    wait_for("a restore point", || {
        let list = json(&server, &["backup", "list"]);
        list["restore_points"].as_array().is_some_and(|points| !points.is_empty()).then_some(())
    });
}

#[test]
fn new_server_finishes_all_conversions() {
    let server = TestServer::start(&[]);
    for name in [
        "outbox_removal",
        "dkim_encryption",
        "alias_index",
        "first_email_index",
        "domain_shards",
        "quarantine_by_account",
        "all_referrers",
        "shared_keys",
    ] {
        let line = format!("old data converted conversion={name:?}");
        wait_for(name, || server.log().contains(&line).then_some(()));
    }
}

#[test]
fn start_finishes_conversions_despite_damaged_record() {
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    server.stop();
    // The referrers are half indexed, and the last address cannot be decoded.
    let damaged = [&b"da"[..], &[0x7f; 8], b"x"].concat();
    write(&server, &[(b"Wcall_referrers".to_vec(), b"rda".to_vec()), (damaged, vec![0xff])]);
    let earlier = server.log().len();
    server.run();
    let line = "old data converted conversion=\"all_referrers\"";
    let log =
        wait_for("the conversion", || Some(server.log().split_off(earlier)).filter(|log| log.contains(line)));
    let (before, after) = log.split_once(line).expect("logged");
    assert!(before.contains("record skipped in the conversion"), "{log}");
    assert!(after.contains("listening role=\"imap"), "the ports open later: {log}");
    assert!(!log.contains("conversion=\"alias_index\""), "a finished conversion is not repeated: {log}");
}
