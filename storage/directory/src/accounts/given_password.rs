//! What ends with a password that its user has not chosen (invariant I13). Whoever chose it could log in as the user.
//!
//! | [`PasswordOrigin`] | what ends with the password | what [pauses](super::pause) |
//! | --- | --- | --- |
//! | `User` | sessions, push subscriptions and links, which are bound to its hash | nothing |
//! | `Unknown`, `AfterHelpdesk` | also the recovery address | nothing |
//! | `Administrator` | also the app passwords and API tokens that were made with it | [`PauseScope::Given`] |
//! | `Helpdesk` | also the account's webhooks and scheduled messages | [`PauseScope::Unapproved`] |
//!
//! A second factor stays, because it opens nothing without the password.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::pause::pause;
use super::rehash::password_mark;
use super::tenure;
use crate::model::{Account, PasswordOrigin, PauseScope};
use crate::records::{ApiToken, AppPasswordRecord};
use crate::store::Directory;
use crate::tables::{ACCOUNTS, API_TOKEN_HASHES, APP_PASSWORD_HASHES, BROWSER_SESSIONS, RECOVERY_ADDRESSES};

#[boxed]
impl Directory {
    /// Checks, in the transaction that stores a credential, that the account exists and that the session of
    /// [`Self::in_session`] has not ended. Returns whether the credential ends with the password.
    pub(crate) async fn admit_credential(&self, tx: &mut Transaction, id: AccountId) -> Result<bool> {
        let missing = || Error::NotFound(format!("account {id}").into());
        let account = Account::from(ACCOUNTS.at(id).get(tx).await?.ok_or_else(missing)?);
        let Some(session) = self.session else { return Ok(false) };
        let session = BROWSER_SESSIONS.at(id, session).get(tx).await?;
        let Some(session) = session.filter(|session| session.password_mark == password_mark(&account)) else {
            return Err(Error::Denied("the sessions were ended meanwhile: log in again".into()));
        };
        let is_given =
            matches!(account.password_origin, PasswordOrigin::Administrator | PasswordOrigin::Helpdesk);
        Ok(is_given && account.password_hash.is_some() && session.single_sign_on.is_none())
    }
}

/// Ends what depends on the account's former password, which had this origin. The caller writes the account's
/// record.
#[boxed]
pub(crate) async fn end_with_password(
    tx: &mut Transaction,
    origin: PasswordOrigin,
    account: &mut Account,
) -> Result<()> {
    if origin == PasswordOrigin::User {
        return Ok(());
    }
    let id = account.id;
    RECOVERY_ADDRESSES.at(id).clear(tx);
    for (key, value) in
        tx.range(APP_PASSWORD_HASHES.of(id).range(), RangeOptions::default()).collect().await?
    {
        if AppPasswordRecord::decode(&value)?.ends_with_password {
            tx.clear(key);
        }
    }
    for (key, value) in tx.range(API_TOKEN_HASHES.of(id).range(), RangeOptions::default()).collect().await? {
        if ApiToken::decode(&value)?.ends_with_password {
            tx.clear(key);
        }
    }
    match origin {
        PasswordOrigin::Administrator => pause(tx, account, PauseScope::Given).await,
        PasswordOrigin::Helpdesk => {
            tenure::end(account);
            pause(tx, account, PauseScope::Unapproved).await
        }
        _ => Ok(()),
    }
}

/// Returns whether `old`, an account in a backup, may hold something that has paused since, with a helpdesk's password or
/// after a theft.
/// `restored` is the account that takes its place.
pub fn has_helpdesk_password_ended(old: &Account, restored: &Account) -> bool {
    let is_removed = old.password_hash.is_some() && restored.password_hash.is_none();
    let has_ended = old.password_origin == PasswordOrigin::Helpdesk
        && (is_removed || restored.password_origin != PasswordOrigin::Helpdesk);
    // A purge forgets the password's origin, so this errs towards true.
    let may_be_given = [old, restored].iter().any(|one| one.password_origin == PasswordOrigin::AfterHelpdesk)
        && password_mark(old) != password_mark(restored);
    old.has_shares_to_pause
        || restored.given_password_ended > old.given_password_ended
        || may_be_given
        || has_ended
}
