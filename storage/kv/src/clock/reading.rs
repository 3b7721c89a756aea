//! The store clock as this process knows it: the last reading, extrapolated by the monotonic clock.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_types::Timestamp;
use tokio::sync::OnceCell;
use tokio::time::Instant;

use crate::engine::Engine;

/// Maximum time by which a process extrapolates the store clock without a sync. After that, the clock stops.
/// The monotonic clock can jump, for example when the machine is migrated. This limit keeps such a jump from
/// making stored data expire early.
pub(super) const CLOCK_MAX_EXTRAPOLATION: Duration = Duration::from_secs(60);

/// Clock of a database, cached by this process; cheap to clone.
#[derive(Clone)]
pub struct Clock {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) known: Mutex<LastReading>,
    // Held while syncing with the store.
    pub(crate) sync_lock: tokio::sync::Mutex<()>,
}

/// The last reading of the store clock, and the monotonic time at which it was taken.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LastReading {
    pub(crate) at: Timestamp,
    pub(crate) since: Instant,
}

impl LastReading {
    pub(crate) fn time_at(self, monotonic: Instant) -> Timestamp {
        self.at.plus(monotonic.saturating_duration_since(self.since).min(CLOCK_MAX_EXTRAPOLATION))
    }

    pub(crate) fn is_old(self, monotonic: Instant) -> bool {
        monotonic.saturating_duration_since(self.since) >= CLOCK_MAX_EXTRAPOLATION
    }
}

impl Clock {
    /// Returns the current time from memory. As long as the clock is synced regularly, the result is at most
    /// a few seconds behind. The time stops advancing `CLOCK_MAX_EXTRAPOLATION` after the last sync.
    pub fn now(&self) -> Timestamp {
        self.inner.known.lock().time_at(Instant::now())
    }

    /// Pretends that the last sync happened `age` ago.
    #[cfg(any(test, feature = "testing"))]
    pub fn set_last_sync(&self, age: std::time::Duration) {
        self.inner.known.lock().since =
            Instant::now().checked_sub(age).expect("the machine's uptime exceeds `age`");
    }
}

/// Clock of a database, opened on first use.
#[derive(Clone)]
pub(crate) struct LazyClock {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) clock: Arc<OnceCell<Clock>>,
}

impl LazyClock {
    pub(crate) fn new(engine: Arc<dyn Engine>) -> Self {
        Self { engine, clock: Arc::default() }
    }
}
