//! Reads, for many addresses at once, which account or group each one leads to. A sync plans with these reads,
//! which bypass the cache so that they do not evict the entries that deliveries need.

use bytes::Bytes;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Result, boxed};

use crate::linked::Linked;
use crate::model::{Account, AddressGroup, DetailsChange};
use crate::records::{AccountRecord, AddressRecord, GroupRecord, NameRecord};
use crate::store::Directory;
use crate::tables::{ACCOUNTS, DOMAIN_NAMES, GROUPS, address_of, former_address};

/// Objects or addresses that one transaction reads.
const READ_BATCH: usize = 200;
/// Length of the longest chain of aliases that is followed. Each rename adds one alias to it.
const CHAIN_ALIASES: usize = 16;

/// What has an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Occupant {
    /// Nothing can have it: its domain does not exist, or is an alias domain.
    NoDomain,
    /// The address is free.
    Free,
    /// An account or group.
    Object(Linked),
    /// An alias.
    Alias {
        /// The account or group that is the only recipient of its mail, if there is one.
        owner: Option<Linked>,
        /// Whether the owner had the address before a rename.
        is_former: bool,
    },
}

/// The properties of an account or group that a source can change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    /// The account or group.
    pub object: Linked,
    /// Its address.
    pub address: Address,
    /// Its name.
    pub name: String,
    /// Whether it is an account that is enabled.
    pub is_enabled: bool,
    /// Whether it is a shared mailbox.
    pub is_shared: bool,
    /// Whether a source has suspended it, and has revoked its credentials.
    pub has_left: bool,
    /// Its entry in the company's address book, with a value for each setting that it has.
    pub details: DetailsChange,
}

#[boxed]
impl Directory {
    /// Returns those of the accounts and groups that exist.
    pub async fn holders(&self, objects: &[Linked]) -> Result<Vec<Holder>> {
        let mut holders = Vec::with_capacity(objects.len());
        for objects in objects.chunks(READ_BATCH) {
            let records: Vec<Bytes> = objects.iter().copied().map(record_key).collect();
            let values = self.shared.database.begin().get_many(&records, true).await?;
            for (object, value) in objects.iter().zip(values) {
                holders.extend(value.map(|value| decode_holder(*object, &value)).transpose()?);
            }
        }
        Ok(holders)
    }

    /// Returns the occupant of each address.
    pub async fn occupants(&self, addresses: &[Address]) -> Result<Vec<Occupant>> {
        let mut occupants = Vec::with_capacity(addresses.len());
        for addresses in addresses.chunks(READ_BATCH) {
            let mut tx = self.shared.database.begin();
            for address in addresses {
                occupants.push(occupant(&mut tx, address).await?);
            }
        }
        Ok(occupants)
    }
}

fn record_key(object: Linked) -> Bytes {
    match object {
        Linked::Account(id) => ACCOUNTS.key(id),
        Linked::Group(domain, id) => GROUPS.key(domain, id),
    }
}

fn decode_holder(object: Linked, value: &[u8]) -> Result<Holder> {
    Ok(match object {
        Linked::Account(_) => {
            let account = Account::from(AccountRecord::decode(value)?);
            let details = DetailsChange::of(&account);
            let Account { address, name, enabled, shared, has_left, .. } = account;
            Holder { object, address, name, is_enabled: enabled, is_shared: shared, has_left, details }
        }
        Linked::Group(..) => {
            let AddressGroup { address, name, hidden, .. } = GroupRecord::decode(value)?.into();
            let details = DetailsChange { hidden: Some(hidden), ..DetailsChange::default() };
            Holder { object, address, name, is_enabled: false, is_shared: false, has_left: false, details }
        }
    })
}

async fn occupant(tx: &mut Transaction, address: &Address) -> Result<Occupant> {
    let name = tx.get(&DOMAIN_NAMES.key(address.domain())).await?;
    let Some(NameRecord::Domain(domain)) = name.map(|value| NameRecord::decode(&value)).transpose()? else {
        return Ok(Occupant::NoDomain);
    };
    let domain = DomainId(domain);
    Ok(match address_record(tx, domain, address).await? {
        None | Some(AddressRecord::Relayed) => Occupant::Free,
        Some(AddressRecord::Account(id)) => Occupant::Object(Linked::Account(AccountId(id))),
        Some(AddressRecord::Group(id)) => Occupant::Object(Linked::Group(domain, id)),
        Some(AddressRecord::Alias(_, targets, _)) => {
            let owner = only_recipient(tx, targets.clone()).await?;
            let is_former = match (owner, targets.first()) {
                (Some(Linked::Account(id)), Some(target)) => {
                    former_address(id, address, target).exists(tx).await?
                }
                _ => false,
            };
            Occupant::Alias { owner, is_former }
        }
    })
}

/// Returns the record of an address of this domain.
pub(crate) async fn address_record(
    tx: &mut Transaction,
    domain: DomainId,
    address: &Address,
) -> Result<Option<AddressRecord>> {
    address_of(domain, address).get(tx).await
}

/// Returns the account or group at the end of a chain of aliases that have one target each.
pub(crate) async fn only_recipient(
    tx: &mut Transaction,
    mut targets: Vec<Address>,
) -> Result<Option<Linked>> {
    for _ in 0..CHAIN_ALIASES {
        let [target] = &targets[..] else { break };
        let Some(name) = tx.get(&DOMAIN_NAMES.key(target.domain())).await? else { break };
        let (NameRecord::Domain(domain) | NameRecord::AliasOf(domain)) = NameRecord::decode(&name)?;
        let domain = DomainId(domain);
        match address_record(tx, domain, target).await? {
            Some(AddressRecord::Account(id)) => return Ok(Some(Linked::Account(AccountId(id)))),
            Some(AddressRecord::Group(id)) => return Ok(Some(Linked::Group(domain, id))),
            Some(AddressRecord::Alias(_, next, _)) => targets = next,
            None | Some(AddressRecord::Relayed) => break,
        }
    }
    Ok(None)
}
