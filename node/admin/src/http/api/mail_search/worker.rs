//! The worker that searches the accounts in a node's shards. Searches take turns, at the cost of their owners.

use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _, stream};
use sterna_gateway_net::budget::{self, Payer};
use sterna_node_mailbox::error::MailboxResult;
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{Duty, FairSlots, FairTasks, Outcome, Shards, Work, Worker, wait_for_watch};
use sterna_storage_mail::mailstore::SearchTask;
use sterna_storage_types::{QueueId, Result, boxed};
use tokio::time::{Instant, sleep};

use super::conditions;
use super::steps::{SEARCHED_ACCOUNTS_CONCURRENCY, Searcher};
use crate::http::state::ApiState;

/// Searches across accounts that a node runs at once. One customer gets half of them.
///
/// Past the limit: they take turns.
const RUNNING_SEARCHES: usize = 4;
/// Accounts of one turn, and the time after which it begins no further step. Each turn waits for its slowest account.
pub(in crate::http::api) const TURN_ACCOUNTS: usize = 2000;
const TURN_TIME: Duration = Duration::from_secs(5);
/// Pause of a search after an error.
const SEARCH_RETRY: Duration = Duration::from_secs(5);
/// Interval of the rounds if neither a new search nor the end of a turn begins one.
const SEARCH_INTERVAL: Duration = Duration::from_secs(60);

impl ApiState {
    /// Returns the worker that runs the searches across accounts.
    pub fn search_worker(self: Arc<Self>) -> Worker {
        let turns = FairTasks::new(FairSlots::new(RUNNING_SEARCHES, RUNNING_SEARCHES / 2));
        let work = Searches { state: self, turns, watch: None };
        Worker::new("searches", SEARCH_INTERVAL, Box::new(work))
            .on_duty(Duty::Searches)
            .retrying_after(SEARCH_RETRY)
    }
}

struct Searches {
    state: Arc<ApiState>,
    turns: FairTasks<QueueId, ()>,
    watch: Option<Watch>,
}

#[boxed]
impl Work for Searches {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        self.watch = None;
        while self.turns.try_join_next().is_some() {}
        if shards.owned().is_empty() {
            return Ok(Outcome::CAUGHT_UP);
        }
        let mail = &self.state.mail;
        let (ids, watch) = mail.unfinished_searches().await?;
        for id in ids {
            if self.turns.contains(id) {
                continue;
            }
            let Some(search) = mail.stored_search(id).await? else { continue };
            let request = serde_json::from_str(&search.request).ok();
            // A node of a later release may have stored conditions that this one does not know.
            let Some(selection) = request.and_then(|request| conditions::compile(&request).ok()) else {
                continue;
            };
            let tasks = mail.search_tasks(id, shards.owned(), TURN_ACCOUNTS).await?;
            if !tasks.is_empty() {
                let searcher = Searcher {
                    saved_since: search.saved_since,
                    ..Searcher::new(selection, search.reads_mail)
                };
                let state = self.state.clone();
                let payer = search.owner.map_or(Payer::Node, |(account, _)| Payer::Account(account));
                self.turns.start(
                    id,
                    search.owner.map(|(_, domain)| domain),
                    run_turn(state, searcher, id, payer, tasks).boxed(),
                );
            }
        }
        self.watch = Some(watch);
        Ok(self.turns.outcome())
    }

    async fn woken(&mut self) {
        tokio::select! {
            Some(_) = self.turns.join_next() => {}
            () = wait_for_watch(self.watch.take(), SEARCH_RETRY) => {}
        }
    }
}

async fn run_turn(
    state: Arc<ApiState>,
    searcher: Searcher,
    id: QueueId,
    payer: Payer,
    tasks: Vec<SearchTask>,
) {
    let turn = Turn { state: &state, searcher: &searcher };
    if let Err(error) = turn.run(payer, tasks).await {
        // Meaning: a store or memory was unavailable. The search goes on where it has stopped.
        // Remedy: nothing, unless it repeats.
        tracing::warn!(%id, %error, "cannot continue a search across accounts, will retry");
        sleep(SEARCH_RETRY).await;
    }
}

/// One turn of a search. Any node can take one for any task, because only the first result of a step is stored.
pub(in crate::http::api) struct Turn<'a> {
    pub(in crate::http::api) state: &'a ApiState,
    pub(in crate::http::api) searcher: &'a Searcher,
}

impl Turn<'_> {
    pub(in crate::http::api) async fn run(&self, payer: Payer, tasks: Vec<SearchTask>) -> MailboxResult<()> {
        let end = Instant::now() + TURN_TIME;
        let mut works = Vec::with_capacity(tasks.len());
        for task in tasks {
            works.push(self.metered(payer, task, end).boxed());
        }
        let results: Vec<_> =
            stream::iter(works).buffer_unordered(SEARCHED_ACCOUNTS_CONCURRENCY).collect().await;
        results.into_iter().collect()
    }

    /// Gives the search of each account reservations of its own, so that it can wait for those of the others.
    async fn metered(&self, payer: Payer, task: SearchTask, end: Instant) -> MailboxResult<()> {
        self.state.budget.metered(payer, budget::long_work(self.search_account(task, end))).await
    }

    async fn search_account(&self, mut task: SearchTask, end: Instant) -> MailboxResult<()> {
        while Instant::now() < end {
            let step = self.searcher.step(self.state, task).await?;
            let is_stored = self.state.mail.finish_search_step(task, &step).await?;
            Duty::Searches.count_done(step.messages);
            let Some(next) = step.next.filter(|_| is_stored) else { break };
            task.position = next;
        }
        Ok(())
    }
}
