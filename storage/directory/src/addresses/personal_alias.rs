//! Personal aliases: aliases that an account creates for itself, and that may expire. Each is stored as an
//! ordinary alias plus a separate record that names its owner. Resolving the address therefore needs no extra
//! read.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, Timestamp, boxed};

use super::alias_index::retarget;
use crate::accounts::account::claim_address;
use crate::change_log;
use crate::model::domain::PERSONAL_ALIASES;
use crate::model::{Account, Alias};
use crate::records::{AddressRecord, CacheKey, PersonalAliasRecord};
use crate::referrers;
use crate::store::Directory;
use crate::tables::{
    ACCOUNTS, DOMAINS, PERSONAL_ALIAS_OWNERS, PERSONAL_ALIASES_BY_OWNER, PERSONAL_ALIASES_BY_TIME,
    address_of, alias_by_target, folded,
};

/// An alias that belongs to an account and delivers to that account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PersonalAlias {
    /// Its address, in the domain of the account.
    pub address: Address,
    /// When it expires and is deleted, by the wall clock. With `None`, it never expires.
    pub expires: Option<Timestamp>,
}

impl From<PersonalAliasRecord> for PersonalAlias {
    fn from(record: PersonalAliasRecord) -> Self {
        Self { address: record.address, expires: record.expires }
    }
}

impl PersonalAliasRecord {
    async fn read(tx: &mut Transaction, key: &[u8]) -> Result<Option<Self>> {
        tx.get(key).await?.map(|value| Self::decode(&value)).transpose()
    }

    fn key(&self) -> Bytes {
        PERSONAL_ALIAS_OWNERS.key(self.domain, &self.address)
    }

    /// Returns the alias's keys in the owner index and the expiry index. The value stored under each key is
    /// [`Self::key`].
    pub(crate) fn index_keys(&self) -> impl Iterator<Item = Bytes> {
        let by_expiry = self.due.map(|due| PERSONAL_ALIASES_BY_TIME.key(due, self.domain, &self.address));
        by_expiry.into_iter().chain([PERSONAL_ALIASES_BY_OWNER.key(self.owner, &self.address)])
    }

    fn clear(&self, tx: &mut Transaction) {
        self.index_keys().chain([self.key()]).for_each(|key| tx.clear(key));
    }

    /// Returns whether the alias is still as it was created. An earlier release may have
    /// changed or deleted the alias without updating this record.
    async fn is_current(&self, tx: &mut Transaction) -> Result<bool> {
        let stored = address_of(self.domain, &self.address).get(tx).await?;
        Ok(matches!(stored, Some(AddressRecord::Alias(_, targets, _)) if targets == [self.target.clone()]))
    }
}

