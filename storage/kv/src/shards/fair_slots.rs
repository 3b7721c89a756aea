//! Limits concurrent work on a node so that customers take turns.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use sterna_storage_types::{DomainId, boxed};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore of which each customer can hold, or wait for, only a part. A customer is a domain; `None` stands for
/// the operator.
#[derive(Debug)]
pub struct FairSlots {
    of_node: Arc<Semaphore>,
    per_customer: usize,
    customers: Mutex<HashMap<Option<DomainId>, Weak<Semaphore>>>,
}

/// The right to do one piece of work; released when dropped.
#[derive(Debug)]
pub struct FairSlot {
    _permits: [OwnedSemaphorePermit; 2],
}

#[boxed]
impl FairSlots {
    /// Creates `total` slots, of which one customer may hold `per_customer`.
    pub fn new(total: usize, per_customer: usize) -> Self {
        Self { of_node: Arc::new(Semaphore::new(total)), per_customer, customers: Mutex::default() }
    }

    /// Waits for a slot.
    pub async fn take(&self, customer: Option<DomainId>) -> FairSlot {
        let of_customer = self.share_of(customer).acquire_owned().await;
        let of_node = Arc::clone(&self.of_node).acquire_owned().await;
        FairSlot {
            _permits: [of_node, of_customer].map(|permit| permit.expect("the semaphores are never closed")),
        }
    }

    fn share_of(&self, customer: Option<DomainId>) -> Arc<Semaphore> {
        let mut customers = self.customers.lock();
        if let Some(share) = customers.get(&customer).and_then(Weak::upgrade) {
            return share;
        }
        if customers.len() == customers.capacity() {
            customers.retain(|_, share| share.strong_count() > 0);
        }
        let share = Arc::new(Semaphore::new(self.per_customer));
        customers.insert(customer, Arc::downgrade(&share));
        share
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn customers_take_turns_at_slots() {
        let slots = FairSlots::new(2, 1);
        let take = |customer| Box::pin(slots.take(Some(DomainId(customer))));
        let first = take(1).await;
        let mut again = take(1);
        assert!(again.as_mut().now_or_never().is_none());
        let _second = take(2).now_or_never().expect("a slot is left");
        let mut third = take(3);
        assert!(third.as_mut().now_or_never().is_none());
        drop(first);
        assert!(again.as_mut().now_or_never().is_none());
        drop(third.await);
        again.await;
    }
}
