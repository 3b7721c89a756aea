//! Applies the erasures of a former primary region, and its legal holds on accounts that are deleted here. As in a
//! restore, a hold wins over a deletion and over an erasure.

use std::collections::{BTreeMap, BTreeSet};

use futures::StreamExt as _;
use sterna_storage_directory::{Account, Directory, Domain, PurgedAccount};
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_mail::mailstore::{LegalHold, MailStore};
use sterna_storage_types::{AccountId, DomainId, DomainName, Result, Timestamp, boxed};

use crate::stores::Stores;

/// Accounts that are read at once.
const ACCOUNT_BATCH: usize = 100;

/// What a merge has done with an account. The numbers are stored, so that each later report names it too.
#[derive(Clone, Copy)]
enum Action {
    Undeleted = 0,
    Erased = 1,
}

fn note_key(account: AccountId) -> Vec<u8> {
    format!("retention {}", account.0).into_bytes()
}

/// The holds and erasures in the merge of one former node. Each step is safe to repeat.
pub(crate) struct RetentionMerge<'a> {
    pub(crate) stores: &'a Stores,
    pub(crate) former_directory: Directory,
    pub(crate) former_mail: MailStore,
    /// Number of the data loss of the promotion.
    pub(crate) loss: u64,
    /// Without a baseline, all is reported and nothing is applied.
    pub(crate) baseline: Option<Baseline>,
    pub(crate) is_dry_run: bool,
}

#[boxed]
impl RetentionMerge<'_> {
    /// Undeletes the accounts that the former region holds. Returns the lines of the report.
    pub(crate) async fn keep_held(&self) -> Result<Vec<Unmerged>> {
        let retained = self.former_mail.retained_accounts().await?;
        let accounts: Vec<AccountId> = retained.into_iter().map(|(id, _)| id).collect();
        let mut lines = Vec::new();
        for batch in accounts.chunks(ACCOUNT_BATCH) {
            for (id, mut holds) in batch.iter().zip(self.former_mail.holds_of(batch).await?) {
                holds.list.retain(|hold| hold.release.is_none());
                if !holds.list.is_empty() {
                    lines.extend(self.keep(*id, &holds.list).await?);
                }
            }
        }
        Ok(lines)
    }

    /// Purges the deleted accounts that the former region has purged. Returns the lines of the report.
    pub(crate) async fn repeat_erasures(&self) -> Result<Vec<Unmerged>> {
        let mut lines = Vec::new();
        let mut after = None;
        loop {
            let purges = self.former_directory.purged_accounts(after, ACCOUNT_BATCH).await?;
            let Some(last) = purges.last() else { return Ok(lines) };
            after = Some(last.id);
            for purge in &purges {
                lines.extend(self.repeat(purge).await?);
            }
        }
    }

    /// Purges the domains that the former region has purged, once their accounts are erased. Returns the lines of the
    /// report.
    pub(crate) async fn repeat_domain_purges(&self) -> Result<Vec<Unmerged>> {
        let mut lines = Vec::new();
        for (id, name) in self.purged_domains().await? {
            let key = format!("domain purge {}", id.0).into_bytes();
            let domain = self.stores.directory.domain_by_id(id).await?;
            let name = domain.as_ref().map(|domain| domain.name.clone()).or(name);
            let object = format!("domain {}", name.map_or_else(|| id.to_string(), |name| name.to_string()));
            if let Some(domain) = domain.filter(|domain| !is_purging(domain)) {
                let outstanding = match self.purge_domain(&domain, &key).await {
                    Err(error) if !error.is_temporary() => Some(error.to_string()),
                    cause => cause?.map(str::to_owned),
                };
                if let Some(cause) = outstanding {
                    let text = format!("purged in the former region. The purge is outstanding here: {cause}");
                    lines.push(Unmerged::change(object, text));
                    continue;
                }
            }
            if let Some(baseline) = &self.baseline
                && !baseline.note(&key).await?.is_empty()
            {
                lines.push(Unmerged::change(object, "purged in the former region, and purged again here"));
            }
        }
        Ok(lines)
    }

    /// Returns the domains that the former region has purged, with their names if it still has those. The record of a
    /// domain's purge goes with its key, but those of its accounts stay.
    async fn purged_domains(&self) -> Result<Vec<(DomainId, Option<DomainName>)>> {
        let former = &self.former_directory;
        let mut candidates: BTreeMap<DomainId, Option<DomainName>> =
            former.deleted_domains().await?.into_iter().map(|(id, _)| (id, None)).collect();
        let mut after = None;
        loop {
            let purges = former.purged_accounts(after, ACCOUNT_BATCH).await?;
            let Some(last) = purges.last() else { break };
            after = Some(last.id);
            for purge in purges {
                candidates.insert(purge.domain, Some(purge.address.domain().clone()));
            }
        }
        let mut purged = Vec::new();
        for (id, name) in candidates {
            if former.domain_by_id(id).await?.is_none_or(|domain| is_purging(&domain)) {
                purged.push((id, name));
            }
        }
        Ok(purged)
    }

    /// Begins the purge of a domain, which the worker for deleted domains finishes, or returns why it stays.
    async fn purge_domain(&self, domain: &Domain, note: &[u8]) -> Result<Option<&'static str>> {
        let directory = &self.stores.directory;
        let name = &domain.name;
        if !directory.accounts(name, None, 1).await?.items.is_empty()
            || !directory.restorable_accounts(name, None, 1).await?.items.is_empty()
        {
            return Ok(Some("it still has accounts, or deleted ones"));
        }
        if domain.enabled && domain.relay.is_some() {
            return Ok(Some("it relays mail"));
        }
        let Some(baseline) = self.baseline.as_ref().filter(|_| self.applies()) else {
            return Ok(Some("this merge only reports"));
        };
        baseline.extend_note(note, &BTreeSet::from([Action::Erased as u64])).await?;
        if domain.deletion.is_none() {
            directory.close_domain(name, false).await?;
        }
        if let Some(closed) = directory.domain_by_id(domain.id).await? {
            directory.begin_domain_purge(&closed).await?;
        }
        Ok(None)
    }
}

