//! Runs the entries that were active when a node crashed, and puts the one that causes crashes on hold.
//!
//! Most entries that a crash interrupts have not caused it. So these suspects run one at a time, and only the
//! one that is running is blamed for a further crash. The blame is stored before the suspect runs.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use sterna_gateway_net::Drain;
use sterna_storage_stores::queue::Claim;
use sterna_storage_types::{Error, Result};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::worker::{QUEUE_BACKOFF, Worker};
use crate::deliver::envelope::{DeliveryTarget, Envelope};
use crate::deliver::{EndBackoff, RecipientFailure};
use crate::trace::steps;

/// Time after the start of the worker before it runs suspects. If something else ends the node again and again,
/// no entry is blamed for it.
const SUSPECTS_DELAY: Duration = Duration::from_secs(5);
/// Time after which a suspect without scripts and groups gets the full blame for a crash. Before that it gets
/// half of it, because such a crash is more likely a coincidence.
const FULL_BLAME_AFTER: Duration = Duration::from_secs(1);
/// Time for which a suspect keeps its turn while it delivers to other servers and the next suspect waits. It is
/// four times as long for a suspect that was running in a crash.
const SUSPECT_REMOTE_TIME: Duration = Duration::from_millis(50);
/// The blame at which an entry is put on hold.
const FULL_BLAME: u8 = 2;

const CRASHED: &str = "a node has crashed repeatedly while it delivered this message";

impl Worker {
    /// Puts the suspect on hold if it has the full blame, and otherwise runs it in its turn.
    pub(super) async fn examine(&self, claim: Claim, envelope: Envelope, drain: &Drain) {
        if claim.blame >= FULL_BLAME {
            return self.hold_for_crashes(&claim, envelope).await;
        }
        let (inner, is_remote) = (&self.inner, CancellationToken::new());
        let wait = async {
            let _waiting = Waiting::new(&inner.waiting_suspects);
            tokio::time::sleep_until(inner.created + SUSPECTS_DELAY).await;
            let turn = inner.suspects_turn.lock().await;
            Some((turn, inner.slots.take_watched(is_remote.clone().drop_guard()).await?))
        };
        // At shutdown the claim is released with all others.
        let (_turn, slot) = tokio::select! {
            () = drain.started() => return,
            taken = wait => match taken {
                Some(taken) => taken,
                None => return,
            },
        };
        let (id, queue) = (claim.entry.id, &inner.parts.queue);
        tracing::info!(%id, crashes = claim.crashes, "queue entry was active in a crash, running it alone");
        let blame = if self.runs_user_rules(&envelope).await { FULL_BLAME } else { claim.blame + 1 };
        if retry(&claim, || queue.set_blame(&claim, blame)).await {
            let is_done = CancellationToken::new();
            let (worker, own_claim, done) = (self.clone(), claim.clone(), is_done.clone().drop_guard());
            // A task of its own, because this task must go on while the attempt computes.
            drain.spawn(async move {
                worker.metered_attempt(own_claim, envelope, slot).await;
                drop(done);
            });
            is_done.run_until_cancelled(self.watch(&claim, blame, &is_remote)).await;
        }
        retry(&claim, || queue.clear_blame(id)).await;
    }

    /// Raises the blame of a suspect that runs for long. Returns when the suspect must give up its turn.
    async fn watch(&self, claim: &Claim, mut blame: u8, is_remote: &CancellationToken) {
        let remote_time = SUSPECT_REMOTE_TIME * 4_u32.pow(u32::from(claim.blame));
        let (begun, mut remote_since) = (Instant::now(), None);
        loop {
            if is_remote.is_cancelled()
                && remote_since.get_or_insert_with(Instant::now).elapsed() >= remote_time
                && self.inner.waiting_suspects.load(Ordering::Relaxed) > 0
            {
                return;
            }
            if blame < FULL_BLAME
                && begun.elapsed() >= FULL_BLAME_AFTER
                && !self
                    .inner
                    .parts
                    .queue
                    .set_blame(claim, FULL_BLAME)
                    .await
                    .is_err_and(|error| error.is_temporary())
            {
                tracing::debug!(id = %claim.entry.id, "suspect still runs, and gets the full blame for a crash");
                blame = FULL_BLAME;
            }
            tokio::time::sleep(SUSPECT_REMOTE_TIME / 2).await;
        }
    }

    /// Returns whether an attempt runs scripts, carries out what they have decided, or expands a group.
    async fn runs_user_rules(&self, envelope: &Envelope) -> bool {
        if !envelope.unfiltered.is_empty() || envelope.filings.iter().any(|filing| !filing.edits.is_empty()) {
            return true;
        }
        for recipient in &envelope.recipients {
            if recipient.target == DeliveryTarget::Remote
                && !recipient.is_final()
                && let Some(address) = recipient.directory_address()
                && matches!(self.inner.parts.directory.group(&address).await, Ok(Some(_)))
            {
                return true;
            }
        }
        false
    }

    async fn hold_for_crashes(&self, claim: &Claim, mut envelope: Envelope) {
        for at in 0..envelope.recipients.len() {
            if !envelope.recipients[at].is_final() {
                let next_attempt = envelope.recipients[at].next_attempt;
                envelope.record_failure(
                    at,
                    RecipientFailure::temporary("4.3.0", CRASHED, None),
                    next_attempt,
                );
            }
        }
        let (id, payload) = (claim.entry.id, envelope.payload());
        let hold = || async {
            if self.inner.parts.queue.hold_for_crashes(claim, &payload).await? {
                tracing::error!(%id, "queue entry was active in repeated crashes, holding it");
                self.trace().record(steps::step("held").with("reason", CRASHED).of(id));
            }
            Ok(())
        };
        retry(claim, hold).await;
    }
}

/// Retries a commit until it succeeds. Returns `false` if the claim is lost.
async fn retry<F: Future<Output = Result<()>>>(claim: &Claim, commit: impl Fn() -> F) -> bool {
    let mut tries = EndBackoff::new(claim.entry.id, QUEUE_BACKOFF);
    loop {
        let committed = commit().await;
        let is_lost = matches!(committed, Err(Error::NotFound(_)));
        if tries.wait_unless_done(committed).await {
            return !is_lost;
        }
    }
}

/// Counts a suspect as waiting, until it is dropped.
struct Waiting<'a>(&'a AtomicUsize);

impl<'a> Waiting<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
