//! Does the tasks of the spam filter in this node's shards.

use std::collections::HashMap;
use std::time::Duration;

use futures::{StreamExt, stream};
use sterna_gateway_net::budget::Payer;
use sterna_storage_auxiliary::spam::{ExampleClass, Learner, Owner, Task, TaskKind};
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shards, Worker};
use sterna_storage_types::Result;
use tokio::time::Instant;

use super::mailboxes::SpamTrainer;

/// Interval at which a node looks for tasks.
const TASKS_INTERVAL: Duration = Duration::from_secs(2);
/// Number of tasks that a node does at the same time.
const TASKS_CONCURRENCY: usize = 4;
/// A task is not repeated for this multiple of its duration, so an owner gets a tenth of a core for it.
const REST_FACTOR: u32 = 10;
/// Limit of that time, and the time before a failed task is retried.
const LONGEST_REST: Duration = Duration::from_secs(30);

/// The tasks that one run finishes: that of an account, or all of a domain.
type Job = (TaskKind, Owner);

fn job(task: &Task) -> Job {
    match task.kind {
        TaskKind::Domain => (task.kind, Owner::Domain(task.learner.domain)),
        TaskKind::Moves | TaskKind::Account => (task.kind, Owner::Account(task.learner.account)),
    }
}

impl SpamTrainer {
    /// Returns the worker that does the tasks.
    pub fn worker(self) -> Worker {
        Worker::calling(
            "spam_learning",
            TASKS_INTERVAL,
            (self, HashMap::<Job, Instant>::new()),
            |(trainer, resting), shards| Box::pin(trainer.pass(shards, resting)),
        )
        .on_duty(Duty::SpamLearning)
        .in_background()
        .waiting_first()
        .retrying_after(6 * TASKS_INTERVAL)
        // Meaning: the filter learns late.
        // Remedy: nothing, unless it repeats.
        .on_failure(FailureLog::Warn("cannot list the tasks of the spam filter, retrying later"))
    }

    /// Does each task once, except those that rest.
    async fn pass(&self, shards: &Shards, resting: &mut HashMap<Job, Instant>) -> Result<Outcome> {
        resting.retain(|_, until| *until > Instant::now());
        for owner in self.store.take_outdated() {
            if let Err(error) = Box::pin(self.renew(owner)).await {
                // Meaning: the filter goes on with what it knew.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(?owner, %error, "spam filter cannot learn, retrying later");
                break;
            }
        }
        let mut is_complete = true;
        let mut after = None;
        while !shards.owned().is_empty() {
            let mut tasks = self.store.tasks(after.as_ref()).await?;
            after = tasks.last().cloned();
            if after.is_none() {
                break;
            }
            tasks.retain(|task| shards.owned().contains(task.shard()));
            let mut runs = Vec::new();
            for tasks in tasks.chunk_by(|one, other| job(one) == job(other)) {
                match resting.contains_key(&job(&tasks[0])) {
                    true => is_complete = false,
                    false => runs.push(self.run_job(tasks)),
                }
            }
            let mut runs = stream::iter(runs).buffer_unordered(TASKS_CONCURRENCY);
            while let Some((job, duration)) = runs.next().await {
                is_complete &= duration.is_some();
                let rest = duration.map_or(LONGEST_REST, |duration| LONGEST_REST.min(duration * REST_FACTOR));
                resting.insert(job, Instant::now() + rest);
            }
        }
        Ok(Outcome::caught_up_if(is_complete))
    }

    /// Has the models of an earlier release trained anew. Without examples they stay, since training would end them.
    async fn renew(&self, owner: Owner) -> Result<()> {
        match owner {
            Owner::Domain(domain) => {
                let first = self.store.contributors(domain).await?.accounts.first().copied();
                let Some(account) = first else { return Ok(()) };
                self.store.add_task(TaskKind::Domain, Learner { account, domain }).await
            }
            Owner::Account(account) => {
                let Some(found) = self.directory.account(account).await? else { return Ok(()) };
                if self.store.index(account).await?.of(ExampleClass::Junk).is_empty() {
                    return Ok(());
                }
                self.store.add_task(TaskKind::Account, Learner { account, domain: found.domain }).await
            }
        }
    }

    /// Returns the job and its duration, or `None` if it has failed.
    async fn run_job(&self, tasks: &[Task]) -> (Job, Option<Duration>) {
        let begun = Instant::now();
        let (kind, owner) = job(&tasks[0]);
        let payer = match owner {
            Owner::Account(account) => Payer::Account(account),
            Owner::Domain(domain) => Payer::Domain(domain),
        };
        let done = self.budget.metered(payer, Box::pin(self.work(kind, owner, tasks))).await;
        match &done {
            Ok(()) => Duty::SpamLearning.count_done(1),
            Err(error) => tracing::warn!(?kind, ?owner, %error, "spam filter cannot learn, retrying later"),
        }
        ((kind, owner), done.is_ok().then(|| begun.elapsed()))
    }

    async fn work(&self, kind: TaskKind, owner: Owner, tasks: &[Task]) -> Result<()> {
        match owner {
            Owner::Domain(domain) => {
                if self.directory.domain_by_id(domain).await?.is_some() {
                    let changed: Vec<_> = tasks.iter().map(|task| task.learner.account).collect();
                    self.train_domain(domain, &changed).await?;
                }
            }
            Owner::Account(account) => {
                let found = self.directory.account(account).await?;
                match found.map(|found| Learner { account, domain: found.domain }) {
                    Some(learner) if kind == TaskKind::Moves => self.learn_moves(learner).await.map(drop)?,
                    Some(learner) => self.train_account(learner).await?,
                    None => {}
                }
            }
        }
        self.store.finish(tasks).await
    }
}
