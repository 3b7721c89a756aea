//! Tests that back up an installation to a folder, restore it, and compare the result message by message.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use rand::{Rng, SeedableRng};
use sterna_storage_auxiliary::spam::{Learner, Owner, SpamStore};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket};
use sterna_storage_directory::{
    Alias, Directory, Domain, FilterScript, NewAccount, NewDomain, PersonalAlias,
};
use sterna_storage_groupware::{Attributes, CollectionKind, CollectionSettings, Components, GroupwareStore};
use sterna_storage_kv::damage_record::{DamageRecord, Place, ScrubKind};
use sterna_storage_kv::{Database, KeyRange, LocalConfig, LocalEngine};
use sterna_storage_mail::mailstore::{
    FlagChange, MailStore, MailStoreConfig, MailboxName, MetadataChange, NewMessage, Quota, StoredIdentity,
};
use sterna_storage_types::{
    AccountId, Address, DomainId, Error, Flags, Result, Secret, SystemFlag, Timestamp, Uid, UidSet,
};
use tempfile::TempDir;

mod delayed_writes;
mod faults;
mod inexact;
mod many_objects;
mod scale;
mod shared;
mod shared_metadata;
mod streaming;

use super::*;
use crate::migrate::InstallationDatabases;

const KEY: [u8; 32] = [7; 32];
const KEEP_ALL: KeepRule = KeepRule { last: 100, daily: 0, weekly: 0, monthly: 0 };

/// Messages of an account by mailbox: text, flags and date, sorted.
type Mail = BTreeMap<String, Vec<(Bytes, String, Timestamp)>>;

/// A running installation and an empty folder for its backups.
struct Installation {
    db: Database,
    bodies: BodyStore,
    mail: MailStore,
    directory: Directory,
    spam: SpamStore,
    target: BackupTarget,
    folder: TempDir,
}

fn address(text: &str) -> Address {
    text.parse().expect("an address")
}

fn named(text: &str) -> MailboxName {
    text.parse().expect("a name")
}

fn selection(text: &str) -> RestoreSelection {
    RestoreSelection {
        address: address(text),
        to: None,
        folder: None,
        filter: None,
        into: None,
        skips_erasure: true,
    }
}

impl Installation {
    async fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        Self::with_database(Database::new(LocalEngine::open(local).await.expect("opens")), folder).await
    }

    async fn with_database(db: Database, folder: TempDir) -> Self {
        let objects = BodyStore::local_folder(folder.path().join("bodies")).await.expect("a folder");
        let bucket = Bucket::from(objects);
        let settings = BodyStoreConfig {
            deletion_delay: Duration::ZERO,
            single_node: true,
            ..BodyStoreConfig::default()
        };
        let bodies = BodyStore::open(db.clone(), bucket, Secret::new(KEY), settings).await.expect("opens");
        let settings = MailStoreConfig { restore_window: Duration::ZERO, ..MailStoreConfig::default() };
        let mail = MailStore::new(db.clone(), bodies.clone(), settings);
        let directory = Directory::open(db.clone()).await.expect("opens");
        directory.create_domain(NewDomain::named("a.example".parse().expect("a name"))).await.expect("made");
        let target = BackupTarget::folder(&folder.path().join("backup"), Secret::new(KEY)).await;
        let spam = SpamStore::new(db.clone(), db.clone(), Secret::new(KEY).into());
        Self { db, bodies, mail, directory, spam, target: target.expect("opens"), folder }
    }

    async fn account(&self, at: &str) -> (AccountId, DomainId) {
        let new =
            NewAccount { password_hash: Some(Secret::new("hash".into())), ..NewAccount::at(address(at)) };
        let made = self.directory.create_account(new, |id, domain| self.mail.init_account(id, domain)).await;
        let account = made.expect("made");
        (account.id, account.domain)
    }

    async fn append(&self, (account, domain): (AccountId, DomainId), folder: &str, texts: &[Vec<u8>]) {
        let mailbox = match self.mail.mailbox(account, &named(folder)).await {
            Ok(mailbox) => mailbox.id,
            Err(_) => self.mail.create_mailbox(account, &named(folder), None).await.expect("created").id,
        };
        for (text, date) in texts.iter().zip(1_700_000_000..) {
            let mut flags = Flags::system(&[SystemFlag::Seen]);
            flags.keywords.insert("$Work".parse().expect("a keyword"));
            let message = NewMessage {
                body: self.bodies.write(domain, text).await.expect("written").into(),
                local_header: Bytes::from_static(b"Delivered-To: ann@a.example\r\n"),
                summary: Bytes::from_static(b"summary"),
                flags,
                internal_date: Timestamp::from_secs(date),
            };
            self.mail.append(account, mailbox, vec![message], Quota::default()).await.expect("appended");
        }
    }

    fn source(&self) -> BackupSource {
        let databases = InstallationDatabases { mail: self.db.clone(), config: self.db.clone() };
        BackupSource { databases, bodies: self.bodies.clone() }
    }

    /// Returns the names of the findings in a place.
    async fn findings(&self, place: Place) -> Vec<String> {
        Findings::new(&self.db, place).paths().await.expect("reads").iter().map(ToString::to_string).collect()
    }

    /// Returns the file of the only object in a folder.
    fn only_file(&self, folder: &str) -> std::path::PathBuf {
        let mut files = walk(&self.folder.path().join(folder));
        assert_eq!(files.len(), 1, "{folder}");
        files.remove(0).into()
    }

    async fn run_with(
        &self,
        keep: KeepRule,
        progress: &(dyn Fn(BackupProgress) + Send + Sync),
    ) -> Result<BackupSummary> {
        let source = self.source();
        let run = BackupRun {
            source: &source,
            target: &self.target,
            octets_per_second: None,
            keep,
            is_new_target: false,
            is_scheduled: false,
            progress,
        };
        run.run().await
    }

    /// Allows personal aliases in the domain, and creates one.
    async fn personal_alias(&self, owner: AccountId, expires: Option<Timestamp>) -> PersonalAlias {
        let allow = |domain: &mut Domain| {
            domain.personal_aliases = 1;
            Ok(())
        };
        let personal = PersonalAlias { address: address("shop.1@a.example"), expires };
        self.directory.update_domain(personal.address.domain(), allow).await.expect("changed");
        self.directory.create_personal_alias(owner, &personal).await.expect("made");
        personal
    }

    fn groupware(&self) -> GroupwareStore {
        GroupwareStore::new(self.mail.clone(), Secret::new(KEY).into())
    }

    async fn back_up(&self) -> BackupSummary {
        self.run_with(KEEP_ALL, &|_| {}).await.expect("a backup")
    }

    async fn restore(&self, at: Timestamp, selection: RestoreSelection) -> RestoreTotals {
        let backup = self.target.open(Some(at)).await.expect("opens");
        let directory = &self.directory;
        let mail = &self.mail;
        let bodies = &self.bodies;
        let restore = AccountRestore {
            backup: &backup,
            current_target: None,
            directory,
            mail,
            bodies,
            groupware: &self.groupware(),
            spam: &self.spam,
            databases: &InstallationDatabases { mail: self.db.clone(), config: self.db.clone() },
            tables: &crate::ALL_TABLES,
            is_archived: |_| false,
            progress: &|_| {},
        };
        restore.run(&selection).await.expect("restored")
    }

    async fn problems(&self, is_quick: bool) -> Vec<String> {
        let report = self.target.verify(&self.source(), is_quick, None, &|_| {}).await.expect("verified");
        report.problems.into_iter().map(|problem| problem.what).collect()
    }
}

