//! In-memory cache of a group's latest log entries: those that are not durable yet, and those that followers
//! and the tree need next.

use std::collections::VecDeque;

use crate::limits;
use crate::raft::type_config::{LogEntry, LogId, wal_index};

/// Consecutive log entries.
#[derive(Default)]
pub(in crate::raft) struct EntryCache {
    entries: VecDeque<LogEntry>,
    octets: usize,
}

impl EntryCache {
    /// Adds entries. If the cache then exceeds `RAFT_ENTRY_CACHE_OCTETS`, evicts the oldest durable entries,
    /// which are those with an index up to `durable`.
    pub(in crate::raft) fn push(&mut self, entries: &[LogEntry], durable: u64) {
        self.octets += entries.iter().map(octets_of).sum::<usize>();
        self.entries.extend(entries.iter().cloned());
        while self.octets > limits::RAFT_ENTRY_CACHE_OCTETS
            && let Some(first) = self.entries.pop_front_if(|first| wal_index(&first.log_id) <= durable)
        {
            self.octets -= octets_of(&first);
        }
    }

    /// Keeps only the entries whose index in the write-ahead log satisfies `keeps`.
    pub(in crate::raft) fn retain(&mut self, keeps: impl Fn(u64) -> bool) {
        self.entries.retain(|entry| keeps(wal_index(&entry.log_id)));
        self.octets = self.entries.iter().map(octets_of).sum();
    }

    /// Returns the entry that has this index in the write-ahead log.
    pub(in crate::raft) fn get(&self, index: u64) -> Option<&LogEntry> {
        let first = wal_index(&self.entries.front()?.log_id);
        self.entries.get(index.checked_sub(first)? as usize)
    }

    pub(in crate::raft) fn first(&self) -> Option<LogId> {
        self.entries.front().map(|first| first.log_id)
    }

    pub(in crate::raft) fn last(&self) -> Option<LogId> {
        self.entries.back().map(|last| last.log_id)
    }
}

/// Returns the memory that an entry takes.
pub(in crate::raft) fn octets_of(entry: &LogEntry) -> usize {
    let payload = match &entry.payload {
        openraft::EntryPayload::Normal(proposal) => proposal.0.len(),
        _ => 0,
    };
    payload + 64
}
