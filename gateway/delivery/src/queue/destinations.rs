//! Decides which deliveries to a destination begin, and which wait in its stored queue. For each destination, a node
//! keeps a counter of the deliveries since the last answer, and the due time of a probe. While the destination
//! answers, its queue is emptied as fast as deliveries end. Otherwise only the probe is claimed.
//!
//! A provider that has asked for less mail has such a queue too, for all its domains. Its probe follows the pause.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_smtp::HOSTS_TRACKED;
use sterna_storage_mail::queue::{DestinationId, Place, Wake};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::deliver::RecipientFailure;
use crate::outbound::{DeliveryRequest, DeliveryResult, Outbound, RecipientResult};

/// Time between two probes of a destination that does not answer. The backoff of its hosts applies too.
const DESTINATION_PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// Pause of a destination's queue after one of its deliveries has found no place to wait in memory.
const DESTINATION_BUSY_PAUSE: Duration = Duration::from_secs(5);
/// Number of entries that are claimed together from the queue of a destination.
const DESTINATION_CLAIMS: usize = 16;
/// End of the reason of a delivery that waits without an attempt, but has the status of a failed probe.
pub(super) const NOT_ANSWERED: &str = "has not answered for earlier messages";

/// The first octet of the id of a queue.
#[derive(Clone, Copy)]
enum QueueKind {
    Destination = 0,
    Provider = 1,
}

impl QueueKind {
    fn id(self, name: &str) -> DestinationId {
        let mut id = [self as u8; 16];
        id[1..].copy_from_slice(&blake3::hash(name.to_ascii_lowercase().as_bytes()).as_bytes()[..15]);
        DestinationId(id)
    }
}

/// The recipients of an entry that wait for their destinations, by their positions in the envelope.
pub(super) type Waits = BTreeMap<usize, Place>;

/// A delivery that has to wait in the queue of its destination.
pub(super) struct Waiting {
    pub(super) place: Place,
    pub(super) reason: RecipientFailure,
    /// Whether `reason` is the result of an attempt.
    pub(super) was_tried: bool,
}

/// What this node knows about the destinations.
#[derive(Default)]
pub(super) struct Destinations {
    known: Mutex<Known>,
    /// Signals a change to a destination for which entries wait.
    pub(super) changed: Notify,
}

#[derive(Default)]
struct Known {
    states: HashMap<DestinationId, State>,
    /// The destinations for which entries may wait.
    queued: BTreeSet<DestinationId>,
}

#[derive(Default)]
struct State {
    /// Deliveries that run, or wait for a connection.
    running: usize,
    /// Entries in progress that were claimed from the destination's queue.
    claimed: usize,
    /// Deliveries that have begun since the last answer.
    unanswered: usize,
    /// Whether the last delivery that ended had an answer.
    is_answering: bool,
    /// When the next probe may begin; `None` for at once.
    probe_due: Option<Instant>,
    /// End of the last [`DESTINATION_BUSY_PAUSE`].
    busy_until: Option<Instant>,
    /// Whether only bulk mail has found no place when that pause began.
    is_only_bulk_busy: bool,
}

/// The limits of one destination.
#[derive(Clone, Copy)]
struct Limits {
    connections: usize,
    /// Entries from its queue that are in progress at once.
    claimed: usize,
    /// Deliveries that begin without an answer.
    unanswered: usize,
}

impl Limits {
    fn of(outbound: &Outbound) -> Self {
        let connections = outbound.config().connections_per_destination.max(1);
        let claimed = 2 * connections.max(DESTINATION_CLAIMS);
        Self { connections, claimed, unanswered: 2 * claimed }
    }
}

impl State {
    fn may_probe(&self, limits: Limits, now: Instant) -> bool {
        self.running < limits.connections && self.probe_due.is_none_or(|due| due <= now)
    }

    /// Returns whether new mail must leave the places that become free to the mail in the queue.
    fn is_full(&self, is_bulk: bool, now: Instant) -> bool {
        (is_bulk || !self.is_only_bulk_busy) && self.busy_until.is_some_and(|until| now < until)
    }

    /// Returns how many entries to claim from the destination's queue now.
    fn room(&self, limits: Limits, now: Instant) -> usize {
        if !self.is_answering || self.unanswered >= limits.unanswered {
            return usize::from(self.claimed == 0 && self.may_probe(limits, now));
        }
        let is_busy = self.running >= limits.claimed && self.busy_until.is_some_and(|until| now < until);
        if is_busy || self.claimed + DESTINATION_CLAIMS > limits.claimed { 0 } else { DESTINATION_CLAIMS }
    }

