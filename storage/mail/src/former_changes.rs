//! Merges what a former primary region has changed apart from new mail. Changes that took access away are applied
//! (invariant I13). So are those that users have made to their mail and settings, unless they conflict with one made
//! here. All others are reported.

use sterna_storage_auxiliary::spam::{CONFIG_RANGE, ConfigMerger, SpamStore};
use sterna_storage_auxiliary::webhooks::{WEBHOOK_RANGE, WebhookStore};
use sterna_storage_directory::{Directory, DirectoryMerger, SCRIPT_RANGES, ScriptsMerger};
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::baseline;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::Comparison;
use sterna_storage_kv::merge::position;
use sterna_storage_kv::merge::position::Treatment;
use sterna_storage_kv::merge::{EraVersion, Unmerged};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{Database, data_loss};
use sterna_storage_types::{ClusterKey, Result, boxed};

use crate::mailstore::{
    ACCOUNT_RANGE, ACL_RANGE, ACL_REVISION_RANGE, CopiedAcls, FOLDER_RANGE, FolderMerger, FoldersWithCopies,
    LeftOfAccount, MailStore, OlderMail, ReducedAcls, RightsMerger, SETTING_RANGES, SettingsMerger,
};

/// The ranges of every baseline.
const RANGES: [ComparedRange; 4] = [CONFIG_RANGE, ACCOUNT_RANGE, ACL_RANGE, WEBHOOK_RANGE];
/// The ranges that a baseline of Sterna 1.0 lacks. Their positions are stored.
const USER_RANGES: [ComparedRange; 5] =
    [ACL_REVISION_RANGE, FOLDER_RANGE, SETTING_RANGES[0], SETTING_RANGES[1], SETTING_RANGES[2]];

/// Records the state that later merges compare with, if the stores have yet to recover from a data loss. Must be
/// called before that recovery.
#[boxed]
pub async fn record_baseline(config: &Database, mail: &Database) -> Result<()> {
    baseline::record(config, mail, &RANGES, &USER_RANGES).await
}

/// One of the two databases, in both regions.
pub struct DatabasePair<'a> {
    /// The database of a node of the former primary region.
    pub former: &'a Database,
    /// Its latest version.
    pub former_version: EraVersion,
    /// The database of this installation.
    pub here: &'a Database,
}

/// The lines of a report.
#[derive(Debug, Default)]
pub struct LeftChanges {
    /// The changes that an operator must see.
    pub changes: Vec<Unmerged>,
    /// One line for each account in which older messages have other flags. These need no operator.
    pub flags: Vec<Unmerged>,
}

impl LeftChanges {
    fn add(&mut self, account: &str, left: LeftOfAccount) {
        let places = [
            (left.displaced, "moved, copied or deleted"),
            (left.conflicts, "changed in both regions, and left where they are here"),
        ];
        let flags = [(left.flagged, "with other flags"), (left.united, "with the flags of both regions")];
        self.changes.extend(line("older messages", account, &places));
        self.changes.extend(line("JMAP identities", account, &[(left.identities, "changed")]));
        self.flags.extend(line("older messages", account, &flags));
    }
}

/// Returns `None` if all counts are 0.
fn line(objects: &str, account: &str, counts: &[(u64, &str)]) -> Option<Unmerged> {
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    let texts: Vec<_> = counts.map(|(count, what)| format!("{count} {what}")).collect();
    (!texts.is_empty()).then(|| Unmerged::change(format!("{objects} of {account}"), texts.join("; ")))
}

/// Returns the comparison for [`USER_RANGES`].
fn of_users(comparison: Comparison<'_>) -> Comparison<'_> {
    let baseline =
        comparison.baseline.filter(|baseline| baseline.ranges() >= RANGES.len() + USER_RANGES.len());
    Comparison { baseline, ..comparison }
}

/// The merge of one former node's changes.
pub struct FormerChanges<'a> {
    /// The directory's database.
    pub config_db: DatabasePair<'a>,
    /// The mail store's database.
    pub mail_db: DatabasePair<'a>,
    /// Directory of this installation.
    pub directory: &'a Directory,
    /// Mail store of this installation.
    pub mail: &'a MailStore,
    /// Webhooks of this installation.
    pub webhooks: &'a WebhookStore,
    /// Cluster key of this installation.
    pub cluster_key: &'a ClusterKey,
    /// A key that decrypts the former node's data.
    pub former_key: &'a ClusterKey,
    /// Whether to report all changes, and apply none.
    pub is_dry_run: bool,
}

#[boxed]
impl FormerChanges<'_> {
    /// Returns the changes that stay unmerged. Safe to repeat: what was changed here after a change was applied
    /// is not undone.
    pub async fn run(&self) -> Result<LeftChanges> {
        let mut left = LeftChanges::default();
        let losses = data_loss::count(&mut self.mail_db.former.begin()).await?;
        let Some(loss) = self.mail.next_recorded_loss(losses).await? else { return Ok(left) };
        let baseline = Baseline::open(self.config_db.here, loss).await?;
        let directory = DirectoryMerger { directory: self.directory, former: self.config_db.former };
        let mail = self.begin(DatabaseRole::Mail, baseline.as_ref()).await?;
        // Legal holds come first, so that they protect their accounts from the other changes. What takes access away
        // precedes the messages, which take longer.
        if let Some(mail) = mail {
            left.changes.extend(self.merge_rights(mail, &directory).await?);
        }
        if let Some(config) = self.begin(DatabaseRole::Config, baseline.as_ref()).await? {
            left.changes.extend(self.merge_directory(config, &directory).await?);
            self.finish(DatabaseRole::Config, config).await?;
        }
        if !self.is_dry_run {
            Box::pin(self.mail.settle_accounts(self.directory, ShardSet::ALL)).await?;
        }
        if let Some(mail) = mail {
            let Comparison { former, applies, .. } = mail;
            let baseline = of_users(mail).baseline;
            let older = OlderMail { mail: self.mail, directory: &directory, former, baseline, loss, applies };
            self.merge_accounts(&older, &mut left).await?;
            left.changes.extend(self.merge_settings(mail, &directory).await?);
            self.finish(DatabaseRole::Mail, mail).await?;
        }
        Ok(left)
    }
}

