//! In-memory cache of a group's latest log entries: those that are not durable yet, and those that followers
//! and the tree need next.

use std::collections::VecDeque;

use crate::type_config::{LogEntry, LogId, wal_index};

/// Size of a voter's cache of recent log entries, in octets. Followers are served from this cache. Entries
/// that are not on disk yet are always cached; `LOG_QUEUE_OCTETS` limits their size.
const RAFT_ENTRY_CACHE_OCTETS: usize = 16 << 20;

/// Consecutive log entries.
#[derive(Default)]
pub(crate) struct EntryCache {
    entries: VecDeque<LogEntry>,
    octets: usize,
}

impl EntryCache {
    /// Adds entries. If the cache then exceeds `RAFT_ENTRY_CACHE_OCTETS`, evicts the oldest durable entries,
    /// which are those with an index up to `durable`.
    pub(crate) fn push(&mut self, entries: &[LogEntry], durable: u64) {
        self.octets += entries.iter().map(octets_of).sum::<usize>();
        self.entries.extend(entries.iter().cloned());
        while self.octets > RAFT_ENTRY_CACHE_OCTETS
            && let Some(first) = self.entries.pop_front_if(|first| wal_index(&first.log_id) <= durable)
        {
            self.octets -= octets_of(&first);
        }
    }

    /// Keeps only the entries whose index in the write-ahead log satisfies `keeps`.
    pub(crate) fn retain(&mut self, keeps: impl Fn(u64) -> bool) {
        self.entries.retain(|entry| keeps(wal_index(&entry.log_id)));
        self.octets = self.entries.iter().map(octets_of).sum();
    }

    /// Returns the entry that has this index in the write-ahead log.
    pub(crate) fn get(&self, index: u64) -> Option<&LogEntry> {
        let first = wal_index(&self.entries.front()?.log_id);
        self.entries.get(index.checked_sub(first)? as usize)
    }

    pub(crate) fn first(&self) -> Option<LogId> {
        self.entries.front().map(|first| first.log_id)
    }

    pub(crate) fn last(&self) -> Option<LogId> {
        self.entries.back().map(|last| last.log_id)
    }
}

/// Returns the memory that an entry takes.
pub(crate) fn octets_of(entry: &LogEntry) -> usize {
    let payload = match &entry.payload {
        openraft::EntryPayload::Normal(proposal) => proposal.0.len(),
        _ => 0,
    };
    payload + 64
}
