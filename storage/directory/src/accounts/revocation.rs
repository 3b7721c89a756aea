//! Ends the sessions of an account, and revokes its credentials. Sessions of mail programs end when the
//! account's session epoch changes. Browser sessions are records, and end when they are deleted.

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::tenure;
use crate::change_log;
use crate::model::Account;
use crate::records::{AccountRecord, CacheKey};
use crate::store::Directory;
use crate::tables::{
    ACCOUNTS, ADMIN_ROLES, API_TOKEN_HASHES, APP_PASSWORD_HASHES, BROWSER_SESSIONS, LOGIN_LINKS,
    PASSWORD_LINKS, RECOVERY_ADDRESSES,
};

/// Returns whether a change ends all sessions of the account. These changes can be undone, so a session that
/// only compared the account's state with that at its login would become valid again.
pub(crate) fn ends_sessions(before: &Account, after: &Account) -> bool {
    before.may_log_in() != after.may_log_in()
        || (before.password_hash.is_some() && after.password_hash.is_none())
        || (before.identity.is_some() && before.identity != after.identity)
}

/// Changes the account, and ends all its sessions except the browser session `kept`. Fails with `NotFound` if
/// there is no such account.
pub(crate) async fn change_and_end_sessions(
    tx: &mut Transaction,
    id: AccountId,
    kept: Option<[u8; 16]>,
    change: impl FnOnce(&mut Account),
) -> Result<Vec<CacheKey>> {
    let missing = || Error::NotFound(format!("account {id}").into());
    let mut account = Account::from(ACCOUNTS.at(id).get(tx).await?.ok_or_else(missing)?);
    change(&mut account);
    account.session_epoch += 1;
    account.revocations += 1;
    ACCOUNTS.at(id).set(tx, &AccountRecord::from(&account));
    let kept = kept.map(|session| BROWSER_SESSIONS.key(id, session));
    for (key, _) in tx.range(BROWSER_SESSIONS.of(id).range(), RangeOptions::default()).collect().await? {
        if Some(&key) != kept.as_ref() {
            tx.clear(key);
        }
    }
    change_log::append(tx, vec![CacheKey::Account(id)]).await
}

/// Deletes the app passwords, API tokens, password link and recovery address of an account.
pub(crate) fn clear_credentials(tx: &mut Transaction, account: AccountId) {
    tx.clear_range(APP_PASSWORD_HASHES.of(account).range());
    tx.clear_range(API_TOKEN_HASHES.of(account).range());
    PASSWORD_LINKS.at(account).clear(tx);
    RECOVERY_ADDRESSES.at(account).clear(tx);
}

/// Deletes the temporary password of an account, and ends its webhooks and scheduled messages. The caller writes
/// the account's record.
pub(crate) fn withdraw(account: &mut Account) {
    tenure::end(account);
    account.temporary_password = None;
    account.drop_old_scram_keys();
}

/// Ends what no undelete of an account or of its domain returns: its role, its sessions, and all credentials but
/// its password and second factor. The caller writes the account's record.
pub(crate) fn end_with_deletion(tx: &mut Transaction, account: &mut Account) {
    ADMIN_ROLES.at(account.id).clear(tx);
    LOGIN_LINKS.at(account.id).clear(tx);
    tx.clear_range(BROWSER_SESSIONS.of(account.id).range());
    clear_credentials(tx, account.id);
    account.session_epoch += 1;
    account.revocations += 1;
    withdraw(account);
}

#[boxed]
impl Directory {
    /// Ends all mail client sessions of the account, and all its browser sessions except `kept`. Fails with
    /// `NotFound` if there is no such account.
    pub async fn end_sessions(&self, account: AccountId, kept: Option<[u8; 16]>) -> Result<()> {
        self.change(async |tx| change_and_end_sessions(tx, account, kept, |_| {}).await).await
    }

    /// Like [`Directory::end_sessions`], and in the same transaction deletes the account's app passwords, API
    /// tokens, temporary password, password link and recovery address, and ends its webhooks and scheduled messages.
    pub async fn revoke_credentials(&self, account: AccountId, kept: Option<[u8; 16]>) -> Result<()> {
        self.change(async |tx| {
            clear_credentials(tx, account);
            change_and_end_sessions(tx, account, kept, withdraw).await
        })
        .await
    }
}
