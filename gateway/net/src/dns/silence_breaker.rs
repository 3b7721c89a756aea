//! Circuit breaker for lookups while no name server answers. It is no `Circuit`, because it has no probes: a test
//! query opens it, and it closes by itself after a fixed time.

use std::time::Instant;

use parking_lot::Mutex;

use super::name_servers::DNS_SILENT_SERVER;

/// Makes lookups fail at once for a while if no name server answers, so that mail does not wait for a timeout
/// in every lookup.
#[derive(Default)]
pub(super) struct SilenceBreaker {
    state: Mutex<BreakerState>,
}

#[derive(Default)]
struct BreakerState {
    open_until: Option<Instant>,
    /// Whether a test query is running.
    is_testing: bool,
}

impl SilenceBreaker {
    pub(super) fn is_open(&self) -> bool {
        self.state.lock().open_until.is_some_and(|until| Instant::now() < until)
    }

    /// Returns whether the caller must test the name servers; `false` while another test runs.
    pub(super) fn begin_test(&self) -> bool {
        !std::mem::replace(&mut self.state.lock().is_testing, true)
    }

    pub(super) fn end_test(&self, is_silent: bool) {
        let open_until = is_silent.then(|| Instant::now() + DNS_SILENT_SERVER);
        *self.state.lock() = BreakerState { open_until, is_testing: false };
    }
}
