//! Marks the accounts that were closed, reopened or moved to another domain, until the mail store has applied
//! that change. No transaction spans both stores, so the mark lets any node finish the change after a crash.

use sterna_storage_kv::mark::Mark;
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use crate::model::Account;
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{ACCOUNTS, UNSETTLED_ACCOUNTS};

#[boxed]
impl Directory {
    /// Returns the next marked accounts with ids after `after`.
    pub async fn unsettled_accounts(&self, after: Option<AccountId>) -> Result<Vec<AccountId>> {
        let page =
            self.shared.database.begin().page(&UNSETTLED_ACCOUNTS.after(after), DIRECTORY_PAGE).await?;
        UNSETTLED_ACCOUNTS.keys(&page.pairs)
    }

    /// Returns the mark of an account, for [`Self::mark_settled`].
    pub async fn unsettled_mark(&self, account: AccountId) -> Result<Option<Mark>> {
        UNSETTLED_ACCOUNTS.at(account).read_mark(&mut self.shared.database.begin()).await
    }

    /// Reads an account's domain without the cache. Returns `None` if the account is deleted.
    pub async fn current_domain_of(&self, account: AccountId) -> Result<Option<DomainId>> {
        let record = ACCOUNTS.at(account).get_snapshot(&mut self.shared.database.begin()).await?;
        Ok(record.map(|record| Account::from(record).domain))
    }

    /// Removes the mark of an account, unless a later change has replaced it.
    pub async fn mark_settled(&self, mark: Option<Mark>) -> Result<()> {
        self.shared.database.unmark(mark.as_slice()).await
    }
}
