//! The worker that searches the accounts in a node's shards. Searches take turns, at the cost of their owners.

use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _, stream};
use sterna_gateway_net::budget::{self, Payer};
use sterna_node_mailbox::columns::ColumnCache;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::error::MailboxResult;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::{Examination, Selection};
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{Duty, FairSlots, FairTasks, Outcome, Shards, Work, Worker, wait_for_watch};
use sterna_storage_mail::mailstore::{SearchStep, SearchTask};
use sterna_storage_types::{QueueId, Result, boxed};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::conditions;
use crate::http::state::ApiState;

/// Searches across accounts that a node runs at once. One customer gets half of them.
///
/// Past the limit: they take turns.
const RUNNING_SEARCHES: usize = 4;
/// Accounts that one search examines at once on a node. Most of their time is spent waiting for the bucket.
const SEARCHED_ACCOUNTS_CONCURRENCY: usize = 32;
/// Documents that all searches of a node read at once, each in a process of up to 256 MiB.
const SEARCH_CONVERSIONS: usize = 2;
/// Accounts of one turn, and the time after which it begins no further step.
const TURN_ACCOUNTS: usize = 500;
const TURN_TIME: Duration = Duration::from_secs(5);
/// Pause of a search after an error.
const SEARCH_RETRY: Duration = Duration::from_secs(5);
/// Interval of the rounds if neither a new search nor the end of a turn begins one.
const SEARCH_INTERVAL: Duration = Duration::from_secs(60);

impl ApiState {
    /// Returns the worker that runs the searches across accounts.
    pub fn search_worker(self: Arc<Self>) -> Worker {
        let turns = FairTasks::new(FairSlots::new(RUNNING_SEARCHES, RUNNING_SEARCHES / 2));
        let shared = Shared {
            state: self,
            columns: ColumnCache::default(),
            conversions: Semaphore::new(SEARCH_CONVERSIONS),
        };
        let work = Searches { shared: Arc::new(shared), turns, watch: None };
        Worker::new("searches", SEARCH_INTERVAL, Box::new(work))
            .on_duty(Duty::Searches)
            .retrying_after(SEARCH_RETRY)
    }
}

/// What all turns use.
struct Shared {
    state: Arc<ApiState>,
    /// Stays empty, because an examination reads no columns.
    columns: ColumnCache,
    conversions: Semaphore,
}

struct Searches {
    shared: Arc<Shared>,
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
        let mail = &self.shared.state.mail;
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
                let turn = Turn { shared: self.shared.clone(), selection, reads_mail: search.reads_mail };
                let payer = search.owner.map_or(Payer::Node, |(account, _)| Payer::Account(account));
                self.turns.start(
                    id,
                    search.owner.map(|(_, domain)| domain),
                    turn.run(id, payer, tasks).boxed(),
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

/// One turn of a search.
struct Turn {
    shared: Arc<Shared>,
    selection: Selection,
    reads_mail: bool,
}

impl Turn {
    async fn run(self, id: QueueId, payer: Payer, tasks: Vec<SearchTask>) {
        let end = Instant::now() + TURN_TIME;
        let mut works = Vec::with_capacity(tasks.len());
        for task in tasks {
            works.push(self.metered(payer, task, end).boxed());
        }
        let results: Vec<_> =
            stream::iter(works).buffer_unordered(SEARCHED_ACCOUNTS_CONCURRENCY).collect().await;
        if let Some(error) = results.into_iter().find_map(MailboxResult::err) {
            // Meaning: a store or memory was unavailable. The search goes on where it has stopped.
            // Remedy: nothing, unless it repeats.
            tracing::warn!(%id, %error, "cannot continue a search across accounts, will retry");
            sleep(SEARCH_RETRY).await;
        }
    }

    /// Gives the search of each account reservations of its own, so that it can wait for those of the others.
    async fn metered(&self, payer: Payer, task: SearchTask, end: Instant) -> MailboxResult<()> {
        self.shared.state.budget.metered(payer, budget::long_work(self.search_account(task, end))).await
    }

    async fn search_account(&self, mut task: SearchTask, end: Instant) -> MailboxResult<()> {
        while Instant::now() < end {
            let step = self.step(task).await?;
            let is_stored = self.shared.state.mail.finish_search_step(task, &step).await?;
            Duty::Searches.count_done(step.messages);
            let Some(next) = step.next.filter(|_| is_stored) else { break };
            task.position = next;
        }
        Ok(())
    }

    async fn step(&self, task: SearchTask) -> MailboxResult<SearchStep> {
        let Self { shared, selection, reads_mail } = self;
        let Shared { state, columns, conversions } = &**shared;
        let settings = state.config.current().search.clone();
        let context = MailboxContext {
            store: &state.mail,
            budget: &state.budget,
            columns,
            search_index: settings.index,
        };
        let converter = settings.document_converter();
        let page = state.mail.kept_messages(task, *reads_mail).await?;
        let mut step = SearchStep { next: page.next, ..SearchStep::default() };
        for (key, mut messages) in page.mailboxes {
            // Drafts, sent mail and uploads have no local header.
            messages.retain(|one| {
                *reads_mail || one.record.as_ref().is_none_or(|record| record.local_header_octets > 0)
            });
            let loader = MessageLoader { context, account: key.account, mailbox: key.mailbox };
            let examination = Examination { loader, selection, converter: converter.as_ref(), conversions };
            let found = examination.run(&messages).await?;
            step.messages += messages.len() as u64;
            step.found.extend(found.into_iter().map(|(uid, copy)| (key, uid, copy)));
        }
        Ok(step)
    }
}
