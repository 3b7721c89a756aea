//! Lists the legal holds and erasures of accounts in the backup target, so that the restore of an earlier backup can
//! apply them again. All accounts that stem from one original by restores share an entry, which has no address.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{try_join, try_join_all};
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::Database;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::{LegalHolds, MailStore, MailStoreConfig, UnlistedChange};
use sterna_storage_types::{AccountId, DomainId, Error, Result, Timestamp, boxed};

use super::contents::BackupContents;
use super::foreign_message::is_damage;
use super::moment::CLOCK_TOLERANCE;
use super::target::{BackupTarget, SPARE, spare_path};
use crate::migrate::InstallationDatabases;

const ACCOUNTS: &str = "accounts";

/// A result of [`Directory::original_of`].
type Original = (AccountId, Timestamp);

/// What the target lists of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    /// The purged account, and the date of its purge.
    erasure: Option<(AccountId, Timestamp)>,
    holds: LegalHolds,
    /// The accounts that were held, with their domains. A restore may lose their records.
    #[serde(default)]
    held: BTreeSet<(AccountId, DomainId)>,
}

impl Record for Entry {
    const VERSION: u8 = 1;
}

/// What a restore does with the erasures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Erasures {
    /// It repeats those after this date of the restored state. An account that outlasts an earlier one was brought back.
    RepeatedAfter(Timestamp),
    /// It withdraws those of the accounts that it has.
    Skipped,
    /// It only names them.
    Named,
}

/// The list in a target, and the stores of an installation.
pub struct ListedAccounts<'a> {
    /// Has the list.
    pub target: &'a BackupTarget,
    /// The target beside the other region's bodies, which lists the changes of that region's time as the primary one.
    pub other: Option<&'a BackupTarget>,
    /// The installation's accounts.
    pub directory: &'a Directory,
    /// The installation's holds.
    pub mail: &'a MailStore,
}

fn path_of((id, created): Original) -> Path {
    Path::from(format!("{ACCOUNTS}/{}_{}", id.0, created.as_millis()))
}

fn original_in(name: &str) -> Option<Original> {
    let (id, created) = name.split_once('_')?;
    Some((AccountId(id.parse().ok()?), Timestamp::from_millis(created.parse().ok()?)))
}