async fn mail_of(mail: &MailStore, account: AccountId) -> Mail {
    let mut all = Mail::new();
    for mailbox in mail.mailboxes(account).await.expect("lists") {
        let records: Vec<_> =
            mail.records(account, mailbox.id, Uid::MIN..=Uid::MAX).try_collect().await.expect("lists");
        let mut messages = Vec::new();
        for (_, record) in records {
            let message = mail.read(&record).await.expect("opens");
            let text = message.read_all(0..message.len()).await.expect("reads");
            messages.push((text, format!("{:?}", record.flags), record.internal_date));
        }
        messages.sort();
        all.insert(mailbox.name.to_string(), messages);
    }
    all
}

fn texts(count: usize, length: usize) -> Vec<Vec<u8>> {
    let text = |number: usize| {
        let mut text = format!("Subject: {number}\r\nMessage-ID: <{length}-{number}@x>\r\n\r\n").into_bytes();
        text.extend((0..length).map(|_| b'a' + rand::random::<u8>() % 26));
        text
    };
    (0..count).map(text).collect()
}

fn restored(totals: &RestoreTotals) -> u64 {
    totals.folders.iter().map(|folder| folder.restored).sum()
}

#[tokio::test]
async fn restore_adds_only_what_is_missing() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(20, 500)).await;
    home.append(ann, "Work/2026", &texts(3, 400_000)).await;
    home.bodies.pack_once().await.expect("packed");
    home.append(ann, "Work", &texts(4, 100)).await;
    let before = mail_of(&home.mail, ann.0).await;
    let first = home.back_up().await;
    assert_eq!((first.accounts, first.messages, first.objects, first.missing_objects), (1, 27, 4, 0));
    assert!(first.is_exact);

    // Deletes a mailbox, moves a message, and deletes the other messages of INBOX together with their bodies.
    let id = async |name: &str| home.mail.mailbox(ann.0, &named(name)).await.expect("exists").id;
    home.mail.delete_mailbox(ann.0, &named("Work/2026")).await.expect("deleted");
    let inbox = id("INBOX").await;
    let archive = id("Archive").await;
    let set = |first, last| UidSet::from_iter((first..=last).filter_map(Uid::new));
    home.mail.move_messages(ann.0, inbox, archive, &set(1, 1)).await.expect("moved");
    let deleted = Flags::system(&[SystemFlag::Deleted]);
    let change = FlagChange::Add(deleted);
    home.mail.store_flags(ann.0, inbox, &set(2, 20), &change, None).await.expect("stored");
    home.mail.expunge(ann.0, inbox, None).await.expect("expunged");
    home.mail.run_due_tasks(Timestamp::now().plus(Duration::from_secs(60))).await.expect("purged");
    home.append(ann, "INBOX", &texts(1, 50)).await;
    let second = home.back_up().await;
    assert!(second.written_octets < first.written_octets / 4, "{second:?}");

    let totals = home.restore(first.at, selection("ann@a.example")).await;
    assert_eq!(restored(&totals), 19 + 3, "{totals:?}");
    let mut after = mail_of(&home.mail, ann.0).await;
    let moved = after.get_mut("Archive").and_then(Vec::pop).expect("the moved message stays");
    let inbox = after.get_mut("INBOX").expect("exists");
    inbox.retain(|message| before["INBOX"].contains(message));
    inbox.push(moved);
    inbox.sort();
    assert_eq!(after, before);
    let again = home.restore(first.at, selection("ann@a.example")).await;
    assert_eq!(restored(&again), 0, "{again:?}");
    assert_eq!(home.problems(false).await, Vec::<String>::new());

    let apart = RestoreSelection { into: Some(named("Restored")), ..selection("ann@a.example") };
    assert_eq!(restored(&home.restore(first.at, apart.clone()).await), 27);
    assert_eq!(restored(&home.restore(first.at, apart).await), 0);
    let after = mail_of(&home.mail, ann.0).await;
    assert!(before.iter().all(|(name, mail)| after[&format!("Restored/{name}")] == *mail));
}

