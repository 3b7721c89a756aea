//! `sterna salvage` on a single server with damaged tables and logs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{self, Run};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, TestServer, address};
use sterna_storage_kv::testing::damaged_files::{files_below, record_bounds};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, Transaction};
use sterna_storage_transfer::ALL_TABLES;
use tempfile::TempDir;

use crate::support::mail;

const LOG: &str = "metadata/log/00000000000000000001.log";
/// The server's data fits into a memtable of this size.
const MEMTABLE_OCTETS: u64 = 2 << 20;
/// Each block of a table begins with these octets; the last one is its kind.
const DATA_BLOCK: &[u8] = b"LSM\x03\0";
const INDEX_BLOCK: &[u8] = b"LSM\x03\x01";

/// The files of a data folder, by their paths within it.
type Files = BTreeMap<PathBuf, Vec<u8>>;
/// The messages in INBOX, by UID.
type Inbox = BTreeMap<u64, String>;

fn files_of(folder: &Path) -> Files {
    let read =
        |path: PathBuf| (path.strip_prefix(folder).expect("below").into(), fs::read(&path).expect("reads"));
    files_below(folder).into_iter().map(read).collect()
}

fn start(backups: &TempDir) -> TestServer {
    let settings = format!(
        "[metadata]\nengine = \"local\"\n[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
        backups.path()
    );
    TestServer::start_with(&["ann"], &Options { settings, ..Options::default() })
}

fn deliver(server: &TestServer, subjects: std::ops::Range<u32>) {
    subjects.for_each(|number| mail::deliver(server, "ann", &format!("number {number}")));
    mail::wait_for_empty_queue(server);
}

fn inbox(server: &TestServer) -> Inbox {
    let mut wire = mail::log_in(server, "ann");
    mail::command(&mut wire, "EXAMINE INBOX");
    let found = mail::command(&mut wire, "UID SEARCH ALL").concat();
    let uids: Vec<u64> = found.split(' ').filter_map(|word| word.parse().ok()).collect();
    let texts = mail::messages(server, "ann");
    assert_eq!(uids.len(), texts.len(), "a message cannot be read");
    uids.into_iter().zip(texts).collect()
}

/// Writes the state of the stopped server to a new table. A server does that only after 64 MiB of log.
fn flush(server: &TestServer) {
    let config = LocalConfig { path: server.data().join("metadata"), ..LocalConfig::default() };
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let database = Database::new(LocalEngine::open(config.clone()).await.expect("opens"));
        for is_filled in [true, false] {
            let write = async |tx: &mut Transaction| {
                for key in (0..MEMTABLE_OCTETS / 2_000).map(|number| format!("~{number}")) {
                    if is_filled { tx.set(key, vec![1; 2_000]) } else { tx.clear(key) }
                }
                Ok(())
            };
            database.run(write).await.expect("commits");
        }
        database.close().await;
        drop(database);
        let config = LocalConfig { memtable_octets: MEMTABLE_OCTETS, ..config };
        Database::new(LocalEngine::open(config).await.expect("opens")).close().await;
    });
}

/// Calls [`flush`], and erases the earlier records in the log, except for their large values.
fn flush_and_purge(server: &TestServer) {
    let mut records = record_bounds(&fs::read(server.data().join(LOG)).expect("a log"));
    flush(server);
    let mut log = fs::read(server.data().join(LOG)).expect("a log");
    records.pop();
    records.into_iter().for_each(|at| log[at..at + 32].fill(0));
    fs::write(server.data().join(LOG), log).expect("writes");
}

/// Erases the directory's records of the stopped server's domain and account, and these further tables.
fn erase_names(server: &TestServer, further: &[&str]) {
    let names = [&["ACCOUNTS", "ADDRESSES", "DOMAINS", "DOMAIN_NAMES"], further].concat();
    let config = LocalConfig { path: server.data().join("metadata"), ..LocalConfig::default() };
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let database = Database::new(LocalEngine::open(config).await.expect("opens"));
        let erase = async |tx: &mut Transaction| {
            let tables = ALL_TABLES.to_vec().into_iter().filter(|table| names.contains(&table.name));
            tables.for_each(|table| tx.clear_range(table.range()));
            Ok(())
        };
        database.run(erase).await.expect("commits");
        database.close().await;
    });
}

