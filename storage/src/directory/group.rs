//! A group is an address with members. Its rules define which senders may send mail to the group, and which
//! accounts may send from the group's address. A mailing list is a group with its own envelope sender.

use serde::{Deserialize, Serialize};

use super::account::{check_display_name, claim_address};
use super::change_log::{self, CacheKey};
use super::domain::domain_in;
use super::keys;
use super::lookup::Lookup;
use super::model::Page;
use super::records::AddressRecord;
use super::revision::{self, Revised};
use super::store::{Directory, encode_bounded};
use crate::kv::record::Record;
use crate::kv::{DataFormat, Transaction};
use crate::types::{Address, DomainId, DomainName, Timestamp};
use crate::{Error, Result, limits};

/// An address with members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressGroup {
    /// Id of the group. Ids are never reused.
    pub id: u64,
    /// The domain of its address.
    pub domain: DomainId,
    /// Its address.
    pub address: Address,
    /// Its name; may be empty.
    pub name: String,
    /// Whether it is a mailing list.
    pub is_list: bool,
    /// Its owners; at least one. They may change the group, and they receive the delivery reports for mail
    /// that did not reach a member.
    pub owners: Vec<Address>,
    /// Which senders may write to the group. Its owners always may.
    pub senders: GroupSenders,
    /// Individual addresses that may write to the group in addition to `senders`.
    pub named_senders: Vec<Address>,
    /// Accounts that may use the group's address as their sender address.
    pub send_as: SendAs,
    /// When it was created.
    pub created: Timestamp,
    /// Number of members, including suspended ones.
    pub members: u32,
}

/// Which senders may write to a group. This enum is stored, so only append variants, and introduce a new data
/// format for each addition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GroupSenders {
    /// Every address.
    #[default]
    Anyone,
    /// Addresses in the group's domain.
    Domain,
    /// The group's members.
    Members,
    /// Only the group's owners and its `named_senders`.
    Named,
}

/// Accounts that may use a group's address as sender. This enum is stored, so only append variants, and
/// introduce a new data format for each addition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SendAs {
    /// No account.
    #[default]
    None,
    /// The group's owners.
    Owners,
    /// The group's owners and members.
    Members,
}

/// A group to create.
#[derive(Debug, Clone)]
pub struct NewGroup {
    /// Its address.
    pub address: Address,
    /// Whether it is a mailing list.
    pub is_list: bool,
    /// Its owners, at least one.
    pub owners: Vec<Address>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct GroupRecord {
    id: u64,
    domain: u64,
    address: Address,
    name: String,
    is_list: bool,
    owners: Vec<Address>,
    senders: GroupSenders,
    named_senders: Vec<Address>,
    send_as: SendAs,
    created: Timestamp,
    members: u32,
}

impl Record for GroupRecord {
    const VERSION: u8 = 1;
}

impl From<&AddressGroup> for GroupRecord {
    fn from(group: &AddressGroup) -> Self {
        Self {
            id: group.id,
            domain: group.domain.0,
            address: group.address.clone(),
            name: group.name.clone(),
            is_list: group.is_list,
            owners: group.owners.clone(),
            senders: group.senders,
            named_senders: group.named_senders.clone(),
            send_as: group.send_as,
            created: group.created,
            members: group.members,
        }
    }
}

impl Revised for AddressGroup {
    fn revision(&self) -> String {
        revision::of_record(&GroupRecord::from(self))
    }
}

impl From<GroupRecord> for AddressGroup {
    fn from(record: GroupRecord) -> Self {
        Self {
            id: record.id,
            domain: DomainId(record.domain),
            address: record.address,
            name: record.name,
            is_list: record.is_list,
            owners: record.owners,
            senders: record.senders,
            named_senders: record.named_senders,
            send_as: record.send_as,
            created: record.created,
            members: record.members,
        }
    }
}

impl AddressGroup {
    /// Suffix of the local part that addresses a group's owners: `dev-owner@` for `dev@` (RFC 2142 §6).
    pub const OWNERS: &str = "-owner";

    /// Returns the address that reaches the group's owners, or `None` if that address would be too long.
    pub fn owners_address(&self) -> Option<Address> {
        let local_part = format!("{}{}", self.address.local_part(), Self::OWNERS);
        Address::new(&local_part, self.address.domain().clone()).ok()
    }

