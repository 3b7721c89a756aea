//! Marks the accounts whose owners may have to be told of a pause or of a new forward. The mark is written with the
//! change, so the notice follows by whichever interface the change has come, and after a crash.

use sterna_storage_kv::mark::Mark;
use sterna_storage_types::{AccountId, Result, boxed};

use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::UNTOLD_ACCOUNTS;

#[boxed]
impl Directory {
    /// Returns the next marked accounts with ids after `after`, each with its mark for [`Self::unmark_changed`].
    pub async fn untold_accounts(&self, after: Option<AccountId>) -> Result<Vec<(AccountId, Mark)>> {
        let page = self.shared.database.begin().page(&UNTOLD_ACCOUNTS.after(after), DIRECTORY_PAGE).await?;
        UNTOLD_ACCOUNTS.marks(page.pairs)
    }
}
