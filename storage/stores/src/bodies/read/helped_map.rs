//! Applies a function to many items, with a second thread as a helper. The owner never waits for the helper,
//! because on a busy host a thread can lose its processor for longer than all the work takes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

/// Results that the owner and one helper thread compute together.
pub(super) struct HelpedMap<I, O>(Arc<Work<I, O>>);

struct Work<I, O> {
    function: fn(&I) -> O,
    slots: Vec<Mutex<Slot<I, O>>>,
    /// Index of the first slot that no thread has begun.
    next: AtomicUsize,
}

enum Slot<I, O> {
    Item(Arc<I>),
    Result(O),
    Taken,
}

impl<I: Send + Sync + 'static, O: Send + 'static> HelpedMap<I, O> {
    /// `function` must have no side effects. It is called twice for an item that the helper is still busy
    /// with at the end.
    pub(super) fn new(items: Vec<I>, function: fn(&I) -> O) -> Self {
        let slots = items.into_iter().map(|item| Mutex::new(Slot::Item(Arc::new(item)))).collect();
        Self(Arc::new(Work { function, slots, next: AtomicUsize::new(0) }))
    }

    /// Starts the helper.
    pub(super) fn start_helper(&self) {
        let work = Arc::clone(&self.0);
        tokio::task::spawn_blocking(move || work.run());
    }

    /// Does the remaining work, and returns the results in the order of the items.
    pub(super) fn finish(self) -> Vec<O> {
        self.0.run();
        let result = |slot: &Mutex<Slot<I, O>>| {
            let slot = std::mem::replace(&mut *slot.lock(), Slot::Taken);
            match slot {
                Slot::Result(result) => result,
                Slot::Item(item) => (self.0.function)(&item),
                Slot::Taken => unreachable!("only the owner takes results, and only once"),
            }
        };
        self.0.slots.iter().map(result).collect()
    }
}

impl<I, O> Work<I, O> {
    fn run(&self) {
        while let Some(slot) = self.slots.get(self.next.fetch_add(1, Ordering::Relaxed)) {
            let item = match &*slot.lock() {
                Slot::Item(item) => Arc::clone(item),
                Slot::Result(_) | Slot::Taken => continue,
            };
            let result = (self.function)(&item);
            *slot.lock() = Slot::Result(result);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::thread::{ThreadId, current};

    use super::*;

    #[tokio::test]
    async fn owner_does_not_wait_for_stalled_helper() {
        let owner = current().id();
        let meeting = Arc::new(Barrier::new(2));
        let items = (0..100).map(|number| (number, owner, Arc::clone(&meeting))).collect();
        let map = HelpedMap::new(items, |(number, owner, meeting): &(u32, ThreadId, Arc<Barrier>)| {
            if current().id() != *owner {
                // Reports that the helper has begun, then stalls until the owner has finished.
                meeting.wait();
                meeting.wait();
            }
            number * 2
        });
        map.start_helper();
        meeting.wait();
        let results = map.finish();
        meeting.wait();
        assert_eq!(results, (0..200).step_by(2).collect::<Vec<_>>());
    }
}
