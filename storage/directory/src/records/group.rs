//! The records of groups and their members.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Timestamp};

use crate::model::{AddressGroup, GroupSenders, SendAs, SendersOrigin};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct GroupRecord {
    pub(crate) id: u64,
    pub(crate) domain: u64,
    pub(crate) address: Address,
    pub(crate) name: String,
    pub(crate) is_list: bool,
    pub(crate) owners: Vec<Address>,
    pub(crate) senders: GroupSenders,
    pub(crate) named_senders: Vec<Address>,
    pub(crate) send_as: SendAs,
    pub(crate) created: Timestamp,
    pub(crate) members: u32,
    /// For each owner and then each named sender: the id of its account, if it is one.
    #[serde(default)]
    pub(crate) accounts: Vec<Option<u64>>,
    #[serde(default)]
    pub(crate) senders_origin: SendersOrigin,
    #[serde(default)]
    pub(crate) refused_senders: Vec<Address>,
    #[serde(default)]
    pub(crate) hidden: bool,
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
            refused_senders: group.refused_senders.clone(),
            senders_origin: group.senders_origin,
            send_as: group.send_as,
            hidden: group.hidden,
            created: group.created,
            members: group.members,
            accounts: group.accounts.as_ref().map_or_else(Vec::new, |accounts| {
                group.named().map(|address| accounts.get(address).map(|id| id.0)).collect()
            }),
        }
    }
}

impl From<GroupRecord> for AddressGroup {
    fn from(record: GroupRecord) -> Self {
        let named = record.owners.iter().chain(&record.named_senders).zip(&record.accounts);
        let accounts = named.filter_map(|(address, id)| Some((address.clone(), AccountId((*id)?))));
        Self {
            accounts: (!record.accounts.is_empty()).then(|| accounts.collect()),
            id: record.id,
            domain: DomainId(record.domain),
            address: record.address,
            name: record.name,
            is_list: record.is_list,
            owners: record.owners,
            senders: record.senders,
            named_senders: record.named_senders,
            refused_senders: record.refused_senders,
            senders_origin: record.senders_origin,
            send_as: record.send_as,
            hidden: record.hidden,
            created: record.created,
            members: record.members,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct GroupMemberRecord {
    pub(crate) address: Address,
    pub(crate) added: Timestamp,
    pub(crate) bounces: u32,
    pub(crate) last_bounce: Option<Timestamp>,
    pub(crate) is_suspended: bool,
    /// The id of the member's account, if it is one. The membership ends with that account.
    #[serde(default)]
    pub(crate) account: Option<u64>,
    /// The owner that has added the member, unless that was an administrator.
    #[serde(default)]
    pub(crate) added_by: Option<AccountId>,
}

impl Record for GroupMemberRecord {
    const VERSION: u8 = 1;
}