#[tokio::test]
async fn single_message_and_deleted_account_return() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(5, 30)).await;
    let script = FilterScript { name: "main".into(), text: "keep;".into() };
    home.directory.put_script(ann.0, &script).await.expect("stored");
    home.directory.activate_script(ann.0, Some("main")).await.expect("active");
    let alias = Alias::new(address("info@a.example"), vec![address("ann@a.example")]);
    home.directory.create_alias(&alias).await.expect("made");
    let expires = Some(Timestamp::now().plus(Duration::from_secs(3600)));
    let personal = home.personal_alias(ann.0, expires).await;
    let before = mail_of(&home.mail, ann.0).await;
    let backup = home.back_up().await;
    home.directory.delete_account(ann.0).await.expect("deleted");
    home.directory.delete_alias(&alias.address).await.expect("deleted");
    home.directory.forget_deleted_account(ann.0).await.expect("forgotten");
    home.mail.delete_account(ann.0).await.expect("deleted");

    let filter: HeaderFilter = Arc::new(|header| header.windows(6).any(|part| part == b"<30-3@"));
    let one = RestoreSelection { filter: Some(filter), ..selection("ann@a.example") };
    let totals = home.restore(backup.at, one).await;
    assert!(totals.is_account_new && restored(&totals) == 1, "{totals:?}");
    assert_eq!(restored(&home.restore(backup.at, selection("ann@a.example")).await), 4);
    let account = home.directory.account_by_address(&address("ann@a.example")).await.expect("reads");
    let account = account.expect("exists again");
    assert_eq!(account.password_hash.as_ref().expect("kept").expose(), "hash");
    assert_eq!(home.directory.active_script(account.id).await.expect("reads").as_deref(), Some(&script));
    assert_eq!(home.directory.alias(&alias.address).await.expect("reads"), Some(alias));
    assert_eq!(home.directory.personal_aliases(account.id).await.expect("reads"), [personal]);
    assert_eq!(mail_of(&home.mail, account.id).await, before);
    let missing = home.target.open(Some(backup.at.minus(Duration::from_secs(1)))).await;
    assert!(matches!(missing, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn restore_before_cleanup_keeps_personal_aliases() {
    let home = Installation::new().await;
    let (directory, (mut ann, _)) = (&home.directory, home.account("ann@a.example").await);
    let personal = home.personal_alias(ann, None).await;
    let backup = home.back_up().await;
    // The second time, the alias belongs to an account that is not in the backup.
    for _ in 0..2 {
        directory.delete_account(ann).await.expect("deleted");
        home.restore(backup.at, selection("ann@a.example")).await;
        directory.forget_deleted_account(ann).await.expect("forgotten");
        let restored = directory.account_by_address(&address("ann@a.example")).await.expect("reads");
        ann = restored.expect("exists again").id;
        assert_eq!(directory.personal_aliases(ann).await.expect("reads"), std::slice::from_ref(&personal));
    }
}

#[tokio::test]
async fn repeated_restore_completes_scripts_and_aliases() {
    let home = Installation::new().await;
    let (directory, (ann, _)) = (&home.directory, home.account("ann@a.example").await);
    let script = |name: &str, text: &str| FilterScript { name: name.into(), text: text.into() };
    for name in ["main", "spare"] {
        directory.put_script(ann, &script(name, "keep;")).await.expect("stored");
    }
    directory.activate_script(ann, Some("main")).await.expect("active");
    let identity = StoredIdentity { text_signature: "Ann".into(), ..StoredIdentity::default() };
    home.mail.change_identity(ann, [1; 8], |_| Ok(Some(identity.clone()))).await.expect("stored");
    let preference = |user, key: &str, value: &[u8]| MetadataChange {
        user: Some(user),
        name: format!("/vendor/sterna/webmail/{key}"),
        value: Some(value.to_vec()),
    };
    let saved = ["imagesenders", "plaintext", "undoseconds"].map(|key| preference(ann, key, b"old"));
    home.mail.change_metadata(ann, None, &saved).await.expect("stored");
    let personal = home.personal_alias(ann, None).await;
    let old = directory.account(ann).await.expect("reads").expect("exists");
    let backup = home.back_up().await;
    home.mail.change_metadata(ann, None, &[preference(ann, "imagesenders", b"fewer")]).await.expect("stored");
    directory.delete_account(ann).await.expect("deleted");
    directory.forget_deleted_account(ann).await.expect("forgotten");

    // The first restore is interrupted after it has created the account. Then the user writes a script.
    let created = directory.recreate_account(&old, None, |id, domain| home.mail.init_account(id, domain));
    let ann = created.await.expect("created").id;
    directory.put_script(ann, &script("spare", "stop;")).await.expect("stored");
    home.mail.change_metadata(ann, None, &[preference(ann, "plaintext", b"new")]).await.expect("stored");
    home.restore(backup.at, selection("ann@a.example")).await;
    assert_eq!(directory.active_script(ann).await.expect("reads").as_deref(), Some(&script("main", "keep;")));
    assert_eq!(directory.script(ann, "spare").await.expect("reads").as_deref(), Some("stop;"));
    assert_eq!(directory.personal_aliases(ann).await.expect("reads"), [personal]);
    assert_eq!(home.mail.identities(ann).await.expect("reads"), [([1; 8], identity)]);
    let entries = home.mail.metadata(ann, None, ann).await.expect("reads");
    let found: Vec<_> = entries
        .into_iter()
        .map(|entry| MetadataChange { user: entry.user, name: entry.name, value: Some(entry.value) })
        .collect();
    assert_eq!(found, [preference(ann, "plaintext", b"new"), preference(ann, "undoseconds", b"old")]);

    // After a complete restore, a deleted script stays deleted.
    directory.delete_script(ann, "spare").await.expect("deleted");
    home.restore(backup.at, selection("ann@a.example")).await;
    assert_eq!(directory.script(ann, "spare").await.expect("reads"), None);
}

#[tokio::test]
async fn repeated_restore_knows_what_earlier_heir_unlisted() {
    let home = Installation::new().await;
    let (mut account, domain) = home.account("ann@a.example").await;
    let list = async |account: AccountId, sender: &str, change: Option<bool>| {
        let changes = [(sender.to_owned(), change)];
        home.spam.change_sender_lists(Learner { account, domain }, &changes).await.expect("changed");
    };
    for sender in ["first.example", "second.example", "third.example"] {
        list(account, sender, Some(true)).await;
    }
    let old = home.directory.account(account).await.expect("reads").expect("exists");
    let backup = home.back_up().await;
    let rounds: [(&str, &[&str]); 2] =
        [("first.example", &["second.example", "third.example"]), ("second.example", &["third.example"])];
    for (unlisted, left) in rounds {
        list(account, unlisted, None).await;
        home.directory.delete_account(account).await.expect("deleted");
        home.spam.delete(Owner::Account(account)).await.expect("deleted");
        home.directory.forget_deleted_account(account).await.expect("forgotten");
        // The restore is interrupted after it has created the account.
        let created =
            home.directory.recreate_account(&old, None, |id, domain| home.mail.init_account(id, domain));
        account = created.await.expect("created").id;
        home.restore(backup.at, selection("ann@a.example")).await;
        let senders = home.spam.sender_lists(account).await.expect("reads").senders;
        assert_eq!(senders.keys().map(String::as_str).collect::<Vec<_>>(), left);
    }
}

#[tokio::test]
async fn deleted_account_returns_with_its_second_factor() {
    let home = Installation::new().await;
    let directory = home.directory.clone().with_cluster_key(Secret::new(KEY));
    let (ann, _) = home.account("ann@a.example").await;
    directory.start_second_factor(ann, &Secret::new(vec![1; 20])).await.expect("started");
    directory.confirm_second_factor(ann, 5, &[[2; 16]], false).await.expect("confirmed");
    let backup = home.back_up().await;
    directory.delete_account(ann).await.expect("deleted");

    home.restore(backup.at, selection("ann@a.example")).await;
    let account = directory.account_by_address(&address("ann@a.example")).await.expect("reads");
    let account = account.expect("exists again");
    assert!(account.second_factor);
    let factor = directory.second_factor(account.id).await.expect("reads").expect("restored");
    assert_eq!(factor.secret.expose(), &vec![1_u8; 20]);
    assert_eq!((factor.is_confirmed, factor.last_step, factor.recovery_codes), (true, 5, vec![[2; 16]]));
}

#[tokio::test]
async fn disabled_account_is_never_enabled_during_restore() {
    let home = Installation::new().await;
    let (ann, _) = home.account("ann@a.example").await;
    let restrict = |account: &mut sterna_storage_directory::Account| {
        (account.enabled, account.keep_copy, account.recipients_per_day) = (false, false, Some(3));
        Ok(())
    };
    home.directory.update_account(ann, restrict).await.expect("changed");
    let backup = home.back_up().await;
    home.directory.delete_account(ann).await.expect("deleted");

    // An interruption can leave any state that is visible while the restore runs.
    let is_done = std::cell::Cell::new(false);
    let restore = async {
        home.restore(backup.at, selection("ann@a.example")).await;
        is_done.set(true);
    };
    let watch = async {
        while !is_done.get() {
            tokio::task::yield_now().await;
            for account in home.directory.accounts_by_id(None, 10).await.expect("lists") {
                assert!(!account.enabled && !account.keep_copy, "{account:?}");
                assert_eq!(account.recipients_per_day, Some(3));
            }
        }
    };
    tokio::join!(restore, watch);
    assert_eq!(home.directory.accounts_by_id(None, 10).await.expect("lists").len(), 1);
}

#[tokio::test]
async fn foreign_backup_matches_mailboxes_by_name() {
    let other = Installation::new().await;
    let old = other.account("ann@a.example").await;
    other.append(old, "Work", &texts(2, 30)).await;
    let backup = other.back_up().await;
    let home = Installation { target: other.target.clone(), ..Installation::new().await };
    let ann = home.account("ann@a.example").await;
    home.append(ann, "Private", &texts(1, 50)).await;
    let work = other.mail.mailbox(old.0, &named("Work")).await.expect("exists");
    let private = home.mail.mailbox(ann.0, &named("Private")).await.expect("exists");
    assert_eq!((old.0, work.id), (ann.0, private.id), "both installations assign the same ids");

    let to = Some(address("ann@a.example"));
    home.restore(backup.at, RestoreSelection { to, ..selection("ann@a.example") }).await;
    let after = mail_of(&home.mail, ann.0).await;
    assert_eq!(after["Private"].len(), 1);
    assert_eq!(after["Work"], mail_of(&other.mail, old.0).await["Work"]);
}

#[tokio::test]
async fn interrupted_backup_continues() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(12, 300_000)).await;
    let is_saved = |file: &&String| !file.contains('#');
    let saved = || walk(&home.folder.path().join("backup/unfinished")).iter().filter(is_saved).count();
    // The backup's own steps wake this task.
    let cut = std::future::poll_fn(|_| if saved() >= 3 { Poll::Ready(()) } else { Poll::Pending });
    let run = home.run_with(KEEP_ALL, &|_| {});
    tokio::select! {
        biased;
        () = cut => {}
        _ = run => panic!("the backup finished before it was interrupted"),
    }
    assert!(home.target.backups().await.expect("lists").is_empty());
    super::expiry::delete_unneeded(&home.target).await.expect("deleted");
    let summary = home.back_up().await;
    assert_eq!(summary.objects, 12);
    assert!(summary.written_octets < summary.object_octets * 2 / 3, "{summary:?}");
    assert_eq!(home.problems(false).await, Vec::<String>::new());
}

