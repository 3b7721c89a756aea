//! Keys of merges. All are in the directory's database, among the keys of the cluster, so no backup or migration
//! copies them.
//!
//! | key | value |
//! | --- | --- |
//! | `c M b loss` | how far the baseline of a data loss is recorded |
//! | `c M e loss hash` | the digests of a record at that loss, or the earlier forms of a fact |
//! | `c M p database era` | which versions of a former primary region are merged |
//! | `c M u node` | the unfinished merge of a former node |
//! | `c M l node number` | lines of its report |
//! | `c M c report` | empty: the operator has confirmed the report |

use bytes::Bytes;

use crate::key::subspace;
use crate::moving::DatabaseRole;
use crate::{KeyRange, KeyWriter};

fn writer(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::CLUSTER).u8(b'M').u8(kind)
}

pub(super) fn baseline(loss: u64) -> Bytes {
    writer(b'b').u64(loss).finish()
}

/// Returns the [`baseline`] keys, each of which ends with the number of its loss.
pub(super) fn all_baselines() -> KeyRange {
    KeyRange::prefix(&writer(b'b').finish())
}

pub(super) fn entry(loss: u64, identity: &[u8]) -> Bytes {
    let hash: [u8; 16] = *blake3::hash(identity).as_bytes().first_chunk().expect("a hash has 32 octets");
    writer(b'e').u64(loss).fixed(&hash).finish()
}

/// Returns the baselines of the losses before `loss`, and then their entries.
pub(super) fn baselines_before(loss: u64) -> [KeyRange; 2] {
    [b'b', b'e'].map(|kind| KeyRange::new(writer(kind).finish(), writer(kind).u64(loss).finish()))
}

pub(super) fn position(role: DatabaseRole, era: u64) -> Bytes {
    writer(b'p').u8(u8::from(role == DatabaseRole::Mail)).u64(era).finish()
}

pub(super) fn unfinished(former_node: u64) -> Bytes {
    writer(b'u').u64(former_node).finish()
}

pub(super) fn all_unfinished() -> KeyRange {
    KeyRange::prefix(&writer(b'u').finish())
}

pub(super) fn lines(former_node: u64, number: u32) -> Bytes {
    writer(b'l').u64(former_node).u32(number).finish()
}

pub(super) fn all_lines(former_node: u64) -> KeyRange {
    KeyRange::prefix(&writer(b'l').u64(former_node).finish())
}

pub(super) fn confirmed(report: &str) -> Bytes {
    writer(b'c').text(report).finish()
}
