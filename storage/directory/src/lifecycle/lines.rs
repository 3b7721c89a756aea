//! Finds the accounts that stem from one original by restores, whether open or closed.

use sterna_storage_types::{AccountId, Error, Result, Timestamp, boxed};

use super::closed;
use crate::model::Account;
use crate::records::PurgedAccount;
use crate::store::Directory;
use crate::tables::{ACCOUNTS, PURGED_ACCOUNTS};

#[boxed]
impl Directory {
    /// Returns the record of an account's purge, if it has one.
    pub async fn purge_of(&self, id: AccountId) -> Result<Option<PurgedAccount>> {
        PURGED_ACCOUNTS.at(id).get_snapshot(&mut self.shared.database.begin()).await
    }

    /// Returns an account that is open or closed, and whether it is closed.
    pub async fn unpurged_account(&self, id: AccountId) -> Result<Option<(Account, bool)>> {
        let database = &self.shared.database;
        if let Some(record) = ACCOUNTS.at(id).get_snapshot(&mut database.begin()).await? {
            return Ok(Some((record.into(), false)));
        }
        if self.purge_of(id).await?.is_some() {
            return Ok(None);
        }
        let Some(key) = closed::key_of(database, id).await? else { return Ok(None) };
        match closed::read(&mut database.begin(), &key).await {
            Err(Error::NotFound(_)) => Ok(None),
            account => Ok(Some((account?, true))),
        }
    }

    /// Like [`Self::unpurged_account`], for a result of [`Self::original_of`] and the last account that stems from it.
    pub async fn accounts_from(&self, original: (AccountId, Timestamp)) -> Result<Vec<(Account, bool)>> {
        let last = self.last_of(original).await?;
        // Without that record none of them was deleted, which spares a search of the closed accounts.
        if last.is_none() && self.account(original.0).await?.is_none() {
            return Ok(Vec::new());
        }
        let mut found = Vec::new();
        for id in
            [Some(original.0), last.map(|(id, _)| id).filter(|id| *id != original.0)].into_iter().flatten()
        {
            if let Some(one) = self.unpurged_account(id).await?
                && self.original_of(&one.0).await? == original
            {
                found.push(one);
            }
        }
        Ok(found)
    }
}
