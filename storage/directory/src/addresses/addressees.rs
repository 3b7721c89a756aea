//! Finds the account for which mail to an address of a relay domain is meant, and whether the address still leads there.
//! While the database is unavailable, the answers come from the local replica.

use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, Result, boxed};

use super::resolve::{DETAIL_SEPARATOR, ExpansionNode, ExpansionStep};
use crate::lookup::Lookup;
use crate::model::Domain;
use crate::records::{AddressRecord, LeftAddress};
use crate::store::Directory;
use crate::tables::{LEFT_ADDRESSES, folded};

/// What an address of a local domain leads to.
enum AddressTarget {
    Account(AccountId),
    /// The old server's mailbox at an address that accounts have left.
    OldMailbox(LeftAddress),
    Other,
}

#[boxed]
impl Directory {
    /// Returns the account that has an address of a relay domain, or the deleted one that had it last, as long as its
    /// mail is relayed and the address is not released. The address may have a `+detail`.
    pub async fn addressee(&self, address: &Address) -> Result<Option<AccountId>> {
        let lookup = self.lookup();
        let domain = lookup.domain(address.domain()).await?.filter(|domain| domain.relay.is_some());
        let Some(domain) = domain else { return Ok(None) };
        Ok(match lookup.target(&domain, address).await? {
            AddressTarget::Account(account) => Some(account),
            AddressTarget::OldMailbox(LeftAddress { owner: Some(_), holders, .. })
                if let Some(&(last, _)) = holders.last() =>
            {
                lookup.account(last).await?.is_none().then_some(last)
            }
            _ => None,
        })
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
            AddressTarget::Other => true,
        })
    }
}

impl Lookup<'_> {
    async fn target(&self, domain: &Domain, address: &Address) -> Result<AddressTarget> {
        let local_part = folded(address.local_part());
        let mut record = self.address_record(domain.id, local_part.clone()).await?;
        let base = local_part.split_once(DETAIL_SEPARATOR).map(|(base, _)| base).filter(|_| record.is_none());
        if let Some(base) = base {
            record = self.address_record(domain.id, base.to_owned()).await?;
        }
        match record.as_deref() {
            Some(AddressRecord::Account(id)) => return Ok(AddressTarget::Account(AccountId(*id))),
            Some(AddressRecord::Relayed) | None if domain.relay.is_some() => {}
            _ => return Ok(AddressTarget::Other),
        }
        let source = self.directory.uncached_source();
        for name in std::iter::once(local_part.as_str()).chain(base) {
            let Some(value) = source.value(&LEFT_ADDRESSES.key(domain.id, name)).await? else { continue };
            // A catch-all, a role or the owners of a group may get the mail. The queue relays that for unknown addresses.
            let step = self.step(&ExpansionNode::Here(domain.id, local_part.clone())).await?;
            return Ok(match step {
                ExpansionStep::Relayed(_) | ExpansionStep::Nothing => {
                    AddressTarget::OldMailbox(LeftAddress::decode(&value)?)
                }
                _ => AddressTarget::Other,
            });
        }
        Ok(AddressTarget::Other)
    }
}
