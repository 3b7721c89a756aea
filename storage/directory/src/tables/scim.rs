//! The tables of the users and groups that a domain's provider has sent by SCIM.

use bytes::Bytes;
use sterna_storage_kv::table::facts::existence;
use sterna_storage_kv::table::{Fates, Prefix, presets};
use sterna_storage_kv::{fates, key_part, tables};
use sterna_storage_types::{AccountId, DomainId};

use super::facts;
use crate::records::{Endpoint, ScimId, ScimKind, ScimResource, ScimUser};

const RESOURCE: Fates = fates! {
    backup: Copied, migration: Copied, restore: By("move_user"), merge: Applied(facts::scim_resource), deletion: Cleared,
    undelete: Kept, rename: Kept, export: Dropped("the provider has them"), rotation: Plain,
};
const INDEX: Fates = fates! { deletion: Cleared, ..presets::follows("SCIM_RESOURCES") };

key_part!(ScimId([u8; 16]));
key_part!(ScimKind { User, Group });

tables! {
    /// What is stored about the provider.
    pub(crate) SCIM_ENDPOINTS: Endpoint {
        key: [b"dd", domain: DomainId, b"\0"],
        database: Config, stripe: Subspace, owner: Domain,
        merge: Dropped("each region counts its own suspensions"), deletion: Cleared,
        ..presets::INTERNAL
    }
    /// A user or a group. A user is also deleted with its account.
    pub(crate) SCIM_RESOURCES: ScimResource {
        key: [b"dd", domain: DomainId, b"\x01", kind: ScimKind, id: ScimId],
        database: Config, stripe: Subspace, owner: Domain,
        ..RESOURCE
    }
    /// The ids of the resources, so that a list skips resources without reading them.
    pub(crate) SCIM_IDS: () {
        key: [b"dd", domain: DomainId, b"\x02", kind: ScimKind, id: ScimId],
        database: Config, stripe: Subspace, owner: Domain,
        ..INDEX
    }
    /// The number of resources, by the first octet of their id.
    pub(crate) SCIM_COUNTS: u64 {
        key: [b"dd", domain: DomainId, b"\x03", kind: ScimKind, octet: u8],
        database: Config, stripe: Subspace, owner: Domain,
        ..INDEX
    }
    /// The resources by the hashes of their terms; see [`scim_term`].
    pub(crate) SCIM_TERMS: () {
        key: [b"dd", domain: DomainId, b"\x04", kind: ScimKind, hash: [u8; 32], id: ScimId],
        database: Config, stripe: Subspace, owner: Domain,
        ..INDEX
    }
    /// The members of each group.
    pub(crate) SCIM_MEMBERS: () {
        key: [b"dd", domain: DomainId, b"\x05\x01", group: ScimId, user: ScimId],
        database: Config, stripe: Subspace, owner: Domain,
        restore: Unaffected, merge: Applied(existence),
        ..RESOURCE
    }
    /// The groups of each user.
    pub(crate) SCIM_MEMBERSHIPS: () {
        key: [b"dd", domain: DomainId, b"\x06\0", user: ScimId, group: ScimId],
        database: Config, stripe: Subspace, owner: Domain,
        deletion: Cleared,
        ..presets::follows("SCIM_MEMBERS")
    }
    /// The serial number, the time and the request of a suspension that was held back. It is deleted with its account too.
    pub(crate) HELD_SUSPENSIONS: Bytes {
        key: [b"dd", domain: DomainId, b"\x07\0", account: AccountId],
        database: Config, stripe: Subspace, owner: Domain,
        restore: Dropped("it is bound to the old id, and the provider repeats its request"), merge: Reported(existence),
        ..RESOURCE
    }
    /// The user that an account is.
    pub(crate) SCIM_USERS_OF_ACCOUNTS: ScimUser {
        key: [b"dj", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        restore: By("move_user"), deletion: By("erase_user_of"),
        ..presets::follows("SCIM_RESOURCES")
    }
}

/// Begins the keys of the resources that have a term.
pub(crate) fn scim_term(domain: DomainId, kind: ScimKind, term: &str) -> Prefix<(ScimId,), ()> {
    SCIM_TERMS.of(domain).and(kind).and(*blake3::hash(term.as_bytes()).as_bytes())
}
