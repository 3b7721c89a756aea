//! The keys of SCIM resources. They begin with the domain and the number of a table.

use bytes::Bytes;
use sterna_storage_kv::{KeyRange, KeyWriter};
use sterna_storage_types::{AccountId, DomainId, Error, Result};

use super::model::{ScimId, ScimKind};
use crate::keys;

pub(super) const ENDPOINT: u8 = 0;
pub(super) const RESOURCE: u8 = 1;
pub(super) const ORDER: u8 = 2;
pub(super) const COUNT: u8 = 3;
pub(super) const TERM: u8 = 4;
pub(super) const MEMBER: u8 = 5;
pub(super) const MEMBERSHIP: u8 = 6;
pub(super) const HELD: u8 = 7;

/// Builds the keys of a domain.
#[derive(Clone, Copy)]
pub(super) struct Layout(pub(super) DomainId);

impl Layout {
    fn table(self, table: u8, kind: ScimKind) -> KeyWriter {
        keys::scim(self.0).u8(table).u8(kind as u8)
    }

    pub(super) fn endpoint(self) -> Bytes {
        keys::scim(self.0).u8(ENDPOINT).finish()
    }

    pub(super) fn resource(self, kind: ScimKind, id: ScimId) -> Bytes {
        self.table(RESOURCE, kind).fixed(&id.0).finish()
    }

    /// An empty value for each resource, so that a list skips resources without reading them.
    pub(super) fn order(self, kind: ScimKind, id: ScimId) -> Bytes {
        self.table(ORDER, kind).fixed(&id.0).finish()
    }

    /// The keys of [`Self::order`] for the ids that begin with `octet` or a higher one.
    pub(super) fn order_from(self, kind: ScimKind, octet: u8) -> KeyRange {
        let all = KeyRange::prefix(&self.table(ORDER, kind).finish());
        KeyRange::new(self.table(ORDER, kind).u8(octet).finish(), all.end)
    }

    /// The number of resources whose id begins with the same octet as `id`.
    pub(super) fn count(self, kind: ScimKind, id: ScimId) -> Bytes {
        self.table(COUNT, kind).u8(id.0[0]).finish()
    }

    pub(super) fn counts(self, kind: ScimKind) -> KeyRange {
        KeyRange::prefix(&self.table(COUNT, kind).finish())
    }

    /// The prefix of the resources that have a term.
    pub(super) fn term(self, kind: ScimKind, term: &str) -> KeyWriter {
        self.table(TERM, kind).fixed(blake3::hash(term.as_bytes()).as_bytes())
    }

    /// The prefix of a group's members.
    pub(super) fn members(self, group: ScimId) -> KeyWriter {
        self.table(MEMBER, ScimKind::Group).fixed(&group.0)
    }

    /// The prefix of a user's groups.
    pub(super) fn memberships(self, user: ScimId) -> KeyWriter {
        self.table(MEMBERSHIP, ScimKind::User).fixed(&user.0)
    }

    /// The serial number, the time and the request of a suspension that was held back.
    pub(super) fn held(self, account: AccountId) -> Bytes {
        self.table(HELD, ScimKind::User).u64(account.0).finish()
    }

    pub(super) fn all_held(self) -> KeyRange {
        KeyRange::prefix(&self.table(HELD, ScimKind::User).finish())
    }
}

/// Appends an id to a prefix.
pub(super) fn with_id(prefix: KeyWriter, id: ScimId) -> Bytes {
    prefix.fixed(&id.0).finish()
}

/// Reads the id at the end of a key or value.
pub(super) fn last_id(octets: &[u8]) -> Result<ScimId> {
    octets.last_chunk().map(|id| ScimId(*id)).ok_or_else(corrupt)
}

/// Reads the number at an offset of a value.
pub(super) fn number(value: &[u8], offset: usize) -> Result<u64> {
    let octets = value.get(offset..).and_then(<[u8]>::first_chunk);
    octets.map(|octets| u64::from_be_bytes(*octets)).ok_or_else(corrupt)
}

fn corrupt() -> Error {
    Error::Corrupt("malformed SCIM index".into())
}
