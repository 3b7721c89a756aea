//! The marks for `\Recent` that this node knows, and those of them that it has not stored yet.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;
use sterna_storage_types::MailboxKey;

/// Maximum number of marks in memory. Each takes about 30 octets.
const RECENT_MARKS: usize = 100_000;
/// Maximum number of marks that wait to be stored. Further ones are not stored, so that their messages can be
/// recent once more.
const UNSTORED_MARKS: usize = RECENT_MARKS / 2;

/// For each mailbox, a UID below which all messages were reported as recent. A mark never moves back.
#[derive(Default)]
pub(super) struct RecentMarks(Mutex<Marks>);

#[derive(Default)]
struct Marks {
    known: HashMap<MailboxKey, u32>,
    /// The keys of `known` whose marks may be ahead of the store.
    unstored: HashSet<MailboxKey>,
}

impl Marks {
    /// Raises a mark and returns its former value. If there are too many, first forgets all stored marks, which
    /// costs one more read for each mailbox.
    fn raise(&mut self, mailbox: MailboxKey, mark: u32) -> u32 {
        let Self { known, unstored } = self;
        if known.len() >= RECENT_MARKS {
            known.retain(|key, _| *key == mailbox || unstored.contains(key));
        }
        let known = known.entry(mailbox).or_insert(1);
        let former = *known;
        *known = former.max(mark);
        former
    }
}

impl RecentMarks {
    pub(super) fn get(&self, mailbox: MailboxKey) -> Option<u32> {
        self.0.lock().known.get(&mailbox).copied()
    }

    /// Notes a mark that the store has. Returns the higher of it and the one in memory.
    pub(super) fn learn(&self, mailbox: MailboxKey, stored: u32) -> u32 {
        self.0.lock().raise(mailbox, stored).max(stored)
    }

    /// Raises a mark in memory only. Returns its former value.
    pub(super) fn claim(&self, mailbox: MailboxKey, uid_next: u32) -> u32 {
        let mut marks = self.0.lock();
        let former = marks.raise(mailbox, uid_next);
        if former < uid_next && marks.unstored.len() < UNSTORED_MARKS {
            marks.unstored.insert(mailbox);
        }
        former
    }

    /// Returns the marks that wait to be stored, in the order of their keys.
    pub(super) fn unstored(&self) -> Vec<(MailboxKey, u32)> {
        let marks = self.0.lock();
        let mut unstored: Vec<_> = marks.unstored.iter().map(|key| (*key, marks.known[key])).collect();
        drop(marks);
        unstored.sort_unstable();
        unstored
    }

    /// Ends the wait of these marks, unless they were raised again.
    pub(super) fn finish(&self, written: &[(MailboxKey, u32)]) {
        let mut marks = self.0.lock();
        for (mailbox, mark) in written {
            if marks.known.get(mailbox) == Some(mark) {
                marks.unstored.remove(mailbox);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{AccountId, MailboxId};

    use super::*;

    fn mailbox(number: usize) -> MailboxKey {
        MailboxKey { account: AccountId(1), mailbox: MailboxId(number as u64) }
    }

    #[test]
    fn full_cache_keeps_only_unstored_marks() {
        let marks = RecentMarks::default();
        marks.claim(mailbox(0), 5);
        for number in 1..RECENT_MARKS + 2 {
            marks.learn(mailbox(number), 1);
        }
        assert_eq!(marks.0.lock().known.len(), 3);
        assert_eq!(marks.unstored(), [(mailbox(0), 5)]);
    }

    #[test]
    fn mark_raised_during_write_stays_unstored() {
        let marks = RecentMarks::default();
        marks.claim(mailbox(0), 5);
        marks.claim(mailbox(1), 5);
        let written = marks.unstored();
        assert_eq!(marks.claim(mailbox(1), 6), 5);
        marks.finish(&written);
        assert_eq!(marks.unstored(), [(mailbox(1), 6)]);
    }
}
