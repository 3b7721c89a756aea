//! Runs the steps of a salvage in order.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use sterna_storage_bodies::objects::{BucketOwnerId, ExpectedOwner, set_owner};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::data_loss::{self, record_data_losses};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::lsm::salvage::{Gaps, Remains};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::table::Schema;
use sterna_storage_kv::{Database, KeyRange};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_types::calendar::{DateTime, Day};
use sterna_storage_types::{ClusterKey, Error, Result, Timestamp, boxed};

use super::copy::{Copier, backed_up};
use super::losses::{Loss, name_all};
use super::survey::Survey;
use super::tables::KnownTables;
use super::tally::{LossKind, Tally, Whose};
use crate::backup::{BackedUpState, BackupTarget};
use crate::consistency::{Finding, Stores, repair};
use crate::migrate::InstallationDatabases;

const ALL_LOST: &str = "no domain and no account is left. Run `sterna backup restore --all` with an empty data folder \
                        and this cluster.key. Without a backup, `sterna bodies recover` saves the messages that are left";

/// A salvage. It only reads the store, the bucket and the backups.
pub struct Salvage<'a> {
    /// The folder of the damaged store, which the caller has locked.
    pub store: &'a Path,
    /// A folder to create for temporary files, which the caller deletes.
    pub scratch: &'a Path,
    /// The empty database to fill.
    pub to: &'a Database,
    /// The installation's key.
    pub cluster_key: &'a ClusterKey,
    /// The bodies.
    pub bucket: Bucket,
    /// The backups.
    pub backups: Option<&'a BackupTarget>,
    /// Whether doubtful credentials, rights and accounts stay as they are.
    pub keeps_access: bool,
    /// Gets the number of keys that are written.
    pub progress: &'a (dyn Fn(u64) + Send + Sync),
}

/// What a salvage has taken from the backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupUse {
    /// Nothing: there is no backup, or it has nothing that is lost.
    Nothing,
    /// Nothing, because the newest one is not known to be an earlier state of this store.
    Unrelated,
    /// Some of the backup of this time, before damage in it has ended that.
    Damaged(Timestamp),
    /// What the backup of this time has.
    Filled(Timestamp),
}

