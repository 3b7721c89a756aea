//! Circuit breaker for the object store. Reads and writes have separate circuits, because a full or read-only
//! bucket stays readable. While a circuit is open, requests of interactive callers fail at once. One request
//! per interval is let through as a probe. Tasks that wait for the object store are woken as soon as a
//! request from any caller closes the circuit.

use std::time::Duration;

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

#[derive(Default)]
struct Circuits {
    // Circuit for reads. Any answer from the object store closes it.
    silence: Circuit,
    // Circuit for writes. A successful write closes it.
    refusal: Circuit,
}

#[derive(Default)]
struct Circuit {
    // Time of the next probe; `None` while the circuit is closed.
    until: Option<Instant>,
    // Number of requests that failed after all retries.
    failures: u64,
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
        self.0.send_if_modified(|seen| seen.silence.ends());
    }

    /// Records a successful write.
    pub(super) fn write_succeeded(&self) {
        // `|` is used instead of `||` because both circuits must close.
        self.0.send_if_modified(|seen| seen.silence.ends() | seen.refusal.ends());
    }

    /// Records a read that failed after all retries.
    pub(super) fn read_failed(&self, now: Instant) {
        self.0.send_modify(|seen| seen.silence.begins(now));
    }

    /// Records a write that failed after all retries. Reads may still succeed.
    pub(super) fn write_failed(&self, now: Instant) {
        self.0.send_modify(|seen| seen.refusal.begins(now));
    }

    /// Returns whether reads are currently failing.
    pub(super) fn is_silent(&self) -> bool {
        self.0.borrow().silence.until.is_some()
    }

    /// Returns whether reads are currently failing, or a write has failed recently.
    pub(super) fn is_away(&self, now: Instant) -> bool {
        let seen = self.0.borrow();
        seen.silence.until.is_some()
            || seen.refusal.until.is_some_and(|until| now < until + WRITE_FAILURE_TTL)
    }

    /// Returns the number of failed requests so far.
    pub(super) fn failures(&self) -> Failures {
        self.0.borrow().failures()
    }

    /// Waits until the object store has recovered from a failure that is newer than the snapshot `known`.
    /// That is the case once a read or write has failed since the snapshot and its circuit has closed again.
    pub(super) async fn is_back_after(&self, known: Failures) {
        let is_back = |seen: &Circuits| {
            let Failures { reads, writes } = seen.failures();
            (reads > known.reads && seen.silence.until.is_none())
                || (writes > known.writes && seen.refusal.until.is_none())
        };
        self.0.subscribe().wait_for(is_back).await.map(drop).expect("the sender lives as long as self");
    }

    /// Returns whether an interactive caller may read. While the circuit is open, allows one probe per
    /// interval.
    pub(super) fn may_read(&self, now: Instant) -> bool {
        self.may(|seen| seen.silence.lets_through(now))
    }

    /// Like [`Self::may_read`], for writes.
    pub(super) fn may_write(&self, now: Instant) -> bool {
        self.may(|seen| seen.silence.lets_through(now) && seen.refusal.lets_through(now))
    }

    fn may(&self, lets_through: impl FnOnce(&mut Circuits) -> bool) -> bool {
        let mut may = true;
        self.0.send_if_modified(|seen| {
            may = lets_through(seen);
            // Returning `false` avoids waking the waiting tasks. At most the time of the next probe has
            // changed.
            false
        });
        may
    }
}

impl Circuits {
    fn failures(&self) -> Failures {
        Failures { reads: self.silence.failures, writes: self.refusal.failures }
    }
}

impl Circuit {
    fn begins(&mut self, now: Instant) {
        self.until = Some(now + PROBE_INTERVAL);
        self.failures += 1;
    }

    /// Closes the circuit; returns whether it was open.
    fn ends(&mut self) -> bool {
        self.until.take().is_some()
    }

    fn lets_through(&mut self, now: Instant) -> bool {
        let Some(until) = &mut self.until else { return true };
        let may = *until <= now;
        if may {
            *until = now + PROBE_INTERVAL;
        }
        may
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    #[test]
    fn only_one_request_probes_unavailable_bucket() {
        let presence = CircuitBreaker::default();
        let now = Instant::now();
        assert!(presence.may_read(now) && presence.may_read(now) && !presence.is_away(now));
        presence.read_failed(now);
        assert!(presence.is_away(now) && !presence.may_read(now) && !presence.may_write(now));
        let later = now + PROBE_INTERVAL;
        assert!(presence.may_read(later), "a request may probe the bucket after the interval");
        assert!(!presence.may_read(later), "only one request may probe it");
        presence.request_answered();
        assert!(presence.may_read(later) && !presence.is_away(now));
    }

    #[test]
    fn bucket_that_rejects_writes_stays_readable() {
        let presence = CircuitBreaker::default();
        let now = Instant::now();
        presence.write_failed(now);
        presence.request_answered();
        assert!(presence.is_away(now) && !presence.is_silent());
        assert!(presence.may_read(now) && !presence.may_write(now));
        assert!(!presence.is_away(now + PROBE_INTERVAL + WRITE_FAILURE_TTL), "the failure has expired");
        assert!(presence.may_write(now + PROBE_INTERVAL) && !presence.may_write(now + PROBE_INTERVAL));
        presence.write_succeeded();
        assert!(presence.may_write(now) && !presence.is_away(now));
    }

    #[tokio::test]
    async fn waiters_wake_on_first_reply_after_failure() {
        let presence = CircuitBreaker::default();
        let none = presence.failures();
        let mut waits = Box::pin(presence.is_back_after(none));
        presence.request_answered();
        assert!(poll!(&mut waits).is_pending(), "nothing has failed");
        presence.write_failed(Instant::now());
        presence.request_answered();
        assert!(poll!(&mut waits).is_pending(), "the bucket still rejects writes");
        presence.read_failed(Instant::now());
        assert!(poll!(&mut waits).is_pending(), "the bucket does not respond");
        presence.request_answered();
        assert!(poll!(&mut waits).is_ready());
        assert!(
            poll!(Box::pin(presence.is_back_after(none))).is_ready(),
            "a recovery before the call must end the wait"
        );
        let mut waits = Box::pin(presence.is_back_after(presence.failures()));
        presence.write_succeeded();
        assert!(poll!(&mut waits).is_pending(), "nothing has failed since the snapshot");
    }
}
