//! Finds the account for which mail to a local address is meant, and whether the address still leads there.
//! While the database is unavailable, the answers come from the local replica.

use std::sync::Arc;

use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Result, boxed};

use super::resolve::{DETAIL_SEPARATOR, ExpansionNode, ExpansionStep};
use crate::caching::cache::CachedValue;
use crate::caching::source::ReadSource;
use crate::lookup::Lookup;
use crate::model::{Addressee, Domain};
use crate::records::{AddressRecord, CacheKey, LeftAddress};
use crate::store::Directory;
use crate::tables::{LEFT_ADDRESSES, folded};

/// What an address of a local domain leads to.
enum AddressTarget {
    Account(AccountId),
    Group,
    /// The old server's mailbox at an address that accounts have left.
    OldMailbox(Arc<LeftAddress>),
    Other,
}

#[boxed]
impl Directory {
    /// Returns the addressee of new mail to an address, which may have a `+detail`. Returns `None` unless an account or a
    /// group has the address, or an account has left it while the domain relayed.
    pub async fn addressee(&self, address: &Address) -> Result<Option<Addressee>> {
        self.lookup().addressee(address).await
    }

    /// Returns whether an address of a local domain no longer leads to the account, or, if that is deleted, to its
    /// mailbox on the old server.
    pub async fn is_reassigned(&self, address: &Address, account: AccountId) -> Result<bool> {
        let lookup = self.lookup();
        let Some(domain) = lookup.domain(address.domain()).await? else { return Ok(false) };
        Ok(match lookup.target(&domain, address).await? {
            AddressTarget::Account(holder) => holder != account,
            AddressTarget::OldMailbox(left) => {
                left.owner != Some(account) || lookup.account(account).await?.is_some()
            }
            AddressTarget::Group | AddressTarget::Other => true,
        })
    }

    /// Returns which accounts have left an address of a relay domain. It may have a `+detail`.
    pub async fn left_address(
        &self,
        domain: DomainId,
        address: &Address,
    ) -> Result<Option<Arc<LeftAddress>>> {
        self.lookup().left(domain, address).await
    }
}

impl Lookup<'_> {
    pub(super) async fn addressee(&self, address: &Address) -> Result<Option<Addressee>> {
        let Some(domain) = self.domain(address.domain()).await? else { return Ok(None) };
        let (left, is_owned) = match self.target(&domain, address).await? {
            AddressTarget::Account(account) => return Ok(Some(Addressee::Account(account))),
            AddressTarget::Group => return Ok(Some(Addressee::Group)),
            AddressTarget::OldMailbox(left) => (Some(left.clone()), left.owner.is_some()),
            AddressTarget::Other => (self.left(domain.id, address).await?, false),
        };
        let Some((last, time)) = left.and_then(|left| left.holders.last().copied()) else { return Ok(None) };
        let is_meant = is_owned && self.account(last).await?.is_none();
        Ok(Some(if is_meant { Addressee::Account(last) } else { Addressee::After(time) }))
    }

    async fn target(&self, domain: &Domain, address: &Address) -> Result<AddressTarget> {
        let local_part = folded(address.local_part());
        let mut record = self.address_record(domain.id, local_part.clone()).await?;
        if let (None, Some((base, _))) = (&record, local_part.split_once(DETAIL_SEPARATOR)) {
            record = self.address_record(domain.id, base.to_owned()).await?;
        }
        match record.as_deref() {
            Some(AddressRecord::Account(id)) => return Ok(AddressTarget::Account(AccountId(*id))),
            Some(AddressRecord::Group(_)) => return Ok(AddressTarget::Group),
            Some(AddressRecord::Relayed) | None if domain.relay.is_some() => {}
            _ => return Ok(AddressTarget::Other),
        }
        let Some(left) = self.left(domain.id, address).await? else { return Ok(AddressTarget::Other) };
        // A catch-all, a role or the owners of a group may get the mail. The queue relays that for unknown addresses.
        Ok(match self.step(&ExpansionNode::Here(domain.id, local_part)).await? {
            ExpansionStep::Relayed(_) | ExpansionStep::Nothing => AddressTarget::OldMailbox(left),
            _ => AddressTarget::Other,
        })
    }

    async fn left(&self, domain: DomainId, address: &Address) -> Result<Option<Arc<LeftAddress>>> {
        let local_part = folded(address.local_part());
        let exact = self.left_exactly(domain, &local_part).await?;
        if let (None, Some((base, _))) = (&exact, local_part.split_once(DETAIL_SEPARATOR))
            && self.address_record(domain, local_part.clone()).await?.is_none()
        {
            return self.left_exactly(domain, base).await;
        }
        Ok(exact)
    }

    async fn left_exactly(&self, domain: DomainId, local_part: &str) -> Result<Option<Arc<LeftAddress>>> {
        let read =
            async |source: ReadSource| match source.value(&LEFT_ADDRESSES.key(domain, local_part)).await? {
                Some(value) => Ok(CachedValue::LeftAddress(Arc::new(LeftAddress::decode(&value)?))),
                None => Ok(CachedValue::Nothing),
            };
        match self.find(CacheKey::LeftAddress(domain, local_part.to_owned()), read).await? {
            CachedValue::LeftAddress(left) => Ok(Some(left)),
            _ => Ok(None),
        }
    }
}
