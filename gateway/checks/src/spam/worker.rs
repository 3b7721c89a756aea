//! Does the tasks of the spam filter in this node's shards.

use std::collections::HashMap;
use std::time::Duration;

use sterna_gateway_net::budget::Payer;
use sterna_storage_auxiliary::spam::{ExampleClass, Learner, Owner, Task, TaskKind};
use sterna_storage_kv::in_background;
use sterna_storage_kv::shards::{Duty, FailureLog, FairSlots, FairTasks, Outcome, Shards, Work, Worker};
use sterna_storage_types::{Result, boxed};
use tokio::time::Instant;

use super::imports::ImportPacing;
use super::mailboxes::SpamTrainer;

/// Shortest pause between two looks for tasks.
const TASKS_INTERVAL: Duration = Duration::from_secs(2);
/// Number of tasks that a node does at the same time.
const TASKS_CONCURRENCY: usize = 8;
/// Those of one domain.
const DOMAIN_CONCURRENCY: usize = 4;
/// A task is not repeated for this multiple of its duration, so an owner gets a tenth of a core for it.
const REST_FACTOR: u32 = 10;
/// Limit of that time, and the time before a failed task is retried.
const LONGEST_REST: Duration = Duration::from_secs(30);

/// The tasks that one run finishes: that of an account, or all of a domain.
type Job = (TaskKind, Owner);

fn job(task: &Task) -> Job {
    match task.kind {
        TaskKind::Domain => (task.kind, Owner::Domain(task.learner.domain)),
        TaskKind::Moves | TaskKind::Account | TaskKind::Imports => {
            (task.kind, Owner::Account(task.learner.account))
        }
    }
}

/// The state of the worker.
struct Learning {
    trainer: SpamTrainer,
    jobs: FairTasks<Job, Option<Instant>>,
    resting: HashMap<Job, Instant>,
    imports: ImportPacing<Task>,
}

#[boxed]
impl Work for Learning {
    /// Starts each job, except those that run or rest.
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let Self { trainer, jobs, resting, imports } = self;
        imports.forget_idle(Instant::now());
        while let Some((job, until)) = jobs.try_join_next() {
            resting.insert(job, until.flatten().unwrap_or_else(|| Instant::now() + LONGEST_REST));
        }
        resting.retain(|_, until| *until > Instant::now());
        for owner in trainer.store.take_outdated() {
            if let Err(error) = Box::pin(trainer.renew(owner)).await {
                // Meaning: the filter goes on with what it knew.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(?owner, %error, "spam filter cannot learn, retrying later");
                break;
            }
        }
        let mut is_complete = true;
        let mut is_idle = true;
        let mut from = None;
        while !shards.owned().is_empty() {
            let (tasks, next) = trainer.store.tasks(shards.owned(), from).await?;
            is_idle &= tasks.is_empty();
            for tasks in tasks.chunk_by(|one, other| job(one) == job(other)) {
                let key = job(&tasks[0]);
                let Learner { account, domain } = tasks[0].learner;
                let is_import = tasks[0].kind == TaskKind::Imports;
                if is_import && !imports.is_due(account, &tasks[0], Instant::now()) {
                    continue;
                }
                let trainer = trainer.clone();
                let tasks = tasks.to_vec();
                let run = in_background(async move { trainer.run_job(&tasks).await });
                let is_running = !resting.contains_key(&key)
                    && (jobs.contains(key) || jobs.start(key, Some(domain), Box::pin(run)));
                is_complete &= is_running;
                if is_import && is_running {
                    imports.started(account, Instant::now());
                }
            }
            from = next;
            if from.is_none() {
                break;
            }
        }
        if is_idle && jobs.outcome() == Outcome::CAUGHT_UP {
            return Ok(Outcome::IDLE);
        }
        Ok(if is_complete { jobs.outcome() } else { Outcome::BEHIND })
    }

    async fn last_round(&mut self) -> Result<()> {
        self.jobs.shut_down().await;
        Ok(())
    }
}

impl SpamTrainer {
    /// Returns the worker that does the tasks.
    pub fn worker(self) -> Worker {
        let jobs = FairTasks::new(FairSlots::new(TASKS_CONCURRENCY, DOMAIN_CONCURRENCY));
        let (lists, outdated) = (self.store.task_lists(), self.store.watch_outdated());
        Worker::new(
            "spam_learning",
            TASKS_INTERVAL,
            Box::new(Learning { trainer: self, jobs, resting: HashMap::new(), imports: ImportPacing::new() }),
        )
        .on_duty(Duty::SpamLearning)
        .sleeping_on(lists)
        .woken_by(outdated)
        .with_wake_delay(TASKS_INTERVAL)
        .in_background()
        .waiting_first()
        .retrying_after(6 * TASKS_INTERVAL)
        // Meaning: the filter learns late.
        // Remedy: nothing, unless it repeats.
        .on_failure(FailureLog::Warn("cannot list the tasks of the spam filter, retrying later"))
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

    /// Returns the time until which the job rests, or `None` if it has failed.
    async fn run_job(&self, tasks: &[Task]) -> Option<Instant> {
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
        done.is_ok().then(|| Instant::now() + LONGEST_REST.min(begun.elapsed() * REST_FACTOR))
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
                    Some(learner) if kind == TaskKind::Imports => {
                        self.learn_imports(learner, tasks[0].since).await?;
                    }
                    Some(learner) => self.train_account(learner).await?,
                    None => {}
                }
            }
        }
        self.store.finish(tasks).await
    }
}