impl BackupUse {
    /// Returns the time of the backup that was used, in the form of RFC 3339.
    pub fn time(self) -> Option<String> {
        match self {
            Self::Nothing | Self::Unrelated => None,
            Self::Damaged(at) | Self::Filled(at) => Some(format_time(at)),
        }
    }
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
    /// Fills the database. It blocks its thread while it reads the store. Fails with `Invalid` if no domain is left.
    pub async fn run(&self) -> Result<Salvaged> {
        let mut remains = Remains::read(self.store, self.scratch)?;
        let (state, mut backup) = self.fill(&mut remains).await?;
        remains.finish()?;
        let tables = KnownTables::new();
        let mut tally = Tally::default();
        let mut copier = Copier {
            remains: &remains,
            backup: state.as_ref(),
            tables: &tables,
            keeps_access: self.keeps_access,
            tally: &mut tally,
            outdated: Vec::new(),
            last_arrival: None,
            has_used_backup: false,
        };
        copier.copy(self.to, self.progress).await?;
        let Copier { outdated, mut last_arrival, has_used_backup, .. } = copier;
        if let Some(state) = state.as_ref().filter(|_| has_used_backup && backup == BackupUse::Nothing) {
            backup = BackupUse::Filled(state.at);
        }
        if let BackupUse::Filled(at) = backup {
            last_arrival = last_arrival.max(Some(at));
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
        for account in outdated {
            match directory.update_account(account, lock).await {
                Err(Error::NotFound(_)) => continue,
                locked => locked?,
            };
            tally.add(LossKind::AccountLocked, Whose::Account(account), None);
        }
        Survey { remains: &remains, repaired: self.to, tables: &tables, tally: &mut tally }.run().await?;
        let settings = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        let mut losses = general_losses(remains.gaps(), last_arrival);
        losses.extend(name_all(tally, &directory, &MailStore::new(self.to.clone(), bodies, settings)).await?);

        let has_old_counters =
            [tables.counters, tables.next_id].iter().any(|table| remains.has_gap(&table.range()));
        self.skip_ids(has_old_counters || remains.gaps().may_lack_tables()).await?;
        Ok(Salvaged { losses, damaged_files: remains.damaged_files().iter().cloned().collect(), backup })
    }

    /// Fills the gaps from the newest backup. Returns that, unless it does not fit the store.
    async fn fill(&self, remains: &mut Remains) -> Result<(Option<BackedUpState>, BackupUse)> {
        let Some(target) = self.backups else { return Ok((None, BackupUse::Nothing)) };
        let Some(state) = target.newest_state().await? else { return Ok((None, BackupUse::Nothing)) };
        let InstallationDatabases { mail, config } = &state.databases;
        match remains.had_state(mail, state.version).await {
            Ok(true) => {}
            Ok(false) | Err(Error::Corrupt(_) | Error::NotFound(_)) => {
                return Ok((None, BackupUse::Unrelated));
            }
            Err(error) => return Err(error),
        }
        let part =
            |(range, role)| (range, if role == DatabaseRole::Mail { mail.clone() } else { config.clone() });
        let parts: Vec<_> = backed_up().into_iter().map(part).collect();
        let used = match remains.fill(&parts, state.version).await {
            Ok(true) => BackupUse::Filled(state.at),
            Ok(false) => BackupUse::Nothing,
            Err(Error::Corrupt(_) | Error::NotFound(_)) => BackupUse::Damaged(state.at),
            Err(error) => return Err(error),
        };
        Ok((Some(state), used))
    }

    /// Makes the next start skip all ids that may have been used.
    async fn skip_ids(&self, has_old_counters: bool) -> Result<()> {
        let forgotten = match self.backups {
            Some(target) => target.losses_since(self.to).await?,
            None => 0,
        };
        // An old UIDNEXT may be from before the skips of all earlier losses.
        let repeated = if has_old_counters { data_loss::count(&mut self.to.begin()).await? } else { 0 };
        let losses = u16::try_from(u64::from(forgotten) + repeated + 1).unwrap_or(u16::MAX);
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
        if !self.keeps_access {
            // With these, a folder that may have lost its own ACL or its place inherits no rights.
            gaps.extend([&acls, &names].into_iter().flat_map(|keys| remains.gaps().ranges_within(keys)));
            gaps.extend(remains.gaps().first_lost_commit().map(|_| acls));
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

/// The lost write may have suspended the account, or changed its password.
fn lock(account: &mut Account) -> Result<()> {
    account.enabled = false;
    account.password_hash = None;
    account.temporary_password = None;
    Ok(())
}

/// Returns the losses that may concern any key.
fn general_losses(gaps: &Gaps, complete_until: Option<Timestamp>) -> Vec<Loss> {
    let mut losses = Vec::new();
    if gaps.first_lost_commit().is_some() {
        let since = complete_until.map(|at| format!(" after {}", format_time(at))).unwrap_or_default();
        let text = format!(
            "commits are lost: any mail or change{since} may be missing, also a new password or a suspension"
        );
        losses.push(Loss::general(LossKind::Commits, text));
    }
    if gaps.may_lack_tables() {
        let text = "the manifest is lost, so a missing table would not be noticed";
        losses.push(Loss::general(LossKind::Unverified, text.into()));
    }
    if gaps.may_lack_end() {
        let text = "the end of the log cannot be checked, so the last changes may be missing";
        losses.push(Loss::general(LossKind::Unverified, text.into()));
    }
    losses
}

fn format_time(at: Timestamp) -> String {
    let DateTime { day: Day { year, month, day }, hour, minute, second } = DateTime::from_timestamp(at);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z")
}