/// A stopped server, and what its clients have seen.
struct Original {
    server: TestServer,
    files: Files,
    inbox: Inbox,
    numbers: [u64; 3],
    _backups: TempDir,
}

impl Original {
    fn stop(mut server: TestServer, backups: TempDir, before_copy: fn(&TestServer)) -> Self {
        let inbox = inbox(&server);
        let numbers = mail::numbers(&server, "ann");
        server.stop();
        before_copy(&server);
        Self { files: files_of(&server.data()), server, inbox, numbers, _backups: backups }
    }

    /// Returns a server with one table of several blocks, and a backup of all its mail.
    fn with_table() -> Self {
        let backups = tempfile::tempdir().expect("a folder");
        let server = start(&backups);
        deliver(&server, 0..6);
        let mut wire = mail::log_in(&server, "ann");
        mail::command(&mut wire, "SELECT INBOX");
        (0..6).for_each(|_| drop(mail::command(&mut wire, "COPY 1:* INBOX")));
        drop(wire);
        server.cli(&["account", "app-password", &address("ann"), "--add", "old-phone"]);
        server.cli(&["backup", "run"]);
        Self::stop(server, backups, flush_and_purge)
    }

    /// Returns the newest table, and the offsets of its blocks with the server's data.
    fn blocks(&self) -> (PathBuf, Vec<usize>) {
        let is_table = |(path, _): &(&PathBuf, &Vec<u8>)| path.starts_with("metadata/tree/tables");
        let (path, table) = self.files.iter().rfind(is_table).expect("a table");
        // The filter, which follows the index, has the same octets.
        let index = table.windows(INDEX_BLOCK.len()).position(|part| part == INDEX_BLOCK).expect("an index");
        let all: Vec<_> = (0..index).filter(|at| table[*at..].starts_with(DATA_BLOCK)).collect();
        // Those of the filler compress to almost nothing.
        let blocks = all.windows(2).filter(|block| block[1] - block[0] > 600).map(|block| block[0]);
        (path.clone(), blocks.collect())
    }

    /// Puts the original with some damage in the place of the data folder. Returns its files.
    fn damage(&self, damage: impl FnOnce(&mut Files)) -> Files {
        let data = self.server.data();
        let mut files = self.files.clone();
        damage(&mut files);
        fs::remove_dir_all(&data).expect("removes");
        for (path, octets) in &files {
            fs::create_dir_all(data.join(path).parent().expect("a folder")).expect("creates");
            fs::write(data.join(path), octets).expect("writes");
        }
        files
    }

    /// Salvages the original with some damage, and starts the result. Returns the losses.
    fn salvage(&mut self, damage: impl FnOnce(&mut Files), flags: &[&str]) -> Vec<Value> {
        let files = self.damage(damage);
        let data = self.server.data();
        let new = data.with_extension("new");
        let run = salvage(&self.server, &new, flags);
        let list: Value = serde_json::from_str(&run.stdout).expect("JSON");
        let losses = list["losses"].as_array().unwrap_or_else(|| panic!("{}", run.stderr)).clone();
        assert_eq!(run.status.code(), Some(if losses.is_empty() { 0 } else { 3 }));
        assert_eq!(
            serde_json::from_slice::<Value>(&fs::read(new.join("salvage.json")).expect("a list")).ok(),
            Some(list)
        );
        assert!(files_of(&data) == files, "the original has changed");
        fs::remove_dir_all(&data).expect("removes");
        fs::rename(new, data).expect("renames");
        self.server.run();
        losses
    }

