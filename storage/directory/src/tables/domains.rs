//! The tables of domains, their names, and the work on their DKIM keys.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::whole_value;
use sterna_storage_kv::table::{Row, Sealed, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{DomainId, DomainName, Result, Timestamp, boxed};

use super::facts;
use crate::records::{DkimTask, DomainRecord, NameRecord, dkim_sealing};

tables! {
    /// A domain. Its export has no DKIM keys.
    pub(crate) DOMAINS: DomainRecord {
        key: [b"dD", domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        backup: Copied, migration: Copied, restore: Unaffected, merge: Applied(facts::domain), deletion: Cleared,
        undelete: Kept, rename: Kept, export: Directory, rotation: Resealed(reseal_dkim_keys),
    }
    /// The file of a domain's logo.
    pub(crate) DOMAIN_LOGOS: Bytes {
        key: [b"d9", domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        backup: Copied, migration: Copied, restore: Unaffected, merge: Reported(whole_value), deletion: Cleared,
        undelete: Kept, rename: Kept, export: Reported("the export of the directory is text"), rotation: Plain,
    }
    /// What a name refers to. Domains and alias domains share one namespace.
    pub(crate) DOMAIN_NAMES: NameRecord {
        key: [b"dn", name: DomainName],
        database: Config, stripe: Subspace, owner: Domain,
        backup: Copied, migration: Copied, restore: Unaffected, merge: Reported(facts::name),
        deletion: By("Directory::delete_domain"), undelete: Kept, rename: Kept, export: Directory, rotation: Plain,
    }
    /// The alias domains of each domain.
    pub(crate) ALIAS_DOMAIN_NAMES: () {
        key: [b"dN", domain: DomainId, name: DomainName],
        database: Config, stripe: Subspace, owner: Domain,
        deletion: Cleared,
        ..presets::follows("DOMAIN_NAMES")
    }
    /// When a domain was purged, in milliseconds of the store clock, until its keys are destroyed.
    pub(crate) DELETED_DOMAINS: u64 {
        key: [b"dy", domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        restore: Unaffected, deletion: By("Directory::forget_deleted_domain"),
        ..presets::TASK
    }
    /// Accounts of `user` may have bodies that are encrypted with the key of `domain`.
    pub(crate) KEY_USERS: () {
        key: [b"dY", domain: DomainId, user: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        merge: Dropped("a merge moves no account, and encrypts what it adds with the account's key here"),
        deletion: Cleared, rename: By("change_domain"),
        ..presets::INTERNAL
    }
    /// The state of [`DOMAINS_BY_SHARD`].
    pub(crate) DOMAIN_SHARDS_STATE: Bytes {
        key: [b"dV\0"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The domains by their shard, which is the last octet of the id.
    pub(crate) DOMAINS_BY_SHARD: () {
        key: [b"dV\x01", shard: u8, domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        ..presets::follows("DOMAINS")
    }
    /// The domains of each company, by [`company_hash`].
    pub(crate) DOMAINS_BY_COMPANY: () {
        key: [b"dV\x02", company: u64, domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        ..presets::follows("DOMAINS")
    }
    /// The domains that are deleted and not yet purged.
    pub(crate) RESTORABLE_DOMAINS: () {
        key: [b"dV\x03", domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        ..presets::follows("DOMAINS")
    }
    /// The settings for the rotation of DKIM keys that the tasks follow.
    pub(crate) DKIM_SETTINGS: Bytes {
        key: [b"dI\0"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The task for a domain's DKIM keys.
    pub(crate) DKIM_TASKS: DkimTask {
        key: [b"dI\x01", domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        restore: Unaffected, deletion: By("Directory::delete_domain"),
        ..presets::TASK
    }
    /// Those tasks by due time.
    pub(crate) DKIM_TASKS_BY_TIME: () {
        key: [b"dI\x02", due: Timestamp, domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        ..presets::follows("DKIM_TASKS")
    }
}

/// Returns the row of a domain in [`DOMAINS_BY_SHARD`].
pub(crate) fn domain_in_shard(domain: DomainId) -> Row<()> {
    DOMAINS_BY_SHARD.at(domain.0 as u8, domain)
}

/// Returns what stands for the name of a company in [`DOMAINS_BY_COMPANY`].
pub(crate) fn company_hash(name: &str) -> u64 {
    u64::from_be_bytes(
        *blake3::hash(name.as_bytes()).as_bytes().first_chunk().expect("the hash has 32 octets"),
    )
}

#[boxed]
async fn reseal_dkim_keys(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    let mut record = DomainRecord::decode(sealed.value)?;
    let is_changed = dkim_sealing::reseal(sealed.cluster_key, DOMAINS.parse(sealed.key)?, &mut record);
    Ok(is_changed.then(|| record.encode()))
}
