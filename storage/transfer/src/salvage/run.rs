//! Runs the steps of a salvage in order.

use std::collections::BTreeSet;
use std::path::PathBuf;

use parking_lot::Mutex;
use sterna_storage_bodies::objects::{BucketOwnerId, ExpectedOwner, set_owner};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket};
use sterna_storage_directory::Directory;
use sterna_storage_kv::data_loss::{self, record_data_losses};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::lsm::salvage::Remains;
use sterna_storage_kv::table::Schema;
use sterna_storage_kv::{Database, KeyRange};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_types::{ClusterKey, Error, Result, boxed};

use super::access::{AccessChoice, lock_accounts};
use super::copy::Copier;
use super::losses::{Loss, name_all};
use super::reading::{BackupUse, Reading};
use super::survey::Survey;
use super::tables::KnownTables;
use super::tally::Tally;
use crate::backup::BackupTarget;
use crate::consistency::{Finding, Stores, repair};
use crate::migrate::InstallationDatabases;

const ALL_LOST: &str = "no domain and no account is left. Run `sterna backup restore --all` with an empty data folder \
                        and this cluster.key. Without a backup, `sterna bodies recover` saves the messages that are left";

/// A salvage. It only reads the store, the bucket and the backups.
pub struct Salvage<'a> {
    /// The empty database to fill.
    pub to: &'a Database,
    /// The installation's key.
    pub cluster_key: &'a ClusterKey,
    /// The bodies.
    pub bucket: Bucket,
    /// The backups.
    pub backups: Option<&'a BackupTarget>,
    /// What happens to access that may have been withdrawn.
    pub access: AccessChoice,
    /// The number of earlier data losses that the data folder has noted outside the store.
    pub noted_losses: u64,
    /// Gets the number of keys that are written.
    pub progress: &'a (dyn Fn(u64) + Send + Sync),
}

/// The result of a salvage.
pub struct Salvaged {
    /// Everything that the new database lacks is covered by one of these.
    pub losses: Vec<Loss>,
    /// The files of the store in which damage was seen.
    pub damaged_files: Vec<PathBuf>,
    /// What the backups have added.
    pub backup: BackupUse,
}

#[boxed]
impl Salvage<'_> {
    /// Fills the database. It blocks its thread while it reads. Fails with `Invalid` if no domain is left.
    pub async fn run(&self, reading: Reading) -> Result<Salvaged> {
        let Reading { remains, state, mut backup, general_losses: mut losses, access_doubts } = reading;
        let tables = KnownTables::new();
        let mut tally = Tally::default();
        let mut copier = Copier {
            remains: &remains,
            backup: state.as_ref(),
            tables: &tables,
            keeps_access: self.access == AccessChoice::KeepAccess,
            tally: &mut tally,
            outdated: BTreeSet::new(),
            has_used_backup: false,
        };
        copier.copy(self.to, self.progress).await?;
        let Copier { outdated, has_used_backup, .. } = copier;
        if let Some(state) = state.as_ref().filter(|_| has_used_backup && backup == BackupUse::Nothing) {
            backup = BackupUse::Filled(state.at);
        }

        // This also refuses a wrong key, with which the repair would take encrypted records for damaged.
        let key = self.cluster_key.clone();
        let bodies =
            BodyStore::open_copy(self.to.clone(), self.bucket.clone(), key, BodyStoreConfig::default())
                .await?;
        self.recover_identity().await?;
        let mut tally = self.repair(&remains, tally, &tables).await?;
        if Directory::has_no_domain(self.to).await? {
            return Err(Error::Invalid(ALL_LOST.into()));
        }
        let directory = Directory::open(self.to.clone()).await?.with_cluster_key(self.cluster_key.clone());
        let locks_all = self.access == AccessChoice::LockAccounts && !access_doubts.is_empty();
        lock_accounts(&directory, (!locks_all).then_some(&outdated), &mut tally).await?;
        Survey { remains: &remains, repaired: self.to, tables: &tables, tally: &mut tally }.run().await?;
        let settings = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        losses.extend(name_all(tally, &directory, &MailStore::new(self.to.clone(), bodies, settings)).await?);

        self.skip_ids(has_old_counters(&remains, &tables)?).await?;
        Ok(Salvaged { losses, damaged_files: remains.damaged_files().iter().cloned().collect(), backup })
    }

    /// Makes the next start skip all ids that may have been used.
    async fn skip_ids(&self, has_old_counters: bool) -> Result<()> {
        let counted = data_loss::count(&mut self.to.begin()).await?;
        let mut forgotten = self.noted_losses.saturating_sub(counted);
        if let Some(target) = self.backups {
            forgotten = forgotten.max(target.losses_since(self.to).await?.into());
        }
        let repeated = if has_old_counters { counted } else { 0 };
        let losses = u16::try_from(forgotten + repeated + 1).unwrap_or(u16::MAX);
        record_data_losses(self.to, losses).await
    }

    /// Lets the bucket and the backup target accept an installation that has lost its id.
    async fn recover_identity(&self) -> Result<()> {
        if ExpectedOwner::known(&mut self.to.begin()).await?.is_some() {
            return Ok(());
        }
        if let Some(owner) = self.bucket.owner().await? {
            set_owner(self.to, BucketOwnerId(owner)).await?;
        }
        match self.backups {
            Some(target) => target.pass_to(self.to).await,
            None => Ok(()),
        }
    }

    async fn repair(&self, remains: &Remains, tally: Tally, tables: &KnownTables) -> Result<Tally> {
        let gaps_in = |begin: &[u8], end: &[u8]| {
            remains.gaps().ranges_within(&KeyRange::new(begin.to_vec(), end.to_vec()))
        };
        let [acls, names] = [tables.acls, tables.names].map(Schema::range);
        let mut gaps = [gaps_in(&[0], &acls.begin), gaps_in(&acls.end, &names.begin)].concat();
        gaps.extend(gaps_in(&names.end, &[subspace::ENGINE]));
        if self.access != AccessChoice::KeepAccess {
            // With these, a folder that may have lost its own ACL or its place inherits no rights.
            gaps.extend([&acls, &names].into_iter().flat_map(|keys| remains.gaps().ranges_within(keys)));
            gaps.extend(
                (remains.gaps().first_lost_commit().is_some() || remains.gaps().is_unverified())
                    .then_some(acls),
            );
        }
        let stores = Stores {
            databases: &InstallationDatabases { mail: self.to.clone(), config: self.to.clone() },
            cluster_key: self.cluster_key,
            bucket: Some(self.bucket.clone()),
            gaps: &gaps,
        };
        let tally = Mutex::new(tally);
        repair(&stores, &|finding: Finding| tally.lock().add_finding(&finding, tables)).await?;
        Ok(tally.into_inner())
    }
}

/// Returns whether UIDNEXT, or another source of ids, may be from before the skips of earlier losses.
fn has_old_counters(remains: &Remains, tables: &KnownTables) -> Result<bool> {
    let gaps = remains.gaps();
    // A skip can be recorded as finished, while lost commits had its work.
    let progress = remains.page(&mut tables.skip_progress.range())?;
    let has_lost_skip =
        gaps.first_lost_commit().is_some_and(|lost| progress.iter().any(|found| found.version > lost));
    let has_gap = [tables.counters, tables.next_id].iter().any(|table| remains.has_gap(&table.range()));
    Ok(has_lost_skip || has_gap || gaps.may_lack_tables())
}
