//! The mail store's part in the list of holds and erasures that the backup target has.

use sterna_storage_kv::{PageOptions, Transaction};
use sterna_storage_types::{AccountId, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::hold::{LegalHold, LegalHolds, UNLISTED_ACCOUNTS, UnlistedChange};

/// Changes that are read at once. Each can have 90 kB.
const UNLISTED_BATCH: usize = 32;

#[boxed]
impl MailStore {
    /// Returns the next changes after that of the account `after`. An empty result means that there are no more.
    pub async fn unlisted_changes(
        &self,
        after: Option<AccountId>,
    ) -> Result<Vec<(AccountId, UnlistedChange)>> {
        let mut tx = self.inner.db.begin();
        let page = tx.page(&UNLISTED_ACCOUNTS.after(after), PageOptions::pairs(UNLISTED_BATCH)).await?;
        UNLISTED_ACCOUNTS.entries(&page.pairs)
    }

    /// Returns the holds of an account, also those of a purged one that are not listed yet.
    pub async fn last_holds(&self, account: AccountId) -> Result<LegalHolds> {
        let mut tx = self.inner.db.begin();
        let mut holds = LegalHolds::read(&mut tx, account).await?;
        if let Some(change) = UNLISTED_ACCOUNTS.at(account).get(&mut tx).await? {
            holds.absorb(&change.holds);
        }
        Ok(holds)
    }

    /// Records that a change is listed, unless the account has changed again.
    pub async fn mark_listed(&self, account: AccountId, change: &UnlistedChange) -> Result<()> {
        let mark = async |tx: &mut Transaction| {
            let stored = UNLISTED_ACCOUNTS.at(account).get(tx).await?;
            if stored.as_ref() == Some(change) {
                UNLISTED_ACCOUNTS.at(account).clear(tx);
            }
            Ok(())
        };
        self.inner.db.run_idempotent(mark).await
    }

    /// Begins and releases the holds of an account as they are `listed`. With `lists_again`, the account gets listed
    /// again even if that changes nothing. Returns the holds. [`Self::update_hold_mark`] must follow.
    pub async fn follow_listed_holds(
        &self,
        account: AccountId,
        listed: &[LegalHold],
        lists_again: bool,
    ) -> Result<LegalHolds> {
        let follow = async |tx: &mut Transaction| {
            let before = LegalHolds::read(tx, account).await?;
            let mut holds = before.clone();
            holds.absorb(listed);
            // An account that is created again gets no history of holds that have all ended.
            if holds != before && (holds.is_held() || before.is_held()) {
                holds.write(tx, account);
            } else if lists_again {
                holds.mark_unlisted(tx, account);
            }
            Ok(holds)
        };
        self.inner.db.run_idempotent(follow).await
    }
}
