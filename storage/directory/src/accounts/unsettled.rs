//! Marks the accounts that were closed, reopened or moved to another domain, until the mail store has applied
//! that change. No transaction spans both stores, so the mark lets any node finish the change after a crash.

use bytes::Bytes;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use crate::keys;
use crate::model::Account;
use crate::records::AccountRecord;
use crate::store::{Directory, next_batch};

/// Marks an account. The value distinguishes this change from earlier ones.
pub(crate) fn mark(tx: &mut Transaction, account: AccountId) {
    tx.set(keys::unsettled(account), rand::random::<[u8; 16]>().to_vec());
}

#[boxed]
impl Directory {
    /// Returns the next marked accounts with ids after `after`.
    pub async fn unsettled_accounts(&self, after: Option<AccountId>) -> Result<Vec<AccountId>> {
        let marks = next_batch(&mut self.shared.database.begin(), &mut keys::all_unsettled(after)).await?;
        marks.iter().map(|(key, _)| keys::read_unsettled(key)).collect()
    }

    /// Returns the mark of an account, for [`Self::mark_settled`].
    pub async fn unsettled_mark(&self, account: AccountId) -> Result<Option<Bytes>> {
        self.shared.database.begin().get_snapshot(&keys::unsettled(account)).await
    }

    /// Reads an account's domain without the cache. Returns `None` if the account is deleted.
    pub async fn current_domain_of(&self, account: AccountId) -> Result<Option<DomainId>> {
        let value = self.shared.database.begin().get_snapshot(&keys::account(account)).await?;
        value.map(|value| Ok(Account::from(AccountRecord::decode(&value)?).domain)).transpose()
    }

    /// Removes the mark of an account, unless a later change has replaced it.
    pub async fn mark_settled(&self, account: AccountId, mark: Option<Bytes>) -> Result<()> {
        let clear = self.shared.database.run_idempotent(async |tx| {
            if tx.get(&keys::unsettled(account)).await? == mark {
                tx.clear(keys::unsettled(account));
            }
            Ok(())
        });
        clear.await
    }
}
