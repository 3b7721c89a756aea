//! Tracks entries that this node added and claimed in a single commit with an unknown outcome. Such a commit
//! can still take effect after a read has failed to find the entry: a leader that regains its quorum commits
//! the rest of its log. No other worker would take the claimed entry, so this node keeps polling for it for a
//! few minutes.

use std::time::Duration;

use sterna_storage_types::QueueId;
use tokio::time::Instant;

/// Maximum queue entries claimed or released in one transaction. Their payloads are read, not written.
pub(super) const QUEUE_CLAIMED_BATCH: usize = 16;
/// A node can add a queue entry and claim it in the same commit. If the result of that commit is unknown, the
/// entry may still appear later, when the leader regains its quorum. The node therefore keeps looking for the
/// entry for this long. After this timeout, the commit can no longer take effect.
const LATE_ENTRY_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Interval at which a node looks for queue entries that it added in a commit with an unknown result; see
/// [`LATE_ENTRY_TIMEOUT`]. In unit tests it looks whenever it searches for due entries.
const LATE_ENTRY_INTERVAL: Duration = Duration::from_nanos(if cfg!(test) { 1 } else { 10_000_000_000 });

/// The entries to look for.
#[derive(Default)]
pub(super) struct LateEntries(Vec<LateEntry>);

struct LateEntry {
    id: QueueId,
    next_look: Instant,
    until: Instant,
}

impl LateEntries {
    /// Adds an entry whose commit ended with an unknown result.
    pub(super) fn add(&mut self, id: QueueId, now: Instant) {
        self.0.push(LateEntry { id, next_look: now, until: now + LATE_ENTRY_TIMEOUT });
    }

    /// Returns the entries to look for now, at most as many as one transaction can claim.
    pub(super) fn due(&self, now: Instant) -> Vec<QueueId> {
        let due = self.0.iter().filter(|entry| entry.next_look <= now);
        due.map(|entry| entry.id).take(QUEUE_CLAIMED_BATCH).collect()
    }

    pub(super) fn contains(&self, id: QueueId) -> bool {
        self.0.iter().any(|entry| entry.id == id)
    }

    /// Forgets an entry that was found by other means.
    pub(super) fn found(&mut self, id: QueueId) {
        self.0.retain(|entry| entry.id != id);
    }

    /// Records a lookup of the entries in `sought` at `now`. Forgets an entry if it was found, or if its
    /// commit can no longer take effect.
    pub(super) fn looked(&mut self, sought: &[QueueId], is_found: impl Fn(QueueId) -> bool, now: Instant) {
        self.0.retain_mut(|entry| {
            if !sought.contains(&entry.id) {
                return true;
            }
            entry.next_look = now + LATE_ENTRY_INTERVAL;
            !is_found(entry.id) && now < entry.until
        });
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Timestamp;

    use super::*;

    #[test]
    fn entry_found_by_other_means_is_not_sought() {
        let mut entries = LateEntries::default();
        let begun = Instant::now();
        let ids = [1, 2].map(|at| QueueId::new(Timestamp::from_millis(at)));
        ids.iter().for_each(|id| entries.add(*id, begun));
        entries.found(ids[0]);
        assert_eq!(entries.due(begun), [ids[1]]);
    }

    #[test]
    fn late_entries_are_sought_for_minutes() {
        let mut entries = LateEntries::default();
        let begun = Instant::now();
        let ids = [1, 2].map(|at| QueueId::new(Timestamp::from_millis(at)));
        ids.iter().for_each(|id| entries.add(*id, begun));
        assert_eq!(entries.due(begun), ids);
        entries.looked(&ids, |id| id == ids[0], begun);
        assert!(entries.due(begun).is_empty());
        let last = begun + LATE_ENTRY_TIMEOUT;
        for now in [begun + LATE_ENTRY_INTERVAL, last - LATE_ENTRY_INTERVAL, last] {
            assert_eq!(entries.due(now), [ids[1]]);
            entries.looked(&ids, |_| false, now);
        }
        assert!(entries.due(last + LATE_ENTRY_INTERVAL).is_empty());
    }
}
