//! Shares FoundationDB's native watches between callers, so that a node has only one per key.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt, Shared, WeakShared};
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result};

use crate::engine::{Version, WATCHED_KEYS};

type Native = BoxFuture<'static, Result<()>>;

/// The native watches, by key.
#[derive(Default)]
pub(super) struct SharedWatches {
    keys: Mutex<HashMap<Bytes, Entry>>,
}

/// A native watch, and the version from which it reports changes.
struct Entry {
    since: Version,
    native: WeakShared<Native>,
}

impl SharedWatches {
    /// Completes at the key's next change after `at`. `native` creates a watch if none can be shared.
    pub(super) fn watch(
        self: &Arc<Self>,
        key: Bytes,
        at: Version,
        native: impl FnOnce() -> Native,
    ) -> Result<SharedWatch> {
        let mut keys = self.keys.lock();
        let entry = keys.get(&key).filter(|entry| entry.since <= at);
        let under_way =
            entry.and_then(|entry| entry.native.upgrade()).filter(|native| native.peek().is_none());
        if let Some(native) = under_way {
            return Ok(SharedWatch { watched: self.clone(), key, native: Some(native) });
        }
        if keys.len() >= WATCHED_KEYS && !keys.contains_key(&key) {
            return Err(Error::Overloaded(format!("limit of {} watched keys reached", WATCHED_KEYS).into()));
        }
        let native = native().shared();
        // `downgrade` fails only for a future that has completed. The native watch has not been polled yet,
        // so the call always succeeds here.
        if let Some(weak) = native.downgrade() {
            keys.insert(key.clone(), Entry { since: at, native: weak });
        }
        Ok(SharedWatch { watched: self.clone(), key, native: Some(native) })
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.keys.lock().len()
    }
}

/// A handle to a shared native watch. The native watch is cancelled when its last handle is dropped.
pub(super) struct SharedWatch {
    watched: Arc<SharedWatches>,
    key: Bytes,
    native: Option<Shared<Native>>,
}

impl Future for SharedWatch {
    type Output = Result<()>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.native {
            Some(native) => native.poll_unpin(context),
            None => Poll::Ready(Ok(())),
        }
    }
}

impl Drop for SharedWatch {
    fn drop(&mut self) {
        let mut keys = self.watched.keys.lock();
        self.native = None;
        let is_over = |entry: &Entry| entry.native.upgrade().is_none_or(|native| native.peek().is_some());
        if keys.get(&self.key).is_some_and(is_over) {
            keys.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    fn watch(watched: &Arc<SharedWatches>, at: u64) -> (SharedWatch, Option<oneshot::Sender<()>>) {
        let (change, changed) = oneshot::channel();
        let mut change = Some(change);
        let mut kept = None;
        let native = || {
            kept = change.take();
            async move { changed.await.map_err(|_| Error::Closed) }.boxed()
        };
        let member = watched.watch(Bytes::from("a"), Version(at), native).expect("below the limit");
        (member, kept)
    }

    #[tokio::test]
    async fn watchers_of_one_key_share_watch() {
        let watched = Arc::new(SharedWatches::default());
        let (first, change) = watch(&watched, 5);
        let (second, other) = watch(&watched, 7);
        assert!(other.is_none(), "it shares the first watch");
        let (older, own) = watch(&watched, 3);
        assert!(own.is_some(), "the first watch misses changes between 3 and 5");
        drop(older);
        assert!(change.expect("created").send(()).is_ok());
        first.await.expect("ends");
        second.await.expect("ends too");
        let (_, again) = watch(&watched, 9);
        assert!(again.is_some(), "a completed watch is not shared");
        assert_eq!(watched.len(), 0);
    }

    #[tokio::test]
    async fn last_dropped_watcher_cancels_watch() {
        let watched = Arc::new(SharedWatches::default());
        let (first, change) = watch(&watched, 5);
        let (second, _) = watch(&watched, 5);
        let change = change.expect("created");
        drop(first);
        assert!(!change.is_closed());
        drop(second);
        assert!(change.is_closed());
        assert_eq!(watched.len(), 0);
    }
}