#[tokio::test]
async fn verification_names_damaged_objects() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(3, 300_000)).await;
    home.back_up().await;
    let file = |folder: &str| {
        let folder = home.folder.path().join("backup").join(folder);
        std::fs::read_dir(folder).expect("lists").next().expect("a file").expect("reads").path()
    };
    let name = |file: &std::path::Path| file.file_name().expect("a name").to_string_lossy().into_owned();
    let body = file("bodies");
    flip_bit(&body, 1000);
    assert_eq!(home.problems(true).await, Vec::<String>::new(), "a quick check compares only lengths");
    let problems = home.problems(false).await;
    assert!(problems.len() == 1 && problems[0].contains(&name(&body)), "{problems:?}");
    std::fs::remove_file(&body).expect("removed");
    assert!(home.problems(true).await[0].contains(&name(&body)));
    let piece = file("metadata");
    std::fs::write(&piece, b"sternaM1 and noise").expect("writes");
    assert!(home.problems(true).await.iter().any(|problem| problem.contains(&name(&piece))));
}

#[tokio::test]
async fn backup_repairs_damage_that_verification_found() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    // Keeps one backup only: an older piece that contains the store clock may not be needed again.
    let keep = KeepRule { last: 1, ..KEEP_ALL };
    let folder = home.folder.path().join("backup");
    let mut last = home.back_up().await;
    for kind in ["body", "piece", "index"] {
        let index = home.target.manifest(last.at).await.expect("reads").directory;
        let piece = home.target.table(index).await.expect("reads").chunks[0].id;
        let file: std::path::PathBuf = match kind {
            "body" => walk(&folder.join("bodies")).remove(0).into(),
            "piece" => folder.join(format!("metadata/{piece}")),
            _ => folder.join(format!("metadata/{index}")),
        };
        flip_bit(&file, 20);
        assert_eq!(home.problems(false).await.len(), 1, "{kind}");
        last = home.run_with(keep, &|_| {}).await.expect("a backup");
        assert_eq!(home.problems(false).await, Vec::<String>::new(), "{kind}");
    }
}

