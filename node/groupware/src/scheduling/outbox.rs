//! Works off the outboxes. A request begins with the tasks that it has caused, and a worker does what is left, also
//! after the loss of a node. An account's tasks go out in their order. One that fails is deferred: later ones pass it,
//! except for those recipients of its meeting that it has not served.
//!
//! No exchange is endless: a request causes at most the reply of a room, a reply at most a refresh, and a refresh or a
//! cancellation nothing.

use std::collections::VecDeque;
use std::time::Duration;

use sterna_gateway_calendar::itip::Delivery;
use sterna_gateway_net::budget::compute;
use sterna_storage_groupware::{Lane, Task as Claim};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Backoff, Error as StorageError, boxed};
use tokio::time::{Instant, timeout_at};
use tracing::warn;

use super::courier::{Attempt, Courier};
use super::guests::Guests;
use super::task::{Permit, Progress, Task};
use crate::error::{Error, Result};
use crate::service::Groupware;

/// How long a request, or the worker in one turn, begins new steps for one account. A claim lasts much longer.
///
/// Past the limit: a request leaves the further messages of a meeting to the worker.
pub(super) const SCHEDULING_TURN: Duration = Duration::from_secs(if cfg!(test) { 600 } else { 2 });
/// How long a request that has given up an attempt waits for the release of its claim.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);
/// The pauses after failed attempts. They stay short, because later messages about the meeting wait too.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));
/// Maximum failed attempts to send the messages of a meeting. Later ones to the same recipients wait for them.
///
/// Past the limit: the attendees that are left get the status 5.1.
const SCHEDULING_FAILURES: u32 = 45;
/// The time that those attempts take. Deferred tasks share their pauses, so each gets this time too.
const RETRY_TIME: Duration = Duration::from_secs(40 * 60);
/// Attempts after which a task ends without its SCHEDULE-STATUS, if only that is left.
const STATUS_ATTEMPTS: u32 = 100;
/// The pause after other writers were faster, and while the sender is suspended.
const CONTENDED_PAUSE: Duration = Duration::from_secs(1);
const SUSPENDED_PAUSE: Duration = Duration::from_secs(60);
/// The age at which a scheduling task that must wait again is given up.
///
/// Past the limit: the messages of a suspended organizer are dropped.
const SCHEDULING_LIFETIME: Duration = Duration::from_secs(5 * 24 * 60 * 60);

/// What the work on one lane has come to.
pub(super) struct Turn {
    /// The accounts to which it has added tasks.
    woken: Vec<AccountId>,
    pub(super) has_claimed: bool,
    pub(super) is_out_of_time: bool,
}

#[boxed]
impl Groupware {
    /// Delivers what an account's outbox has, and the answers of rooms. Takes a few seconds at most, and leaves the rest
    /// to the worker.
    pub async fn send_scheduled(&self, account: AccountId) {
        let deadline = Instant::now() + SCHEDULING_TURN;
        let cutoff = deadline + SCHEDULING_TURN;
        let send = async {
            let mut accounts = VecDeque::from([account]);
            while let Some(account) = accounts.pop_front().filter(|_| Instant::now() < deadline) {
                accounts.extend(self.work_until(account, Lane::Outgoing, deadline, Some(cutoff)).await.woken);
            }
            if Instant::now() >= deadline {
                self.store.mail().announce_invitations();
            }
        };
        // If the store hangs, the claim ends by itself.
        let _ = timeout_at(cutoff + RELEASE_TIMEOUT, send).await;
    }

    /// Does tasks until none is due, or until `deadline`.
    pub(super) async fn work_off(&self, account: AccountId, lane: Lane, deadline: Instant) -> Turn {
        self.work_until(account, lane, deadline, None).await
    }

    /// Like [`Self::work_off`]. An attempt that lasts until `cutoff` is given up, so that the worker can repeat it at
    /// once, and need not wait for the end of the claim.
    async fn work_until(
        &self,
        account: AccountId,
        lane: Lane,
        deadline: Instant,
        cutoff: Option<Instant>,
    ) -> Turn {
        let mut woken = Vec::new();
        let mut has_claimed = false;
        let work = async {
            while let Some(claim) = self.store.claim(account, lane).await? {
                has_claimed = true;
                let attempt = Box::pin(self.attempt(&claim, deadline, &mut woken));
                let pause = match cutoff {
                    Some(cutoff) => timeout_at(cutoff, attempt).await.unwrap_or(Ok(Some(Duration::ZERO))),
                    None => attempt.await,
                };
                if let Some(pause) = pause? {
                    return Ok(self.store.retry_later(&claim, pause).await?);
                }
                if Instant::now() >= deadline {
                    break;
                }
            }
            Ok::<_, Error>(())
        };
        match work.await {
            // Another node has taken over.
            Ok(()) | Err(Error::Storage(StorageError::Changed(_))) => {}
            Err(error) => warn!(%account, %error, "cannot deliver a message about a meeting"),
        }
        Turn { woken, has_claimed, is_out_of_time: Instant::now() >= deadline }
    }

