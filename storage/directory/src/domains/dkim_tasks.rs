//! Stores when the DKIM keys of each domain next need work: a look at DNS, a rotation, or the removal of a retired
//! key. A domain has at most one task, and each change of its keys makes that task due.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::range::key_after;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{Shard, ShardSet};
use sterna_storage_kv::{DataFormat, RangeOptions, Transaction};
use sterna_storage_types::{DomainId, Result, Timestamp, boxed};

use crate::keys;
use crate::model::Domain;
use crate::store::{Directory, next_batch};

/// Tasks that are read or written in one transaction.
const DKIM_TASK_BATCH: usize = 100;

/// The task of a domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DkimTask {
    /// When it is due, by the store clock.
    pub due: Timestamp,
    /// Names of records of pending keys that DNS did not show at the last look.
    pub missing: Vec<String>,
    /// Why the last look at DNS had no result.
    pub lookup_error: Option<String>,
    /// Why the last update of a zone failed.
    pub update_error: Option<String>,
}

impl Record for DkimTask {
    const VERSION: u8 = 1;
}

impl DkimTask {
    /// Returns a task without results.
    pub fn due_at(due: Timestamp) -> Self {
        Self { due, missing: Vec::new(), lookup_error: None, update_error: None }
    }
}

/// A domain and its task at one moment.
pub struct DkimWork {
    /// The domain.
    pub domain: Domain,
    /// Its task.
    pub task: Option<DkimTask>,
    /// The moment, by the store clock.
    pub now: Timestamp,
}

async fn task_in(tx: &mut Transaction, id: DomainId) -> Result<Option<DkimTask>> {
    tx.get(&keys::dkim_task(id)).await?.map(|value| DkimTask::decode(&value)).transpose()
}

fn replace(tx: &mut Transaction, id: DomainId, old: Option<&DkimTask>, new: Option<&DkimTask>) {
    if let Some(old) = old {
        tx.clear(keys::dkim_due(old.due, id));
    }
    match new {
        Some(new) => {
            tx.set(keys::dkim_due(new.due, id), bytes::Bytes::new());
            tx.set(keys::dkim_task(id), new.encode());
        }
        None => tx.clear(keys::dkim_task(id)),
    }
}

/// Makes the task of a domain due after `delay`. Does nothing while a node runs an earlier release.
pub(crate) async fn schedule(tx: &mut Transaction, id: DomainId, delay: Duration) -> Result<()> {
    if !tx.may_write(DataFormat::DKIM_STATES) {
        return Ok(());
    }
    let old = task_in(tx, id).await?;
    let mut due = tx.now().await?.plus(delay);
    // A running worker notices the change by the different time.
    if old.as_ref().is_some_and(|old| old.due == due) {
        due = due.minus(Duration::from_millis(1));
    }
    let new = DkimTask { due, ..old.clone().unwrap_or_else(|| DkimTask::due_at(due)) };
    replace(tx, id, old.as_ref(), Some(&new));
    Ok(())
}

/// Deletes the task of a domain.
pub(crate) async fn cancel(tx: &mut Transaction, id: DomainId) -> Result<()> {
    let old = task_in(tx, id).await?;
    replace(tx, id, old.as_ref(), None);
    Ok(())
}

/// Returns whether a change of a domain concerns its task.
pub(crate) fn is_affected(before: &Domain, after: &Domain) -> bool {
    let states = |domain: &Domain| -> Vec<_> {
        domain.dkim_keys().map(|(key, state)| (key.selector.clone(), state.cloned())).collect()
    };
    states(before) != states(after) || before.relay.is_some() != after.relay.is_some()
}

#[boxed]
impl Directory {
    /// Returns whether all nodes know pending and retired DKIM keys.
    pub fn has_dkim_states(&self) -> bool {
        self.shared.database.begin().may_write(DataFormat::DKIM_STATES)
    }