fn is_purging(domain: &Domain) -> bool {
    domain.deletion.is_some_and(|deletion| deletion.is_purging)
}

impl RetentionMerge<'_> {
    fn applies(&self) -> bool {
        !self.is_dry_run && self.baseline.is_some()
    }

    async fn note(&self, account: AccountId, action: Action) -> Result<()> {
        let Some(baseline) = &self.baseline else { return Ok(()) };
        baseline.extend_note(&note_key(account), &BTreeSet::from([action as u64])).await
    }

    async fn is_noted(&self, account: AccountId, action: Action) -> Result<bool> {
        let Some(baseline) = &self.baseline else { return Ok(false) };
        Ok(baseline.note(&note_key(account)).await?.contains(&(action as u64)))
    }

    /// `former` are the account's holds that are in force in the former region.
    async fn keep(&self, id: AccountId, former: &[LegalHold]) -> Result<Option<Unmerged>> {
        let Stores { directory, mail, .. } = self.stores;
        let Some((account, is_closed)) = directory.unpurged_account(id).await? else {
            let text = "is in force in the former region, but the account was purged here, and its mail is \
                        erased. Restore the account from a backup, and hold it";
            let purge = directory.purge_of(id).await?;
            return Ok(purge.map(|purge| Unmerged::mail(format!("legal hold of {}", purge.address), text)));
        };
        let object = format!("legal hold of {}", account.address);
        let mut holds = mail.holds(id).await?;
        holds.absorb(former);
        if !holds.is_held() {
            return Ok(None);
        }
        if is_closed {
            if !self.applies() {
                return Ok(Some(Unmerged::mail(object, "needs the account, which is deleted here")));
            }
            match self.undelete(&account, former).await {
                Err(error) if !error.is_temporary() => {
                    let text =
                        format!("the account is deleted here, and expires unless you undelete it: {error}");
                    return Ok(Some(Unmerged::mail(object, text)));
                }
                outcome => outcome?,
            }
        }
        if !self.is_noted(id, Action::Undeleted).await? {
            return Ok(None);
        }
        if self.applies() {
            mail.update_hold_mark(directory, id).await?;
        }
        Ok(Some(Unmerged::change(object, "applied: the account was deleted here, and is undeleted")))
    }

    /// Only an open account can be held: a closed one expires.
    async fn undelete(&self, account: &Account, holds: &[LegalHold]) -> Result<()> {
        let Stores { directory, mail, .. } = self.stores;
        self.note(account.id, Action::Undeleted).await?;
        mail.follow_listed_holds(account.id, holds, false).await?;
        let closed = directory.restorable_account(&account.address, Some(account.id)).await?;
        directory.reopen_suspended(&closed).await.map(drop)
    }

    async fn repeat(&self, purge: &PurgedAccount) -> Result<Vec<Unmerged>> {
        let directory = &self.stores.directory;
        let mut lines = Vec::new();
        if directory.purge_of(purge.id).await?.is_none() {
            for (account, is_closed) in directory.accounts_from(purge.original).await? {
                let outstanding = match self.erase(purge, &account, is_closed).await {
                    Err(error) if !error.is_temporary() => Some(error.to_string()),
                    cause => cause?.map(str::to_owned),
                };
                if let Some(cause) = outstanding {
                    let text = format!("purged in the former region. The purge is outstanding here: {cause}");
                    lines.push(Unmerged::change(format!("account {}", account.address), text));
                }
            }
        }
        if lines.is_empty() && self.is_noted(purge.id, Action::Erased).await? {
            let text = "purged in the former region, and erased again here";
            lines.push(Unmerged::change(format!("account {}", purge.address), text));
        }
        Ok(lines)
    }

    /// Purges an account that stems from the same original as the purged one, or returns why it stays.
    async fn erase(
        &self,
        purge: &PurgedAccount,
        account: &Account,
        is_closed: bool,
    ) -> Result<Option<&'static str>> {
        let Stores { directory, mail, .. } = self.stores;
        if account.id != purge.id {
            // The purge of one of two accounts says nothing of the other.
            let is_known = self.former_directory.unpurged_account(account.id).await?.is_some();
            return Ok((!is_known).then_some("it was restored from a backup"));
        }
        if mail.holds(account.id).await?.is_held() {
            return Ok(Some("it is under a legal hold"));
        }
        if self.was_used(purge).await? {
            return Ok(Some("it was in use after the promotion"));
        }
        for (other, _) in self.former_directory.accounts_from(purge.original).await? {
            if directory.unpurged_account(other.id).await?.is_none() {
                return Ok(Some("the former region has restored it from a backup"));
            }
        }
        if !is_closed {
            return Ok(Some("it is not deleted"));
        }
        if !self.applies() {
            return Ok(Some("this merge only reports"));
        }
        self.note(account.id, Action::Erased).await?;
        let closed = directory.restorable_account(&account.address, Some(account.id)).await?;
        directory.purge_account(&closed).await?;
        tracing::info!(account = %closed.address, "deleted account purged");
        Ok(None)
    }

    /// Returns whether the account has a login or a message here from after the promotion.
    async fn was_used(&self, purge: &PurgedAccount) -> Result<bool> {
        let Stores { mail, mail_db, .. } = self.stores;
        // The converted time is too late if the store clock has stood still since.
        let mut since = purge.date;
        if let Some(promoted) = mail.time_of_loss(self.loss).await? {
            since = since.min(promoted.convert_clock(mail_db.now().await?, Timestamp::now()));
        }
        let history = mail.login_history(purge.id).await?;
        if history.logins.iter().any(|login| login.at > since) {
            return Ok(true);
        }
        for mailbox in mail.retained_mailboxes(purge.id).await? {
            let first = mail.first_lost_uid(self.loss, mailbox.key()).await?;
            let mut copies = mail.shown_copies(&mailbox, first).chain(mail.hidden_copies(&mailbox, first));
            if copies.next().await.transpose()?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