    fn record(&mut self, result: &DeliveryResult, now: Instant) {
        self.is_answering = false;
        if matches!(result, DeliveryResult::Busy) {
            self.unanswered = self.unanswered.saturating_sub(1);
            self.busy_until = Some(now + DESTINATION_BUSY_PAUSE);
            self.probe_due = self.busy_until;
        } else if failure_of_all(result, &["4.4.1", "4.4.2", "4.4.3"]).is_none() {
            self.is_answering = true;
            self.unanswered = 0;
        }
    }

    /// Stops a provider's queue for the rest of its pause. New mail that finds no connection does not stop it.
    fn pause(&mut self, rest: Duration, has_turn: bool, now: Instant) {
        if has_turn || !rest.is_zero() {
            self.is_answering = false;
            self.probe_due = Some(now + rest.max(DESTINATION_BUSY_PAUSE));
        }
    }

    fn is_in_use(&self) -> bool {
        self.running > 0 || self.claimed > 0
    }
}

/// Returns the first failure, if all recipients have failed with one of these statuses.
fn failure_of_all<'r>(result: &'r DeliveryResult, statuses: &[&str]) -> Option<&'r RecipientFailure> {
    let DeliveryResult::Attempted(results) = result else { return None };
    let mut first = None;
    for result in results {
        match result {
            RecipientResult::Refused(failure)
                if failure.is_temporary && statuses.contains(&failure.status.as_str()) =>
            {
                first = first.or(Some(failure));
            }
            _ => return None,
        }
    }
    first
}

impl Destinations {
    /// Changes the state of a destination. Forgets it if nothing is left to remember.
    fn update<T>(&self, id: DestinationId, change: impl FnOnce(&mut State) -> T) -> T {
        let mut known = self.known.lock();
        let Known { states, queued } = &mut *known;
        if states.len() >= HOSTS_TRACKED && states.len() == states.capacity() {
            states.retain(|id, state| state.is_in_use() || queued.contains(id));
        }
        let state = states.entry(id).or_default();
        let result = change(state);
        if queued.contains(&id) {
            self.changed.notify_one();
        } else if !state.is_in_use() && state.is_answering {
            states.remove(&id);
        }
        result
    }

    /// Records that entries wait for the destination. Beyond the limit, they wait for a later search.
    pub(super) fn note_queued(&self, id: DestinationId) {
        let mut known = self.known.lock();
        if known.queued.len() < HOSTS_TRACKED && known.queued.insert(id) {
            self.changed.notify_one();
        }
    }

    /// Undoes [`Self::note_queued`].
    pub(super) fn forget_queued(&self, id: DestinationId) {
        self.known.lock().queued.remove(&id);
    }

    /// Counts an entry that was claimed from the destination's queue, until [`Self::end_turn`].
    pub(super) fn begin_turn(&self, id: DestinationId) {
        self.update(id, |state| state.claimed += 1);
    }

    pub(super) fn end_turn(&self, id: DestinationId) {
        self.update(id, |state| state.claimed -= 1);
    }

    /// Returns the queues that can advance, each with a number of entries, and the time of the next
    /// probe of the others.
    pub(super) fn ready(
        &self,
        outbound: &Outbound,
        now: Instant,
    ) -> (Vec<(DestinationId, usize)>, Option<Instant>) {
        let limits = Limits::of(outbound);
        let known = self.known.lock();
        let mut ready = Vec::new();
        let mut probes = Vec::new();
        for id in &known.queued {
            let state = known.states.get(id);
            match state.map_or(1, |state| state.room(limits, now)) {
                0 => probes.extend(state.and_then(|state| state.probe_due).filter(|due| *due > now)),
                room => ready.push((*id, room)),
            }
        }
        (ready, probes.into_iter().min())
    }

