//! Serializes this node's writers of a mailbox, because waiting is cheaper than a transaction conflict. This
//! is only an optimization; correctness depends on the conflict checks.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_types::MailboxKey;
use tokio::sync::OwnedMutexGuard;

/// The locks that are held or waited for.
#[derive(Default)]
pub(in crate::mailstore) struct MailboxLocks(Mutex<HashMap<MailboxKey, Arc<tokio::sync::Mutex<()>>>>);

/// Holds the lock of a mailbox until dropped.
pub(in crate::mailstore) struct MailboxLockGuard {
    locks: Arc<MailboxLocks>,
    key: MailboxKey,
    guard: Option<OwnedMutexGuard<()>>,
}

impl MailboxLocks {
    /// Waits for the lock of a mailbox.
    pub(in crate::mailstore) async fn lock(self: &Arc<Self>, key: MailboxKey) -> MailboxLockGuard {
        let line = Arc::clone(self.0.lock().entry(key).or_default());
        // Create the guard before waiting, so that a cancelled caller leaves no entry behind.
        let mut turn = MailboxLockGuard { locks: Arc::clone(self), key, guard: None };
        turn.guard = Some(line.lock_owned().await);
        turn
    }

    /// Returns whether the lock of a mailbox is held or waited for.
    pub(in crate::mailstore) fn is_busy(&self, key: MailboxKey) -> bool {
        self.0.lock().contains_key(&key)
    }

    /// Locks two mailboxes, always in the same order, so that callers cannot deadlock.
    pub(in crate::mailstore) async fn lock_pair(
        self: &Arc<Self>,
        one: MailboxKey,
        other: MailboxKey,
    ) -> [Option<MailboxLockGuard>; 2] {
        let first = self.lock(one.min(other)).await;
        let second = if one == other { None } else { Some(self.lock(one.max(other)).await) };
        [Some(first), second]
    }
}

impl Drop for MailboxLockGuard {
    fn drop(&mut self) {
        self.guard = None;
        let mut lines = self.locks.0.lock();
        // The map itself holds one reference. While the map is locked, no other task can take a new
        // reference.
        if lines.get(&self.key).is_some_and(|line| Arc::strong_count(line) == 1) {
            lines.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{AccountId, MailboxId};

    use super::*;

    #[tokio::test]
    async fn mailbox_lock_is_exclusive_and_freed() {
        let locks = Arc::new(MailboxLocks::default());
        let key = MailboxKey { account: AccountId(1), mailbox: MailboxId(2) };
        let turn = locks.lock(key).await;
        let mut waiting = Box::pin(locks.lock(key));
        assert!(futures::poll!(&mut waiting).is_pending());
        drop(turn);
        drop(waiting.await);
        assert!(locks.0.lock().is_empty());
        let both = locks.lock_pair(key, key).await;
        assert!(both[1].is_none());
        drop(both);
        assert!(locks.0.lock().is_empty());
    }
}
