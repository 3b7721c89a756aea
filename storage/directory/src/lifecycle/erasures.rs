//! Finds the deleted and the purged accounts that have had an address.

use sterna_storage_kv::Pager;
use sterna_storage_types::{AccountId, Address, Result, Timestamp, boxed};

use crate::model::Account;
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{PURGED_ACCOUNTS, RESTORABLE_ACCOUNTS, canonical_address, folded, restorable_at};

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
    /// Returns the erasures of the accounts that had this address last. Reads all records of purges.
    pub async fn erasures_of(&self, address: &Address) -> Result<Vec<Erasure>> {
        let database = &self.shared.database;
        let now = database.now().await?;
        let wall = Timestamp::now();
        let mut erasures = Vec::new();
        let mut names = vec![canonical_address(address)];
        // These come first, so that a concurrent purge hides no account.
        if let Some(domain) = self.domain(address.domain()).await? {
            names.push(format!("{}@{}", folded(address.local_part()), domain.name));
            let mut pager = Pager::new(restorable_at(domain.id, address), DIRECTORY_PAGE);
            while let Some(page) = pager.next(database).await? {
                for ((_, _, due, account), record) in RESTORABLE_ACCOUNTS.entries(&page)? {
                    let (_, created) = self.original_of(&Account::from(record)).await?;
                    erasures.push(Erasure {
                        account,
                        created,
                        purge: due.convert_clock(now, wall),
                        is_purged: false,
                    });
                }
            }
        }
        let mut pager = Pager::new(PURGED_ACCOUNTS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(database).await? {
            for purged in PURGED_ACCOUNTS.values(&page)? {
                if names.contains(&canonical_address(&purged.address)) {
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
