//! Finds the deleted and the purged accounts that have had an address, and those that must not be erased.

use std::collections::BTreeSet;

use sterna_storage_kv::Pager;
use sterna_storage_types::{AccountId, Address, Result, Timestamp, boxed};

use crate::model::Account;
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{HELD_ACCOUNTS, PURGED_ACCOUNTS, RESTORABLE_ACCOUNTS, folded, restorable_at};

/// The past or future purge of an account.
#[derive(Debug, Clone, Copy)]
pub struct Erasure {
    /// The account.
    pub account: AccountId,
    /// When it was created, or the account that it stems from by restores.
    pub created: Timestamp,
    /// The time of the purge, converted to the wall clock. It moves on while the store clock stands still.
    pub purge: Timestamp,
    /// Whether the purge has happened.
    pub is_purged: bool,
}

#[boxed]
impl Directory {
    /// Returns the accounts under a legal hold.
    pub async fn held_accounts(&self) -> Result<BTreeSet<AccountId>> {
        let mut held = BTreeSet::new();
        let mut pager = Pager::new(HELD_ACCOUNTS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(&self.shared.database).await? {
            held.extend(HELD_ACCOUNTS.keys(&page)?);
        }
        Ok(held)
    }

    /// Returns the erasures of the accounts that had this address last. Reads all records of purges.
    pub async fn erasures_of(&self, address: &Address) -> Result<Vec<Erasure>> {
        let database = &self.shared.database;
        let now = database.now().await?;
        let wall = Timestamp::now();
        let domain = self.domain(address.domain()).await?;
        // These come first, so that a concurrent purge hides no account.
        let mut waiting = Vec::new();
        if let Some(domain) = &domain {
            let domain_due = domain.deletion.map(|deletion| deletion.due);
            if let Some(due) = domain_due
                && let Some(account) = self.account_by_address(address).await?
            {
                waiting.push((due, Account::clone(&account)));
            }
            let mut pager = Pager::new(restorable_at(domain.id, address), DIRECTORY_PAGE);
            while let Some(page) = pager.next(database).await? {
                for ((_, _, due, _), record) in RESTORABLE_ACCOUNTS.entries(&page)? {
                    waiting.push((due.min(domain_due.unwrap_or(due)), Account::from(record)));
                }
            }
        }
        let mut erasures = Vec::new();
        for (due, account) in waiting {
            let (_, created) = self.original_of(&account).await?;
            erasures.push(Erasure {
                account: account.id,
                created,
                purge: due.convert_clock(now, wall),
                is_purged: false,
            });
        }
        let domain = domain.map(|domain| domain.id);
        let mut pager = Pager::new(PURGED_ACCOUNTS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(database).await? {
            for purged in PURGED_ACCOUNTS.values(&page)? {
                let is_in_domain =
                    Some(purged.domain) == domain || purged.address.domain() == address.domain();
                if is_in_domain && folded(purged.address.local_part()) == folded(address.local_part()) {
                    let purge = purged.purged.convert_clock(now, wall);
                    erasures.push(Erasure {
                        account: purged.id,
                        created: purged.original.1,
                        purge,
                        is_purged: true,
                    });
                }
            }
        }
        Ok(erasures)
    }
}
