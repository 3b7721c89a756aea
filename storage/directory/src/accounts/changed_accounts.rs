//! Marks the accounts that have changed, until the index of accounts has read them. The index is in the other
//! database, so it cannot be written in the same transaction.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, data_loss};
use sterna_storage_types::{AccountId, Result, boxed};

use crate::keys;
use crate::model::Account;
use crate::records::AccountRecord;
use crate::store::Directory;

#[boxed]
impl Directory {
    /// Returns the next marked accounts with ids after `after`, each with its mark.
    pub async fn changed_accounts(
        &self,
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<(AccountId, Bytes)>> {
        let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
        let marks =
            self.shared.database.begin().range(keys::changed_accounts(after), options).collect().await?;
        marks.into_iter().map(|(key, mark)| Ok((keys::read_changed_account(&key)?, mark))).collect()
    }

    /// Removes these marks, except those that a later change has replaced.
    pub async fn unmark_changed(&self, marks: &[(AccountId, Bytes)]) -> Result<()> {
        let keys: Vec<_> = marks.iter().map(|(account, _)| keys::changed_account(*account)).collect();
        let clear = self.shared.database.run_idempotent(async |tx| {
            let stored = tx.get_many(&keys, false).await?;
            for (at, stored) in stored.into_iter().enumerate() {
                if stored.as_ref() == Some(&marks[at].1) {
                    tx.clear(keys[at].clone());
                }
            }
            Ok(())
        });
        clear.await
    }

    /// Reads accounts without the cache, each with whether it has a role. A deleted account is `None`.
    pub async fn accounts_with_roles(&self, accounts: &[AccountId]) -> Result<Vec<Option<(Account, bool)>>> {
        let keys: Vec<_> =
            accounts.iter().flat_map(|id| [keys::account(*id), keys::admin_role(*id)]).collect();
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
