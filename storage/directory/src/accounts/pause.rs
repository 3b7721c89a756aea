//! Pauses what somebody else may have set up in an account, until its owner confirms each part (invariant I13).
//!
//! What is paused is kept, but outside the places that delivery and the checks of rights read: a script is no longer
//! the active one, an address is no longer in `forward`, and an entry is no longer in its list. So saving it again, by
//! any protocol, confirms it, and a restore or a merge treats it as taken away. The mail store follows in
//! `MailStore::settle_account`.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::revocation;
use crate::model::{Account, PauseScope};
use crate::records::{AccountRecord, ScriptRecord};
use crate::store::Directory;
use crate::tables::{
    ACCOUNTS, ACTIVE_ACCOUNT_SCRIPTS, UNSETTLED_ACCOUNTS, UNTOLD_ACCOUNTS, script_name, scripts_of,
};

#[boxed]
impl Directory {
    /// Like [`Self::revoke_credentials`], and pauses in the same transaction.
    pub async fn secure_account(
        &self,
        id: AccountId,
        kept: Option<[u8; 16]>,
        scope: PauseScope,
    ) -> Result<()> {
        self.change(async |tx| {
            let missing = || Error::NotFound(format!("account {id}").into());
            let mut account = Account::from(ACCOUNTS.at(id).get(tx).await?.ok_or_else(missing)?);
            revoke_and_pause(tx, &mut account, scope).await?;
            ACCOUNTS.at(id).set(tx, &AccountRecord::from(&account));
            revocation::change_and_end_sessions(tx, id, kept, |_| {}).await
        })
        .await
    }

    /// Returns the scope of the pause that the mail store has yet to apply. Does not use the cache.
    pub async fn pending_pause(&self, id: AccountId) -> Result<Option<PauseScope>> {
        let record = ACCOUNTS.at(id).get_snapshot(&mut self.shared.database.begin()).await?;
        Ok(record.and_then(|record| pending(&record.into())))
    }

    /// Records that the mail store has applied a pause. Does nothing if a wider one has followed, or the account is
    /// deleted.
    pub async fn finish_pause(&self, id: AccountId, scope: PauseScope) -> Result<()> {
        let finish = |account: &mut Account| -> Result<()> {
            account.has_shares_to_pause = pending(account) > Some(scope);
            Ok(())
        };
        match self.update_account(id, finish).await {
            Ok(_) | Err(Error::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// A record of an earlier release has no scope.
fn pending(account: &Account) -> Option<PauseScope> {
    account.has_shares_to_pause.then(|| account.review.scope.unwrap_or(PauseScope::Unapproved))
}

/// Ends all credentials and the tenure, and pauses. The caller writes the account's record.
pub(crate) async fn revoke_and_pause(
    tx: &mut Transaction,
    account: &mut Account,
    scope: PauseScope,
) -> Result<()> {
    revocation::clear_credentials(tx, account.id);
    revocation::withdraw(account);
    account.given_password_ended = account.withdrawn;
    pause(tx, account, scope).await
}

/// The caller writes the account's record.
#[boxed]
pub(crate) async fn pause(tx: &mut Transaction, account: &mut Account, scope: PauseScope) -> Result<()> {
    let id = account.id;
    if scope == PauseScope::All {
        account.review.forward.append(&mut account.forward);
        account.review.stolen = account.withdrawn;
    }
    let active = ACTIVE_ACCOUNT_SCRIPTS.at(id).get(tx).await?.map(|record| record.name);
    for (key, value) in tx.range(scripts_of(id.into()).range(), RangeOptions::default()).collect().await? {
        let record = ScriptRecord::decode(&value)?;
        if scope.reaches(record.maker) {
            let is_active = active == Some(script_name(id.into(), &key)?);
            if is_active {
                ACTIVE_ACCOUNT_SCRIPTS.at(id).clear(tx);
            }
            let was_active = is_active || record.was_active;
            tx.set(key, ScriptRecord { is_paused: true, was_active, ..record }.encode());
        }
    }
    account.review.scope = pending(account).max(Some(scope));
    account.has_shares_to_pause = true;
    account.review.untold_pauses += 1;
    UNSETTLED_ACCOUNTS.at(id).mark(tx);
    UNTOLD_ACCOUNTS.at(id).mark(tx);
    Ok(())
}
