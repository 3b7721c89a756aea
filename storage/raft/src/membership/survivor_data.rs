//! Reads the data that a node would keep as the only survivor, so that an operator can assess the data loss
//! before accepting it.

use std::sync::Arc;

use bytes::Bytes;
use openraft::EntryPayload;
use sterna_storage_kv::engine::{Chunk, ChunkLimit, LocalReplica, Version};
use sterna_storage_kv::lsm::store::LsmStore;
use sterna_storage_kv::lsm::write_batch::{WriteBatch, WriteOp};
use sterna_storage_kv::{
    Database, KeyRange, Transaction, VALUE_SEPARATION_OCTETS, WRITE_BATCH_OCTETS, read_replica,
};
use sterna_storage_types::{Result, boxed};

use super::offline_group::OfflineGroup;
use crate::config::GroupConfig;
use crate::type_config::LogEntry;

/// The data of a group that is closed on this node.
pub struct SurvivorData(OfflineGroup);

/// The group's LSM tree. It does not contain the writes of log entries that have not been applied yet.
struct PersistedTree(Arc<LsmStore>);

#[boxed]
impl SurvivorData {
    /// Opens the group's folder.
    pub async fn open(config: &GroupConfig) -> Result<Self> {
        OfflineGroup::open(config).await.map(Self)
    }

    /// Returns a read-only transaction that sees the writes of all log entries, with one exception. If an
    /// entry is not applied yet, its separated values (such as message bodies) and their keys are omitted.
    pub fn begin(&self) -> Result<Transaction> {
        let store = self.0.state.store();
        let mut tx = read_replica(Arc::new(PersistedTree(store.clone()))).begin();
        let mut next = store.applied().index;
        let end = self.0.log.last().map_or(0, |last| last.index + 1);
        while next < end {
            let entries = self.0.log.read(next, end, WRITE_BATCH_OCTETS)?;
            let Some(last) = entries.last() else { break };
            next = last.log_id.index + 1;
            for LogEntry { log_id, payload } in entries {
                let EntryPayload::Normal(proposal) = payload else { continue };
                let (term, batch) = proposal.parts()?;
                if term == log_id.leader_id.term {
                    let batch = WriteBatch::decode(&batch)?;
                    batch.transactions.iter().flatten().for_each(|write| add(&mut tx, write));
                }
            }
        }
        Ok(tx)
    }

    /// Applies all log entries, including those that no majority has confirmed, and returns the whole content
    /// as a read-only database. Afterwards the node must never take part in its group again.
    pub async fn apply_log(&self) -> Result<Database> {
        let OfflineGroup { log, machine, state, .. } = &self.0;
        let mut next = state.store().applied().index;
        let end = log.last().map_or(0, |last| last.index + 1);
        while next < end {
            let entries = log.read(next, end, WRITE_BATCH_OCTETS)?;
            let Some(last) = entries.last() else { break };
            next = last.log_id.index + 1;
            for entry in entries {
                machine.apply_one(entry).await?;
            }
        }
        Ok(read_replica(Arc::new(PersistedTree(state.store()))))
    }

    /// Returns the version of the last transaction that is applied.
    pub fn applied_version(&self) -> u64 {
        self.0.state.store().latest_version()
    }

    /// Closes the folder.
    pub async fn close(self) {
        self.0.ending.end().await;
    }
}

/// Adds a write to the transaction. The write's octets are slices of log entries. They are copied, so that
/// the whole entries do not stay in memory.
fn add(tx: &mut Transaction, write: &WriteOp) {
    let copy = |octets: &Bytes| Bytes::copy_from_slice(octets);
    match write {
        WriteOp::Set(key, value, _) if value.len() >= VALUE_SEPARATION_OCTETS => tx.clear(copy(key)),
        WriteOp::Set(key, value, _) | WriteOp::SetInline(key, value) => tx.set(copy(key), copy(value)),
        WriteOp::Clear(key) => tx.clear(copy(key)),
        WriteOp::ClearRange(range) => tx.clear_range(KeyRange::new(copy(&range.begin), copy(&range.end))),
        WriteOp::Add(key, delta) => tx.add(copy(key), *delta),
        WriteOp::Max(key, value) => tx.max(copy(key), *value),
        WriteOp::Min(key, value) => tx.min(copy(key), *value),
    }
}

#[boxed]
impl LocalReplica for PersistedTree {
    async fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.get(Version(self.0.latest_version()), key)
    }

    async fn range(&self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.0.range(Version(self.0.latest_version()), &range, limit)
    }
}
