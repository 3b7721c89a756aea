//! Limits the writes that one input multiplies, such as those of a message to a group.

use std::sync::Arc;

use super::task::Task;
use super::write_share::{COPIED_KIB, WriteShare};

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
