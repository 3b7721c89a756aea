//! Marks the accounts that have changed, until the index of accounts has read them. The index is in the other
//! database, so it cannot be written in the same transaction.

use bytes::Bytes;
use sterna_storage_kv::mark::Mark;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, data_loss};
use sterna_storage_types::{AccountId, Result, boxed};

use crate::model::Account;
use crate::records::AccountRecord;
use crate::store::Directory;
use crate::tables::{ACCOUNTS, ADMIN_ROLES, CHANGED_ACCOUNTS};

#[boxed]
impl Directory {
    /// Returns the next marked accounts with ids after `after`, each with its mark.
    pub async fn changed_accounts(
        &self,
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<(AccountId, Mark)>> {
        let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
        let marks =
            self.shared.database.begin().range(CHANGED_ACCOUNTS.after(after), options).collect().await?;
        CHANGED_ACCOUNTS.marks(marks)
    }

    /// Removes these marks, except those that a later change has replaced.
    pub async fn unmark_changed(&self, marks: &[(AccountId, Mark)]) -> Result<()> {
        let marks: Vec<_> = marks.iter().map(|(_, mark)| mark.clone()).collect();
        self.shared.database.unmark(&marks).await
    }

    /// Reads accounts without the cache, each with whether it has a role. A deleted account is `None`.
    pub async fn accounts_with_roles(&self, accounts: &[AccountId]) -> Result<Vec<Option<(Account, bool)>>> {
        let keys: Vec<_> = accounts.iter().flat_map(|id| [ACCOUNTS.key(*id), ADMIN_ROLES.key(*id)]).collect();
        let values = self.shared.database.begin().get_many(&keys, true).await?;
        let read = |pair: &[Option<Bytes>]| {
            let record = pair[0].as_deref().map(AccountRecord::decode).transpose()?;
            Ok(record.map(|record| (record.into(), pair[1].is_some())))
        };
        values.chunks(2).map(read).collect()
    }

    /// Returns the number of data losses of the directory's database.
    pub async fn data_losses(&self) -> Result<u64> {
        data_loss::count(&mut self.shared.database.begin()).await
    }
}
