//! Tasks that a worker's rounds start but do not wait for, so that a slow one delays no other customer.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;

use futures::future::BoxFuture;
use sterna_storage_types::DomainId;
use tokio::task::{Id, JoinError, JoinSet};
use tokio::time::Instant;

use super::fair_slots::FairSlots;
use super::work::Outcome;

/// Tasks of one customer that may run or wait for a slot. A later round starts the others.
const CUSTOMER_TASKS: usize = 1_000;

/// At most one task for each key, with a result of type `T`. Dropping this value aborts the tasks.
pub struct FairTasks<K, T> {
    slots: Arc<FairSlots>,
    tasks: JoinSet<T>,
    started: HashMap<Id, Started<K>>,
    keys: HashSet<K>,
    counts: HashMap<Option<DomainId>, usize>,
}

struct Started<K> {
    key: K,
    customer: Option<DomainId>,
    at: Instant,
}

impl<K: Copy + Eq + Hash, T: Send + 'static> FairTasks<K, T> {
    /// Runs each task in one of these slots.
    pub fn new(slots: FairSlots) -> Self {
        Self {
            slots: Arc::new(slots),
            tasks: JoinSet::new(),
            started: HashMap::new(),
            keys: HashSet::new(),
            counts: HashMap::new(),
        }
    }

    /// Returns whether a key has a task whose result has not been taken.
    pub fn contains(&self, key: K) -> bool {
        self.keys.contains(&key)
    }

    /// Starts a task, unless the key has one or the customer has too many. Returns whether it has started.
    pub fn start(&mut self, key: K, customer: Option<DomainId>, work: BoxFuture<'static, T>) -> bool {
        let count = self.counts.get(&customer).copied().unwrap_or(0);
        if count >= CUSTOMER_TASKS || !self.keys.insert(key) {
            return false;
        }
        self.counts.insert(customer, count + 1);
        let slots = Arc::clone(&self.slots);
        let task = self.tasks.spawn(async move {
            let _slot = slots.take(customer).await;
            work.await
        });
        self.started.insert(task.id(), Started { key, customer, at: Instant::now() });
        true
    }

    /// Waits until a task has ended, and returns its key and its result, which is `None` after a panic. Returns
    /// `None` if there is no task. It is safe to cancel.
    pub async fn join_next(&mut self) -> Option<(K, Option<T>)> {
        let ended = self.tasks.join_next_with_id().await?;
        self.forget(ended)
    }

    /// Like [`Self::join_next`], but does not wait.
    pub fn try_join_next(&mut self) -> Option<(K, Option<T>)> {
        let ended = self.tasks.try_join_next_with_id()?;
        self.forget(ended)
    }

    /// Returns the outcome of a round that has started all due tasks.
    pub fn outcome(&self) -> Outcome {
        self.started
            .values()
            .map(|started| started.at)
            .min()
            .map_or(Outcome::CAUGHT_UP, Outcome::caught_up_to)
    }

    /// Aborts all tasks, and waits until they have ended.
    pub async fn shut_down(&mut self) {
        self.tasks.abort_all();
        while self.join_next().await.is_some() {}
    }

    fn forget(&mut self, ended: Result<(Id, T), JoinError>) -> Option<(K, Option<T>)> {
        let (id, result) = ended.map_or_else(|error| (error.id(), None), |(id, result)| (id, Some(result)));
        let Started { key, customer, .. } = self.started.remove(&id)?;
        self.keys.remove(&key);
        if let Some(count @ 2..) = self.counts.remove(&customer) {
            self.counts.insert(customer, count - 1);
        }
        Some((key, result))
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn endless_tasks_delay_no_other_customer() {
        let mut tasks = FairTasks::new(FairSlots::new(2, 1));
        for key in 1..=CUSTOMER_TASKS + 1 {
            assert_eq!(tasks.start(key, Some(DomainId(1)), Box::pin(pending())), key <= CUSTOMER_TASKS);
        }
        for round in 0..2 {
            assert!(tasks.start(0, Some(DomainId(2)), Box::pin(ready(round))));
            assert!(!tasks.start(0, Some(DomainId(2)), Box::pin(ready(round))));
            assert_eq!(tasks.join_next().await, Some((0, Some(round))));
        }
        tasks.shut_down().await;
        assert!(tasks.keys.is_empty() && tasks.counts.is_empty());
    }
}
