//! Identities: the names, reply addresses and signatures with which an account writes. The directory decides
//! from which addresses it may send.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::read_account;
use crate::object_keys::{self, Kind, account_changed};

/// Maximum stored identities of an account.
pub const STORED_IDENTITIES: usize = 100;
/// Maximum size of a stored identity, with its signatures, in octets.
pub const IDENTITY_OCTETS: usize = 90_000;

/// Identifies an identity within its account.
pub type IdentityId = [u8; 8];

/// An address with its display name. This struct is stored inside a record, so its fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedAddress {
    /// The display name.
    pub name: Option<String>,
    /// The address, as the user has written it.
    pub email: String,
}

/// What a user has set for an identity. This record is stored, so new fields must be added at the end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredIdentity {
    /// The address of an identity that the user has created. `None` if the record only has the settings for an
    /// address that the directory lists.
    pub email: Option<String>,
    /// The display name; `None` for the name in the directory.
    pub name: Option<String>,
    /// The addresses for Reply-To.
    pub reply_to: Option<Vec<NamedAddress>>,
    /// The addresses that get a blind copy.
    pub bcc: Option<Vec<NamedAddress>>,
    /// The signature for plain text.
    pub text_signature: String,
    /// The signature for HTML.
    pub html_signature: String,
}

impl Record for StoredIdentity {
    const VERSION: u8 = 1;
}

fn key(account: AccountId, id: IdentityId) -> Bytes {
    object_keys::key(account, Kind::Identity).fixed(&id).finish()
}

pub(in crate::mailstore) fn revision_key(account: AccountId) -> Bytes {
    object_keys::key(account, Kind::IdentityRevision).finish()
}

#[boxed]
impl MailStore {
    /// Returns the stored identities of an account, sorted by id.
    pub async fn identities(&self, account: AccountId) -> Result<Vec<(IdentityId, StoredIdentity)>> {
        let mut tx = self.inner.db.begin();
        let pairs =
            tx.range(object_keys::all(account, Kind::Identity), RangeOptions::SNAPSHOT).collect().await?;
        pairs
            .iter()
            .map(|(key, value)| Ok((object_keys::id_of(key)?, StoredIdentity::decode(value)?)))
            .collect()
    }

    /// Returns a stored identity, if there is one with this id.
    pub async fn identity(&self, account: AccountId, id: IdentityId) -> Result<Option<StoredIdentity>> {
        let value = self.inner.db.begin().get_snapshot(&key(account, id)).await?;
        value.map(|value| StoredIdentity::decode(&value)).transpose()
    }

    /// Returns a value that changes with the stored identities of the account; `None` if it never had any.
    pub async fn identities_revision(&self, account: AccountId) -> Result<Option<Bytes>> {
        self.inner.db.begin().get_snapshot(&revision_key(account)).await
    }

    /// Replaces an identity by the result of `change`, where `None` means that nothing is stored. `change` may be
    /// called again with its own result. Fails with `TooLarge` if the identity is too large, and with `OverQuota`
    /// if the account has too many.
    pub async fn change_identity(
        &self,
        account: AccountId,
        id: IdentityId,
        change: impl Fn(Option<StoredIdentity>) -> Result<Option<StoredIdentity>> + Send + Sync,
    ) -> Result<()> {
        let write = async |tx: &mut Transaction| {
            read_account(tx, account).await?;
            let before = tx.get(&key(account, id)).await?;
            let after = change(before.as_deref().map(StoredIdentity::decode).transpose()?)?;
            match after.map(|identity| identity.encode()) {
                after if after == before => return Ok(()),
                Some(value) if value.len() > IDENTITY_OCTETS => {
                    return Err(Error::TooLarge(
                        format!("an identity has at most {IDENTITY_OCTETS} octets").into(),
                    ));
                }
                Some(value) => {
                    if before.is_none() {
                        check_count(tx, account).await?;
                    }
                    tx.set(key(account, id), value);
                }
                None => tx.clear(key(account, id)),
            }
            tx.add(revision_key(account), 1);
            account_changed(tx, account);
            Ok(())
        };
        self.inner.db.run_idempotent(write).await
    }
}

async fn check_count(tx: &mut Transaction, account: AccountId) -> Result<()> {
    let mut reader = tx.range(object_keys::all(account, Kind::Identity), RangeOptions::default());
    let mut count = 0;
    while reader.next().await?.is_some() {
        count += 1;
    }
    match count < STORED_IDENTITIES {
        true => Ok(()),
        false => Err(Error::OverQuota(format!("at most {STORED_IDENTITIES} identities").into())),
    }
}
