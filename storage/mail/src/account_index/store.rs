//! The handle of the index.

use sterna_storage_directory::Directory;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, Result, boxed};

use super::entry::{INDEXED_ACCOUNTS, IndexedAccount};
use super::keys::ACCOUNT_COUNTS;
use crate::mailstore::MailStore;

/// The index of accounts; cheap to clone.
#[derive(Clone)]
pub struct AccountIndex {
    pub(super) database: Database,
    directory: Option<Directory>,
}

impl MailStore {
    /// Returns the index of the accounts in the directory that [`Self::use_groups_of`] has set.
    pub fn account_index(&self) -> AccountIndex {
        let (database, directory) = self.sources();
        AccountIndex { database, directory }
    }
}

#[boxed]
impl AccountIndex {
    pub(super) fn directory(&self) -> Result<&Directory> {
        self.directory.as_ref().ok_or_else(|| Error::Unavailable("the mail store has no directory".into()))
    }

    /// Returns the entries of these accounts in the same order, with `None` for those that are not indexed.
    pub async fn entries(&self, accounts: &[AccountId]) -> Result<Vec<Option<IndexedAccount>>> {
        read_entries(&mut self.database.begin(), accounts).await
    }

    /// Deletes the counters of a domain whose accounts are deleted.
    pub async fn forget_domain(&self, domain: DomainId) -> Result<()> {
        self.database.clear_range_in_batches(ACCOUNT_COUNTS.of(domain).range()).await
    }
}

/// Reads the entries of these accounts, with read conflicts.
pub(super) async fn read_entries(
    tx: &mut Transaction,
    accounts: &[AccountId],
) -> Result<Vec<Option<IndexedAccount>>> {
    let keys: Vec<_> = accounts.iter().map(|account| INDEXED_ACCOUNTS.key(*account)).collect();
    let values = tx.get_many(&keys, false).await?;
    values.iter().map(|value| value.as_deref().map(IndexedAccount::decode).transpose()).collect()
}
