//! Runs deferred tasks. They purge expired data, trim change logs and the outbox, rewrite checkpoints,
//! renumber mailboxes, and roll back abandoned bulk inserts. Each transaction is limited in size. A task's
//! key is removed last, so that another worker can continue after a crash.

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use rand::seq::SliceRandom as _;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{MailboxKey, ModSeq, Result, Timestamp};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::purge::step;
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::views::load::CHANGE_LOG_COMMITS;
use crate::mailstore::{MailStore, keys};

/// Maximum mailboxes in which a node purges expunged messages at the same time. All purges of one day become
/// due at the same midnight.
const PURGES_CONCURRENCY: usize = 8;
/// Maximum deferred tasks that a worker reads at once.
pub(super) const DEFERRED_ITEMS: usize = 256;

/// Tasks that one worker runs.
#[derive(Debug, Clone, Copy)]
enum Kinds {
    Purges,
    Others,
}

impl MailStore {
    /// Starts the background workers, which end soon after `stop` is cancelled. All purges of a day become
    /// due at midnight. Purges therefore have a separate worker, so that they do not delay other work.
    pub fn spawn_workers(&self, tasks: &TaskTracker, stop: CancellationToken) {
        tasks.spawn(self.clone().work_until(stop.clone(), Kinds::Purges));
        tasks.spawn(self.clone().work_until(stop, Kinds::Others));
    }

    async fn work_until(self, stop: CancellationToken, kinds: Kinds) {
        while stop.run_until_cancelled(tokio::time::sleep(self.inner.config.task_interval)).await.is_some() {
            let work = async {
                let now = self.inner.db.now().await?;
                match kinds {
                    Kinds::Purges => self.run_due_purges(now).await,
                    Kinds::Others => self.run_other_tasks(now).await,
                }
            };
            if let Some(Err(error)) = stop.run_until_cancelled(work).await {
                tracing::warn!(%error, "cannot run deferred mail store tasks, will retry");
            }
        }
    }

    /// Runs all tasks that are due at `now` on the store clock, and returns how many were completed. A task
    /// that fails is retried in the next run and does not hold up the others.
    pub async fn run_due_tasks(&self, now: Timestamp) -> Result<usize> {
        Ok(self.run_due_purges(now).await? + self.run_other_tasks(now).await?)
    }

    async fn run_due_purges(&self, now: Timestamp) -> Result<usize> {
        // Purge only days that ended before the cutoff, so that one run can delete all messages expunged on
        // such a day and need not read them again.
        let due = DeferredTask::due_purges(self.cutoff(now).day().saturating_sub(1));
        self.work_through(due, now, PURGES_CONCURRENCY).await
    }

    async fn run_other_tasks(&self, now: Timestamp) -> Result<usize> {
        self.inner.views.trim();
        if let Err(error) = self.delete_unread_outbox().await {
            tracing::warn!(%error, "cannot trim the outbox, will retry");
        }
        self.work_through(DeferredTask::others(), now, 1).await
    }

    // Messages expunged before this time are no longer retained.
    fn cutoff(&self, now: Timestamp) -> Timestamp {
        let window = i64::try_from(self.inner.config.restore_window.as_millis()).unwrap_or(i64::MAX);
        Timestamp::from_millis(now.as_millis().saturating_sub(window))
    }

    async fn work_through(&self, mut range: KeyRange, now: Timestamp, concurrency: usize) -> Result<usize> {
        let mut done = 0;
        loop {
            let mut items =
                self.inner.db.begin().range(range.clone(), step(DEFERRED_ITEMS)).collect().await?;
            let last = items.last().filter(|_| items.len() == DEFERRED_ITEMS).map(|(key, _)| key.clone());
            if concurrency > 1 {
                // Shuffle, because other nodes work through the same list at the same time.
                items.shuffle(&mut rand::rng());
            }
            let works: Vec<_> = items.into_iter().map(|(key, _)| self.work_on_item(key, now)).collect();
            let mut works = stream::iter(works).buffer_unordered(concurrency);
            while let Some(is_done) = works.next().await {
                done += usize::from(is_done);
            }
            match last {
                Some(last) => range.begin = KeyRange::key(&last).end,
                None => return Ok(done),
            }
        }
    }

    /// Runs a task, unless another node has completed it in the meantime. Returns whether this call completed
    /// the task.
    async fn work_on_item(&self, key: Bytes, now: Timestamp) -> bool {
        let done = async {
            let work = DeferredTask::decode(&key)?;
            let is_left = self.inner.db.begin().get_snapshot(&key).await?.is_some();
            if is_left { self.work_on(work, now).await } else { Ok(false) }
        };
        done.await.unwrap_or_else(|error| {
            tracing::warn!(%error, task = ?DeferredTask::decode(&key), "deferred task failed");
            false
        })
    }

    async fn work_on(&self, work: DeferredTask, now: Timestamp) -> Result<bool> {
        match work {
            DeferredTask::Purge { day, mailbox } => self.purge(day, mailbox, self.cutoff(now), now).await,
            DeferredTask::Drain { mailbox } => self.purge_mailbox(work, mailbox, now).await,
            DeferredTask::Erase { account } => self.purge_account(work, account).await,
            DeferredTask::Block { mailbox } => {
                self.roll_back_abandoned(mailbox).await?;
                Ok(false)
            }
            DeferredTask::Trim { mailbox } => self.trim_changes(work, mailbox).await,
            DeferredTask::Outline { mailbox } => self.renew_checkpoint(work, mailbox).await,
            DeferredTask::Renumber { mailbox } => self.renumber(work, mailbox).await,
        }
    }

    // Trims a change log to its newest entries. Raises `keys::trimmed_through` before deleting the older
    // entries, so that a concurrent reader can detect the gap and never misses a change. A reader that
    // detects a gap gets, at worst, more changes than it needs.
    async fn trim_changes(&self, work: DeferredTask, mailbox: MailboxKey) -> Result<bool> {
        let log = keys::all_of_mailbox(subspace::CHANGE, mailbox);
        let shorten = async |tx: &mut Transaction| {
            let options = RangeOptions { reverse: true, ..step(CHANGE_LOG_COMMITS) };
            let mut oldest = None;
            let mut count = 0;
            let mut entries = tx.range(log.clone(), options);
            while let Some((key, _)) = entries.next().await? {
                oldest = Some(key);
                count += 1;
            }
            drop(entries);
            let Some(oldest) = oldest.filter(|_| count == CHANGE_LOG_COMMITS) else { return Ok(None) };
            let low_water = keys::modseq_of(&oldest)?;
            // Use `max`, because another worker may have trimmed further and `trimmed_through` must never
            // decrease.
            tx.max(keys::trimmed_through(mailbox), low_water.0);
            Ok(Some(low_water))
        };
        if let Some(low_water) = self.inner.db.run(shorten).await? {
            // An entry may have several parts. Delete all parts of the entry at `low_water`, and all earlier
            // entries.
            let after = keys::change(mailbox, ModSeq(low_water.0 + 1), 0);
            self.inner.db.clear_range_in_batches(KeyRange::new(log.begin.clone(), after)).await?;
        }
        let done = async |tx: &mut Transaction| {
            tx.clear(work.key());
            Ok(())
        };
        self.inner.db.run(done).await.map(|()| true)
    }
}