    /// Reads a domain and its task from the database, not from the cache. Returns `None` if the domain is deleted.
    pub async fn dkim_work(&self, id: DomainId) -> Result<Option<DkimWork>> {
        let mut tx = self.shared.database.begin();
        let Some(value) = tx.get_snapshot(&keys::domain(id)).await? else { return Ok(None) };
        let domain = self.shared.decode_domain(&value)?;
        Ok(Some(DkimWork { domain, task: task_in(&mut tx, id).await?, now: tx.now().await? }))
    }

    /// Makes the tasks of these domains due now.
    pub async fn wake_dkim_tasks(&self, domains: &[DomainId]) -> Result<()> {
        for batch in domains.chunks(DKIM_TASK_BATCH) {
            let wake = async |tx: &mut Transaction| {
                for id in batch {
                    schedule(tx, *id, Duration::ZERO).await?;
                }
                Ok(())
            };
            self.shared.database.run_idempotent(wake).await?;
        }
        Ok(())
    }

    /// Replaces a task by `next`. `seen` is its due time when the work began. If that time has changed meanwhile,
    /// it stays. The task of a deleted domain is deleted.
    pub async fn finish_dkim_task(
        &self,
        id: DomainId,
        seen: Option<Timestamp>,
        next: Option<DkimTask>,
    ) -> Result<()> {
        let finish = async |tx: &mut Transaction| {
            let old = task_in(tx, id).await?;
            let exists = tx.get(&keys::domain(id)).await?.is_some();
            let new = match &old {
                _ if !exists => None,
                Some(old) if Some(old.due) != seen => Some(DkimTask {
                    due: old.due,
                    ..next.clone().unwrap_or_else(|| DkimTask::due_at(old.due))
                }),
                _ => next.clone(),
            };
            replace(tx, id, old.as_ref(), new.as_ref());
            Ok(())
        };
        self.shared.database.run_idempotent(finish).await
    }

    /// Returns the first domains in these shards whose tasks are due. If there are none, also returns the time
    /// until the next task of any shard.
    pub async fn due_dkim_tasks(&self, shards: ShardSet) -> Result<(Vec<DomainId>, Option<Duration>)> {
        let mut rest = keys::all_dkim_due();
        loop {
            let mut tx = self.shared.database.begin();
            let options = RangeOptions { limit: Some(DKIM_TASK_BATCH), ..RangeOptions::SNAPSHOT };
            let pairs = tx.range(rest.clone(), options).collect().await?;
            let Some((last, _)) = pairs.last() else { return Ok((Vec::new(), None)) };
            rest.begin = key_after(last);
            let now = tx.now().await?;
            let mut found = Vec::new();
            for (key, _) in &pairs {
                let (due, id) = keys::read_dkim_due(key)?;
                if due > now {
                    let wait = found.is_empty().then(|| due.since(now));
                    return Ok((found, wait));
                }
                found.extend(shards.contains(Shard::of_id(key)).then_some(id));
            }
            if !found.is_empty() {
                return Ok((found, None));
            }
        }
    }

    /// Makes the tasks of all domains due, unless that was last done for the same `settings`. A change of the
    /// settings for rotation thus reaches the domains that have no task, or a later one. It is also done after
    /// each data loss, such as a restore, which can bring back keys whose records are deleted.
    pub async fn apply_dkim_settings(&self, settings: &[u8]) -> Result<()> {
        let database = &self.shared.database;
        let mut settings = settings.to_vec();
        let losses = self.data_losses().await?;
        if losses > 0 {
            settings.extend(losses.to_be_bytes());
        }
        let applied = database.begin().get_snapshot(&keys::dkim_settings()).await?;
        if applied.unwrap_or_default() == settings {
            return Ok(());
        }
        let mut rest = keys::all_domains();
        while let page = next_batch(&mut database.begin(), &mut rest).await?
            && !page.is_empty()
        {
            let domains = page.iter().map(|(key, _)| keys::read_domain(key)).collect::<Result<Vec<_>>>()?;
            self.wake_dkim_tasks(&domains).await?;
        }
        let record = async |tx: &mut Transaction| {
            tx.set(keys::dkim_settings(), settings.clone());
            Ok(())
        };
        database.run_idempotent(record).await
    }
}
