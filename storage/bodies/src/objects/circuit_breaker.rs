//! Circuit breaker for the object store. Reads and writes have separate circuits, because a full or read-only
//! bucket stays readable. While a circuit is open, requests of interactive callers fail at once. One request
//! per interval is let through as a probe. Tasks that wait for the object store are woken as soon as a
//! request from any caller closes the circuit.

use std::time::Duration;

use sterna_storage_types::circuit::{Circuit, Permit};
use tokio::sync::watch;
use tokio::time::Instant;

/// After retries are exhausted, interactive callers fail fast for this long; then one of them probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How long the store counts as failing after a failed write, in addition to [`PROBE_INTERVAL`]. If bodies
/// are waiting, packing retries the write within this time. An idle server, however, writes nothing. If the
/// failure did not expire, such a server would never notice that the bucket accepts writes again.
const WRITE_FAILURE_TTL: Duration = Duration::from_secs(60);

/// Circuit breaker with separate circuits for reads and writes.
#[derive(Default)]
pub(super) struct CircuitBreaker(watch::Sender<Circuits>);

struct Circuits {
    // Circuit for reads. Any answer from the object store closes it.
    silence: Circuit,
    // Circuit for writes. A successful write closes it.
    refusal: Circuit,
    failures: Failures,
}

impl Default for Circuits {
    fn default() -> Self {
        let closed = || Circuit::new(1, PROBE_INTERVAL);
        Self { silence: closed(), refusal: closed(), failures: Failures { reads: 0, writes: 0 } }
    }
}

/// Snapshot of the counts of failed reads and failed writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Failures {
    reads: u64,
    writes: u64,
}

impl CircuitBreaker {
    /// Records an answer to any request.
    pub(super) fn request_answered(&self) {
        self.0.send_if_modified(|seen| seen.silence.succeeded());
    }

    /// Records a successful write.
    pub(super) fn write_succeeded(&self) {
        // `|` is used instead of `||` because both circuits must close.
        self.0.send_if_modified(|seen| seen.silence.succeeded() | seen.refusal.succeeded());
    }

    /// Records a read that failed after all retries.
    pub(super) fn read_failed(&self, now: Instant) {
        self.0.send_modify(|seen| {
            seen.silence.failed(now.into_std());
            seen.failures.reads += 1;
        });
    }

    /// Records a write that failed after all retries. Reads may still succeed.
    pub(super) fn write_failed(&self, now: Instant) {
        self.0.send_modify(|seen| {
            seen.refusal.failed(now.into_std());
            seen.failures.writes += 1;
        });
    }

    /// Returns whether reads are currently failing.
    pub(super) fn is_silent(&self) -> bool {
        self.0.borrow().silence.next_probe().is_some()
    }

    /// Returns whether reads are currently failing, or a write has failed recently.
    pub(super) fn is_away(&self, now: Instant) -> bool {
        let seen = self.0.borrow();
        seen.silence.next_probe().is_some()
            || seen.refusal.next_probe().is_some_and(|probe| now.into_std() < probe + WRITE_FAILURE_TTL)
    }

    /// Returns the number of failed requests so far.
    pub(super) fn failures(&self) -> Failures {
        self.0.borrow().failures
    }

    /// Waits until the object store has recovered from a failure that is newer than the snapshot `known`.
    /// That is the case once a read or write has failed since the snapshot and its circuit has closed again.
    pub(super) async fn is_back_after(&self, known: Failures) {
        let is_back = |seen: &Circuits| {
            let Failures { reads, writes } = seen.failures;
            (reads > known.reads && seen.silence.next_probe().is_none())
                || (writes > known.writes && seen.refusal.next_probe().is_none())
        };
        self.0.subscribe().wait_for(is_back).await.map(drop).expect("the sender lives as long as self");
    }

    /// Returns whether an interactive caller may read. While the circuit is open, allows one probe per
    /// interval.
    pub(super) fn may_read(&self, now: Instant) -> bool {
        self.may(|seen| lets_through(&mut seen.silence, now))
    }

    /// Like [`Self::may_read`], for writes.
    pub(super) fn may_write(&self, now: Instant) -> bool {
        self.may(|seen| lets_through(&mut seen.silence, now) && lets_through(&mut seen.refusal, now))
    }

    fn may(&self, decide: impl FnOnce(&mut Circuits) -> bool) -> bool {
        let mut may = true;
        self.0.send_if_modified(|seen| {
            may = decide(seen);
            // Returning `false` avoids waking the waiting tasks. At most the time of the next probe has
            // changed.
            false
        });
        may
    }
}

fn lets_through(circuit: &mut Circuit, now: Instant) -> bool {
    circuit.permit(now.into_std()) != Permit::Skip
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    #[test]
    fn only_one_request_probes_unavailable_bucket() {
        let breaker = CircuitBreaker::default();
        let now = Instant::now();
        assert!(breaker.may_read(now) && breaker.may_read(now) && !breaker.is_away(now));
        breaker.read_failed(now);
        assert!(breaker.is_away(now) && !breaker.may_read(now) && !breaker.may_write(now));
        let later = now + PROBE_INTERVAL;
        assert!(breaker.may_read(later), "a request may probe the bucket after the interval");
        assert!(!breaker.may_read(later), "only one request may probe it");
        breaker.request_answered();
        assert!(breaker.may_read(later) && !breaker.is_away(now));
    }

    #[test]
    fn bucket_that_rejects_writes_stays_readable() {
        let breaker = CircuitBreaker::default();
        let now = Instant::now();
        breaker.write_failed(now);
        breaker.request_answered();
        assert!(breaker.is_away(now) && !breaker.is_silent());
        assert!(breaker.may_read(now) && !breaker.may_write(now));
        assert!(!breaker.is_away(now + PROBE_INTERVAL + WRITE_FAILURE_TTL), "the failure has expired");
        assert!(breaker.may_write(now + PROBE_INTERVAL) && !breaker.may_write(now + PROBE_INTERVAL));
        breaker.write_succeeded();
        assert!(breaker.may_write(now) && !breaker.is_away(now));
    }

    #[tokio::test]
    async fn waiters_wake_on_first_reply_after_failure() {
        let breaker = CircuitBreaker::default();
        let none = breaker.failures();
        let mut waits = Box::pin(breaker.is_back_after(none));
        breaker.request_answered();
        assert!(poll!(&mut waits).is_pending(), "nothing has failed");
        breaker.write_failed(Instant::now());
        breaker.request_answered();
        assert!(poll!(&mut waits).is_pending(), "the bucket still rejects writes");
        breaker.read_failed(Instant::now());
        assert!(poll!(&mut waits).is_pending(), "the bucket does not respond");
        breaker.request_answered();
        assert!(poll!(&mut waits).is_ready());
        assert!(
            poll!(Box::pin(breaker.is_back_after(none))).is_ready(),
            "a recovery before the call must end the wait"
        );
        let mut waits = Box::pin(breaker.is_back_after(breaker.failures()));
        breaker.write_succeeded();
        assert!(poll!(&mut waits).is_pending(), "nothing has failed since the snapshot");
    }
}
