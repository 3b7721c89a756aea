//! Links with which users set their password. An account has at most one link. It ends when the password
//! changes, so it works once, and with every other change that ends all sessions of the account. It works
//! only while the account that has created it keeps its rights, and the API token that it has used is valid
//! (invariant I13).

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Error, Result, Secret, Timestamp, boxed};

use crate::accounts::given_password::end_with_password;
use crate::accounts::revocation::change_and_end_sessions;
use crate::accounts::tenure::{Standing, Tenure};
use crate::model::{Account, Domain, PasswordOrigin, RoleParts, ScramKeys};
use crate::records::{LinkCreator, PasswordLinkRecord, decode_parts};
use crate::store::Directory;
use crate::tables::{ACCOUNTS, ADMIN_ROLES, API_TOKEN_HASHES, DOMAINS, PASSWORD_LINKS, RECOVERY_ADDRESSES};

/// The rights on which a link depends. The default is the admin token's, which never end.
#[derive(Default, Clone, Copy)]
pub(crate) struct LinkOrigin {
    creator: Option<LinkCreator>,
    token: Option<[u8; 16]>,
}

/// Hashes the secret of a link together with the state of the account on which the link depends.
pub(super) fn fingerprint(account: &Account, secret: &[u8; 32]) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new_keyed(secret);
    hasher.update(&account.revocations.to_be_bytes());
    hasher.update(account.password_hash.as_ref().map_or("", |hash| hash.expose().as_str()).as_bytes());
    hasher.finalize()
}

#[boxed]
impl Directory {
    /// Replaces the link of an account, and returns the new link's secret. `creator` is `None` for the admin token.
    /// `token` is the id of the creator's API token, if it uses one.
    pub async fn create_password_link(
        &self,
        account: &Account,
        creator: Option<&Account>,
        token: Option<[u8; 16]>,
        lifetime: Duration,
    ) -> Result<Secret<[u8; 32]>> {
        let creator = match creator {
            Some(creator) => Some(LinkCreator {
                account: creator.id.0,
                tenure: Tenure::of(creator).start(),
                term: role_in(&mut self.shared.database.begin(), creator.id).await?.term,
            }),
            None => None,
        };
        self.create_link(PASSWORD_LINKS.key(account.id), account, LinkOrigin { creator, token }, lifetime)
            .await
    }

    /// Stores a link of the account under `key`, and returns its secret.
    pub(crate) async fn create_link(
        &self,
        key: Bytes,
        account: &Account,
        origin: LinkOrigin,
        lifetime: Duration,
    ) -> Result<Secret<[u8; 32]>> {
        let LinkOrigin { creator, token } = origin;
        let secret = Secret::new(rand::random::<[u8; 32]>());
        let write = self.shared.database.run_idempotent(async |tx| {
            let current =
                account_in(tx, account.id).await?.filter(|current| current.address == account.address);
            let current =
                current.ok_or_else(|| Error::NotFound(format!("account {}", account.address).into()))?;
            if !current.may_log_in() {
                return Err(Error::Invalid("a suspended account or a shared mailbox cannot log in".into()));
            }
            let fingerprint = *fingerprint(&current, secret.expose()).as_bytes();
            let record =
                PasswordLinkRecord { fingerprint, due: tx.now().await?.plus(lifetime), creator, token };
            tx.set(key.clone(), record.encode());
            Ok(())
        });
        write.await?;
        Ok(secret)
    }

    /// Returns whether the account has a link that has not expired, and whose creator keeps its rights. Another
    /// change may have ended it.
    pub async fn has_password_link(&self, id: AccountId) -> Result<bool> {
        let mut tx = self.shared.database.begin();
        let Some(link) = PASSWORD_LINKS.at(id).get_snapshot(&mut tx).await? else { return Ok(false) };
        let Some(account) = account_in(&mut tx, id).await? else { return Ok(false) };
        Ok(tx.now().await? < link.due && creator_keeps_rights(&mut tx, &link, &account).await?)
    }

    /// Returns the account of a link. Fails with `NotFound` or `Denied` unless the link is valid.
    pub async fn account_of_password_link(&self, id: AccountId, secret: &[u8; 32]) -> Result<Account> {
        check_link(&mut self.shared.database.begin(), id, secret).await
    }