#[boxed]
impl Directory {
    /// Creates an alias that delivers to an account. The caller must choose an address at which no other
    /// account expects mail. Fails with `Denied` if the domain allows no personal aliases, with `TooLarge` if
    /// the account has reached the domain's limit, and with `Exists` if the address is in use.
    pub async fn create_personal_alias(&self, owner: AccountId, alias: &PersonalAlias) -> Result<()> {
        let missing = || Error::NotFound(format!("account {owner}").into());
        self.change(async |tx| {
            let Account { domain, address: target, .. } =
                ACCOUNTS.at(owner).get(tx).await?.ok_or_else(missing)?.into();
            if alias.address.domain() != target.domain() {
                return Err(Error::Invalid("a personal alias must be in the domain of its account".into()));
            }
            let value = tx.get(&DOMAINS.key(domain)).await?.ok_or_else(missing)?;
            let most = self.shared.decode_domain(&value)?.personal_aliases as usize;
            if most == 0 {
                return Err(Error::Denied(format!("{} allows no personal aliases", target.domain()).into()));
            }
            if owned(tx, owner).await?.len() >= most {
                return Err(Error::TooLarge(
                    format!("the limit of personal aliases is {most}: delete one first").into(),
                ));
            }
            let plain = AddressRecord::from(&Alias::new(alias.address.clone(), vec![target.clone()]));
            let mut touched = vec![claim_address(tx, domain, &alias.address, &plain).await?];
            touched.extend(retarget(tx, domain, &alias.address, &[], std::slice::from_ref(&target)).await?);
            disown(tx, domain, &alias.address).await?;
            let (now, PersonalAlias { address, expires }) = (tx.now().await?, alias.clone());
            let due = expires.map(|expires| now.plus(expires.since(Timestamp::now())));
            let record = PersonalAliasRecord { domain, owner, address, target, expires, due };
            tx.set(record.key(), record.encode());
            record.index_keys().for_each(|key| tx.set(key, record.key()));
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Lists the personal aliases of an account, sorted by local part.
    pub async fn personal_aliases(&self, owner: AccountId) -> Result<Vec<PersonalAlias>> {
        owned(&mut self.shared.database.begin(), owner).await
    }

    /// Returns one entry for each of a domain's `aliases`: its [`PersonalAlias`], or `None` if it is an
    /// ordinary alias.
    pub async fn as_personal(
        &self,
        domain: DomainId,
        aliases: &[Alias],
    ) -> Result<Vec<Option<PersonalAlias>>> {
        let mut found = Vec::with_capacity(aliases.len());
        let mut tx = self.shared.database.begin();
        tx.read_ahead(|| aliases.iter().map(|alias| PERSONAL_ALIAS_OWNERS.key(domain, &alias.address)));
        for alias in aliases {
            let record = PERSONAL_ALIAS_OWNERS.at(domain, &alias.address).get(&mut tx).await?;
            found.push(record.filter(|record| alias.targets == [record.target.clone()]).map(Into::into));
        }
        Ok(found)
    }

    /// Deletes a personal alias of an account. Fails with `NotFound` for any other alias.
    pub async fn delete_personal_alias(&self, owner: &Account, address: &Address) -> Result<()> {
        // The alias stays in its domain when its owner moves to another one.
        let domain = self.domain(address.domain()).await?.filter(|domain| domain.name == *address.domain());
        let key = domain.map(|domain| PERSONAL_ALIAS_OWNERS.key(domain.id, address));
        self.change(async |tx| {
            let index = PERSONAL_ALIASES_BY_OWNER.key(owner.id, address);
            let touched = match tx.get(&index).await? == key {
                true => delete_indexed(tx, index).await?,
                false => None,
            };
            let touched =
                touched.ok_or_else(|| Error::NotFound(format!("personal alias {address}").into()))?;
            change_log::append(tx, vec![touched, CacheKey::Account(owner.id)]).await
        })
        .await
    }

    /// Frees an address that is a personal alias of a deleted account, without waiting for the cleanup.
    pub async fn release_alias_of_deleted(&self, domain: DomainId, address: &Address) -> Result<()> {
        let mut tx = self.shared.database.begin();
        if let Some(alias) = PERSONAL_ALIAS_OWNERS.at(domain, address).get(&mut tx).await?
            && !ACCOUNTS.at(alias.owner).exists(&mut tx).await?
        {
            self.delete_all_indexed(PERSONAL_ALIASES_BY_OWNER.of(alias.owner).range()).await?;
        }
        Ok(())
    }

    /// Deletes the personal aliases that have expired at `now`, by the store clock. Returns the count.
    pub async fn delete_expired_aliases(&self, now: Timestamp) -> Result<usize> {
        self.delete_all_indexed(PERSONAL_ALIASES_BY_TIME.prefix().through(now)).await
    }

    /// Deletes the aliases that are listed in a range of index keys, and returns the count.
    pub(crate) async fn delete_all_indexed(&self, index: KeyRange) -> Result<usize> {
        let mut deleted = 0;
        loop {
            let limit = Some(PERSONAL_ALIASES as usize);
            let options = RangeOptions { limit, ..RangeOptions::SNAPSHOT };
            let entries = self.shared.database.begin().range(index.clone(), options).collect().await?;
            if entries.is_empty() {
                return Ok(deleted);
            }
            self.change(async |tx| {
                let mut touched = Vec::new();
                for (key, _) in &entries {
                    touched.extend(delete_indexed(tx, key.clone()).await?);
                }
                change_log::append(tx, touched).await
            })
            .await?;
            deleted += entries.len();
        }
    }
}

async fn owned(tx: &mut Transaction, owner: AccountId) -> Result<Vec<PersonalAlias>> {
    let mut found = Vec::new();
    for (_, key) in
        tx.range(PERSONAL_ALIASES_BY_OWNER.of(owner).range(), RangeOptions::default()).collect().await?
    {
        if let Some(record) = PersonalAliasRecord::read(tx, &key).await?
            && record.is_current(tx).await?
        {
            found.push(record.into());
        }
    }
    Ok(found)
}

/// Deletes the alias that an index key refers to. Returns the affected cache key if there was such an alias.
async fn delete_indexed(tx: &mut Transaction, index: Bytes) -> Result<Option<CacheKey>> {
    let Some(key) = tx.get(&index).await? else { return Ok(None) };
    tx.clear(index);
    let Some(record) = PersonalAliasRecord::read(tx, &key).await? else { return Ok(None) };
    record.clear(tx);
    if !record.is_current(tx).await? {
        return Ok(None);
    }
    address_of(record.domain, &record.address).clear(tx);
    alias_by_target(&record.target, record.domain, &record.address).clear(tx);
    let alias = address_of(record.domain, &record.address).key();
    referrers::reindex(tx, &alias, std::slice::from_ref(&record.target), &[]);
    Ok(Some(CacheKey::Address(record.domain, folded(record.address.local_part()))))
}

/// Removes the [`PersonalAliasRecord`] of an address, if there is one, with its index entries. Call this when
/// the alias is changed or deleted, or when its address is reassigned.
pub(crate) async fn disown(tx: &mut Transaction, domain: DomainId, address: &Address) -> Result<()> {
    if let Some(record) = PERSONAL_ALIAS_OWNERS.at(domain, address).get(tx).await? {
        record.clear(tx);
    }
    Ok(())
}

/// Keeps an alias personal, if it is, when its targets `old` are replaced by another address of its owner.
pub(crate) async fn follow_target(
    tx: &mut Transaction,
    domain: DomainId,
    address: &Address,
    old: &[Address],
    new: &[Address],
) -> Result<()> {
    if let Some(mut record) = PERSONAL_ALIAS_OWNERS.at(domain, address).get(tx).await?
        && let ([old], [new]) = (old, new)
        && record.target == *old
    {
        record.target = new.clone();
        tx.set(record.key(), record.encode());
    }
    Ok(())
}
