//! The worker for the outboxes and for invitations that arrive as mail. Each due lane gets a turn in a task of its own.

use std::time::Duration;

use sterna_gateway_net::budget::Payer;
use sterna_storage_groupware::Lane;
use sterna_storage_kv::shards::{Duty, FairSlots, FairTasks, Outcome, Shards, Work, Worker};
use sterna_storage_types::{AccountId, Result, boxed};
use tokio::time::Instant;

use super::outbox::{SCHEDULING_TURN, Turn};
use crate::service::Groupware;

/// How often the worker looks for retries, and for tasks that other nodes have added.
const INTERVAL: Duration = Duration::from_secs(2);
/// Shortest pause between two rounds, each of which lists all due lanes.
const LEAST_PAUSE: Duration = Duration::from_millis(50);
/// What each due lane adds to that pause, up to `INTERVAL`.
const LANE_PAUSE: Duration = Duration::from_millis(1);
/// Lanes that a node serves at the same time.
const CONCURRENT_LANES: usize = 32;
/// Those of one domain.
const DOMAIN_LANES: usize = 8;

impl Groupware {
    /// Returns the worker that does the tasks which requests and deliveries have left.
    pub fn scheduling_worker(&self) -> Worker {
        Worker::new("scheduling", INTERVAL, Box::new(Scheduler::new(self.clone())))
            .on_duty(Duty::MailboxTasks)
            .sleeping_on(self.store.lane_lists())
            .woken_by(self.store.mail().watch_invitations())
            .with_wake_delay(LEAST_PAUSE)
    }
}

/// The state of the worker.
pub(super) struct Scheduler {
    service: Groupware,
    pub(super) turns: FairTasks<(AccountId, Lane), Turn>,
    /// Whether due tasks were left since the last round.
    is_behind: bool,
    /// The earliest time for the next round.
    next_round: Instant,
}

impl Scheduler {
    pub(super) fn new(service: Groupware) -> Self {
        Self {
            service,
            turns: FairTasks::new(FairSlots::new(CONCURRENT_LANES, DOMAIN_LANES)),
            is_behind: false,
            next_round: Instant::now(),
        }
    }

    /// Notes the end of a turn. Returns whether further tasks may have become due.
    fn note(&mut self, turn: Option<Turn>) -> bool {
        self.is_behind |= turn.as_ref().is_none_or(|turn| turn.is_out_of_time);
        turn.is_some_and(|turn| turn.has_claimed)
    }
}

#[boxed]
impl Work for Scheduler {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        tokio::time::sleep_until(self.next_round).await;
        while let Some((_, turn)) = self.turns.try_join_next() {
            self.note(turn);
        }
        let (mut lanes, has_blocked) = self.service.store.due_lanes(shards.owned()).await?;
        self.next_round = Instant::now() + INTERVAL.min(LANE_PAUSE * lanes.len() as u32);
        let is_idle = lanes.is_empty() && !has_blocked;
        lanes.retain(|lane| !self.turns.contains(*lane));
        for (account, lane) in lanes {
            let domain = match self.service.directory.account(account).await {
                Err(error) if error.is_temporary() => return Err(error),
                // The turn reports a damaged account, and discards the tasks of a deleted one.
                found => found.ok().flatten().map(|found| found.domain),
            };
            let service = self.service.clone();
            let turn = async move {
                let work = service.work_off(account, lane, Instant::now() + SCHEDULING_TURN);
                service.budget.metered(Payer::Account(account), work).await
            };
            self.is_behind |= !self.turns.start((account, lane), domain, Box::pin(turn));
        }
        let outcome =
            if std::mem::take(&mut self.is_behind) { Outcome::BEHIND } else { self.turns.outcome() };
        Ok(if is_idle && outcome == Outcome::CAUGHT_UP { Outcome::IDLE } else { outcome })
    }

    async fn woken(&mut self) {
        while let Some((_, turn)) = self.turns.join_next().await {
            if self.note(turn) {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    async fn last_round(&mut self) -> Result<()> {
        self.turns.shut_down().await;
        Ok(())
    }
}