    /// Sets the password of an account, deletes its link and ends its sessions. Also deletes its recovery address,
    /// which may be that of a former user. Fails with `NotFound` or `Denied` unless the link is valid.
    pub async fn use_password_link(
        &self,
        id: AccountId,
        secret: &[u8; 32],
        hash: Secret<String>,
        scram: Option<ScramKeys>,
    ) -> Result<()> {
        self.change(async |tx| {
            let mut account = check_link(tx, id, secret).await?;
            set_own_password(tx, &mut account, &hash, scram.as_ref()).await?;
            PASSWORD_LINKS.at(id).clear(tx);
            RECOVERY_ADDRESSES.at(id).clear(tx);
            change_and_end_sessions(tx, id, None, |stored| *stored = account).await
        })
        .await
    }
}

/// Sets a password that the user has chosen. The caller writes the account's record.
pub(super) async fn set_own_password(
    tx: &mut Transaction,
    account: &mut Account,
    hash: &Secret<String>,
    scram: Option<&ScramKeys>,
) -> Result<()> {
    let former = std::mem::replace(&mut account.password_origin, PasswordOrigin::User);
    account.password_hash = Some(hash.clone());
    account.password_forms.clear();
    account.scram.extend(scram.cloned());
    account.drop_old_scram_keys();
    end_with_password(tx, former, account).await
}

pub(super) async fn account_in(tx: &mut Transaction, id: AccountId) -> Result<Option<Account>> {
    Ok(ACCOUNTS.at(id).get(tx).await?.map(Account::from))
}

async fn check_link(tx: &mut Transaction, id: AccountId, secret: &[u8; 32]) -> Result<Account> {
    check_link_at(tx, &PASSWORD_LINKS.key(id), "password link", id, secret).await
}

/// Returns the account of the link under `key`. Fails with `NotFound`, which names `what`, unless it is valid, and
/// with `Denied` if it lacks only its creator's rights.
pub(crate) async fn check_link_at(
    tx: &mut Transaction,
    key: &[u8],
    what: &'static str,
    id: AccountId,
    secret: &[u8; 32],
) -> Result<Account> {
    let missing = || Error::NotFound(what.into());
    let link = PasswordLinkRecord::decode(&tx.get(key).await?.ok_or_else(missing)?)?;
    let account = account_in(tx, id).await?.filter(Account::may_log_in).ok_or_else(missing)?;
    // `blake3::Hash` compares in constant time.
    let is_valid = fingerprint(&account, secret) == link.fingerprint && tx.now().await? < link.due;
    if !is_valid {
        return Err(missing());
    }
    match creator_keeps_rights(tx, &link, &account).await? {
        true => Ok(account),
        false => {
            Err(Error::Denied("whoever created this link has lost that right: ask for a new one".into()))
        }
    }
}

async fn role_in(tx: &mut Transaction, id: AccountId) -> Result<RoleParts> {
    decode_parts(tx.get(&ADMIN_ROLES.key(id)).await?.as_deref())
}

/// Returns whether the creator of the account's link may log in, and has lost no right since.
#[boxed]
async fn creator_keeps_rights(
    tx: &mut Transaction,
    link: &PasswordLinkRecord,
    account: &Account,
) -> Result<bool> {
    let Some(creator) = link.creator else { return Ok(true) };
    let Some(holder) = account_in(tx, AccountId(creator.account)).await? else { return Ok(false) };
    if let Some(id) = link.token {
        let token = API_TOKEN_HASHES.at(holder.id, id).get(tx).await?;
        if !token.is_some_and(|token| token.is_valid(Timestamp::now())) {
            return Ok(false);
        }
    }
    let domain = DOMAINS.at(holder.domain).get(tx).await?.map(Domain::from);
    let role = role_in(tx, holder.id).await?;
    // The term does not show a right that was lost while the request for the link was under way.
    Ok(domain.is_some_and(|domain| Tenure::at(creator.tenure).standing(&holder, &domain) == Standing::Valid)
        && role.term == creator.term
        && role.creates_password_links(account.domain))
}
