//! Deletes domains so that they can be undeleted. Such a domain is disabled, and keeps its names and all of its records
//! until it is purged. So revocations, merges and the deletion of other accounts still reach them (invariant I13).

use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_types::{DomainId, DomainName, Error, Result, Timestamp, boxed};

use super::deletion::ACCOUNT_RETENTION;
use crate::accounts::revocation;
use crate::change_log;
use crate::domains::domain::{check_no_accounts, check_not_deleted, domain_in, replace_default};
use crate::model::{Account, Domain, DomainDeletion, Page};
use crate::records::{AccountRecord, CacheKey};
use crate::store::{DIRECTORY_PAGE_ITEMS, Directory};
use crate::tables::{ACCOUNTS, DOMAIN_ACCOUNTS, DOMAINS, RESTORABLE_DOMAINS};

/// The accounts that an undelete changes in one transaction.
const UNDELETE_PAGE: PageOptions = PageOptions::pairs(50);

/// A deleted domain that is not yet purged.
#[derive(Debug, Clone)]
pub struct RestorableDomain {
    /// Its name.
    pub name: DomainName,
    /// When it is purged, by the wall clock.
    pub expires: Timestamp,
    /// Whether its time is over, or its purge has begun.
    pub is_due: bool,
    /// Its state, which differs after an undelete and another deletion.
    pub deletion: DomainDeletion,
}

#[boxed]
impl Directory {
    /// Deletes a domain, which can be undeleted for [`ACCOUNT_RETENTION`]. Fails with `Invalid` if it has accounts,
    /// unless `with_accounts` is set.
    pub async fn close_domain(&self, name: &DomainName, with_accounts: bool) -> Result<()> {
        self.change(async |tx| {
            let id = domain_in(tx, name).await?;
            check_not_deleted(tx, id, name).await?;
            let due = tx.now().await?.plus(ACCOUNT_RETENTION);
            let was_default = replace_default(tx, Some(id), None).await?;
            let close = move |domain: &mut Domain| {
                let was_enabled = domain.enabled;
                domain.deletion = Some(DomainDeletion { due, was_enabled, was_default, is_purging: false });
                Ok(())
            };
            self.write_domain_update(tx, name, &close).await?;
            if !with_accounts {
                check_no_accounts(tx, id, name).await?;
            }
            RESTORABLE_DOMAINS.at(id).set(tx, &());
            change_log::append(tx, vec![CacheKey::Domain(id), CacheKey::Settings]).await
        })
        .await?;
        // Otherwise these places get a placeholder, which no undelete of the domain would take back.
        if self.shared.config.load().is_one_organization {
            self.bypass_aliases_of(name).await?;
        }
        Ok(())
    }

    /// Makes what reaches renamed accounts through their former addresses in a domain name these accounts themselves.
    #[boxed]
    async fn bypass_aliases_of(&self, name: &DomainName) -> Result<()> {
        let mut after: Option<String> = None;
        loop {
            let page = self.aliases(name, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
            for alias in page.items {
                if matches!(&alias.targets[..], [target] if target.domain() != name) {
                    self.bypass_former_address(&alias.address).await?;
                }
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Takes from the accounts of a deleted domain what a deleted account loses.
    #[boxed]
    async fn end_access_in(&self, id: DomainId, name: &DomainName) -> Result<()> {
        let mut pager = Pager::new(DOMAIN_ACCOUNTS.of(id).range(), UNDELETE_PAGE);
        while let Some(pairs) = pager.next(&self.shared.database).await? {
            self.change(async |tx| {
                waiting_deletion(tx, id, name).await?;
                let mut touched = Vec::new();
                for (key, _) in &pairs {
                    let record = ACCOUNTS.at(DOMAIN_ACCOUNTS.parse(key)?.1).get(tx).await?;
                    if let Some(mut account) = record.map(Account::from).filter(|one| one.domain == id) {
                        revocation::end_with_deletion(tx, &mut account);
                        ACCOUNTS.at(account.id).set(tx, &AccountRecord::from(&account));
                        touched.push(CacheKey::Account(account.id));
                    }
                }
                change_log::append(tx, touched).await
            })
            .await?;
        }
        Ok(())
    }

    /// Undeletes a domain, without the roles, tokens and app passwords of its accounts. It stays deleted until the last
    /// of them has ended. Fails with `NotFound` if it is not deleted, or its purge has begun.
    pub async fn reopen_domain(&self, name: &DomainName) -> Result<()> {
        let id = domain_in(&mut self.shared.database.begin(), name).await?;
        self.end_access_in(id, name).await?;
        self.change(async |tx| {
            let deletion = waiting_deletion(tx, id, name).await?;
            let reopen = move |domain: &mut Domain| {
                domain.deletion = None;
                domain.enabled = deletion.was_enabled;
                Ok(())
            };
            self.write_domain_update(tx, name, &reopen).await?;
            if deletion.was_default {
                replace_default(tx, None, Some(id)).await?;
            }
            RESTORABLE_DOMAINS.at(id).clear(tx);
            change_log::append(tx, vec![CacheKey::Domain(id), CacheKey::Settings]).await
        })
        .await
    }

    /// Ends the time in which a deleted domain can be undeleted. Fails with `NotFound` if it is no longer in the state
    /// `seen`. The caller then deletes its accounts, and calls [`Self::delete_domain`].
    pub async fn begin_domain_purge(&self, seen: &Domain) -> Result<()> {
        let due = seen.deletion.map(|deletion| deletion.due);
        let begin = |domain: &mut Domain| match &mut domain.deletion {
            Some(deletion) if domain.id == seen.id && Some(deletion.due) == due => {
                deletion.is_purging = true;
                Ok(())
            }
            _ => Err(missing(&seen.name)),
        };
        self.update_domain(&seen.name, begin).await?;
        self.bypass_aliases_of(&seen.name).await
    }

    /// Lists the deleted domains that are not yet purged, oldest first. `after` is the `next` of the previous page.
    pub async fn restorable_domains(
        &self,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<RestorableDomain>> {
        let invalid = |_| Error::Invalid("after: not a cursor of this list".into());
        let after = after.map(|id| id.parse().map(DomainId).map_err(invalid)).transpose()?;
        let now = self.shared.database.now().await?;
        self.page(RESTORABLE_DOMAINS.after(after), limit, async move |tx, key, _| {
            let id = RESTORABLE_DOMAINS.parse(key)?;
            let domain = DOMAINS.at(id).get_snapshot(tx).await?.map(Domain::from);
            let Some(Domain { name, deletion: Some(deletion), .. }) = domain else { return Ok(None) };
            let expires = Timestamp::now().plus(deletion.due.since(now));
            let is_due = deletion.is_purging || deletion.due <= now;
            Ok(Some((id.0.to_string(), RestorableDomain { name, expires, is_due, deletion })))
        })
        .await
    }
}

/// Returns the state of a deleted domain that can be undeleted, or fails with `NotFound`.
async fn waiting_deletion(tx: &mut Transaction, id: DomainId, name: &DomainName) -> Result<DomainDeletion> {
    let deletion = DOMAINS.at(id).get(tx).await?.and_then(|record| record.deletion);
    deletion.filter(|deletion| !deletion.is_purging).ok_or_else(|| missing(name))
}

fn missing(name: &DomainName) -> Error {
    Error::NotFound(format!("deleted domain {name}").into())
}