    /// Asserts that the salvaged server has all that the list does not cover, and goes on with new numbers.
    fn assert_promise(&mut self, losses: &[Value]) {
        let server = &self.server;
        let ann = address("ann");
        match name_in(losses, "domain_rebuilt") {
            Some(DOMAIN) => drop(server.cli(&["domain", "set", DOMAIN, "--enable"])),
            Some(_) => drop(server.cli(&["domain", "add", DOMAIN])),
            None => {}
        }
        if let Some(other) = name_in(losses, "account_rebuilt").filter(|name| *name != ann) {
            server.cli(&["account", "rename", other, &ann]);
        }
        if has(losses, "account_rebuilt") || has(losses, "account_locked") {
            server.cli(&["account", "set", &ann, "--enable"]);
            let mut command = server.command(&["account", "password", &ann, "--password-stdin"]);
            programs::run_with(&mut command, format!("{PASSWORD}\n").as_bytes()).succeeded();
        }
        let is_listed = |kind: &str, uid: u64| {
            let entries = losses.iter().filter(|loss| loss["kind"] == kind && loss["folder"] == "INBOX");
            let mut ranges = entries.flat_map(|loss| loss["uids"].as_array().expect("ranges"));
            ranges.any(|range| (range[0].as_u64()..=range[1].as_u64()).contains(&Some(uid)))
        };
        let found = inbox(server);
        for (uid, text) in &self.inbox {
            match found.get(uid) {
                None => {
                    assert!(
                        is_listed("messages_lost", *uid) || has(losses, "commits"),
                        "UID {uid} is gone: {losses:?}"
                    )
                }
                Some(now) if is_listed("headers_lost", *uid) => assert!(text.ends_with(now), "UID {uid}"),
                Some(now) => assert_eq!(now, text, "UID {uid}"),
            }
        }
        let [validity, next_uid, modseq] = mail::numbers(server, "ann");
        let [old_validity, old_next_uid, old_modseq] = self.numbers;
        assert!(
            validity > old_validity
                || (validity == old_validity && next_uid >= old_next_uid && modseq > old_modseq)
        );
        deliver(server, 100..101);
        assert!(inbox(server).get(&next_uid).is_some_and(|text| text.contains("number 100")));
        server.cli(&["bodies", "verify", "--read"]);
    }
}

fn salvage(server: &TestServer, to: &Path, flags: &[&str]) -> Run {
    programs::run(server.command(&["salvage", "--json"]).arg("--to").arg(to).args(flags))
}

fn has(losses: &[Value], kind: &str) -> bool {
    losses.iter().any(|loss| loss["kind"] == kind)
}

/// Returns the domain or address that the first loss of a kind names.
fn name_in<'l>(losses: &'l [Value], kind: &str) -> Option<&'l str> {
    losses.iter().find(|loss| loss["kind"] == kind)?["account"].as_str()
}

fn file<'f>(files: &'f mut Files, path: &Path) -> &'f mut Vec<u8> {
    files.get_mut(path).expect("a file")
}

fn revoke_all(server: &TestServer) {
    let mut command =
        server.command(&["account", "password", &address("ann"), "--password-stdin", "--revoke-all"]);
    programs::run_with(&mut command, format!("{PASSWORD}\n").as_bytes()).succeeded();
}

fn has_app_password(server: &TestServer) -> bool {
    server.cli(&["account", "app-password", &address("ann")]).stdout.contains("old-phone")
}

#[test]
fn salvage_corrects_flipped_bits() {
    let mut original = Original::with_table();
    let (table, blocks) = original.blocks();
    let last_entry = {
        let bounds = record_bounds(&original.files[Path::new(LOG)]);
        assert_eq!(bounds.len(), 1, "the log cannot stand in for the table");
        original.files[Path::new(LOG)]
            .iter()
            .rposition(|octet| *octet == b'~')
            .expect("the filler's deletion")
    };
    let flip = |files: &mut Files| {
        file(files, &table)[blocks[1] + 200] ^= 4;
        file(files, Path::new(LOG))[last_entry] ^= 4;
    };
    assert_eq!(original.salvage(flip, &["--no-backup"]), [] as [Value; 0]);
    original.assert_promise(&[]);
    assert!(has_app_password(&original.server));
    original.server.cli(&["backup", "run"]);
    original.server.cli(&["backup", "verify"]);
}

#[test]
fn salvage_lists_what_each_block_costs() {
    let mut original = Original::with_table();
    let (table, blocks) = original.blocks();
    assert!(blocks.len() > 4, "{blocks:?}");
    let mut lossy = 0;
    for block in blocks {
        let losses =
            original.salvage(|files| file(files, &table)[block..block + 512].fill(0), &["--no-backup"]);
        assert!(!has(&losses, "commits") && !has(&losses, "unverified"), "block at {block}: {losses:?}");
        lossy += usize::from(!losses.is_empty());
        original.assert_promise(&losses);
        original.server.stop();
    }
    assert!(lossy > 1, "{lossy}");
}

