//! Connection eviction. At its connection limit, a listener closes an idle connection to admit a new one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sterna_storage_types::boxed;
use tokio::sync::Notify;

/// Tracks whether a connection may be closed to make room for a new connection. Cheap to clone; clones share
/// the state.
#[derive(Debug, Clone, Default)]
pub struct Eviction {
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    is_protected: AtomicBool,
    evicted: Notify,
}

#[boxed]
impl Eviction {
    /// Sets whether the connection is protected from eviction. Connections are protected after a login and
    /// during a mail transaction.
    pub fn set_protected(&self, is_protected: bool) {
        self.shared.is_protected.store(is_protected, Ordering::Relaxed);
    }

    /// Resolves when the connection must close.
    pub async fn evicted(&self) {
        self.shared.evicted.notified().await;
    }

    /// Returns whether the connection is protected.
    pub fn is_protected(&self) -> bool {
        self.shared.is_protected.load(Ordering::Relaxed)
    }

    pub(super) fn evict(&self) {
        self.shared.evicted.notify_one();
    }
}
