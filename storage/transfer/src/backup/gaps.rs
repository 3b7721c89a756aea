//! Decides which damaged pieces of metadata a restore can do without, and remembers them.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use sterna_storage_kv::key::subspace;

use super::records::ChunkEntry;

/// The subspaces in which a missing record costs only itself. Without a reference or a counter, in contrast, the
/// server would delete sound bodies or reuse ids.
const EXPENDABLE: [(u8, &str); 7] = [
    (subspace::BODY, "keys of message bodies"),
    (subspace::SUMMARY, "headers of messages"),
    (subspace::IMPORTED, "notes of which messages were imported"),
    (subspace::MESSAGE, "records of messages"),
    (subspace::TRACE, "entries of the message trace"),
    (subspace::STATISTICS, "statistics"),
    (subspace::EXPUNGED, "records of deleted messages"),
];

/// A piece of metadata that was left out.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gap {
    /// Its first key.
    pub(super) begin: Vec<u8>,
    /// The first key of the next piece.
    pub(super) end: Vec<u8>,
    /// Names the object and its content.
    pub(super) text: String,
}

/// The gaps of one restore.
#[derive(Default)]
pub(super) struct Gaps(pub(super) Mutex<BTreeSet<Gap>>);

impl Gaps {
    /// Returns whether a damaged piece, which `next` follows, may be left out. If so, remembers it.
    pub(super) fn accept(&self, piece: &ChunkEntry, next: &ChunkEntry) -> bool {
        let is_within = |space: u8| piece.first.starts_with(&[space]) && next.first.starts_with(&[space]);
        let Some((_, what)) = EXPENDABLE.iter().find(|(space, _)| is_within(*space)) else { return false };
        let text = format!("metadata/{}: {what}", piece.id);
        self.0.lock().insert(Gap { begin: piece.first.clone(), end: next.first.clone(), text });
        true
    }
}