    /// Makes the delivery, unless it has to wait for its turn.
    pub(super) async fn deliver(
        &self,
        outbound: &Outbound,
        request: &DeliveryRequest,
        wake: Option<Wake>,
    ) -> Result<DeliveryResult, Waiting> {
        let name = outbound.router().name(&request.destination);
        let id = QueueKind::Destination.id(&request.destination.to_string());
        let limits = Limits::of(outbound);
        let has_turn = wake == Some(Wake::Turn(id));
        let is_requested = request.retry_requested.is_some();
        let is_bulk = outbound.is_bulk(request);
        let waiting = |destination: DestinationId, status: &str, text: String| Waiting {
            place: Place { destination, yields: is_bulk },
            reason: RecipientFailure::temporary(status, text, None),
            was_tried: false,
        };
        let busy = || waiting(id, "4.4.5", format!("earlier messages wait for {name}"));
        let refusal = self.update(id, |state| {
            let now = Instant::now();
            if !has_turn && !is_requested {
                if state.is_full(is_bulk, now) {
                    return Some(busy());
                }
                if state.unanswered >= limits.unanswered && !state.may_probe(limits, now) {
                    let text = format!("{name} {NOT_ANSWERED}");
                    return Some(waiting(id, "4.4.1", text));
                }
            }
            state.running += 1;
            state.unanswered += 1;
            state.probe_due = Some(now + DESTINATION_PROBE_INTERVAL);
            None
        });
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        let _running = Running { destinations: self, id };
        let result = outbound.deliver(request).await;
        let is_stalled = self.update(id, |state| {
            state.record(&result, Instant::now());
            has_turn || state.unanswered >= limits.unanswered
        });
        if let DeliveryResult::Paused { provider, retry_after, reason } = &result {
            let queue = QueueKind::Provider.id(provider);
            let has_turn = wake == Some(Wake::Turn(queue));
            self.update(queue, |state| state.pause(*retry_after, has_turn, Instant::now()));
            return Err(waiting(queue, "4.4.5", reason.clone()));
        }
        if let Some(Wake::Turn(queue)) = wake
            && queue.0[0] == QueueKind::Provider as u8
        {
            self.update(queue, |state| state.record(&result, Instant::now()));
        }
        if matches!(result, DeliveryResult::Busy) {
            self.update(id, |state| state.is_only_bulk_busy = is_bulk);
            return Err(busy());
        }
        // Without a connection the message is not at fault, so it needs no backoff of its own. It goes to the end of
        // the queue, so that another message is the next probe.
        match failure_of_all(&result, &["4.4.1"]).filter(|_| is_stalled && !is_requested).cloned() {
            Some(reason) => {
                Err(Waiting { place: Place { destination: id, yields: true }, reason, was_tried: true })
            }
            None => Ok(result),
        }
    }
}

/// Counts a delivery in [`State::running`] until it is dropped.
struct Running<'d> {
    destinations: &'d Destinations,
    id: DestinationId,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.destinations.update(self.id, |state| state.running -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { connections: 10, claimed: 32, unanswered: 64 };

    fn refused(status: &str) -> DeliveryResult {
        DeliveryResult::Attempted(vec![RecipientResult::Refused(RecipientFailure::temporary(
            status, "", None,
        ))])
    }

    #[test]
    fn stalled_destination_gets_one_probe_until_it_answers() {
        let now = Instant::now();
        let due = now + DESTINATION_PROBE_INTERVAL;
        let mut state = State { unanswered: 64, probe_due: Some(due), ..State::default() };
        state.record(&refused("4.4.1"), now);
        assert_eq!((state.room(LIMITS, now), state.room(LIMITS, due)), (0, 1));
        state.claimed = 1;
        assert_eq!(state.room(LIMITS, due), 0);
        state.record(&refused("4.2.2"), now);
        assert_eq!(state.room(LIMITS, now), DESTINATION_CLAIMS);
        state.record(&DeliveryResult::Busy, now);
        assert_eq!(state.room(LIMITS, now), 0);
        assert!(state.is_full(false, now) && !state.is_full(false, now + DESTINATION_BUSY_PAUSE));
    }

    #[test]
    fn queue_of_provider_rests_until_its_pause_ends() {
        let now = Instant::now();
        let pause = Duration::from_secs(900);
        let mut state = State { is_answering: true, ..State::default() };
        state.pause(pause, false, now);
        let end = now + pause;
        assert_eq!((state.room(LIMITS, now + pause / 2), state.room(LIMITS, end)), (0, 1));
        state.pause(Duration::ZERO, false, end);
        assert_eq!(state.room(LIMITS, end), 1);
        state.pause(Duration::ZERO, true, end);
        assert_eq!(state.room(LIMITS, end), 0);
    }
}