    /// Returns whether the address is one of the group's owners.
    pub fn is_owner(&self, address: &Address) -> bool {
        contains(&self.owners, address)
    }

    /// Returns whether the address is in `named_senders`.
    pub fn is_named_sender(&self, address: &Address) -> bool {
        contains(&self.named_senders, address)
    }

    /// Returns whether the group accepts mail only from some senders.
    pub fn is_restricted(&self) -> bool {
        self.senders != GroupSenders::Anyone
    }
}

/// Returns whether `list` contains the address, ignoring case.
pub(super) fn contains(list: &[Address], address: &Address) -> bool {
    let key = address.lookup_key();
    list.iter().any(|one| one.lookup_key() == key)
}

impl Directory {
    /// Creates a group without members. Initially a mailing list accepts mail only from its members and
    /// owners, and any other group accepts mail from all senders. Fails with `Exists` if the address is in
    /// use, and with `Invalid` while any node runs a release that does not support groups.
    pub async fn create_group(&self, new: NewGroup) -> Result<AddressGroup> {
        let id = self.new_id().await?;
        let domain = self.domain(new.address.domain()).await?;
        let domain =
            domain.ok_or_else(|| Error::NotFound(format!("domain {}", new.address.domain()).into()))?;
        let group = AddressGroup {
            id,
            domain: domain.id,
            address: new.address,
            name: String::new(),
            is_list: new.is_list,
            owners: new.owners,
            senders: if new.is_list { GroupSenders::Members } else { GroupSenders::Anyone },
            named_senders: Vec::new(),
            send_as: SendAs::None,
            created: Timestamp::now(),
            members: 0,
        };
        check(&group)?;
        let value = encode_bounded(&GroupRecord::from(&group))?;
        self.change(async |tx| {
            if !tx.may_write(DataFormat::GROUPS) {
                return Err(Error::Invalid("cannot create a group until all nodes run this release".into()));
            }
            if domain_in(tx, group.address.domain()).await? != group.domain {
                return Err(Error::NotFound(format!("domain {}", group.address.domain()).into()));
            }
            let touched =
                claim_address(tx, group.domain, &group.address, &AddressRecord::Group(group.id)).await?;
            tx.set(keys::group(group.domain, group.id), value.clone());
            change_log::append(tx, vec![touched]).await
        })
        .await?;
        Ok(group)
    }

    /// Changes a group. The fields `id`, `domain`, `address`, `is_list`, `members` and `created` keep their
    /// values, even if `update` changes them.
    pub async fn update_group(
        &self,
        address: &Address,
        update: impl Fn(&mut AddressGroup) + Send + Sync,
    ) -> Result<AddressGroup> {
        let found = self.existing_group(address).await?;
        let write = self.shared.database.run_idempotent(async |tx| {
            let before = group_in(tx, &found).await?;
            let mut group = before.clone();
            update(&mut group);
            // This transaction is retried if the outcome of its commit is unknown. The first attempt may
            // already have changed the group's revision, and the retry would then fail the precondition. The
            // precondition is therefore checked only if something is left to change.
            if group != before {
                self.precondition.check("the group", &before)?;
            }
            let group = AddressGroup {
                id: before.id,
                domain: before.domain,
                address: before.address,
                is_list: before.is_list,
                created: before.created,
                members: before.members,
                ..group
            };
            check(&group)?;
            tx.set(keys::group(group.domain, group.id), encode_bounded(&GroupRecord::from(&group))?);
            Ok(group)
        });
        write.await
    }

    /// Deletes a group with its members. This takes several transactions, and the precondition (see
    /// [`Directory::only_if`]) is checked only before the first transaction.
    pub async fn delete_group(&self, address: &Address) -> Result<()> {
        let group = self.existing_group(address).await?;
        self.precondition.check("the group", &group)?;
        let (domain, id) = (group.domain, group.id);
        // Delete the members first. If that fails halfway, the group still exists and the deletion can be
        // repeated.
        for range in [keys::group_members(domain, id, None), keys::group_tokens(domain, id)] {
            self.shared.database.clear_range_in_batches(range).await?;
        }
        self.change(async |tx| {
            group_in(tx, &group).await?;
            tx.clear(keys::group(domain, id));
            // Clear the members that were added meanwhile.
            tx.clear_range(keys::group_members(domain, id, None));
            tx.clear_range(keys::group_tokens(domain, id));
            tx.clear(keys::address_of(domain, &group.address));
            let local_part = keys::folded(group.address.local_part());
            change_log::append(tx, vec![CacheKey::Address(domain, local_part)]).await
        })
        .await
    }

