//! Registry of watched keys. Each engine has its own registry.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result};
use tokio::sync::Notify;

use super::engine::{Version, WATCHED_KEYS, Watch};
use super::key::table_prefix;
use super::lsm::store::LsmStore;
use super::lsm::write_batch::{WriteBatch, WriteOp};
use super::range::KeyRange;

/// The watches of an engine, by key.
#[derive(Default)]
pub struct WatchRegistry {
    keys: Mutex<HashMap<Bytes, WatchedKey>>,
    // Number of times that `wake_all` has been called.
    wakes: AtomicU64,
}

#[derive(Default)]
struct WatchedKey {
    changed: Arc<Notify>,
    // Number of guards. The `Arc`'s reference count cannot be used instead, because it is decremented only
    // after the lock has been released.
    watchers: usize,
}

/// Registration of one watcher, removed when dropped.
pub(crate) struct WatchGuard {
    watches: Arc<WatchRegistry>,
    key: Bytes,
    changed: Arc<Notify>,
    // Number of times that `wake_all` had been called when this watcher registered.
    wakes: u64,
}

impl WatchRegistry {
    /// Registers a watcher: changes of the key complete [`WatchGuard::changed`].
    pub(crate) fn register(self: &Arc<Self>, key: Bytes) -> Result<WatchGuard> {
        let mut keys = self.keys.lock();
        if keys.len() >= WATCHED_KEYS && !keys.contains_key(&key) {
            return Err(Error::Overloaded(format!("limit of {} watched keys reached", WATCHED_KEYS).into()));
        }
        let watched = keys.entry(key.clone()).or_default();
        watched.watchers += 1;
        let changed = watched.changed.clone();
        Ok(WatchGuard { watches: self.clone(), key, changed, wakes: self.wakes.load(Ordering::SeqCst) })
    }

    /// Completes at the first write of a key with this [`table_prefix`] after the watch's first poll.
    pub fn watch_table(self: &Arc<Self>, prefix: Bytes) -> Option<Watch> {
        let registered = self.register(prefix).ok()?;
        Some(Box::pin(async move {
            registered.changed().await;
            Ok(())
        }))
    }

    /// Wakes the watchers of a key and of its table.
    pub(crate) fn key_changed(&self, key: &[u8]) {
        let keys = self.keys.lock();
        for watched in [key, table_prefix(key)].into_iter().filter_map(|key| keys.get(key)) {
            watched.changed.notify_waiters();
        }
    }

    /// Wakes the watchers of all keys in a range.
    pub(crate) fn range_changed(&self, range: &KeyRange) {
        if let Some(key) = range.as_key() {
            return self.key_changed(key);
        }
        let keys = self.keys.lock();
        keys.iter()
            .filter(|(key, _)| range.contains(key))
            .for_each(|(_, watched)| watched.changed.notify_waiters());
    }

    /// Wakes the watchers of all keys that a write batch changed.
    pub fn batch_applied(&self, batch: &WriteBatch) {
        if self.is_empty() {
            return;
        }
        for write in batch.transactions.iter().flatten() {
            match write {
                WriteOp::Set(key, ..) | WriteOp::SetInline(key, _) | WriteOp::Clear(key) => {
                    self.key_changed(key)
                }
                WriteOp::Add(key, _) | WriteOp::Max(key, _) | WriteOp::Min(key, _) => self.key_changed(key),
                WriteOp::ClearRange(range) => self.range_changed(range),
            }
        }
    }

    /// Whether no key is watched.
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.lock().is_empty()
    }

    /// Wakes all watchers, including those that have registered but are not waiting yet. Called when the
    /// engine closes or its state was replaced.
    pub fn wake_all(&self) {
        self.wakes.fetch_add(1, Ordering::SeqCst);
        self.keys.lock().values().for_each(|watched| watched.changed.notify_waiters());
    }
}

impl WatchGuard {
    /// Completes at the first change after this call.
    pub(crate) fn changed(&self) -> tokio::sync::futures::Notified<'_> {
        self.changed.notified()
    }

    /// Returns whether all watchers were woken since the registration.
    fn was_woken(&self) -> bool {
        self.watches.wakes.load(Ordering::SeqCst) != self.wakes
    }
}

impl Drop for WatchGuard {
    fn drop(&mut self) {
        let mut keys = self.watches.keys.lock();
        let Some(watched) = keys.get_mut(&self.key) else { return };
        watched.watchers -= 1;
        if watched.watchers == 0 {
            keys.remove(&self.key);
        }
    }
}

/// Completes once the key's value differs, or may differ, from its value at version `at`.
pub fn watch_key(
    watches: &Arc<WatchRegistry>,
    store: impl Fn() -> Arc<LsmStore> + Send + 'static,
    key: Bytes,
    at: Version,
) -> Watch {
    let registered = watches.register(key.clone());
    Box::pin(async move {
        let registered = registered?;
        let mut changed = std::pin::pin!(registered.changed());
        changed.as_mut().enable();
        let is_unchanged = {
            let store = store();
            let now = Version(store.latest_version());
            let before_and_after = (store.get(at, &key), store.get(now, &key));
            matches!(before_and_after, (Ok(before), Ok(after)) if before == after)
        };
        if is_unchanged && !registered.was_woken() {
            changed.await;
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watched_keys_over_limit_are_rejected() {
        let watches = Arc::new(WatchRegistry::default());
        let key = |number: usize| Bytes::from(number.to_be_bytes().to_vec());
        let register = |number: usize| watches.register(key(number));
        let held: Vec<_> = (0..WATCHED_KEYS).map(|number| register(number).expect("fits")).collect();
        assert!(matches!(register(WATCHED_KEYS), Err(Error::Overloaded(_))));
        register(0).expect("a key that is already watched does not count again");
        drop(held);
        assert!(watches.is_empty());
        register(WATCHED_KEYS).expect("dropped watches no longer count");
    }

    #[test]
    fn overlapping_drops_leave_no_watched_key() {
        let watches = Arc::new(WatchRegistry::default());
        let register = || watches.register(Bytes::from_static(b"key")).expect("fits");
        let first = register();
        let second = register();
        // Simulates a thread that has run `drop` but has not yet released the guard's fields.
        let _unreleased = first.changed.clone();
        drop(first);
        assert!(!watches.is_empty());
        drop(second);
        assert!(watches.is_empty());
    }
}
