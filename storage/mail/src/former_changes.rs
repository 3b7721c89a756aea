//! Merges what a former primary region has changed apart from mail. Changes that took access away are applied
//! (invariant I13). All others are reported.

use sterna_storage_auxiliary::spam::{CONFIG_RANGE, ConfigMerger};
use sterna_storage_auxiliary::webhooks::{WEBHOOK_RANGE, WebhookStore};
use sterna_storage_directory::{Directory, DirectoryMerger};
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::baseline;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Comparison, Merger};
use sterna_storage_kv::merge::position;
use sterna_storage_kv::merge::position::Treatment;
use sterna_storage_kv::merge::{EraVersion, Unmerged};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{Database, data_loss};
use sterna_storage_types::{Result, boxed};

use crate::mailstore::{ACCOUNT_RANGE, ACL_RANGE, MailStore, RightsMerger};

/// Records the state that later merges compare with, if the stores have yet to recover from a data loss. Must be
/// called before that recovery.
#[boxed]
pub async fn record_baseline(config: &Database, mail: &Database) -> Result<()> {
    baseline::record(config, mail, &[CONFIG_RANGE, ACCOUNT_RANGE, ACL_RANGE, WEBHOOK_RANGE]).await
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
    /// Whether to report all changes, and apply none.
    pub is_dry_run: bool,
}

#[boxed]
impl FormerChanges<'_> {
    /// Returns the changes that stay unmerged. Safe to repeat: what was changed here after a change was applied
    /// is not undone.
    pub async fn run(&self) -> Result<Vec<Unmerged>> {
        let losses = data_loss::count(&mut self.mail_db.former.begin()).await?;
        let baseline = match self.mail.next_recorded_loss(losses).await? {
            Some(loss) => Baseline::open(self.config_db.here, loss).await?,
            None => None,
        };
        let directory = DirectoryMerger { directory: self.directory, former: self.config_db.former };
        let rights = RightsMerger { mail: self.mail, directory: &directory, former: self.mail_db.former };
        // Legal holds come first, so that they protect their accounts from the changes of the directory.
        let ranges: [(ComparedRange, &dyn Merger); 3] =
            [(ACCOUNT_RANGE, &rights), (ACL_RANGE, &rights), (WEBHOOK_RANGE, self.webhooks)];
        let mut unmerged = self.merge(DatabaseRole::Mail, baseline.as_ref(), &ranges).await?;
        let config = ConfigMerger(&directory);
        let ranges: [(ComparedRange, &dyn Merger); 1] = [(CONFIG_RANGE, &config)];
        unmerged.extend(self.merge(DatabaseRole::Config, baseline.as_ref(), &ranges).await?);
        if !self.is_dry_run {
            Box::pin(self.mail.settle_accounts(self.directory, ShardSet::ALL)).await?;
        }
        Ok(unmerged)
    }

    async fn merge(
        &self,
        role: DatabaseRole,
        baseline: Option<&Baseline>,
        ranges: &[(ComparedRange, &dyn Merger)],
    ) -> Result<Vec<Unmerged>> {
        let config = self.config_db.here;
        let pair = if role == DatabaseRole::Mail { &self.mail_db } else { &self.config_db };
        let may_apply = !self.is_dry_run && baseline.is_some();
        let treatment = position::begin(config, role, pair.former_version, may_apply).await?;
        let mut unmerged = Vec::new();
        if treatment == Treatment::Skip {
            return Ok(unmerged);
        }
        let applies = treatment == Treatment::Apply;
        let comparison = Comparison { former: pair.former, here: pair.here, baseline, applies };
        for (range, merger) in ranges {
            unmerged.extend(comparison.run(*range, *merger).await?);
        }
        if applies {
            position::finish(config, role, pair.former_version).await?;
        }
        Ok(unmerged)
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_auxiliary::spam::{Learner, Mark, Owner, Reputation, SpamStore};
    use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
    use sterna_storage_directory::{Account, NewAccount, NewDomain, NewGroup};
    use sterna_storage_kv::merge::note_promotion;
    use sterna_storage_kv::table::Merge;
    use sterna_storage_kv::{KeyRange, MemoryEngine, RangeOptions, record_data_loss};
    use sterna_storage_types::{AccountId, Address, ClusterKey, Secret, Timestamp};

    use super::*;
    use crate::mailstore::MailStoreConfig;

    /// The last version that the promoted region has received.
    const PROMOTED: u64 = 10;

    struct Region {
        database: Database,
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
            let mail =
                MailStore::new(database.clone(), bodies.await.expect("opens"), MailStoreConfig::default());
            let directory = Directory::open(database.clone()).await.expect("opens");
            Self { database, directory, mail, _folder: folder }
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
            let all = KeyRange::new(vec![0], vec![0xff]);
            let pairs =
                self.database.begin().range(all, RangeOptions::SNAPSHOT).collect().await.expect("reads");
            let copy = Database::new(MemoryEngine::new());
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
                is_dry_run: false,
            };
            let lines = Box::pin(changes.run()).await.expect("merges");
            lines.iter().map(|line| format!("{}: {}", line.object, line.change)).collect()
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
    async fn spam_filter_reports_only_lists_of_senders() {
        let (south, ann) = Region::with_account().await;
        let domain = south.directory.account(ann).await.expect("reads").expect("exists").domain;
        let learner = Learner { account: ann, domain };
        let spam = SpamStore::new(south.database.clone(), south.database.clone(), ClusterKey::random());
        let north = south.promoted(true).await;
        spam.add_contacts(learner, &[Mark([1; 8])]).await.expect("stored");
        for owner in [Owner::Account(ann), Owner::Domain(domain)] {
            spam.publish(owner, domain, &[vec![1]], &Reputation::default()).await.expect("stored");
        }
        assert_eq!(north.merge(&south, PROMOTED + 1).await, [""; 0]);

        spam.change_sender_lists(learner, &[("b.example".to_owned(), Some(false))]).await.expect("stored");
        assert_eq!(north.merge(&south, PROMOTED + 2).await, ["lists of senders of ann@a.example: created"]);

        let north = south.promoted(true).await;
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
            south.directory.confirm_second_factor(ann, 1, &[[secret; 16]], None).await.expect("confirmed");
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