#[tokio::test]
async fn damaged_metadata_spares_other_messages_of_account() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(300, 10)).await;
    home.append(ann, "Work", &texts(3, 20)).await;
    let at = home.back_up().await.at;
    let table = home.target.manifest(at).await.expect("reads").mail;
    let pieces = home.target.table(table).await.expect("reads").chunks;
    let piece = pieces.iter().find(|piece| piece.first[0] == sterna_storage_kv::key::subspace::MESSAGE);
    flip_bit(&home.folder.path().join(format!("backup/metadata/{}", piece.expect("a piece").id)), 20);
    std::fs::remove_dir_all(home.folder.path().join("backup/spare")).expect("removed");
    let backup = home.target.clone().accepting_gaps().open(None).await.expect("opens");
    let left = mail_of(&backup.mail, ann.0).await["INBOX"].len();
    assert!((150..300).contains(&left));
    let copy = Database::new(sterna_storage_kv::MemoryEngine::new());
    let all = KeyRange::new(vec![0], vec![0xff]);
    let pairs = backup.databases.mail.begin().range(all, Default::default()).collect().await.expect("reads");
    let mut tx = copy.begin();
    pairs.into_iter().for_each(|(key, value)| tx.set(key, value));
    tx.commit().await.expect("commits");
    let databases = InstallationDatabases { mail: copy.clone(), config: home.db.clone() };
    let lost = backup.repair_gaps(&databases, home.bodies.bucket().clone()).await.expect("repairs");
    assert!(
        lost.len() == 300 - left && lost.iter().all(|(_, what)| *what == crate::consistency::Lost::Flags)
    );
    let repaired = MailStore::new(copy, home.bodies.clone(), MailStoreConfig::default());
    assert_eq!(mail_of(&repaired, ann.0).await["INBOX"].len(), 300);
    assert!(backup.gaps().await.expect("reads")[0].contains("from ann@a.example, INBOX, UID"));
    let apart = RestoreSelection { into: Some(named("Restored")), ..selection("ann@a.example") };
    let totals = home.restore(at, apart).await;
    let unreadable: u64 = totals.folders.iter().map(|folder| folder.unreadable).sum();
    assert!((1..300).contains(&unreadable) && restored(&totals) + unreadable == 303, "{totals:?}");
}

#[tokio::test]
async fn copies_of_metadata_replace_each_other() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(3, 10)).await;
    let at = home.back_up().await.at;
    let files =
        ["metadata", "backups", "spare"].map(|name| walk(&home.folder.path().join("backup").join(name)));
    for file in files.concat() {
        flip_bit(std::path::Path::new(&file), 20);
        let backup = home.target.open(Some(at)).await.expect("opens");
        assert_eq!(mail_of(&backup.mail, ann.0).await, mail_of(&home.mail, ann.0).await, "{file}");
        assert_eq!(home.problems(true).await.len(), 1, "{file}");
        home.back_up().await;
        assert_eq!(home.problems(true).await, Vec::<String>::new(), "{file}");
    }
}

#[tokio::test]
async fn damaged_source_never_replaces_its_copy() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    home.back_up().await;
    let file = |folder: &str| std::path::PathBuf::from(walk(&home.folder.path().join(folder)).remove(0));
    let source = file("bodies/bodies");
    let copy = file("backup/bodies");
    flip_bit(&source, 1000);
    flip_bit(&copy, 2000);
    let before = std::fs::read(&copy).expect("reads");
    assert_eq!(home.problems(false).await.len(), 1);
    home.back_up().await;
    assert!(std::fs::read(&copy).expect("reads") == before, "the copy was replaced");
}

#[tokio::test]
async fn damaged_source_counts_until_it_is_repaired() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    // With this much metadata, backups add only their changes.
    let mut tx = home.db.begin();
    (0..10_000).for_each(|number| tx.set(free_key(number), "first value"));
    tx.commit().await.expect("commits");
    home.back_up().await;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    let source = home.only_file("bodies/bodies");
    let sound = std::fs::read(&source).expect("reads");
    std::fs::write(&source, &sound[..1000]).expect("truncated");
    let first = home.back_up().await;
    assert_eq!((first.missing_objects, home.back_up().await.missing_objects), (1, 1));
    assert_eq!((home.findings(Place::Bodies).await.len(), home.problems(true).await.len()), (1, 1));
    assert_eq!(home.target.known_damage(&home.db).await.expect("reads").len(), 2, "one backup is older");

    std::fs::write(&source, &sound).expect("put back");
    assert_eq!(home.back_up().await.missing_objects, 0);
    assert_eq!(home.findings(Place::Backup).await, [""; 0]);
    assert_eq!(home.problems(false).await, [""; 0]);
    let to = Bucket::from(BodyStore::local_folder(home.folder.path().join("new")).await.expect("a folder"));
    let restore = ObjectRestore { to, owner: None, is_resumed: false, skips_unreadable: false };
    let backup = home.target.open(Some(first.at)).await.expect("opens");
    backup.copy_objects(&restore, &|_| {}).await.expect("copied");
    assert!(std::fs::read(home.only_file("new/bodies")).expect("reads") == sound);
}

#[tokio::test]
async fn incomplete_backups_keep_what_is_left() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    let complete = home.back_up().await.at;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    let source = home.only_file("bodies/bodies");
    let sound = std::fs::read(&source).expect("reads");
    let readable = &sound[..sound.len() - 1];
    std::fs::write(&source, readable).expect("truncated");
    let back_up = async || home.run_with(KeepRule { last: 1, ..KEEP_ALL }, &|_| {}).await.expect("a backup");
    back_up().await;
    std::fs::write(&source, vec![0; sound.len()]).expect("zeroed");
    back_up().await;
    std::fs::remove_file(&source).expect("removed");
    assert_eq!(back_up().await.missing_objects, 1);
    assert!(std::fs::read(home.only_file("backup/bodies")).expect("reads") == readable);
    assert_eq!(home.target.backups().await.expect("lists")[0].at, complete);

    let name = home.findings(Place::Bodies).await.remove(0);
    let record = DamageRecord::new(home.db.clone());
    // A restored installation begins with an empty record.
    record.resolve(Place::Bodies, &name).await.expect("removed");
    back_up().await;
    assert_eq!(home.target.backups().await.expect("lists")[0].at, complete);

    record.accept(Place::Bodies, &name, true).await.expect("accepted");
    let accepted = back_up().await.at;
    assert_eq!(home.target.backups().await.expect("lists").len(), 1);

    home.append(ann, "INBOX", &texts(1, 400_000)).await;
    std::fs::write(home.only_file("bodies/bodies"), b"truncated").expect("written");
    assert_eq!(back_up().await.missing_objects, 2);
    assert_eq!(home.target.backups().await.expect("lists")[0].at, accepted);
}

#[tokio::test]
async fn unlisted_sound_copy_outlasts_damaged_source() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    let at = home.back_up().await.at;
    let list = home.target.manifest(at).await.expect("reads").objects;
    flip_bit(&home.folder.path().join(format!("backup/metadata/{list}")), 20);
    flip_bit(&home.only_file("bodies/bodies"), 1000);
    assert_eq!(home.back_up().await.missing_objects, 0);
    assert_eq!(home.problems(false).await, [""; 0]);
}

