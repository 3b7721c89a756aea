//! The tables of addresses, aliases and groups.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::{Facts, existence};
use sterna_storage_kv::table::{Fates, Prefix, Rest, Row, Text, presets};
use sterna_storage_kv::{KeyRange, fates, tables};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Result, Timestamp};

use super::facts;
use super::spelling::{LocalPart, folded};
use crate::records::{AddressRecord, GroupMemberRecord, GroupRecord, LeftAddress, PersonalAliasRecord};

/// What belongs to a group. An account's place in it is bound to the account's id.
const OF_GROUP: Fates = fates! {
    backup: Copied, migration: Copied, restore: By("Directory::restore_groups"),
    merge: Applied(facts::group), deletion: Cleared, undelete: By("Directory::restore_places"),
    rename: By("Directory::replace_in_groups"), export: Directory, rotation: Plain,
};

tables! {
    /// What a case-folded local part is: an account, alias, group or relay recipient. All four share one namespace.
    pub(crate) ADDRESSES: AddressRecord {
        key: [b"da", domain: DomainId, local_part: Text],
        database: Config, stripe: Subspace, owner: Domain,
        backup: Copied, migration: Copied, restore: By("AccountRestore::restore_aliases"), merge: Applied(facts::address),
        deletion: Cleared, undelete: By("Directory::reopen"), rename: By("move_address"), export: Directory,
        rotation: Plain,
    }
    /// The keys of aliases in [`ADDRESSES`], by each of their targets; see [`alias_by_target`].
    pub(crate) ALIASES_BY_TARGET: Bytes {
        key: [b"dL", target_domain: DomainName, target: Text, domain: DomainId, alias: LocalPart],
        database: Config, stripe: Subspace, owner: Domain,
        ..presets::follows("ADDRESSES")
    }
    /// Exists once the aliases of earlier releases are in [`ALIASES_BY_TARGET`].
    pub(crate) ALIASES_INDEXED: () {
        key: [b"dM"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The keys of the aliases, accounts, scripts, domains, groups and members that name an address; see [`referrer`].
    /// An entry is written and deleted with its record, in whichever table that is.
    pub(crate) REFERRERS: () {
        key: [b"dC", local_part: Text, labels: Text, record: Rest],
        database: Config, stripe: Subspace, owner: Domain,
        ..presets::follows("ADDRESSES")
    }
    /// The case-folded local parts that accounts have left while the domain had a relay.
    pub(crate) LEFT_ADDRESSES: LeftAddress {
        key: [b"d6", domain: DomainId, local_part: Text],
        database: Config, stripe: Subspace, owner: Domain,
        deletion: Cleared,
        ..presets::INTERNAL
    }
    /// Owner and expiry of a personal alias. It is deleted with its domain too.
    pub(crate) PERSONAL_ALIAS_OWNERS: PersonalAliasRecord {
        key: [b"du", domain: DomainId, alias: LocalPart],
        database: Config, stripe: Subspace, owner: Account,
        backup: Copied, migration: Copied, restore: By("AccountRestore::restore_aliases"), merge: Derived("ADDRESSES"),
        deletion: By("Directory::forget_deleted_account"), undelete: By("Directory::restore_places"), rename: Kept,
        export: Mail, rotation: Plain,
    }
    /// The keys of [`PERSONAL_ALIAS_OWNERS`] by owner.
    pub(crate) PERSONAL_ALIASES_BY_OWNER: Bytes {
        key: [b"dU", owner: AccountId, alias: LocalPart],
        database: Config, stripe: Subspace, owner: Account,
        ..presets::follows("PERSONAL_ALIAS_OWNERS")
    }
    /// The same keys by expiry time.
    pub(crate) PERSONAL_ALIASES_BY_TIME: Bytes {
        key: [b"dz", due: Timestamp, domain: DomainId, alias: LocalPart],
        database: Config, stripe: Subspace, owner: Account,
        deletion: Expires("its time, if the domain is deleted before the cleanup has reached the owner"),
        ..presets::follows("PERSONAL_ALIAS_OWNERS")
    }
    /// A group.
    pub(crate) GROUPS: GroupRecord {
        key: [b"dg", domain: DomainId, group: u64],
        database: Config, stripe: Subspace, owner: Domain,
        ..OF_GROUP
    }
    /// A member of a group, by the lookup key of its address.
    pub(crate) GROUP_MEMBERSHIPS: GroupMemberRecord {
        key: [b"dG", domain: DomainId, group: u64, member: Text],
        database: Config, stripe: Subspace, owner: Domain,
        merge: Applied(member_facts),
        ..OF_GROUP
    }
    /// The groups to which an account has added members as their owner. It may have ceased to be one.
    pub(crate) FILLED_GROUPS: () {
        key: [b"dKg", account: AccountId, domain: DomainId, group: u64],
        database: Config, stripe: Subspace, owner: Account,
        restore: Dropped("the restored account has added no members"), deletion: Kept("it has only ids"),
        ..presets::INTERNAL
    }
    /// The lookup key of a member, by its token.
    pub(crate) MEMBER_TOKENS: Bytes {
        key: [b"dh", domain: DomainId, group: u64, token: Text],
        database: Config, stripe: Subspace, owner: Domain,
        deletion: Cleared,
        ..presets::follows("GROUP_MEMBERSHIPS")
    }
}

/// Returns the row of an address in any spelling.
pub(crate) fn address_of(domain: DomainId, address: &Address) -> Row<AddressRecord> {
    ADDRESSES.at(domain, &folded(address.local_part()))
}

/// Returns the row of a left address in any spelling.
pub(crate) fn left_address(domain: DomainId, address: &Address) -> Row<LeftAddress> {
    LEFT_ADDRESSES.at(domain, &folded(address.local_part()))
}

/// Begins the keys of the aliases that have the target `local_part@name`, in any case and with any `+detail`.
pub(crate) fn aliases_of_target(local_part: &str, name: &DomainName) -> Prefix<(DomainId, LocalPart), Bytes> {
    ALIASES_BY_TARGET.of(name).and(&base_of(local_part))
}

/// Returns the row which says that `target` is a target of an alias in `domain`.
pub(crate) fn alias_by_target(target: &Address, domain: DomainId, alias: &Address) -> Row<Bytes> {
    aliases_of_target(target.local_part(), target.domain()).and(domain).and(alias).row()
}

/// Returns the row which says that the record under this key names the address.
pub(crate) fn referrer(address: &Address, record: &[u8]) -> Row<()> {
    REFERRERS.at(&base_of(address.local_part()), &labels_of(address.domain()), record)
}

/// Returns the keys of what names `local_part@name`, in any case and with any `+detail`.
pub(crate) fn referrers_of(local_part: &str, name: &DomainName, with_subdomains: bool) -> KeyRange {
    let names = REFERRERS.of(&base_of(local_part));
    let labels = labels_of(name);
    if with_subdomains { names.starting(&labels) } else { names.and(&labels).range() }
}

/// Returns a case-folded local part without its `+detail`.
fn base_of(local_part: &str) -> String {
    folded(local_part.split_once('+').map_or(local_part, |(base, _)| base))
}

/// Returns `example.a.` for `a.example`, which is a prefix of the result for each subdomain.
fn labels_of(name: &DomainName) -> String {
    name.as_str().rsplit('.').flat_map(|label| [label, "."]).collect()
}

/// The membership of an account keeps its identity when the account is renamed.
fn member_facts(key: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let Some(account) = GroupMemberRecord::decode(value)?.account else { return existence(key, value) };
    let (domain, group, _) = GROUP_MEMBERSHIPS.parse(key)?;
    let identity = [0].into_iter().chain([domain.0, group, account].into_iter().flat_map(u64::to_be_bytes));
    Ok(Some(Facts::existing().identified_by(identity.collect())))
}