#[test]
fn salvage_takes_names_from_index_of_accounts() {
    let backups = tempfile::tempdir().expect("a folder");
    let server = start(&backups);
    deliver(&server, 0..2);
    let api = ApiCaller::token(&server);
    wait_for("the index of accounts", || {
        let (_, page) = api.call("GET", "/accounts?sort=storage", &Value::Null);
        page["items"][0].is_object().then_some(())
    });
    let mut original = Original::stop(server, backups, |server| erase_names(server, &[]));
    let losses = original.salvage(|_| {}, &["--no-backup"]);
    assert_eq!(name_in(&losses, "domain_rebuilt"), Some(DOMAIN), "{losses:?}");
    original.assert_promise(&losses);
}

#[test]
fn salvage_keeps_mail_of_domain_without_name() {
    let backups = tempfile::tempdir().expect("a folder");
    let server = start(&backups);
    deliver(&server, 0..2);
    let mut original = Original::stop(server, backups, |server| erase_names(server, &["INDEXED_ACCOUNTS"]));
    let losses = original.salvage(|_| {}, &["--no-backup"]);
    let name = name_in(&losses, "domain_rebuilt");
    assert!(name.is_some_and(|name| name.ends_with(".invalid")), "{losses:?}");
    original.assert_promise(&losses);
}

#[test]
fn salvage_fills_gaps_from_backup() {
    let backups = tempfile::tempdir().expect("a folder");
    let server = start(&backups);
    deliver(&server, 0..3);
    server.cli(&["backup", "run"]);
    let backed_up = record_bounds(&fs::read(server.data().join(LOG)).expect("a log"));
    deliver(&server, 3..5);
    let mut before = files_of(backups.path());
    // The server raises its generation at each stop and start.
    before.retain(|name, _| !name.to_string_lossy().starts_with("node-"));
    let path = backups.path().to_owned();
    let mut original = Original::stop(server, backups, |_| {});
    let damage = |files: &mut Files| {
        files.retain(|path, _| !path.starts_with("metadata/tree"));
        file(files, Path::new(LOG))[..backed_up[backed_up.len() / 2]].fill(0);
    };
    assert_eq!(original.salvage(damage, &[]), [] as [Value; 0]);
    let is_kept =
        |(name, octets): (&PathBuf, &Vec<u8>)| fs::read(path.join(name)).is_ok_and(|now| now == *octets);
    assert!(before.iter().all(is_kept), "the backup has changed");
    original.assert_promise(&[]);
    original.server.cli(&["backup", "run"]);
    original.server.cli(&["backup", "verify"]);
}

#[test]
fn salvage_returns_no_revoked_password() {
    let backups = tempfile::tempdir().expect("a folder");
    let server = start(&backups);
    server.cli(&["account", "app-password", &address("ann"), "--add", "old-phone"]);
    deliver(&server, 0..2);
    let end = record_bounds(&fs::read(server.data().join(LOG)).expect("a log")).pop().expect("an end");
    revoke_all(&server);
    deliver(&server, 2..3);
    let mut original = Original::stop(server, backups, |_| {});
    let cut = |files: &mut Files| file(files, Path::new(LOG)).truncate(end);

    original.damage(cut);
    let new = original.server.data().with_extension("new");
    let Run { status, stderr, .. } = salvage(&original.server, &new, &[]);
    assert_eq!(status.code(), Some(1));
    assert!(stderr.contains("changes after 20") && stderr.contains("--lock-accounts"), "{stderr}");
    assert_eq!(fs::read_dir(&new).expect("a folder").count(), 0);

    let losses = original.salvage(cut, &["--lock-accounts"]);
    assert!(has(&losses, "commits") && has(&losses, "account_locked"));
    let shown = original.server.cli(&["account", "show", &address("ann"), "--json"]).stdout;
    let shown: Value = serde_json::from_str(&shown).expect("JSON");
    assert!(shown["enabled"] == false && shown["has_password"] == false, "{shown}");
    assert!(!has_app_password(&original.server));
    deliver(&original.server, 50..51);
    original.assert_promise(&losses);
    assert!(inbox(&original.server).values().any(|text| text.contains("number 50")));
    original.server.stop();

    let losses = original.salvage(cut, &["--keep-passwords"]);
    assert!(has(&losses, "access_removed") && !has(&losses, "account_locked"));
    assert!(!has_app_password(&original.server));
    assert_eq!(mail::count(&original.server, "ann"), 2);
    original.assert_promise(&losses);
    original.server.stop();

    assert!(!has(&original.salvage(cut, &["--keep-access"]), "access_removed"));
    assert!(has_app_password(&original.server));
}

