//! Identities: the names, reply addresses and signatures with which an account writes. The directory decides
//! from which addresses it may send.

use bytes::Bytes;
use sterna_storage_directory::{Act, Requester};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use crate::account_objects::{IDENTITIES, IDENTITY_REVISIONS, IdentityId, StoredIdentity, account_changed};
use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::read_account;

/// Maximum stored identities of an account.
///
/// Past the limit: `overQuota` for a further created or changed JMAP identity.
pub const STORED_IDENTITIES: usize = 100;
/// Maximum size of a stored identity, with its signatures, in octets.
///
/// Past the limit: `tooLarge`.
pub const IDENTITY_OCTETS: usize = 90_000;

#[boxed]
impl MailStore {
    /// Returns the stored identities of an account, sorted by id.
    pub async fn identities(&self, account: AccountId) -> Result<Vec<(IdentityId, StoredIdentity)>> {
        let mut tx = self.inner.db.begin();
        let pairs = tx.range(IDENTITIES.of(account).range(), RangeOptions::SNAPSHOT).collect().await?;
        Ok(IDENTITIES.entries(&pairs)?.into_iter().map(|((_, id), identity)| (id, identity)).collect())
    }

    /// Returns a stored identity, if there is one with this id.
    pub async fn identity(&self, account: AccountId, id: IdentityId) -> Result<Option<StoredIdentity>> {
        IDENTITIES.at(account, id).get_snapshot(&mut self.inner.db.begin()).await
    }

    /// Returns a value that changes with the stored identities of the account; `None` if it never had any.
    pub async fn identities_revision(&self, account: AccountId) -> Result<Option<Bytes>> {
        self.inner.db.begin().get_snapshot(&IDENTITY_REVISIONS.key(account)).await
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
        let write = async |tx: &mut Transaction| -> Result<Vec<String>> {
            read_account(tx, account).await?;
            let key = IDENTITIES.key(account, id);
            let before = tx.get(&key).await?;
            let old = before.as_deref().map(StoredIdentity::decode).transpose()?;
            let mut after = change(old.clone())?;
            let mut addresses = Vec::new();
            if let Some(new) = after.as_mut().filter(|new| new.reply_to.is_some() || new.bcc.is_some()) {
                self.check_requester(tx, account).await?;
                if old.is_none_or(|old| old.reply_to != new.reply_to || old.bcc != new.bcc) {
                    new.maker = Requester::maker();
                    addresses
                        .extend(new.reply_to.iter().chain(&new.bcc).flatten().map(|to| to.email.clone()));
                    new.unconfirmed[0].take_if(|_| new.reply_to.is_some());
                    new.unconfirmed[1].take_if(|_| new.bcc.is_some());
                }
            }
            match after.map(|identity| identity.encode()) {
                after if after == before => return Ok(addresses),
                Some(value) if value.len() > IDENTITY_OCTETS => {
                    return Err(Error::TooLarge(
                        format!("an identity has at most {IDENTITY_OCTETS} octets").into(),
                    ));
                }
                Some(value) => {
                    if before.is_none() {
                        check_count(tx, account).await?;
                    }
                    tx.set(key, value);
                }
                None => tx.clear(key),
            }
            IDENTITY_REVISIONS.at(account).add(tx, 1);
            account_changed(tx, account);
            Ok(addresses)
        };
        let addresses: Vec<String> = self.inner.db.run_idempotent(write).await?;
        let details = || addresses.iter().map(|address| ("to", None, address.clone())).collect::<Vec<_>>();
        Act::ChangeIdentity.note(account, addresses.len(), &details);
        Ok(())
    }
}

async fn check_count(tx: &mut Transaction, account: AccountId) -> Result<()> {
    let mut reader = tx.range(IDENTITIES.of(account).range(), RangeOptions::default());
    let mut count = 0;
    while reader.next().await?.is_some() {
        count += 1;
    }
    match count < STORED_IDENTITIES {
        true => Ok(()),
        false => Err(Error::OverQuota(format!("at most {STORED_IDENTITIES} identities").into())),
    }
}