#[tokio::test]
async fn verification_finds_damage_that_checksum_includes() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    home.back_up().await;
    // An interrupted backup of Sterna 1.0 has copied and listed a damaged object, and the next one has taken it over.
    let copy = home.only_file("backup/bodies");
    flip_bit(&copy, 1000);
    let content = std::fs::read(&copy).expect("reads");
    let entry = CopiedObject { octets: content.len() as u64, hash: *blake3::hash(&content).as_bytes() };
    let path = format!("bodies/{}", copy.file_name().expect("a name").display());
    let name = sterna_storage_bodies::ObjectName::from_path(&path.as_str().into()).expect("a name");
    let mut chunker = table::Chunker::default();
    let list = chunker.push(&name.key(), &entry.encode()).or_else(|| chunker.finish()).expect("a piece");
    home.target.put_unfinished(&list.content).await.expect("written");
    home.run_with(KeepRule { last: 1, ..KEEP_ALL }, &|_| {}).await.expect("a backup");
    assert_eq!(home.problems(false).await.len(), 1);
    assert_eq!(home.findings(Place::Backup).await, [path]);
    home.back_up().await;
    assert_eq!(home.findings(Place::Backup).await, [""; 0]);
    assert_eq!(home.problems(false).await, [""; 0]);
}

#[tokio::test]
async fn scrub_resumes_repairs_and_ignores_expiry() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    let bob = home.account("bob@a.example").await;
    home.append(ann, "INBOX", &texts(4, 300_000)).await;
    let kept = walk(&home.folder.path().join("bodies/bodies"))
        .remove(0)
        .replace("/bodies/bodies/", "/backup/bodies/");
    home.append(bob, "INBOX", &texts(1, 300_000)).await;
    home.back_up().await;
    let start = |interval| {
        let config =
            BackupScrubConfig { interval, octets_per_second: 1 << 30, node_id: None, single_node: true };
        BackupScrub::new(home.source(), home.target.clone(), config)
    };
    let hour = Duration::from_secs(3600);
    assert!(!start(hour).step().await.expect("reads"), "no scrub is due yet");
    let mut scrub = start(Duration::ZERO);
    assert!(scrub.step().await.expect("reads"));

    home.mail.delete_account(bob.0).await.expect("deleted");
    home.mail.run_due_tasks(Timestamp::now().plus(Duration::from_secs(60))).await.expect("purged");
    home.bodies.run_gc().await.expect("collected");
    let last = home.run_with(KeepRule { last: 1, ..KEEP_ALL }, &|_| {}).await.expect("a backup");
    assert_eq!(last.objects, 4);
    flip_bit(std::path::Path::new(&kept), 1000);
    while scrub.step().await.expect("reads") && !scrub.has_damage() {}
    let found = home.findings(Place::Backup).await;
    assert!(found.len() == 1 && kept.ends_with(&found[0]), "{found:?}");
    scrub.repair(None).await.expect("repaired");
    assert_eq!(home.findings(Place::Backup).await, [""; 0]);

    let record = DamageRecord::new(home.db.clone());
    while scrub.step().await.expect("reads") {}
    assert!(record.last_scrub(ScrubKind::Backups).await.expect("reads").is_some());
    assert!(!start(hour).step().await.expect("reads"), "the next scrub is not due");
    assert!(scrub.step().await.expect("reads"));
    let mut restarts = 0;
    while start(hour).step().await.expect("reads") {
        restarts += 1;
        assert!(restarts < 100, "each restart begins anew");
    }
    assert!(restarts > 0, "a restart has dropped the scrub");
    assert_eq!(home.problems(false).await, [""; 0]);
}

#[tokio::test]
async fn backup_succeeds_after_damage_to_object_lists() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    let damage = |name: String| {
        std::fs::write(home.folder.path().join("backup").join(name), b"noise").expect("writes");
    };
    let first = home.back_up().await;
    let list = home.target.manifest(first.at).await.expect("reads").objects;
    let piece = home.target.table(list).await.expect("reads").chunks[0].id;
    for name in [format!("metadata/{piece}"), format!("metadata/{list}"), "unfinished/1".to_owned()] {
        damage(name);
        home.back_up().await;
        assert_eq!(home.problems(false).await, Vec::<String>::new());
    }
    damage(format!("backups/{}", home.back_up().await.at.as_secs()));
    let last = home.back_up().await;
    assert!(last.written_octets < last.object_octets, "{last:?}");
    assert_eq!(home.problems(false).await.len(), 1, "only the manifest stays damaged");
}

#[tokio::test]
async fn old_backups_expire_with_their_objects() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    let rule = KeepRule { last: 2, ..KEEP_ALL };
    let files = || walk(&home.folder.path().join("backup"));
    for _ in 0..3 {
        home.append(ann, "INBOX", &texts(1, 300_000)).await;
        home.run_with(rule, &|_| {}).await.expect("a backup");
    }
    let times = home.target.backups().await.expect("lists");
    assert_eq!(times.len(), 2);
    assert_eq!(files().iter().filter(|file| file.contains("/bodies/")).count(), 3);
    flip_bit(std::path::Path::new(&walk(&home.folder.path().join("backup/bodies"))[0]), 1000);
    assert_eq!(home.problems(false).await.len(), 1);
    home.mail.delete_account(ann.0).await.expect("deleted");
    home.mail.run_due_tasks(Timestamp::now().plus(Duration::from_secs(60))).await.expect("purged");
    home.bodies.run_gc().await.expect("collected");
    // The spare of a misdated restore point whose manifest was removed.
    let orphan = object_store::path::Path::from("spare/points/9000000000");
    home.target.objects.put_named(&orphan, Bytes::new()).await.expect("written");
    for _ in 0..2 {
        home.run_with(rule, &|_| {}).await.expect("a backup");
    }
    assert_eq!(files().iter().filter(|file| file.contains("/bodies/")).count(), 0);
    assert_eq!(home.findings(Place::Backup).await, [""; 0]);
    assert_eq!(home.problems(false).await, Vec::<String>::new());
    let spares = files().iter().filter(|file| file.contains("/spare/")).count();
    assert!(spares < 11 && files().len() == 2 * spares + 1, "only the marker has no spare: {:?}", files());
}