    /// Returns the group for this address. The address may use the domain's own name or an alias domain.
    pub async fn group(&self, address: &Address) -> Result<Option<AddressGroup>> {
        let lookup = self.lookup();
        let Some(domain) = lookup.domain_id(address.domain()).await? else {
            return lookup.reject_stale_absence(None);
        };
        let record = lookup.address_record(domain, keys::folded(address.local_part())).await?;
        match record.as_deref() {
            Some(AddressRecord::Group(id)) => lookup.group(domain, *id).await,
            _ => lookup.reject_stale_absence(None),
        }
    }

    /// Lists the groups of a domain, sorted by local part, starting after the case-folded local part `after`.
    pub async fn groups(
        &self,
        domain: &DomainName,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<AddressGroup>> {
        let id = domain_in(&mut self.shared.database.begin(), domain).await?;
        let page = self.page(keys::addresses(id, after), limit, async |_, entry, value| {
            let AddressRecord::Group(group) = AddressRecord::decode(value)? else { return Ok(None) };
            Ok(Some((keys::read_local_part(entry)?, group)))
        });
        let Page { items, next } = page.await?;
        let (mut groups, mut tx) = (Vec::with_capacity(items.len()), self.shared.database.begin());
        for group in items {
            let value = tx.get_snapshot(&keys::group(id, group)).await?;
            groups.extend(value.map(|value| GroupRecord::decode(&value).map(Into::into)).transpose()?);
        }
        Ok(Page { items: groups, next })
    }

    /// Returns the group with this address. Fails with `NotFound` if there is none.
    pub(super) async fn existing_group(&self, address: &Address) -> Result<AddressGroup> {
        self.group(address).await?.ok_or_else(|| missing(address))
    }
}

impl Lookup<'_> {
    /// Returns a group. Groups are not cached: one read costs little compared with delivering a message to
    /// many members.
    pub(super) async fn group(&self, domain: DomainId, id: u64) -> Result<Option<AddressGroup>> {
        let value = self.directory.uncached_source().value(&keys::group(domain, id)).await?;
        value.map(|value| GroupRecord::decode(&value).map(Into::into)).transpose()
    }
}

/// Returns the current state of a group. Fails with `NotFound` if it was deleted meanwhile.
pub(super) async fn group_in(tx: &mut Transaction, group: &AddressGroup) -> Result<AddressGroup> {
    match tx.get(&keys::group(group.domain, group.id)).await? {
        Some(value) => Ok(GroupRecord::decode(&value)?.into()),
        None => Err(missing(&group.address)),
    }
}

/// Writes the number of members.
pub(super) fn set_members(tx: &mut Transaction, group: &AddressGroup, members: u32) {
    let record = GroupRecord { members, ..GroupRecord::from(group) };
    tx.set(keys::group(group.domain, group.id), record.encode());
}

fn check(group: &AddressGroup) -> Result<()> {
    if group.owners.is_empty() {
        return Err(Error::Invalid("a group needs an owner".into()));
    }
    if contains(&group.owners, &group.address) {
        return Err(Error::Invalid("a group cannot own itself".into()));
    }
    check_display_name(&group.name)?;
    let local_part = group.address.local_part();
    let is_plain = |octet: u8| octet.is_ascii_alphanumeric() || b"-_.".contains(&octet);
    let is_label = local_part.split('.').all(|label| !label.is_empty());
    let fits = local_part.len() <= limits::LIST_NAME_OCTETS;
    if group.is_list && !(fits && is_label && local_part.bytes().all(is_plain)) {
        // A list's local part is restricted because it appears in the list's List-Id and return paths.
        let most = limits::LIST_NAME_OCTETS;
        let text = format!("a mailing list name may have at most {most} letters, digits, `-`, `_` or `.`");
        return Err(Error::Invalid(text.into()));
    }
    Ok(())
}

fn missing(address: &Address) -> Error {
    Error::NotFound(format!("group {address}").into())
}
