//! The keys with which the primary region tracks mail that a backup node keeps for the standbys.
//!
//! | key | value |
//! | --- | --- |
//! | `o s node` | empty: this node is a standby that answers requests |
//! | `o r node held` | a request: the body's id in the primary region, then 1 once the replica has the body |
//! | `o w body` | the hand-over from which the body stems |
//! | `o d original node body` | how to make the body from the one that was handed over |
//!
//! `held` is the id of the body in the backup node's holding store, and `original` its id in the primary region.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{BodyId, Error, Result};

pub(super) const STANDBY: u8 = b's';
const REQUEST: u8 = b'r';
const ORIGIN: u8 = b'w';
const DERIVED: u8 = b'd';

fn own(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::HAND_OVER).u8(kind)
}

pub(super) fn requests_of(node: u64) -> KeyWriter {
    own(REQUEST).u64(node)
}

pub(super) fn request_key(node: u64, held: BodyId) -> Bytes {
    requests_of(node).fixed(&held.0).finish()
}

pub(super) fn held_of(key: &[u8]) -> Result<BodyId> {
    let mut reader = KeyReader::new(key, subspace::HAND_OVER)?;
    let (_, _, held) = (reader.u8()?, reader.u64()?, reader.fixed()?);
    Ok(BodyId(held))
}

pub(super) fn origin_key(body: BodyId) -> Bytes {
    own(ORIGIN).fixed(&body.0).finish()
}

pub(super) fn derived_key(original: BodyId, node: u64, body: BodyId) -> Bytes {
    own(DERIVED).fixed(&original.0).u64(node).fixed(&body.0).finish()
}

/// Returns the [`derived_key`]s of a message, for all standbys.
pub(super) fn derived_from(original: BodyId) -> KeyRange {
    KeyRange::prefix(&own(DERIVED).fixed(&original.0).finish())
}

/// Returns the [`derived_key`]s of a message for one standby.
pub(super) fn derived_for(original: BodyId, node: u64) -> KeyRange {
    KeyRange::prefix(&own(DERIVED).fixed(&original.0).u64(node).finish())
}

/// Reads the last id of a [`derived_key`].
pub(super) fn derived_body_of(key: &[u8]) -> Result<BodyId> {
    key.last_chunk().copied().map(BodyId).ok_or_else(|| Error::Corrupt("key of a derived body".into()))
}

/// Returns the [`origin_key`]s and [`derived_key`]s that begin with a lower id than `body`.
pub(super) fn derivations_before(body: BodyId) -> [KeyRange; 2] {
    [ORIGIN, DERIVED].map(|kind| KeyRange::new(own(kind).finish(), own(kind).fixed(&body.0).finish()))
}
