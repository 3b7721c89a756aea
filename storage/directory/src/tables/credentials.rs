//! The tables of what opens an account, and of its role. The password is in the account's record.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::existence;
use sterna_storage_kv::table::{Fates, Sealed, Text, presets};
use sterna_storage_kv::{fates, tables};
use sterna_storage_types::{AccountId, Result, boxed};

use super::accounts::ACCOUNTS;
use super::facts;
use crate::records::{
    AdminRoleRecord, ApiToken, AppPasswordRecord, ExternalDomainRecord, PasswordLinkRecord, RecoveryRecord,
    SecondFactorRecord, WebSessionRecord,
};

/// What the deletion of an account takes away for good (invariant I13).
const REVOKED: Fates = fates! {
    backup: Copied, migration: Copied, restore: Reported("the deletion has revoked it"), merge: Applied(existence),
    deletion: Cleared, undelete: Cleared("the deletion revokes it"), rename: Kept, export: Dropped("it is a secret"),
    rotation: Plain,
};

tables! {
    /// What an account may administer.
    pub(crate) ADMIN_ROLES: AdminRoleRecord {
        key: [b"dr", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::role), export: Directory,
        ..REVOKED
    }
    /// A browser session.
    pub(crate) BROWSER_SESSIONS: WebSessionRecord {
        key: [b"dw", account: AccountId, hash: [u8; 16]],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::session), rename: Dropped("a rename ends all sessions"),
        ..REVOKED
    }
    /// An app password.
    pub(crate) APP_PASSWORD_HASHES: AppPasswordRecord {
        key: [b"dp", account: AccountId, hash: [u8; 16]],
        database: Config, stripe: Subspace, owner: Account,
        rename: By("drop_scram_keys"), rotation: Resealed(reseal_app_password),
        ..REVOKED
    }
    /// A token for the admin API.
    pub(crate) API_TOKEN_HASHES: ApiToken {
        key: [b"dT", account: AccountId, hash: [u8; 16]],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::api_token),
        ..REVOKED
    }
    /// The link that sets an account's password. It no longer works once the account's sessions were ended.
    pub(crate) PASSWORD_LINKS: PasswordLinkRecord {
        key: [b"dP", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::secret_link),
        ..REVOKED
    }
    /// The link that logs an account in, likewise.
    pub(crate) LOGIN_LINKS: PasswordLinkRecord {
        key: [b"dq", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::secret_link),
        ..REVOKED
    }
    /// The address that gets a link if the account's password is forgotten.
    pub(crate) RECOVERY_ADDRESSES: RecoveryRecord {
        key: [b"dO", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::recovery_address),
        ..REVOKED
    }
    /// The second factor of an account. It restricts the password, so it returns with it.
    pub(crate) SECOND_FACTORS: SecondFactorRecord {
        key: [b"do", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        backup: Copied, migration: Copied, restore: By("Directory::recreate_account"),
        merge: Applied(facts::second_factor), deletion: Cleared, undelete: Kept, rename: Kept,
        export: Dropped("it is a secret"), rotation: Resealed(reseal_second_factor),
    }
    /// The domains whose passwords LDAP or SQL checks, or has checked. They are named as in the settings, and need not exist.
    pub(crate) EXTERNAL_DOMAINS: ExternalDomainRecord {
        key: [b"d2", name: Text],
        database: Config, stripe: Subspace, owner: Installation,
        merge: Dropped("the nodes of each region record their own settings"),
        ..presets::INTERNAL
    }
}

#[boxed]
async fn reseal_app_password(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    let mut record = AppPasswordRecord::decode(sealed.value)?;
    let Some(scram) = record.scram_keys() else { return Ok(None) };
    let (account, _) = APP_PASSWORD_HASHES.parse(sealed.key)?;
    let Some(owner) = ACCOUNTS.at(account).get(sealed.tx).await? else { return Ok(None) };
    Ok(scram.reseal(sealed.cluster_key, &owner.address).then(|| record.encode()))
}

#[boxed]
async fn reseal_second_factor(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    let mut record = SecondFactorRecord::decode(sealed.value)?;
    Ok(record.reseal(sealed.cluster_key, SECOND_FACTORS.parse(sealed.key)?).then(|| record.encode()))
}