#[test]
fn salvage_skips_uids_of_lost_restores() {
    let backups = tempfile::tempdir().expect("a folder");
    let mut server = start(&backups);
    deliver(&server, 0..2);
    server.stop();
    let end = record_bounds(&fs::read(server.data().join(LOG)).expect("a log")).pop().expect("an end");
    for _ in 0..2 {
        server.cli(&["restored"]);
    }
    server.run();
    deliver(&server, 2..3);
    let mut original = Original::stop(server, backups, |_| {});
    let cut = |files: &mut Files| file(files, Path::new(LOG)).truncate(end);
    let losses = original.salvage(cut, &["--no-backup", "--keep-access"]);
    original.assert_promise(&losses);
}

#[test]
fn salvage_locks_account_with_lost_change() {
    let backups = tempfile::tempdir().expect("a folder");
    let mut server = start(&backups);
    server.cli(&["account", "app-password", &address("ann"), "--add", "old-phone"]);
    deliver(&server, 0..2);
    server.stop();
    flush(&server);
    server.run();
    revoke_all(&server);
    let mut original = Original::stop(server, backups, flush_and_purge);
    let (table, blocks) = original.blocks();
    let zero = |files: &mut Files| blocks.iter().for_each(|at| file(files, &table)[*at..at + 512].fill(0));

    let losses = original.salvage(zero, &[]);
    let locked = losses.iter().filter(|loss| loss["kind"] == "account_locked");
    assert!(locked.map(|loss| &loss["account"]).any(|account| *account == address("ann")));
    // The table's filter shows that it had nothing of most folders.
    assert!(losses.iter().filter(|loss| loss["kind"] == "messages_doubtful").count() < 4, "{losses:?}");
    let shown = original.server.cli(&["account", "show", &address("ann"), "--json"]).stdout;
    assert_eq!(serde_json::from_str::<Value>(&shown).expect("JSON")["enabled"], false);
    assert!(!has_app_password(&original.server));
    original.assert_promise(&losses);
}

#[test]
fn salvage_refuses_and_leaves_nothing_to_serve() {
    let backups = tempfile::tempdir().expect("a folder");
    let mut server = start(&backups);
    let data = server.data();
    let new = data.with_extension("new");
    let refusal = |server: &TestServer, to: &Path, reason: &str| {
        let run = salvage(server, to, &[]);
        assert!(run.status.code() == Some(1) && run.stderr.contains(reason), "{}", run.stderr);
    };
    refusal(&server, &new, "stop the server first");
    let settings = format!("[bodies]\nfolder = {:?}\n", backups.path());
    refusal(&cluster::node(&Options { settings, ..Options::default() }), &new, "is for a single server");
    server.stop();
    refusal(&server, &data.join("new"), "outside the data folder");
    refusal(&server, &backups.path().join("new"), "outside the folder of the backups");
    refusal(&server, data.parent().expect("a folder"), "is not empty");
    assert!(!new.exists());

    let mut log = fs::read(data.join(LOG)).expect("a log");
    let named = log.windows(DOMAIN.len()).position(|part| part == DOMAIN.as_bytes()).expect("the domain");
    log.truncate(named);
    fs::write(data.join(LOG), log).expect("writes");
    let told = server.try_run().expect_err("is refused");
    assert!(told.contains("sterna salvage --to"), "{told}");
    refusal(&server, &new, "no domain and no account is left");
    fs::remove_dir_all(&data).expect("removes");
    fs::rename(new, data).expect("renames");
    let told = server.try_run().expect_err("is refused");
    assert!(told.contains("has not finished this folder"), "{told}");
}
