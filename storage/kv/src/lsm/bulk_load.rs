//! Bulk load: builds a tree from all pairs of another store, in key order.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use lsm_tree::{AbstractTree, AnyTree, SequenceNumberCounter};
use sterna_storage_types::Result;

use super::store::{AppliedPosition, LsmStore, OpenedTree, encode_applied, item_seqno, tree_error};
use super::values;
use crate::engine::Version;

/// The tree is compacted when level 0 has more runs than this.
const RUNS: usize = 8;

/// A tree being built. Not readable before [`BulkLoader::finish`].
pub struct BulkLoader {
    tree: AnyTree,
    counter: SequenceNumberCounter,
    version: u64,
    memtable_octets: u64,
}

impl BulkLoader {
    /// Starts a tree in an empty folder. The tree will hold the state at this version.
    pub fn begin(path: &Path, memtable_octets: u64, Version(version): Version) -> Result<Self> {
        let OpenedTree { tree, counter, .. } = LsmStore::open_tree(path, 0)?;
        Ok(Self { tree, counter, version, memtable_octets })
    }

    /// Adds pairs. All values are stored inline in the tree, even long ones, because they are not in the log.
    pub fn add(&mut self, pairs: &[(Bytes, Bytes)]) -> Result<()> {
        let mut memtable = 0;
        for (key, value) in pairs {
            memtable = self.tree.insert(&key[..], &values::inline(value)[..], item_seqno(self.version)).1;
        }
        if memtable >= self.memtable_octets { self.flush() } else { Ok(()) }
    }

    /// Writes the applied position (index and term of the last log entry) and one key-value pair that is
    /// internal to the engine. The tree is durable when this returns.
    pub fn finish(mut self, index: u64, term: u64, key: &[u8], value: &[u8]) -> Result<()> {
        let applied = AppliedPosition { index, term, version: self.version, ..AppliedPosition::default() };
        let number = item_seqno(self.version);
        self.tree.insert(key, &values::inline(value)[..], number);
        self.tree.insert(values::APPLIED, encode_applied(&applied), number);
        self.flush()
    }

    fn flush(&mut self) -> Result<()> {
        self.counter.set(item_seqno(self.version) + 1);
        if self.tree.rotate_memtable().is_some() {
            let lock = self.tree.get_flush_lock();
            self.tree.flush(&lock, 0).map_err(tree_error)?;
        }
        if self.tree.l0_run_count() > RUNS {
            self.counter.set(item_seqno(self.version) + 1);
            let strategy = Arc::new(lsm_tree::compaction::Leveled::default());
            self.tree.compact(strategy, 0).map_err(tree_error)?;
        }
        Ok(())
    }
}
