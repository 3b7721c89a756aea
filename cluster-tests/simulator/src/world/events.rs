//! The clock of the simulation, and the events that are due later.

use std::collections::BTreeMap;
use std::time::Duration;

/// When an event is due, and its place among the events of that time.
pub(super) type EventKey = (Duration, u64);

pub(super) struct Events<T> {
    /// The time since the start.
    pub(super) now: Duration,
    due: BTreeMap<EventKey, T>,
    count: u64,
}

impl<T> Events<T> {
    pub(super) fn new() -> Self {
        Self { now: Duration::ZERO, due: BTreeMap::new(), count: 0 }
    }

    pub(super) fn add(&mut self, at: Duration, event: T) -> EventKey {
        self.count += 1;
        let key = (at.max(self.now), self.count);
        self.due.insert(key, event);
        key
    }

    pub(super) fn cancel(&mut self, key: EventKey) {
        self.due.remove(&key);
    }

    /// Advances the clock to the next event, and returns that.
    pub(super) fn next(&mut self) -> Option<T> {
        let ((at, _), event) = self.due.pop_first()?;
        self.now = at;
        Some(event)
    }
}
