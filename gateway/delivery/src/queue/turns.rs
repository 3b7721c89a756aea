//! Claims the entries in the queues of destinations when it is their turn.

use std::time::Duration;

use sterna_gateway_net::Drain;
use sterna_gateway_smtp::HOSTS_TRACKED;
use sterna_storage_mail::queue::{Claim, DestinationId};
use sterna_storage_types::Result;
use tokio::time::Instant;

use super::worker::{QUEUE_BACKOFF, Worker};

/// Interval at which a node looks for queues of destinations that other nodes have filled.
const DESTINATION_SEARCH_INTERVAL: Duration = Duration::from_secs(20);

/// Counts an entry as claimed from the queue of a destination until it is dropped.
struct Turn {
    worker: Worker,
    id: DestinationId,
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.worker.inner.destinations.end_turn(self.id);
    }
}

impl Worker {
    /// Starts the entries in the queues of destinations when it is their turn. Never returns.
    pub(super) async fn serve_destinations(self, drain: Drain) {
        let mut next_search = Instant::now();
        loop {
            if let Err(error) = self.advance_destinations(&mut next_search, &drain).await {
                tracing::warn!(%error, "cannot read queue, retrying");
                tokio::time::sleep(QUEUE_BACKOFF).await;
            }
        }
    }

    /// Advances each queue that has room. If none has, waits for a change.
    async fn advance_destinations(&self, next_search: &mut Instant, drain: &Drain) -> Result<()> {
        let destinations = &self.inner.destinations;
        let queue = &self.inner.parts.queue;
        if *next_search <= Instant::now() {
            let mut last = None;
            for _ in 0..HOSTS_TRACKED {
                last = queue.next_destination(last).await?;
                let Some(id) = last else { break };
                destinations.note_queued(id);
            }
            *next_search = Instant::now() + DESTINATION_SEARCH_INTERVAL;
        }
        let (ready, next_probe) = destinations.ready(&self.inner.parts.outbound.load(), Instant::now());
        if ready.is_empty() {
            let until = next_probe.map_or(*next_search, |probe| probe.min(*next_search));
            // The next round looks again, however the wait has ended.
            let _ = tokio::time::timeout_at(until, destinations.changed.notified()).await;
        }
        for (id, room) in ready {
            // Claim nothing while all slots are taken.
            drop(self.inner.slots.all.acquire().await);
            // The mark is removed before the read, so that an entry that arrives meanwhile sets it again.
            destinations.forget_queued(id);
            let claimed = queue.claim_waiting(id, room).await;
            if !matches!(claimed, Ok((_, false))) {
                destinations.note_queued(id);
            }
            for claim in claimed?.0 {
                self.start_turn(id, claim, drain);
            }
        }
        Ok(())
    }

    fn start_turn(&self, id: DestinationId, claim: Claim, drain: &Drain) {
        self.inner.destinations.begin_turn(id);
        let turn = Turn { worker: self.clone(), id };
        let own_drain = drain.clone();
        drain.spawn(async move {
            let Ok(slot) = turn.worker.inner.slots.all.clone().acquire_owned().await else { return };
            turn.worker.process(claim, slot, &own_drain).await;
            drop(turn);
        });
    }
}