#[tokio::test]
async fn early_expiry_keeps_last_good_backup() {
    let home = Installation::new().await;
    let ann = home.account("ann@a.example").await;
    let first = home.back_up().await.at;
    home.append(ann, "INBOX", &texts(1, 300_000)).await;
    let second = home.back_up().await.at;
    let keep = KeepRule { last: 1, ..KEEP_ALL };
    // As if the second run had failed after it wrote its manifest.
    assert!(
        !super::expiry::expire_ahead(&home.target, &home.db, &home.bodies, keep, Some(first))
            .await
            .expect("reads")
    );
    let body = walk(&home.folder.path().join("backup/bodies")).remove(0);
    flip_bit(std::path::Path::new(&body), 1000);
    assert_eq!(home.problems(false).await.len(), 1);
    let refused = super::expiry::expire_ahead(&home.target, &home.db, &home.bodies, keep, Some(second)).await;
    assert!(matches!(refused, Err(Error::Corrupt(_))));
    // A failed run has removed the marker of a truncated object.
    std::fs::write(&body, b"short").expect("written");
    for path in home.target.damaged().await.expect("lists") {
        home.target.unmark_damaged(&path).await.expect("deleted");
    }
    let refused = super::expiry::expire_ahead(&home.target, &home.db, &home.bodies, keep, Some(second)).await;
    assert!(matches!(refused, Err(Error::Corrupt(_))));
    assert_eq!(home.target.backups().await.expect("lists").len(), 2);
}

#[tokio::test]
async fn foreign_or_unmounted_target_is_refused() {
    let home = Installation::new().await;
    home.account("ann@a.example").await;
    home.back_up().await;
    let other = Installation::new().await;
    other.account("bob@a.example").await;
    let refused = Installation { target: home.target.clone(), ..other }.run_with(KEEP_ALL, &|_| {}).await;
    assert!(matches!(refused, Err(Error::Invalid(text)) if text.contains("another installation")));
    std::fs::remove_dir_all(home.folder.path().join("backup")).expect("removed");
    let target = BackupTarget::folder(&home.folder.path().join("backup"), Secret::new(KEY)).await;
    let home = Installation { target: target.expect("opens"), ..home };
    let refused = home.run_with(KEEP_ALL, &|_| {}).await;
    assert!(matches!(refused, Err(Error::Invalid(text)) if text.contains("is it mounted?")));
}

fn flip_bit(file: &std::path::Path, offset: usize) {
    let mut octets = std::fs::read(file).expect("reads");
    octets[offset] ^= 1;
    std::fs::write(file, octets).expect("writes");
}

fn walk(folder: &std::path::Path) -> Vec<String> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).expect("lists") {
        let path = entry.expect("reads").path();
        if path.is_dir() { files.extend(walk(&path)) } else { files.push(path.display().to_string()) }
    }
    files
}

/// A subspace that Sterna does not use.
const FREE: &str = "0";

fn free_key(number: u32) -> String {
    format!("{FREE}{number:06}")
}

async fn free_pairs(db: &Database) -> Vec<(Bytes, Bytes)> {
    let mut scan = metadata_reader::MetadataReader::open(db).await.expect("opens");
    scan.seek(KeyRange::prefix(FREE.as_bytes()));
    let mut pairs = Vec::new();
    while let page = scan.next().await.expect("reads")
        && !page.is_empty()
    {
        pairs.extend(page);
    }
    pairs
}

#[tokio::test]
async fn backup_reads_only_changes_and_misses_none() {
    const KEYS: u32 = 10_000;
    let home = Installation::new().await;
    let mut tx = home.db.begin();
    (1..KEYS).for_each(|number| tx.set(free_key(2 * number), "first value"));
    tx.commit().await.expect("commits");
    home.back_up().await;
    let mut random = rand::rngs::StdRng::seed_from_u64(39);
    for round in 0..8 {
        let expected = free_pairs(&home.db).await;
        // This is committed while the backup runs, so it belongs into the next one.
        let mut tx = home.db.begin();
        let mut key = || random.random_range(0..2 * KEYS);
        let cleared = key();
        tx.clear_range(KeyRange::new(free_key(cleared), free_key(cleared + 300)));
        tx.clear(free_key(key() & !1));
        tx.add(free_key(key() | 1), 1);
        tx.set(free_key([0, 2 * KEYS, key()][round % 3]), format!("round {round}"));
        let (read, mut has_read) = tokio::sync::watch::channel(0);
        let progress = |progress| {
            if let BackupProgress::Keys(keys) = progress {
                read.send_replace(keys);
            }
        };
        let change = async {
            has_read.changed().await.expect("reported");
            tx.commit().await.expect("commits")
        };
        let (summary, _) = tokio::join!(home.run_with(KEEP_ALL, &progress), change);
        assert!(summary.expect("a backup").is_exact);
        assert!(*read.borrow() < u64::from(KEYS) / 5, "round {round} read {} keys", *read.borrow());
        let backup = home.target.open(None).await.expect("opens");
        assert!(free_pairs(&backup.databases.mail).await == expected, "round {round}");
    }
}

#[tokio::test]
async fn changes_add_and_remove_objects_and_accounts() {
    let home = Installation::new().await;
    let mut tx = home.db.begin();
    (0..10_000).for_each(|number| tx.set(free_key(number), "first value"));
    tx.commit().await.expect("commits");
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(2, 300_000)).await;
    let first = home.back_up().await;
    let bob = home.account("bob@a.example").await;
    home.append(bob, "INBOX", &texts(1, 300_000)).await;
    home.append(bob, "INBOX", &texts(2, 100)).await;
    let second = home.back_up().await;
    assert_eq!((second.accounts, second.messages, second.objects), (2, 5, 3));
    assert!(second.written_octets < first.object_octets, "{second:?}");

    home.mail.delete_account(ann.0).await.expect("deleted");
    home.mail.run_due_tasks(Timestamp::now().plus(Duration::from_secs(60))).await.expect("purged");
    home.bodies.run_gc().await.expect("collected");
    let third = home.run_with(KeepRule { last: 1, ..KEEP_ALL }, &|_| {}).await.expect("a backup");
    assert_eq!((third.objects, third.object_octets), (1, second.object_octets - first.object_octets));
    assert!(!home.target.manifest(third.at).await.expect("reads").layers.is_empty());
    let copies = walk(&home.folder.path().join("backup/bodies"));
    assert_eq!(copies.len(), 1);

    std::fs::remove_file(&copies[0]).expect("removed");
    home.back_up().await;
    assert_eq!(home.problems(false).await, Vec::<String>::new());
    let backup = home.target.open(Some(third.at)).await.expect("opens");
    assert_eq!(mail_of(&backup.mail, bob.0).await, mail_of(&home.mail, bob.0).await);
}

