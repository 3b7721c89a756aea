//! Limits the writes that one input multiplies, such as those of a message to a group, and the deliveries that
//! compete with users.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::pool::Budget;
use super::task::Task;
use super::write_share::{COPIED_KIB, WriteShare};

/// How long a delivery keeps its slot. A commit that takes longer waits for something else than the store's
/// throughput, and goes on without a slot.
const DELIVERY_SLOT_TIME: Duration = Duration::from_millis(250);

/// Awaits the commit of a message in one of the node's slots for deliveries, unless an account pays for it. No payer has
/// more commits in the line than there are slots, so payers take turns. Whatever waits for a client, a filter or a
/// bucket belongs before this call.
pub async fn delivering<T>(commit: impl Future<Output = T>) -> T {
    let mut commit = pin!(commit);
    if let (Some(budget), Some(share)) = (Budget::current(), running_share())
        && let Some(deliveries) = &share.deliveries
    {
        let _place = deliveries.acquire().await;
        let _slot = budget.pools.deliveries.acquire().await;
        if let Ok(outcome) = tokio::time::timeout(DELIVERY_SLOT_TIME, commit.as_mut()).await {
            return outcome;
        }
    }
    commit.await
}

/// Awaits `commit` once the running task's payer has few enough other commits in flight. Calls must not be
/// nested.
pub async fn committing<T>(commit: impl Future<Output = T>) -> T {
    let Some(share) = running_share() else { return commit.await };
    let _permit = share.commits.acquire().await;
    commit.await
}

/// Awaits `work`, which makes and stores a copy of `octets`, once the other copies of the running task's payer
/// leave room for it. `work` may call [`committing`], but not this function.
pub async fn copying<T>(octets: usize, work: impl Future<Output = T>) -> T {
    let Some(share) = running_share() else { return work.await };
    let kib = u32::try_from(octets.div_ceil(1024)).unwrap_or(u32::MAX).min(COPIED_KIB);
    let _permit = share.copied_kib.acquire_many(kib).await;
    work.await
}

fn running_share() -> Option<Arc<WriteShare>> {
    Task::running().map(|task| task.with_share(|share| Arc::clone(&share.writes)))
}