#[boxed]
impl ListedAccounts<'_> {
    /// Lists the changes of the installation with the mail database `db`. They wait until the target has its backups.
    pub async fn list_changes(&self, db: &Database) -> Result<()> {
        let mut changes = self.mail.unlisted_changes(None).await?;
        if changes.is_empty() || !self.target.with_brief_retries().belongs_to(db).await? {
            return Ok(());
        }
        while let Some(last) = changes.last().map(|(id, _)| *id) {
            let mut lines: BTreeMap<Option<Original>, Vec<_>> = BTreeMap::new();
            for (id, change) in changes {
                lines.entry(self.original_of(id).await?).or_default().push((id, change));
            }
            let lists: Vec<_> = lines.into_iter().map(|(original, own)| self.list(original, own)).collect();
            try_join_all(lists).await?;
            changes = self.mail.unlisted_changes(Some(last)).await?;
        }
        Ok(())
    }

    /// Returns `None` if an earlier release has purged the account.
    async fn original_of(&self, id: AccountId) -> Result<Option<Original>> {
        match self.directory.unpurged_account(id).await? {
            Some((account, _)) => self.directory.original_of(&account).await.map(Some),
            None => Ok(self.directory.purge_of(id).await?.map(|purge| purge.original)),
        }
    }

    /// Updates the entry of the accounts that stem from `original`.
    async fn list(
        &self,
        original: Option<Original>,
        changes: Vec<(AccountId, UnlistedChange)>,
    ) -> Result<()> {
        if let Some(original) = original {
            let mut entry = self.read(original).await?.unwrap_or_default();
            for (_, change) in &changes {
                entry.holds.absorb(&change.holds);
            }
            if entry.holds.is_held() {
                let accounts = self.directory.accounts_from(original).await?;
                entry.held.extend(accounts.iter().map(|(account, _)| (account.id, account.domain)));
            }
            entry.erasure = None;
            if let Some((id, true)) = self.directory.last_of(original).await?
                && self.directory.accounts_from(original).await?.is_empty()
            {
                entry.erasure = self.directory.purge_of(id).await?.map(|purge| (id, purge.date));
            }
            let target = self.target.with_brief_retries();
            let path = path_of(original);
            let spare = spare_path(&path);
            let sealed = target.key.seal(path.as_ref().as_bytes(), &entry.encode())?;
            try_join(
                target.objects.put_named(&path, sealed.clone()),
                target.objects.put_named(&spare, sealed),
            )
            .await?;
        }
        for (id, change) in &changes {
            self.mail.mark_listed(*id, change).await?;
        }
        Ok(())
    }

    fn targets(&self) -> Vec<&BackupTarget> {
        std::iter::once(self.target).chain(self.other).collect()
    }

    /// Reads an entry or its spare from each target. Returns an empty one if there is none, and `None` if one is damaged.
    async fn read(&self, original: Original) -> Result<Option<Entry>> {
        let path = path_of(original);
        let mut entry = Entry::default();
        for target in self.targets() {
            let listed = match target.with_brief_retries().with_spares().read(&path).await {
                Err(Error::NotFound(_)) => continue,
                Err(error) if is_damage(&error) => return Ok(None),
                content => Entry::decode(&content?)?,
            };
            entry.holds.absorb(&listed.holds.list);
            entry.held.extend(listed.held);
            entry.erasure = entry.erasure.into_iter().chain(listed.erasure).max_by_key(|(_, date)| *date);
        }
        Ok(Some(entry))
    }

    async fn originals(&self) -> Result<Vec<Original>> {
        let spares = format!("{SPARE}/{ACCOUNTS}");
        let mut names = BTreeSet::new();
        for target in self.targets() {
            names.extend(target.names(ACCOUNTS).await?);
            names.extend(target.names(&spares).await?);
        }
        Ok(names.iter().filter_map(|name| original_in(name)).collect())
    }

    /// Returns the listed accounts whose hold is in force, also those that a data loss has removed. One with a damaged
    /// entry counts as held if the directory has no record of it, and its domain is unknown then.
    pub async fn held(&self) -> Result<Vec<(AccountId, Option<DomainId>)>> {
        let marked = self.directory.held_accounts().await?;
        let mut held = Vec::new();
        for original in self.originals().await? {
            let accounts = self.directory.accounts_from(original).await?;
            let is_lost = accounts.is_empty() && self.directory.purge_of(original.0).await?.is_none();
            if !is_lost && !accounts.iter().any(|(account, _)| marked.contains(&account.id)) {
                continue;
            }
            let entry = self.read(original).await?;
            if entry.as_ref().is_none_or(|entry| entry.holds.is_held()) {
                held.push((original.0, None));
                held.extend(
                    entry.unwrap_or_default().held.into_iter().map(|(id, domain)| (id, Some(domain))),
                );
            }
        }
        Ok(held)
    }

    /// Applies the whole list to an installation that was restored to an earlier state, and serves no client. Returns
    /// a line for each account that is held or was erased. A target that accepts gaps also passes over errors.
    pub async fn apply_all(&self, erasures: Erasures) -> Result<Vec<String>> {
        let originals = self.originals().await?;
        let mut lines = Vec::new();
        for original in originals {
            match self.apply_entry(original, erasures).await {
                Err(error) if self.target.gaps.is_some() => {
                    let id = original.0;
                    lines.push(format!("the account {id} may have been held or erased since: {error}"));
                }
                own => lines.extend(own?),
            }
        }
        Ok(lines)
    }

    /// Applies an entry to the accounts that stem from `original`. Returns their lines.
    async fn apply_entry(&self, original: Original, erasures: Erasures) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        let accounts = self.directory.accounts_from(original).await?;
        let Some((first, _)) = accounts.first() else { return Ok(lines) };
        let Some(mut entry) = self.read(original).await? else { return Ok(vec![unreadable(first)]) };
        // A state that knows the purge has undone it, perhaps too briefly before the loss for the list to say so.
        if let Some((id, _)) = entry.erasure
            && self.directory.purge_of(id).await?.is_some()
        {
            entry.erasure = None;
        }
        // The purge of one of two accounts says nothing of the other.
        let purged = entry.erasure.map(|(id, _)| id).filter(|id| accounts.iter().any(|one| one.0.id == *id));
        for (account, is_closed) in &accounts {
            let mut own = entry.clone();
            own.erasure = own.erasure.filter(|_| purged.is_none_or(|id| id == account.id));
            lines.extend(self.apply(account, *is_closed, own, erasures).await?);
        }
        Ok(lines)
    }

    /// Applies an entry to an account. Returns its line.
    async fn apply(
        &self,
        account: &Account,
        is_closed: bool,
        entry: Entry,
        erasures: Erasures,
    ) -> Result<Option<String>> {
        let Self { directory, mail, .. } = *self;
        let address = &account.address;
        let mut holds = mail.holds(account.id).await?;
        holds.absorb(&entry.holds.list);
        let is_held = holds.is_held();
        let is_erased = !is_held
            && matches!((erasures, entry.erasure), (Erasures::RepeatedAfter(state), Some((_, date)))
                if state.since(date) <= CLOCK_TOLERANCE);
        let is_withdrawn = entry.erasure.is_some() && !is_erased && erasures != Erasures::Named;
        mail.follow_listed_holds(account.id, &entry.holds.list, is_withdrawn).await?;
        // Only an open account can be held: a closed one expires.
        if is_closed && (is_held || is_erased) {
            let closed = directory.restorable_account(address, Some(account.id)).await;
            let outcome = match closed {
                Ok(closed) if is_held => directory.reopen_suspended(&closed).await.map(drop),
                Ok(closed) => directory.purge_account(&closed).await,
                Err(error) => Err(error),
            };
            match outcome {
                Err(error) if !error.is_temporary() => {
                    let duty = if is_held { "undelete it, and hold it" } else { "purge it" };
                    return Ok(Some(format!(
                        "{address} is deleted: {duty} again. That has failed here: {error}"
                    )));
                }
                outcome => outcome?,
            }
        }
        if !is_closed || is_held {
            mail.update_hold_mark(directory, account.id).await?;
        }
        if is_erased && !is_closed {
            directory.delete_account_with_domain(account).await?;
        }
        Ok(match (is_held, entry.erasure) {
            (true, None) => Some(format!("{address} is under legal hold: {}", holds.names().join("; "))),
            (true, Some(_)) => Some(format!(
                "{address} was erased, but is kept for a legal hold: {}",
                holds.names().join("; ")
            )),
            (false, Some(_)) if is_erased => Some(format!("{address} is erased again")),
            (false, Some(_)) => Some(format!("{address} was erased, and is back")),
            (false, None) => None,
        })
    }

    /// Decides whether the account `old` of a backup may be restored into a running installation. Fails with `Invalid`
    /// if it was erased, unless a hold is in force or `skips_erasure` is set.
    pub(super) async fn admit(
        &self,
        backup: &Directory,
        old: &Account,
        skips_erasure: bool,
    ) -> Result<Admission> {
        let original = backup.original_of(old).await?;
        let last = self.directory.last_of(original).await?;
        // The store is read first, since it forgets a purged account's holds once they are listed.
        let mut holds = LegalHolds::default();
        if let Some((id, _)) = last {
            holds = self.mail.last_holds(id).await?;
        }
        let listed = self.read(original).await?;
        let lines = Vec::from_iter(listed.is_none().then(|| unreadable(old)));
        let mut entry = listed.unwrap_or_default();
        entry.holds.absorb(&holds.list);
        if let Some((id, is_purged)) = last {
            entry.erasure = is_purged.then_some((id, Timestamp::now())).or(entry.erasure);
        }
        let is_gone = self.directory.accounts_from(original).await?.is_empty();
        if entry.erasure.is_some() && is_gone && !entry.holds.is_held() && !skips_erasure {
            let address = &old.address;
            let text = format!("{address} was erased by a purge. If that was a mistake, add --skip-erasures");
            return Err(Error::Invalid(text.into()));
        }
        Ok(Admission { entry, lines })
    }

    /// Applies the holds of an admitted account to the `own` account that gets its mail, and withdraws its erasure.
    /// Returns the lines that name them.
    pub(super) async fn follow(&self, admission: Admission, own: Option<&Account>) -> Result<Vec<String>> {
        let Admission { entry, mut lines } = admission;
        if let Some(account) = own.filter(|_| entry != Entry::default()) {
            lines.extend(self.apply(account, false, entry, Erasures::Skipped).await?);
        }
        Ok(lines)
    }
}

/// The result of [`ListedAccounts::admit`].
pub(super) struct Admission {
    entry: Entry,
    lines: Vec<String>,
}

fn unreadable(account: &Account) -> String {
    let address = &account.address;
    format!(
        "{address} may have been held or erased since: its entry is damaged, or needs a newer cluster.key"
    )
}

#[boxed]
impl BackupContents {
    /// Opens the mail store and the directory of the `restored` copy of this backup. It reads the backup's bodies.
    pub async fn stores_in(&self, restored: &InstallationDatabases) -> Result<(MailStore, Directory)> {
        let settings = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        let mail = MailStore::new(restored.mail.clone(), self.bodies.clone(), settings);
        let directory = Directory::open(restored.config.clone()).await?;
        Ok((mail, directory.with_cluster_key(self.target.cluster_key.clone())))
    }
}