#[tokio::test]
async fn purged_account_regains_no_second_factor_code() {
    let home = Installation::new().await;
    let directory = home.directory.clone().with_cluster_key(Secret::new(KEY));
    let enroll = async |account: AccountId| {
        directory.start_second_factor(account, &Secret::new(vec![1; 20])).await.expect("started");
        directory.confirm_second_factor(account, 5, &[[2; 16], [3; 16]], false).await.expect("confirmed");
    };
    let (ann, _) = home.account("ann@a.example").await;
    let (bob, _) = home.account("bob@a.example").await;
    enroll(ann).await;
    let backup = home.back_up().await;
    let used = sterna_storage_directory::CodeMatch::Recovery([2; 16]);
    directory.use_second_factor(ann, move |_| Some(used)).await.expect("used");
    enroll(bob).await;
    for account in [ann, bob] {
        directory.delete_account(account).await.expect("deleted");
    }

    assert!(!home.restore(backup.at, selection("ann@a.example")).await.is_suspended);
    let ann = directory.account_by_address(&address("ann@a.example")).await.expect("reads").expect("exists");
    let factor = directory.second_factor(ann.id).await.expect("reads").expect("restored");
    assert_eq!(factor.recovery_codes, [[3; 16]]);
    let totals = home.restore(backup.at, selection("bob@a.example")).await;
    assert!(totals.is_suspended, "the backup lacks the factor, and the password alone must not suffice");
}

#[tokio::test]
async fn recall_outlasts_its_listing() {
    use sterna_storage_mail::mailstore::{CopyFilter, DeliveredBody};

    let home = Installation::new().await;
    let (ann, domain) = home.account("ann@a.example").await;
    home.append((ann, domain), "INBOX", &texts(2, 30)).await;
    let backup = home.back_up().await;
    let inbox = home.mail.mailbox(ann, &named("INBOX")).await.expect("exists").id;
    let body = home.mail.record(ann, inbox, Uid::MIN).await.expect("exists").body;
    let filter = CopyFilter { has_account: &|_, _| true, is_archived: |_| false };
    home.mail.recall(DeliveredBody { domain, body }, filter).await.expect("recalled");
    let next_year = Timestamp::now().plus(Duration::from_secs(400 * 24 * 60 * 60));
    home.mail.run_due_tasks(next_year).await.expect("purged");
    home.mail
        .delete_expired_arrivals(next_year, sterna_storage_kv::shards::ShardSet::ALL)
        .await
        .expect("expired");

    let totals = home.restore(backup.at, selection("ann@a.example")).await;
    assert_eq!((restored(&totals), totals.folders.iter().map(|folder| folder.recalled).sum::<u64>()), (0, 1));
}

#[tokio::test]
async fn restore_follows_recall_of_its_own_account() {
    use sterna_storage_mail::mailstore::{CopyFilter, DeliveredBody};

    let home = Installation::new().await;
    let (ann, domain) = home.account("ann@a.example").await;
    home.append((ann, domain), "INBOX", &texts(2, 30)).await;
    let backup = home.back_up().await;
    let inbox = home.mail.mailbox(ann, &named("INBOX")).await.expect("exists").id;
    let body = home.mail.record(ann, inbox, Uid::MIN).await.expect("exists").body;
    for is_selected in [false, true] {
        let filter = CopyFilter { has_account: &|_, _| is_selected, is_archived: |_| false };
        home.mail.recall(DeliveredBody { domain, body }, filter).await.expect("recalled");
        assert!(home.mail.recalled_among(&[body]).await.expect("reads").contains(&body));
        assert_eq!(home.mail.recalls_for(ann, &[body]).await.expect("reads")[&body], is_selected);
        let totals = home.restore(backup.at, selection("ann@a.example")).await;
        assert_eq!(totals.folders.iter().map(|folder| folder.recalled).sum::<u64>(), u64::from(is_selected));
    }
}

#[tokio::test]
async fn restore_reports_recall_that_found_no_copy() {
    use sterna_storage_mail::mailstore::{CopyFilter, DeliveredBody};

    let home = Installation::new().await;
    let (ann, domain) = home.account("ann@a.example").await;
    home.append((ann, domain), "INBOX", &texts(2, 30)).await;
    let backup = home.back_up().await;
    let inbox = home.mail.mailbox(ann, &named("INBOX")).await.expect("exists").id;
    let body = home.mail.record(ann, inbox, Uid::MIN).await.expect("exists").body;
    home.directory.delete_account(ann).await.expect("deleted");
    home.directory.forget_deleted_account(ann).await.expect("forgotten");
    home.mail.delete_account(ann).await.expect("deleted");
    home.mail.run_due_tasks(Timestamp::now().plus(Duration::from_secs(3600))).await.expect("purged");
    let filter = CopyFilter { has_account: &|_, _| false, is_archived: |_| false };
    home.mail.recall(DeliveredBody { domain, body }, filter).await.expect("recalled");

    let totals = home.restore(backup.at, selection("ann@a.example")).await;
    assert_eq!((restored(&totals), totals.folders.iter().map(|folder| folder.recalled).sum::<u64>()), (1, 1));
}

#[tokio::test]
async fn restore_of_whole_account_adds_its_contacts() {
    let home = Installation::new().await;
    let (ann, _) = home.account("ann@a.example").await;
    let store = home.groupware();
    let settings = CollectionSettings {
        name: "contacts".into(),
        components: Components::NONE,
        is_default: true,
        properties: BTreeMap::new(),
    };
    let card = Attributes { name: "bob.vcf".into(), uid: "bob".into(), ..Attributes::default() };
    let edit = store.edit();
    let create = edit.run(async |tx| {
        let mut home = edit.open(tx, ann).await?;
        let book = home.create_collection(CollectionKind::AddressBook, &settings)?;
        home.put(book, &card, b"card", Quota::default()).await.map(|_| book)
    });
    let book = create.await.expect("commits");
    let at = home.back_up().await.at;
    let edit = store.edit();
    edit.run(async |tx| edit.open(tx, ann).await?.delete_collection(book).await).await.expect("commits");

    let inbox = RestoreSelection { folder: Some(named("INBOX")), ..selection("ann@a.example") };
    assert_eq!(home.restore(at, inbox).await.groupware.restored, 0);
    assert_eq!(home.restore(at, selection("ann@a.example")).await.groupware.restored, 1);
    assert_eq!(home.mail.usage(ann).await.expect("reads").octets, 4);
}
