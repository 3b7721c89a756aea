//! Creates, changes, deletes and lists aliases: addresses that expand to other addresses.

use parking_lot::Mutex;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{Address, DomainId, DomainName, Error, Result, boxed};

use super::alias_index::retarget;
use super::personal_alias::disown;
use crate::accounts::account::{check_targets, claim_address};
use crate::change_log;
use crate::domains::domain::domain_in;
use crate::groups::group::contains;
use crate::model::{Alias, Page};
use crate::records::{AddressRecord, CacheKey};
use crate::revision::Precondition;
use crate::store::{Directory, PageItems, encode_bounded};
use crate::tables::{ADDRESSES, address_of, folded};

#[boxed]
impl Directory {
    /// Creates an alias. Fails with `Exists` if the address is already an account, alias or group.
    pub async fn create_alias(&self, alias: &Alias) -> Result<()> {
        check(alias)?;
        self.change(async |tx| {
            let touched = insert(tx, alias).await??;
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Like [`Self::create_alias`] for each alias, in one transaction. The caller limits their number.
    pub async fn create_aliases(&self, aliases: &[Alias]) -> Result<Vec<Result<()>>> {
        if aliases.is_empty() {
            return Ok(Vec::new());
        }
        let written = Mutex::new(Vec::new());
        self.change(async |tx| {
            let mut outcomes = Vec::with_capacity(aliases.len());
            let mut touched = Vec::new();
            for alias in aliases {
                let inserted = match check(alias) {
                    Ok(()) => insert(tx, alias).await?,
                    Err(error) => Err(error),
                };
                outcomes.push(inserted.map(|keys| touched.extend(keys)));
            }
            *written.lock() = outcomes;
            if touched.is_empty() { Ok(touched) } else { change_log::append(tx, touched).await }
        })
        .await?;
        Ok(written.into_inner())
    }

    /// Changes the targets or the senders of an alias. A personal alias thereby becomes an ordinary alias.
    pub async fn update_alias(
        &self,
        address: &Address,
        update: &(dyn Fn(&mut Alias) + Send + Sync),
    ) -> Result<Alias> {
        self.bypass_former_address(address).await?;
        self.change(async |tx| {
            let (domain, before) = existing(tx, address, &self.precondition).await?;
            let mut alias = before.clone();
            update(&mut alias);
            check(&alias)?;
            disown(tx, domain, address).await?;
            tx.set(address_of(domain, address).key(), encode_bounded(&AddressRecord::from(&alias))?);
            let mut touched = vec![CacheKey::Address(domain, folded(address.local_part()))];
            touched.extend(retarget(tx, domain, address, &before.targets, &alias.targets).await?);
            change_log::append(tx, touched).await
        })
        .await?;
        self.alias(address).await?.ok_or_else(|| Error::NotFound(format!("alias {address}").into()))
    }

    /// Deletes an alias.
    pub async fn delete_alias(&self, address: &Address) -> Result<()> {
        self.bypass_former_address(address).await?;
        self.change(async |tx| {
            let (domain, Alias { targets, .. }) = existing(tx, address, &self.precondition).await?;
            disown(tx, domain, address).await?;
            address_of(domain, address).clear(tx);
            let mut touched = vec![CacheKey::Address(domain, folded(address.local_part()))];
            touched.extend(retarget(tx, domain, address, &targets, &[]).await?);
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Returns the alias for this address, ignoring case. The address may use the domain's own name or an
    /// alias domain.
    pub async fn alias(&self, address: &Address) -> Result<Option<Alias>> {
        let lookup = self.lookup();
        let record = match lookup.domain_id(address.domain()).await? {
            Some(domain) => lookup.address_record(domain, folded(address.local_part())).await?,
            None => None,
        };
        lookup.reject_stale_absence(record.and_then(|record| record.as_ref().clone().into_alias()))
    }

    /// Lists the aliases of a domain, sorted by local part, starting after the case-folded local part
    /// `after`.
    pub async fn aliases(
        &self,
        domain: &DomainName,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<Alias>> {
        let id = domain_in(&mut self.shared.database.begin(), domain).await?;
        let items = PageItems::counted_by(|alias: &Alias| alias.targets.len());
        self.page_with_addresses(ADDRESSES.of(id).after(after), limit, items, async |_, entry, value| {
            let Some(alias) = AddressRecord::decode(value)?.into_alias() else { return Ok(None) };
            Ok(Some((ADDRESSES.parse(entry)?.1, alias)))
        })
        .await
    }
}

/// Returns an existing alias that meets the precondition, with its domain.
async fn existing(
    tx: &mut Transaction,
    address: &Address,
    precondition: &Precondition,
) -> Result<(DomainId, Alias)> {
    let domain = domain_in(tx, address.domain()).await?;
    match tx.get(&address_of(domain, address).key()).await? {
        None => Err(Error::NotFound(format!("alias {address}").into())),
        Some(value) => match AddressRecord::decode(&value)? {
            AddressRecord::Alias(address, targets, send_as) => {
                let alias = Alias { address, targets, send_as };
                precondition.check("the alias", &alias).map(|()| (domain, alias))
            }
            AddressRecord::Account(_) => Err(Error::Invalid(format!("{address} is an account").into())),
            AddressRecord::Group(_) => Err(Error::Invalid(format!("{address} is a group").into())),
            AddressRecord::Relayed => Err(Error::NotFound(format!("alias {address}").into())),
        },
    }
}

/// Stores a new alias, and returns the affected keys. After the inner error, nothing is written.
async fn insert(tx: &mut Transaction, alias: &Alias) -> Result<Result<Vec<CacheKey>>> {
    let claimed = match domain_in(tx, alias.address.domain()).await {
        Ok(domain) => claim_address(tx, domain, &alias.address, &AddressRecord::from(alias))
            .await
            .map(|key| (domain, key)),
        Err(error) => Err(error),
    };
    let (domain, key) = match claimed {
        Err(error @ (Error::NotFound(_) | Error::Exists(_) | Error::Invalid(_) | Error::TooLarge(_))) => {
            return Ok(Err(error));
        }
        claimed => claimed?,
    };
    disown(tx, domain, &alias.address).await?;
    let mut touched = vec![key];
    touched.extend(retarget(tx, domain, &alias.address, &[], &alias.targets).await?);
    Ok(Ok(touched))
}

fn check(alias: &Alias) -> Result<()> {
    if alias.targets.is_empty() {
        return Err(Error::Invalid("an alias needs a target".into()));
    }
    if let Some(other) = alias.send_as.iter().flatten().find(|sender| !contains(&alias.targets, sender)) {
        return Err(Error::Invalid(
            format!("{other} is no target of the alias, so it cannot send as it").into(),
        ));
    }
    check_targets(&alias.address, &alias.targets)
}