    /// Works on a task. Returns the pause before the next attempt, unless the task has left its lane.
    pub(super) async fn attempt(
        &self,
        claim: &Claim,
        deadline: Instant,
        woken: &mut Vec<AccountId>,
    ) -> Result<Option<Duration>> {
        if claim.lane == Lane::Incoming {
            return self.read_mail(claim).await;
        }
        let _memory = self.reserve(3 * claim.payload.len()).await?;
        let is_expired = claim.age > SCHEDULING_LIFETIME;
        let task = compute(|| Task::decode(&claim.payload)).await;
        let (task, owner) = match (task, self.directory.account(claim.account).await?) {
            (Ok(task), Some(owner)) => (task, owner),
            // A node of a later release can read it.
            _ if !is_expired && Task::is_newer(&claim.payload) => return Ok(Some(SUSPENDED_PAUSE)),
            _ => return self.drop_task(claim).await,
        };
        let progress = Progress::decode(&claim.progress).unwrap_or_default();
        let mut courier = Courier {
            service: self,
            claim,
            task: &task,
            owner: &owner,
            progress,
            woken: Vec::new(),
            guests: Guests::default(),
        };
        let otherwise = match task.permit(&self.directory, &owner).await? {
            Permit::Paused if !is_expired => return Ok(Some(SUSPENDED_PAUSE)),
            Permit::Paused | Permit::Ended => Delivery::NotAllowed,
            Permit::Granted => {
                let attempt = courier.deliver(deadline).await.unwrap_or_else(|error| courier.failure(&error));
                woken.append(&mut courier.woken);
                courier.progress.failures += u32::from(attempt == Attempt::Failed);
                let failures = courier.progress.failures;
                let has_had_time = claim.lane != Lane::Retry || claim.age >= RETRY_TIME;
                let pause = match attempt {
                    Attempt::Done => None,
                    Attempt::OutOfTime => Some(Duration::ZERO),
                    _ if is_expired || (failures >= SCHEDULING_FAILURES && has_had_time) => None,
                    Attempt::Waiting => Some(BACKOFF.after(claim.attempts - 1).next_delay()),
                    Attempt::Contended => Some(CONTENDED_PAUSE),
                    Attempt::Failed => Some(BACKOFF.after(failures - 1).next_delay()),
                };
                if let Some(pause) = pause {
                    let progress = courier.progress.encode();
                    if attempt != Attempt::OutOfTime && self.store.defer(claim, &progress, pause).await? {
                        return Ok(None);
                    }
                    self.store.save_progress(claim, &progress).await?;
                    return Ok(Some(pause));
                }
                if attempt == Attempt::Done { Delivery::Undeliverable } else { Delivery::Failed }
            }
        };
        if let Some(pause) = courier.deferral(otherwise) {
            self.store.save_progress(claim, &Progress::default().encode()).await?;
            return Ok(Some(pause));
        }
        let finished = match courier.report(otherwise).await {
            Ok(()) => courier.finish(otherwise).await,
            failed => failed,
        };
        match finished.map_err(|error| courier.failure(&error)) {
            Ok(()) => Ok(None),
            // A status that cannot be written must not hold up later tasks.
            Err(attempt) if attempt == Attempt::Done || is_expired || claim.attempts > STATUS_ATTEMPTS => {
                Ok(self.store.finish_task(claim).await.map(|()| None)?)
            }
            Err(attempt) => {
                self.store.save_progress(claim, &courier.progress.encode()).await?;
                Ok(Some(if attempt == Attempt::Contended { Duration::ZERO } else { CONTENDED_PAUSE }))
            }
        }
    }

    async fn drop_task(&self, claim: &Claim) -> Result<Option<Duration>> {
        warn!(account = %claim.account, "dropping a message about a meeting that cannot be read");
        self.store.finish_task(claim).await?;
        Ok(None)
    }
}