impl FormerChanges<'_> {
    fn pair(&self, role: DatabaseRole) -> &DatabasePair<'_> {
        if role == DatabaseRole::Mail { &self.mail_db } else { &self.config_db }
    }

    /// Returns `None` if the former database has nothing that this installation lacks.
    async fn begin<'c>(
        &'c self,
        role: DatabaseRole,
        baseline: Option<&'c Baseline>,
    ) -> Result<Option<Comparison<'c>>> {
        let pair = self.pair(role);
        let may_apply = !self.is_dry_run && baseline.is_some();
        let treatment = position::begin(self.config_db.here, role, pair.former_version, may_apply).await?;
        let applies = treatment == Treatment::Apply;
        let comparison = Comparison { former: pair.former, here: pair.here, baseline, applies };
        Ok((treatment != Treatment::Skip).then_some(comparison))
    }

    async fn finish(&self, role: DatabaseRole, comparison: Comparison<'_>) -> Result<()> {
        match comparison.applies {
            true => position::finish(self.config_db.here, role, self.pair(role).former_version).await,
            false => Ok(()),
        }
    }

    /// Also creates and renames the mailboxes, which shares need. [`Self::merge_settings`] reports those two kinds.
    async fn merge_rights(
        &self,
        comparison: Comparison<'_>,
        directory: &DirectoryMerger<'_>,
    ) -> Result<Vec<Unmerged>> {
        let Comparison { former, .. } = comparison;
        let users = of_users(comparison);
        let rights = RightsMerger { mail: self.mail, directory, former, baseline: users.baseline };
        let mut unmerged = comparison.run(ACCOUNT_RANGE, &rights).await?;
        if let Some(baseline) = comparison.baseline.filter(|_| comparison.applies) {
            let mut lists = CopiedAcls::new(&rights, ReducedAcls { mail: self.mail, directory, baseline });
            lists.begin().await?;
            let folders = FolderMerger { mail: self.mail, directory, former, deletes: false };
            users.run(FOLDER_RANGE, &FoldersWithCopies { folders, lists: &lists }).await?;
            comparison.run(ACL_RANGE, &lists).await?;
        }
        unmerged.extend(comparison.run(WEBHOOK_RANGE, self.webhooks).await?);
        Ok(unmerged)
    }

    async fn merge_directory(
        &self,
        comparison: Comparison<'_>,
        directory: &DirectoryMerger<'_>,
    ) -> Result<Vec<Unmerged>> {
        if comparison.applies {
            for range in SCRIPT_RANGES {
                comparison.run(range, &ScriptsMerger(directory)).await?;
            }
        }
        let Self { mail_db, config_db, .. } = self;
        let here = SpamStore::new(mail_db.here.clone(), config_db.here.clone(), self.cluster_key.clone());
        let former =
            SpamStore::new(mail_db.former.clone(), config_db.former.clone(), self.former_key.clone());
        comparison.run(CONFIG_RANGE, &ConfigMerger { directory, here: &here, former: &former }).await
    }

    /// Damage in one account holds up no other.
    async fn merge_accounts(&self, older: &OlderMail<'_>, left: &mut LeftChanges) -> Result<()> {
        for (account, _) in self.mail.retained_accounts().await? {
            match older.merge_older(account).await {
                Ok(counts) if counts == LeftOfAccount::default() => {}
                Ok(counts) => left.add(&older.directory.owner(account).await?, counts),
                Err(error) if error.is_temporary() => return Err(error),
                Err(error) => {
                    // Meaning: the merge goes on with other accounts, and its report names this one.
                    // Remedy: see `error`, and ask the user to repeat the changes of the gap.
                    tracing::error!(%account, %error, "cannot merge the older messages of an account");
                    let object = format!("older messages of {}", older.directory.owner(account).await?);
                    left.changes.push(Unmerged::change(object, "cannot be compared: the log says why"));
                }
            }
        }
        Ok(())
    }

    /// Deletes the mailboxes that have become empty, and merges what depends on mailboxes.
    async fn merge_settings(
        &self,
        comparison: Comparison<'_>,
        directory: &DirectoryMerger<'_>,
    ) -> Result<Vec<Unmerged>> {
        let Comparison { former, .. } = comparison;
        let mail = self.mail;
        let users = of_users(comparison);
        let folders = FolderMerger { mail, directory, former, deletes: true };
        let mut unmerged = users.run(FOLDER_RANGE, &folders).await?;
        let rights = RightsMerger { mail, directory, former, baseline: users.baseline };
        unmerged.extend(comparison.run(ACL_RANGE, &rights).await?);
        if let Some(baseline) = comparison.baseline {
            let reduced = ReducedAcls { mail, directory, baseline };
            unmerged.extend(reduced.lines().await?);
        }
        for range in SETTING_RANGES {
            unmerged.extend(users.run(range, &SettingsMerger { mail, directory, former }).await?);
        }
        Ok(unmerged)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicI64, Ordering};

    use futures::TryStreamExt as _;
    use sterna_storage_auxiliary::spam::{Learner, Mark, Owner, Reputation};
    use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
    use sterna_storage_directory::{Account, NewAccount, NewDomain, NewGroup, ScriptSet, StoredScript};
    use sterna_storage_kv::merge::note_promotion;
    use sterna_storage_kv::table::Merge;
    use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
    use sterna_storage_kv::{KeyRange, MemoryEngine, RangeOptions, record_data_loss};
    use sterna_storage_types::{
        AccountId, Address, Flags, MailboxId, MailboxKey, Secret, SystemFlag, Timestamp, Uid, UidSet,
    };
    use tokio::sync::Notify;

    use super::*;
    use crate::mailstore::{
        ACL_ENTRIES, AclChange, FlagChange, Grantee, MailStoreConfig, MailboxName, NewMessage, Quota, Rights,
        RightsChange, StoreFlags,
    };

    /// The last version that the promoted region has received.
    const PROMOTED: u64 = 10;

    fn cluster_key() -> ClusterKey {
        Secret::new([7_u8; 32]).into()
    }

    struct Region {
        database: Database,
        bodies: BodyStore,
        directory: Directory,
        mail: MailStore,
        _folder: tempfile::TempDir,
    }

    impl Region {
        async fn over(database: Database) -> Self {
            let folder = tempfile::tempdir().expect("a folder");
            let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
            let bodies = BodyStore::open(
                database.clone(),
                objects,
                Secret::new([7_u8; 32]),
                BodyStoreConfig::default(),
            );
            let bodies = bodies.await.expect("opens");
            let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
            let directory = Directory::open(database.clone()).await.expect("opens");
            Self { database, bodies, directory, mail, _folder: folder }
        }

        async fn with_account() -> (Self, AccountId) {
            let region = Self::over(Database::new(MemoryEngine::new())).await;
            let Self { directory, mail, .. } = &region;
            directory
                .create_domain(NewDomain::named("a.example".parse().expect("a name")))
                .await
                .expect("made");
            let ann = NewAccount::at("ann@a.example".parse().expect("an address"));
            let ann = directory
                .create_account(ann, |id, domain| mail.init_account(id, domain))
                .await
                .expect("made");
            (region, ann.id)
        }

        async fn copy(&self) -> Self {
            self.copy_into(MemoryEngine::new()).await
        }

        async fn copy_into(&self, engine: Arc<MemoryEngine>) -> Self {
            let all = KeyRange::new(vec![0], vec![0xff]);
            let pairs =
                self.database.begin().range(all, RangeOptions::SNAPSHOT).collect().await.expect("reads");
            let copy = Database::new(engine);
            let mut tx = copy.begin();
            pairs.into_iter().for_each(|(key, value)| tx.set(key, value));
            tx.commit().await.expect("commits");
            Self::over(copy).await
        }

        async fn promoted(&self, has_baseline: bool) -> Self {
            let north = self.copy().await;
            record_data_loss(&north.database).await.expect("commits");
            if has_baseline {
                for role in [DatabaseRole::Config, DatabaseRole::Mail] {
                    let last = EraVersion { era: 0, version: PROMOTED };
                    note_promotion(&north.database, role, last).await.expect("commits");
                }
                record_baseline(&north.database, &north.database).await.expect("commits");
            }
            north.mail.skip_lost_ids().await.expect("skips");
            north
        }

        async fn merge(&self, former: &Self, version: u64) -> Vec<String> {
            let former_version = EraVersion { era: 0, version };
            let pair = || DatabasePair { former: &former.database, former_version, here: &self.database };
            let changes = FormerChanges {
                config_db: pair(),
                mail_db: pair(),
                directory: &self.directory,
                mail: &self.mail,
                webhooks: &WebhookStore::new(self.database.clone(), ClusterKey::random()),
                cluster_key: &cluster_key(),
                former_key: &cluster_key(),
                is_dry_run: false,
            };
            let LeftChanges { changes, flags } = Box::pin(changes.run()).await.expect("merges");
            changes.iter().chain(&flags).map(|line| format!("{}: {}", line.object, line.change)).collect()
        }

        fn spam(&self) -> SpamStore {
            SpamStore::new(self.database.clone(), self.database.clone(), cluster_key())
        }

        async fn mailbox(&self, id: AccountId, name: &str) -> MailboxId {
            self.mail.mailbox_id(id, &name.parse().expect("a name")).await.expect("exists")
        }

        async fn add_account(&self, name: &str) -> AccountId {
            let new = NewAccount::at(format!("{name}@a.example").parse().expect("an address"));
            let made = self.directory.create_account(new, |id, domain| self.mail.init_account(id, domain));
            made.await.expect("made").id
        }

        async fn create(&self, id: AccountId, folder: &str) -> MailboxKey {
            let created = self.mail.create_mailbox(id, &named(folder), None).await.expect("created");
            MailboxKey { account: id, mailbox: created.id }
        }

        async fn share(&self, id: AccountId, folder: &str, change: AclChange) {
            self.mail.change_acl(id, &named(folder), change).await.expect("changed");
        }

        async fn may_read(&self, user: AccountId, id: AccountId, folder: &str) -> bool {
            self.mail.rights(user, id, &named(folder)).await.expect("reads").contains(Rights::READ)
        }

        /// Fills INBOX with messages that have their UIDs as dates.
        async fn fill(&self, id: AccountId, count: i64) {
            let domain = self.directory.account(id).await.expect("reads").expect("exists").domain;
            let mut messages = Vec::new();
            for number in 1..=count {
                messages.push(NewMessage {
                    body: self.bodies.write(domain, b"text").await.expect("stages").into(),
                    local_header: "".into(),
                    summary: "summary".into(),
                    flags: Flags::default(),
                    internal_date: Timestamp::from_secs(number),
                });
            }
            let inbox = self.mailbox(id, "INBOX").await;
            self.mail.append(id, inbox, messages, Quota::default()).await.expect("appends");
        }

        async fn flag(&self, id: AccountId, uids: &UidSet, flag: SystemFlag) {
            let inbox = self.mailbox(id, "INBOX").await;
            let change = FlagChange::Add(Flags::system(&[flag]));
            self.mail.store_flags(id, inbox, uids, &change, None).await.expect("stores");
            self.mail.expunge(id, inbox, None).await.expect("expunges");
        }

        /// Changes the read marks that `user` has in another account's mailbox.
        async fn mark(&self, user: AccountId, mailbox: MailboxKey, uids: &UidSet, is_seen: bool) {
            let seen = Flags::system(&[SystemFlag::Seen]);
            let change = if is_seen { FlagChange::Add(seen) } else { FlagChange::Remove(seen) };
            let store = StoreFlags { uids, change: &change, unchanged_since: None, own_seen: Some(user) };
            self.mail.store_flags_of(mailbox, store).await.expect("stores");
        }

        async fn file(&self, id: AccountId, uids: &UidSet, from: &str, to: &str) {
            let [from, to] = [self.mailbox(id, from).await, self.mailbox(id, to).await];
            self.mail.move_messages(id, from, to, uids).await.expect("moves");
        }

        /// Returns the dates of a mailbox's messages, each followed by `s` if it is seen and `f` if it is flagged.
        async fn listed(&self, id: AccountId, name: &str) -> Vec<String> {
            let records = self.mail.records(id, self.mailbox(id, name).await, Uid::MIN..=Uid::MAX);
            let records: Vec<_> = records.try_collect().await.expect("lists");
            let shown = records.iter().map(|(_, record)| {
                let letter =
                    |flag, letter: &'static str| if record.flags.contains(flag) { letter } else { "" };
                let number = record.internal_date.as_secs();
                format!("{number}{}{}", letter(SystemFlag::Seen, "s"), letter(SystemFlag::Flagged, "f"))
            });
            shown.collect()
        }

        /// Leaves the account with only this script, by name and text, which is active.
        async fn replace_script(&self, id: AccountId, script: Option<(&str, &str)>) {
            let before = self.directory.script_set(id).await.expect("reads");
            let mut after = ScriptSet::default();
            if let Some((name, text)) = script {
                after.scripts.insert(name.to_owned(), StoredScript { id: [1; 8], text: text.to_owned() });
                after.active = Some(name.to_owned());
            }
            self.directory.replace_scripts(id, &before, &after).await.expect("stored");
        }

        async fn set(&self, id: AccountId, password: &str, enabled: bool) {
            let change = |account: &mut Account| {
                account.password_hash = Some(Secret::new(password.to_owned()));
                account.enabled = enabled;
                Ok(())
            };
            self.directory.update_account(id, change).await.expect("updated");
        }

        async fn state(&self, id: AccountId) -> (String, bool) {
            let account = self.directory.account(id).await.expect("reads").expect("exists");
            (account.password_hash.as_ref().expect("a password").expose().clone(), account.enabled)
        }
    }

    fn named(text: &str) -> MailboxName {
        text.parse().expect("a name")
    }

    fn granting(grantee: Grantee) -> AclChange {
        AclChange { grantee, is_negative: false, rights: RightsChange::Add(Rights::READ) }
    }

    fn withdrawing(grantee: Grantee) -> AclChange {
        AclChange { rights: RightsChange::Remove(Rights::READ), ..granting(grantee) }
    }

    fn denying(grantee: Grantee) -> AclChange {
        AclChange { is_negative: true, ..granting(grantee) }
    }

    /// Returns the line of a report for a folder of Ann.
    fn reduced(folder: &str, grantee: &str) -> String {
        format!("shares of {folder} of ann@a.example: reduced for {grantee} as a precaution")
    }

    /// Returns a region in which Ann shares the folder `P` with Eve, and the ids of both.
    async fn with_share() -> (Region, AccountId, AccountId) {
        let (south, ann) = Region::with_account().await;
        let eve = south.add_account("eve").await;
        south.create(ann, "P").await;
        south.share(ann, "P", granting(Grantee::Account(eve))).await;
        (south, ann, eve)
    }

    fn uids(numbers: impl IntoIterator<Item = u32>) -> UidSet {
        numbers.into_iter().filter_map(Uid::new).collect()
    }

    #[tokio::test]
    async fn older_messages_follow_unless_changed_here() {
        let (south, ann) = Region::with_account().await;
        south.fill(ann, 8).await;
        let north = south.promoted(true).await;
        // Equal times of two removals would mean that they are one.
        south.database.advance_clock(std::time::Duration::from_secs(60)).await.expect("commits");
        south.flag(ann, &uids([1, 2, 3, 7]), SystemFlag::Seen).await;
        south.file(ann, &uids([3, 4, 8]), "INBOX", "Archive").await;
        south.flag(ann, &uids([5, 6]), SystemFlag::Deleted).await;
        north.flag(ann, &uids([2, 6]), SystemFlag::Flagged).await;
        north.flag(ann, &uids([3]), SystemFlag::Seen).await;
        north.file(ann, &uids([4, 7]), "INBOX", "Sent").await;
        north.file(ann, &uids([8]), "INBOX", "Archive").await;
        let expected = [
            "older messages of ann@a.example: 2 changed in both regions, and left where they are here",
            "older messages of ann@a.example: 2 with the flags of both regions",
        ];
        for version in [PROMOTED + 1, PROMOTED + 1, PROMOTED + 2] {
            assert_eq!(north.merge(&south, version).await, expected);
            assert_eq!(north.listed(ann, "INBOX").await, ["1s", "2sf", "6f"]);
            assert_eq!(north.listed(ann, "Archive").await, ["8", "3s"]);
            assert_eq!(north.listed(ann, "Sent").await, ["4", "7s"]);
        }
        let deleted = north.mail.deleted_mail(ann).await.expect("lists");
        assert_eq!(deleted.iter().map(|mailbox| mailbox.messages).sum::<u64>(), 1);
    }

    #[tokio::test]
    async fn mark_of_sharee_follows_message_moved_here() {
        for has_opened_archive in [true, false] {
            let (south, ann) = Region::with_account().await;
            let eve = south.add_account("eve").await;
            south.fill(ann, 3).await;
            let inbox = MailboxKey { account: ann, mailbox: south.mailbox(ann, "INBOX").await };
            let archive = MailboxKey { account: ann, mailbox: south.mailbox(ann, "Archive").await };
            let grant =
                AclChange { rights: RightsChange::Add(Rights::SEEN), ..granting(Grantee::Account(eve)) };
            for folder in ["INBOX", "Archive"] {
                south.share(ann, folder, granting(Grantee::Account(eve))).await;
                south.share(ann, folder, grant).await;
            }
            south.mail.open_with_own_seen(inbox, eve).await.expect("opens");
            if has_opened_archive {
                south.mail.open_with_own_seen(archive, eve).await.expect("opens");
            }
            let north = south.promoted(true).await;
            south.mark(eve, inbox, &uids([1, 2]), true).await;
            // Eve's change of the second mark here stays.
            north.mark(eve, inbox, &uids([2]), true).await;
            north.mark(eve, inbox, &uids([2]), false).await;
            north.file(ann, &UidSet::all(), "INBOX", "Archive").await;
            let merged_unseen = async || {
                assert_eq!(north.merge(&south, PROMOTED + 1).await, [""; 0]);
                north.mail.open_shared(archive, eve, Rights::SEEN).await.expect("opens");
                north.mail.unseen_by(archive, eve).await.expect("counts")
            };
            assert_eq!(merged_unseen().await, Some(2), "opened: {has_opened_archive}");
            north.mark(eve, archive, &UidSet::all(), false).await;
            let flag = FlagChange::Add(Flags::system(&[SystemFlag::Flagged]));
            north.mail.store_flags(ann, archive.mailbox, &UidSet::all(), &flag, None).await.expect("stores");
            assert_eq!(merged_unseen().await, Some(3), "opened: {has_opened_archive}");
        }
    }

    #[tokio::test]
    async fn later_state_moves_only_messages_left_alone() {
        let (south, ann) = Region::with_account().await;
        // More than one commit changes.
        south.fill(ann, 250).await;
        let north = south.promoted(true).await;
        south.database.advance_clock(std::time::Duration::from_secs(60)).await.expect("commits");
        south.file(ann, &UidSet::all(), "INBOX", "Archive").await;
        let earlier = south.copy().await;
        south.file(ann, &uids(2..=250), "Archive", "Sent").await;

        assert_eq!(north.merge(&earlier, PROMOTED + 1).await, [""; 0]);
        assert_eq!(north.listed(ann, "Archive").await.len(), 250);
        // The user moves the first message back.
        let archive = north.mailbox(ann, "Archive").await;
        let first = north.mail.status(ann, archive).await.expect("exists").uid_next - 250;
        north.file(ann, &uids([first]), "Archive", "INBOX").await;
        for (former, version) in [(&south, PROMOTED + 2), (&earlier, PROMOTED + 1)] {
            assert_eq!(north.merge(former, version).await, [""; 0]);
            assert_eq!(north.listed(ann, "INBOX").await, ["1"]);
            assert_eq!(north.listed(ann, "Sent").await.len(), 249);
        }
    }

    #[tokio::test]
    async fn folder_that_stays_keeps_its_older_messages() {
        let (south, ann) = Region::with_account().await;
        let name = |text: &str| text.parse::<MailboxName>().expect("a name");
        let folders = ["Renamed", "Filled", "Alone"];
        south.fill(ann, 5).await;
        for (folder, uid) in folders.into_iter().zip(1..) {
            south.mail.create_mailbox(ann, &name(folder), None).await.expect("created");
            south.file(ann, &uids([uid]), "INBOX", folder).await;
        }
        south.file(ann, &uids([4]), "INBOX", "Filled").await;
        let north = south.promoted(true).await;
        south.database.advance_clock(std::time::Duration::from_secs(60)).await.expect("commits");
        south.file(ann, &uids([2]), "Filled", "Archive").await;
        for folder in folders {
            south.mail.delete_mailbox(ann, &name(folder)).await.expect("deleted");
        }
        north.mail.rename_mailbox(ann, &name("Renamed"), &name("Kept")).await.expect("renamed");
        north.file(ann, &uids([5]), "INBOX", "Filled").await;
        let conflicts =
            "older messages of ann@a.example: 2 changed in both regions, and left where they are here";
        for version in [PROMOTED + 1, PROMOTED + 2] {
            let lines = north.merge(&south, version).await;
            assert!(lines.iter().any(|line| line == conflicts), "{lines:?}");
            assert_eq!(north.listed(ann, "Kept").await, ["1"]);
            assert_eq!(north.listed(ann, "Filled").await, ["2", "5"]);
            assert_eq!(north.listed(ann, "Archive").await, ["4"]);
            assert!(north.mail.mailbox_id(ann, &name("Alone")).await.is_err());
        }
    }

    #[tokio::test]
    async fn withdrawal_reaches_lists_copied_here() {
        let name = |text: &str| text.parse::<MailboxName>().expect("a name");
        let change = |grantee, is_negative, rights| AclChange { grantee, is_negative, rights };
        let grant = change(Grantee::Domain, false, RightsChange::Add(Rights::READ));
        let withdrawal = change(Grantee::Domain, false, RightsChange::Remove(Rights::READ));
        let denial = change(Grantee::Domain, true, RightsChange::Add(Rights::READ));
        for (is_whole_account, ending) in [(false, withdrawal), (false, denial), (true, withdrawal)] {
            let (south, ann) = Region::with_account().await;
            let eve = NewAccount::at("eve@a.example".parse().expect("an address"));
            let eve = south.directory.create_account(eve, |id, domain| south.mail.init_account(id, domain));
            let eve = Grantee::Account(eve.await.expect("made").id);
            for folder in ["P", "P/Shared", "P/Moved", "P/Twice", "Q", "Q/Orphan", "Other"] {
                south.mail.create_mailbox(ann, &name(folder), None).await.expect("created");
            }
            let change_parents = async |change| {
                if is_whole_account {
                    return south.mail.change_all_acls(ann, change).await.expect("changed");
                }
                for parent in ["P", "Q", "INBOX"] {
                    south.mail.change_acl(ann, &name(parent), change).await.expect("changed");
                }
            };
            change_parents(grant).await;
            let north = south.promoted(true).await;
            change_parents(ending).await;
            south.mail.rename_mailbox(ann, &name("P/Twice"), &name("P/There")).await.expect("renamed");

            let mail = &north.mail;
            for folder in ["P/New", "P/NewMoved", "Fresh"] {
                mail.create_mailbox(ann, &name(folder), None).await.expect("created");
            }
            for folder in ["P/Shared", "P/New"] {
                let share = change(eve, false, RightsChange::Add(Rights::READ));
                mail.change_acl(ann, &name(folder), share).await.expect("shared");
            }
            for folder in ["Moved", "NewMoved", "Twice"] {
                mail.rename_mailbox(ann, &name(&format!("P/{folder}")), &name(folder))
                    .await
                    .expect("renamed");
            }
            mail.rename_mailbox(ann, &name("INBOX"), &name("Read")).await.expect("renamed");
            mail.delete_mailbox(ann, &name("Q")).await.expect("deleted");
            for folder in ["Other", "Fresh"] {
                mail.change_acl(ann, &name(folder), grant).await.expect("shared");
            }
            let reads = async |folder: &str, grantee| {
                let acl = mail.acl(ann, Some(&name(folder))).await.expect("reads");
                let entries = acl.entries().iter().filter(|entry| entry.grantee == grantee);
                entries.map(|entry| entry.is_negative).eq([false])
            };
            for version in [PROMOTED + 1, PROMOTED + 2] {
                let lines = north.merge(&south, version).await;
                for folder in ["P", "P/Shared", "P/New", "Moved", "NewMoved", "Twice", "Q/Orphan", "INBOX"] {
                    assert!(!reads(folder, Grantee::Domain).await, "{folder} after {ending:?}");
                }
                assert!(reads("P/Shared", eve).await && reads("P/New", eve).await);
                assert_eq!(reads("Other", Grantee::Domain).await, !is_whole_account);
                assert!(!reads("Fresh", Grantee::Domain).await);
                assert!(lines.contains(&reduced("Fresh", "anyone")), "{lines:?}");
                // These get no copy of the list of the whole account.
                for folder in ["NewMoved", "Twice", "INBOX"] {
                    assert_eq!(lines.contains(&reduced(folder, "anyone")), !is_whole_account, "{lines:?}");
                }
            }
        }
    }

    #[tokio::test]
    async fn denial_without_room_ends_the_grant() {
        let (south, ann) = Region::with_account().await;
        let eve = south.add_account("eve").await;
        south.create(ann, "P/Copy").await;
        south.share(ann, "P", granting(Grantee::Domain)).await;
        let north = south.promoted(true).await;
        south.share(ann, "P", denying(Grantee::Account(eve))).await;
        let lookup = |id: u64| AclChange {
            rights: RightsChange::Add(Rights::LOOKUP),
            ..granting(Grantee::Account(AccountId((1 << 40) + id)))
        };
        let others: Vec<_> = (1..ACL_ENTRIES as u64).map(lookup).collect();
        // This store does not look up the grantees.
        let config = MailStoreConfig { shares_across_domains: true, ..MailStoreConfig::default() };
        let mail = MailStore::new(north.database.clone(), north.bodies.clone(), config);
        let folders = ["P/Copy", "P"];
        for folder in folders {
            mail.change_acl_entries(None, ann, &named(folder), &others).await.expect("shared");
        }
        for _ in 0..2 {
            let lines = north.merge(&south, PROMOTED + 1).await;
            for folder in folders {
                assert!(!north.may_read(eve, ann, folder).await, "{folder}");
                assert!(lines.contains(&reduced(folder, "anyone")), "{lines:?}");
                let acl = north.mail.acl(ann, Some(&named(folder))).await.expect("reads");
                assert!(acl.entries().len() >= others.len(), "{folder}");
            }
        }
    }

    #[tokio::test]
    async fn withdrawal_reaches_folder_moved_during_merge() {
        let (south, ann, eve) = with_share().await;
        south.create(ann, "P/X").await;
        let promoted = south.promoted(true).await;
        south.create(ann, "Gap").await;
        south.share(ann, "P", withdrawing(Grantee::Account(eve))).await;
        // Ann moves the folder before the merge's first commit, then before its second, and so on.
        for commits in 1..i64::MAX {
            let engine = MemoryEngine::new();
            let north = promoted.copy_into(engine.clone()).await;
            let countdown = Arc::new(AtomicI64::new(0));
            let left = countdown.clone();
            let mail = north.mail.clone();
            let engine = InterceptedEngine::new(engine, move |call| {
                let is_due = call == EngineCall::Commit && left.fetch_sub(1, Ordering::SeqCst) == 1;
                let mail = mail.clone();
                Box::pin(async move {
                    if is_due {
                        mail.rename_mailbox(ann, &named("P/X"), &named("X")).await.expect("renamed");
                    }
                    Ok(())
                })
            });
            let merging = Region::over(Database::new(engine)).await;
            countdown.store(commits, Ordering::SeqCst);
            merging.merge(&south, PROMOTED + 1).await;
            if countdown.load(Ordering::SeqCst) > 0 {
                assert!(commits > 1);
                break;
            }
            assert!(!north.may_read(eve, ann, "X").await, "moved before commit {commits}");
        }
    }

    #[tokio::test]
    async fn withdrawal_reaches_folder_shared_during_interrupted_merge() {
        let (south, ann, eve) = with_share().await;
        let bob = south.add_account("bob").await;
        let folder = south.create(ann, "P/X").await;
        let promoted = south.promoted(true).await;
        south.share(ann, "P", withdrawing(Grantee::Account(eve))).await;
        south.mail.rename_mailbox(ann, &named("P/X"), &named("X")).await.expect("renamed");
        // Ann shares the folder before one of the merge's first commits. The merge stops before a later one.
        for shared in 1..=3 {
            for stopped in shared + 1..i64::MAX {
                let engine = MemoryEngine::new();
                let north = promoted.copy_into(engine.clone()).await;
                let commits = Arc::new(AtomicI64::new(i64::MIN));
                let stop = Arc::new(Notify::new());
                let captured = (commits.clone(), stop.clone(), north.mail.clone());
                let engine = InterceptedEngine::new(engine, move |call| {
                    let (commits, stop, mail) = captured.clone();
                    let number = (call == EngineCall::Commit).then(|| commits.fetch_add(1, Ordering::SeqCst));
                    Box::pin(async move {
                        if number == Some(shared) {
                            let name = mail.mailbox_name(folder).await.expect("reads").expect("exists");
                            let change = granting(Grantee::Account(bob));
                            mail.change_acl(ann, &name, change).await.expect("shared");
                        } else if number == Some(stopped) {
                            stop.notify_one();
                            std::future::pending::<()>().await;
                        }
                        Ok(())
                    })
                });
                let merging = Region::over(Database::new(engine)).await;
                commits.store(1, Ordering::SeqCst);
                let is_complete = tokio::select! {
                    _ = merging.merge(&south, PROMOTED + 1) => true,
                    () = stop.notified() => false,
                };
                north.merge(&south, PROMOTED + 1).await;
                assert!(!north.may_read(eve, ann, "X").await, "shared at {shared}, stopped at {stopped}");
                assert!(north.may_read(bob, ann, "X").await, "shared at {shared}, stopped at {stopped}");
                if is_complete {
                    break;
                }
            }
        }
    }

    #[tokio::test]
    async fn withdrawal_on_new_superior_reaches_copy() {
        let (south, ann, eve) = with_share().await;
        let bob = south.add_account("bob").await;
        south.create(ann, "P/X").await;
        let north = south.promoted(true).await;
        south.mail.rename_mailbox(ann, &named("P/X"), &named("P/Gap/X")).await.expect("renamed");
        south.share(ann, "P/Gap", withdrawing(Grantee::Account(eve))).await;
        north.share(ann, "P/X", granting(Grantee::Account(bob))).await;
        north.merge(&south, PROMOTED + 1).await;
        assert!(!north.may_read(eve, ann, "P/Gap/X").await);
        assert!(north.may_read(bob, ann, "P/Gap/X").await);
    }

    #[tokio::test]
    async fn withdrawal_on_new_superior_reaches_moved_folder() {
        let (south, ann, eve) = with_share().await;
        south.create(ann, "P/X").await;
        let north = south.promoted(true).await;
        south.mail.rename_mailbox(ann, &named("P/X"), &named("P/Gap/X")).await.expect("renamed");
        south.share(ann, "P/Gap", withdrawing(Grantee::Account(eve))).await;
        north.merge(&south, PROMOTED + 1).await;
        assert!(!north.may_read(eve, ann, "P/Gap/X").await);
        assert!(north.may_read(eve, ann, "P").await);
    }

    #[tokio::test]
    async fn copy_without_room_becomes_empty_list() {
        let (south, ann, eve) = with_share().await;
        let bob = south.add_account("bob").await;
        let address = |text: &str| text.parse::<Address>().expect("an address");
        let team = NewGroup {
            address: address("team@a.example"),
            is_list: false,
            owners: vec![address("ann@a.example")],
        };
        let team = south.directory.create_group(team).await.expect("made");
        for grantee in [Grantee::Account(bob), Grantee::Group(team.id)] {
            south.share(ann, "P", granting(grantee)).await;
        }
        south.create(ann, "P/X").await;
        let north = south.promoted(true).await;
        south.share(ann, "P/X", withdrawing(Grantee::Account(eve))).await;
        north.mail.use_up_grants(bob, ann).await;
        for _ in 0..2 {
            let lines = north.merge(&south, PROMOTED + 1).await;
            let acl = north.mail.acl(ann, Some(&named("P/X"))).await.expect("reads");
            assert!(acl.entries().is_empty(), "{acl:?}");
            for grantee in ["bob@a.example", "team@a.example"] {
                assert!(lines.contains(&reduced("P/X", grantee)), "{lines:?}");
            }
        }
    }

    #[tokio::test]
    async fn withdrawal_reaches_renumbered_folder() {
        let (south, ann, eve) = with_share().await;
        let north = south.promoted(true).await;
        south.share(ann, "P", withdrawing(Grantee::Account(eve))).await;
        north.mail.use_up_uids(MailboxKey { account: ann, mailbox: north.mailbox(ann, "P").await }).await;
        assert!(north.may_read(eve, ann, "P").await);
        north.merge(&south, PROMOTED + 1).await;
        assert!(!north.may_read(eve, ann, "P").await);
    }

    #[tokio::test]
    async fn withdrawal_reaches_folder_moved_by_earlier_release() {
        let (south, ann, eve) = with_share().await;
        let north = south.promoted(true).await;
        south.share(ann, "P", withdrawing(Grantee::Account(eve))).await;
        let new = north.create(ann, "P/New").await;
        north.mail.rename_mailbox(ann, &named("P/New"), &named("New")).await.expect("renamed");
        north.mail.forget_store_time(new).await;
        north.merge(&south, PROMOTED + 1).await;
        assert!(!north.may_read(eve, ann, "New").await);
    }

    #[tokio::test]
    async fn withdrawal_reaches_inferior_with_lower_id() {
        let (south, ann) = Region::with_account().await;
        let eve = south.add_account("eve").await;
        let bob = south.add_account("bob").await;
        south.create(ann, "X").await;
        south.mail.rename_mailbox(ann, &named("X"), &named("P/X")).await.expect("renamed");
        south.share(ann, "P", granting(Grantee::Account(eve))).await;
        let north = south.promoted(true).await;
        south.share(ann, "P", withdrawing(Grantee::Account(eve))).await;
        south.share(ann, "P/X", granting(Grantee::Account(bob))).await;
        south
            .share(
                ann,
                "P/X",
                AclChange { rights: RightsChange::Add(Rights::WRITE), ..denying(Grantee::Domain) },
            )
            .await;
        // The merge must not share with Bob, so it cannot copy the list.
        north.set(bob, "other", true).await;
        north.merge(&south, PROMOTED + 1).await;
        assert!(!north.may_read(eve, ann, "P/X").await);
    }

    #[tokio::test]
    async fn right_ended_on_a_guess_is_reported() {
        for ending in [withdrawing, denying] {
            let (south, ann, eve) = with_share().await;
            let bob = south.add_account("bob").await;
            south.create(ann, "P/Known").await;
            let north = south.promoted(true).await;
            south.share(ann, "P", ending(Grantee::Account(eve))).await;
            north.create(ann, "New").await;
            north.mail.rename_mailbox(ann, &named("New"), &named("Moved")).await.expect("renamed");
            north.create(ann, "Unrelated").await;
            for (folder, user) in [("Moved", eve), ("P/Known", bob), ("Unrelated", bob)] {
                north.share(ann, folder, granting(Grantee::Account(user))).await;
            }
            let expected = [reduced("Moved", "eve@a.example")];
            for version in [PROMOTED + 1, PROMOTED + 1, PROMOTED + 2] {
                assert_eq!(north.merge(&south, version).await, expected);
                assert!(!north.may_read(eve, ann, "Moved").await);
                assert!(!north.may_read(eve, ann, "P/Known").await);
                assert!(north.may_read(bob, ann, "Unrelated").await);
            }
            north
                .share(
                    ann,
                    "Moved",
                    AclChange {
                        rights: RightsChange::Remove(Rights::READ),
                        ..denying(Grantee::Account(eve))
                    },
                )
                .await;
            north.share(ann, "Moved", granting(Grantee::Account(eve))).await;
            north.merge(&south, PROMOTED + 3).await;
            assert!(north.may_read(eve, ann, "Moved").await);
        }
    }

    #[tokio::test]
    async fn notes_of_accounts_are_read_together() {
        let (south, _) = Region::with_account().await;
        for number in 0..40 {
            south.add_account(&format!("user{number}")).await;
        }
        let engine = MemoryEngine::new();
        let north = south.promoted(true).await.copy_into(engine.clone()).await;
        let transactions = Arc::new(AtomicI64::new(0));
        let counter = transactions.clone();
        let engine = InterceptedEngine::new(engine, move |call| {
            counter.fetch_add(i64::from(call == EngineCall::ReadVersion), Ordering::SeqCst);
            Box::pin(async { Ok(()) })
        });
        let loss = north.mail.next_recorded_loss(0).await.expect("reads").expect("a loss");
        let baseline = Baseline::open(&Database::new(engine), loss).await.expect("reads").expect("complete");
        let directory = DirectoryMerger { directory: &north.directory, former: &south.database };
        let reduced = ReducedAcls { mail: &north.mail, directory: &directory, baseline: &baseline };
        assert!(reduced.lines().await.expect("reads").is_empty());
        assert!(transactions.load(Ordering::SeqCst) < 10, "{transactions:?}");
    }

    #[tokio::test]
    async fn folder_discarded_here_gets_no_older_message() {
        let name = |text: &str| text.parse::<MailboxName>().expect("a name");
        for discarded in ["Trash/X", "Junk/X"] {
            let (south, ann) = Region::with_account().await;
            south.fill(ann, 1).await;
            south.mail.create_mailbox(ann, &name("X"), None).await.expect("created");
            let north = south.promoted(true).await;
            south.file(ann, &uids([1]), "INBOX", "X").await;
            north.mail.rename_mailbox(ann, &name("X"), &name(discarded)).await.expect("renamed");
            let lines = north.merge(&south, PROMOTED + 1).await;
            assert_eq!(north.listed(ann, "INBOX").await, ["1"]);
            assert!(lines.len() == 1 && lines[0].contains("1 changed in both regions"), "{lines:?}");
        }
    }

    #[tokio::test]
    async fn renamed_script_brings_back_no_forwarding() {
        const FORWARD: &str = "redirect \"eve@b.example\";";
        let (south, ann) = Region::with_account().await;
        south.replace_script(ann, Some(("main", FORWARD))).await;
        let north = south.promoted(true).await;
        south.replace_script(ann, Some(("renamed", FORWARD))).await;
        north.replace_script(ann, Some(("main", "keep;"))).await;
        let lines = north.merge(&south, PROMOTED + 1).await;
        assert_eq!(north.directory.script_set(ann).await.expect("reads").active.as_deref(), Some("main"));
        assert!(lines.iter().any(|line| line.contains("active script of ann@")), "{lines:?}");
    }

    #[tokio::test]
    async fn edit_of_deleted_script_is_reported() {
        let (south, ann) = Region::with_account().await;
        south.replace_script(ann, Some(("main", "keep;"))).await;
        let north = south.promoted(true).await;
        north.replace_script(ann, None).await;
        assert_eq!(north.merge(&south, PROMOTED + 1).await, [""; 0]);
        south.replace_script(ann, Some(("main", "discard;"))).await;
        for _ in 0..2 {
            let lines = north.merge(&south, PROMOTED + 2).await;
            assert_eq!(lines, ["script \"main\" of ann@a.example: changed: content"]);
            assert_eq!(north.directory.script_set(ann).await.expect("reads"), ScriptSet::default());
        }
    }

    #[test]
    fn tables_with_facts_are_compared() {
        for table in crate::TABLES.to_vec() {
            let has_facts = matches!(table.fates.merge, Merge::Applied(_) | Merge::Reported(_));
            let is_read =
                [ACCOUNT_RANGE, ACL_RANGE].iter().any(|range| table.prefix.starts_with(range.prefix));
            assert!(is_read || !has_facts, "{}", table.name);
        }
    }

    #[tokio::test]
    async fn latest_former_state_wins_in_any_order() {
        let (south, ann) = Region::with_account().await;
        south.set(ann, "outdated", true).await;
        let behind = south.copy().await;
        south.set(ann, "promoted", true).await;
        let north = south.promoted(true).await;
        south.set(ann, "first", false).await;
        let earlier = south.copy().await;
        south.set(ann, "second", false).await;

        assert!(north.merge(&behind, PROMOTED - 1).await.is_empty());
        assert_eq!(north.state(ann).await, ("promoted".to_owned(), true));
        assert!(north.merge(&earlier, PROMOTED + 1).await.is_empty());
        assert_eq!(north.state(ann).await, ("first".to_owned(), false));
        // An administrator lifts the suspension before the next node returns.
        north.set(ann, "first", true).await;
        assert!(north.merge(&south, PROMOTED + 2).await.is_empty());
        north.merge(&earlier, PROMOTED + 1).await;
        assert_eq!(north.state(ann).await, ("second".to_owned(), true));
    }

    #[tokio::test]
    async fn differences_are_only_reported_without_baseline() {
        let (south, ann) = Region::with_account().await;
        let north = south.promoted(false).await;
        north.set(ann, "same", true).await;
        south.set(ann, "same", false).await;
        assert_eq!(
            north.merge(&south, PROMOTED + 1).await,
            ["account ann@a.example: differs: enabled, forwarding paused"]
        );
        assert!(north.state(ann).await.1);
    }

    #[tokio::test]
    async fn spam_filter_merges_only_lists_of_senders() {
        let (south, ann) = Region::with_account().await;
        let domain = south.directory.account(ann).await.expect("reads").expect("exists").domain;
        let learner = Learner { account: ann, domain };
        let spam = south.spam();
        let north = south.promoted(true).await;
        spam.add_contacts(learner, &[Mark([1; 8])]).await.expect("stored");
        for owner in [Owner::Account(ann), Owner::Domain(domain)] {
            spam.publish(owner, domain, &[vec![1]], &Reputation::default()).await.expect("stored");
        }
        assert_eq!(north.merge(&south, PROMOTED + 1).await, [""; 0]);

        spam.change_sender_lists(learner, &[("b.example".to_owned(), Some(false))]).await.expect("stored");
        assert_eq!(north.merge(&south, PROMOTED + 2).await, [""; 0]);
        assert_eq!(
            north.spam().sender_lists(ann).await.expect("reads").senders.get("b.example"),
            Some(&false)
        );

        let north = south.promoted(true).await;
        let blocked = [("c.example".to_owned(), Some(false))];
        north.spam().change_sender_lists(learner, &blocked).await.expect("stored");
        spam.change_sender_lists(learner, &[("b.example".to_owned(), None)]).await.expect("stored");
        let lines = north.merge(&south, PROMOTED + 1).await;
        assert_eq!(lines, ["lists of senders of ann@a.example: changed: content"]);
        spam.delete(Owner::Account(ann)).await.expect("deleted");
        assert_eq!(north.merge(&south, PROMOTED + 2).await, [""; 0]);
    }

    #[tokio::test]
    async fn replaced_second_factor_stays_replaced() {
        let (south, ann) = Region::with_account().await;
        let enrol = async |secret: u8| {
            south.directory.start_second_factor(ann, &Secret::new(vec![secret])).await.expect("stored");
            south.directory.confirm_second_factor(ann, 1, &[[secret; 16]], false).await.expect("confirmed");
        };
        let north = south.promoted(true).await;
        enrol(1).await;
        assert!(north.merge(&south, PROMOTED + 1).await.is_empty());
        assert!(north.directory.account(ann).await.expect("reads").expect("exists").second_factor);

        south.directory.remove_second_factor(ann, None).await.expect("removed");
        // Factors are told apart by the millisecond of their creation.
        let removed = Timestamp::now();
        while Timestamp::now() == removed {
            tokio::task::yield_now().await;
        }
        enrol(2).await;
        assert!(north.merge(&south, PROMOTED + 2).await.is_empty());
        let factor = north.directory.second_factor(ann).await.expect("reads").expect("exists");
        assert_eq!(factor.secret.expose(), &[2]);
    }

    #[tokio::test]
    async fn renamed_account_keeps_its_memberships() {
        let (south, _) = Region::with_account().await;
        let [ann, anna, team] = ["ann", "anna", "team"]
            .map(|name| format!("{name}@a.example").parse::<Address>().expect("an address"));
        let group = NewGroup { address: team.clone(), is_list: false, owners: vec![ann.clone()] };
        let group = south.directory.create_group(group).await.expect("made");
        south.directory.add_group_members(&team, std::slice::from_ref(&ann)).await.expect("added");
        let north = south.promoted(true).await;
        south.directory.rename_account(&ann, &anna).await.expect("renamed");
        let lines = north.merge(&south, PROMOTED + 1).await;
        assert!(lines.contains(&"account anna@a.example: changed: address".to_owned()), "{lines:?}");
        assert!(north.directory.is_group_member(&group, &ann).await.expect("reads"));
        assert!(north.directory.group(&team).await.expect("reads").expect("exists").is_owner(&ann));
    }
}
