//! The worker that runs the moves in a node's shards. All accounts of a domain are in one shard, so that one node
//! counts the connections to its old server.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::shards::{Duty, FairSlots, FairTasks, Outcome, Shard, Shards, Work, Worker};
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use super::pass::Ending;
use super::run::{Passes, Run};
use crate::mail_imports::ImportState;
use crate::metrics::set_stuck_moves;

/// Passes of all moves of domains that a node runs at once. Each has a thread.
///
/// Past the limit: further passes wait, and domains take turns.
const MOVE_NODE_PASSES: usize = 48;
/// Accounts that the move of one domain copies at once, each with one connection.
///
/// Past the limit: `400`.
pub(crate) const MOVE_CONNECTIONS: u32 = 16;
/// Interval of the rounds while the node has no move, and while it has one.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
const BUSY_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the state with the present limits. A pass keeps those with which it has begun.
type CurrentState = Box<dyn Fn() -> Arc<ImportState> + Send + Sync>;

/// Returns the worker.
pub(crate) fn move_worker(state: CurrentState) -> Worker {
    let passes = FairTasks::new(FairSlots::new(MOVE_NODE_PASSES, MOVE_CONNECTIONS as usize));
    let lists = state().domain_moves.task_lists();
    let moves = Moves { state, runs: HashMap::new(), passes };
    Worker::new("domain_moves", IDLE_INTERVAL, Box::new(moves)).on_duty(Duty::DomainMoves).sleeping_on(lists)
}

struct Moves {
    state: CurrentState,
    runs: HashMap<DomainId, Run>,
    passes: Passes,
}

#[boxed]
impl Work for Moves {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        while let Some((key, ending)) = self.passes.try_join_next() {
            self.ended(key, ending);
        }
        let owned = shards.owned();
        let is_own = |domain: &DomainId| owned.contains(Shard::of_job(&format!("move of domain {domain}")));
        // The passes of a lost shard end even if the store does not answer.
        self.runs.retain(|domain, _| is_own(domain));
        let mut domains = (self.state)().domain_moves.unfinished().await?;
        domains.retain(is_own);
        self.runs.retain(|domain, _| domains.contains(domain));
        let outcome = if domains.is_empty() { Outcome::IDLE } else { Outcome::CAUGHT_UP };
        for domain in domains {
            if let Err(error) = self.advance(domain).await {
                // Meaning: the storage did not answer.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(%domain, %error, "cannot continue the move of a domain, will retry");
            }
        }
        set_stuck_moves(self.runs.values().filter(|run| run.is_stuck).count());
        // A first copy takes hours, which says nothing about the node.
        Ok(outcome.next_in(if self.runs.is_empty() { IDLE_INTERVAL } else { BUSY_INTERVAL }))
    }

    async fn woken(&mut self) {
        match self.passes.join_next().await {
            Some((key, ending)) => self.ended(key, ending),
            None => std::future::pending::<()>().await,
        }
    }

    async fn last_round(&mut self) -> Result<()> {
        // Each pass must end by itself, or it counts as crashed.
        self.runs.clear();
        while self.passes.join_next().await.is_some() {}
        Ok(())
    }
}

impl Moves {
    fn ended(&mut self, (domain, account): (DomainId, AccountId), ending: Option<Ending>) {
        Duty::DomainMoves.count_done(1);
        if let Some(run) = self.runs.get_mut(&domain) {
            run.ended(account, ending.unwrap_or(Ending::Other));
        }
    }

    async fn advance(&mut self, id: DomainId) -> Result<()> {
        let state = (self.state)();
        let snapshot = state.domain_moves.find(id).await?;
        // The move of a deleted domain waits. The cleanup deletes it after the purge.
        let domain = state.directory.domain_by_id(id).await?.filter(|domain| domain.deletion.is_none());
        let Some((snapshot, domain)) = snapshot.zip(domain) else {
            self.runs.remove(&id);
            return Ok(());
        };
        let run = self.runs.entry(id).or_insert_with(|| Run::new(&snapshot.job));
        if run.generation != snapshot.job.generation {
            *run = Run::new(&snapshot.job);
        }
        run.scan(&state, &domain, &snapshot).await?;
        run.start_passes(&state, id, &snapshot.job, &mut self.passes);
        Ok(())
    }
}
