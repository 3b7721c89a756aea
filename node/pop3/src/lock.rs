//! Exclusive lock on a maildrop (RFC 1939 §4): one POP3 session per account in the whole cluster. The lock
//! does not block IMAP sessions or deliveries; a POP3 session sees INBOX as it was at login.
//!
//! The lock has two parts: an entry in an in-memory set keeps out the other sessions of this node, and a key
//! in the store keeps out the other nodes.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_net::Drain;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::Incarnation;
use sterna_storage_types::{AccountId, Error, Result};

/// How long a closing POP3 session waits for the store to unlock the maildrop. This is also the interval
/// between retries of the unlock.
const POP3_UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Maildrop locks of a node.
pub(super) struct MaildropLocks(Arc<Inner>);

struct Inner {
    held: Mutex<HashSet<AccountId>>,
    store: MailStore,
    holder: Incarnation,
    drain: Drain,
}

/// A held lock. If it is dropped without [`MaildropLock::release`], a background task releases it.
pub(super) struct MaildropLock(Option<LocalLock>);

/// An account's entry in this node's set of locks. The lock in the store is released first, and then this
/// entry is removed. This order ensures that a late unlock never releases the lock of a newer session.
struct LocalLock {
    locks: Arc<Inner>,
    account: AccountId,
    /// Whether the lock may also be recorded in the store.
    is_stored: bool,
}

impl MaildropLocks {
    /// Creates the locks of this process. `holder` identifies the process and its heartbeat. A lock in the
    /// store is valid only while its holder has a heartbeat.
    pub(super) fn new(store: MailStore, holder: Incarnation, drain: Drain) -> Self {
        Self(Arc::new(Inner { held: Mutex::default(), store, holder, drain }))
    }

    /// Acquires the lock. Returns `None` if another session holds it.
    pub(super) async fn acquire(&self, account: AccountId) -> Result<Option<MaildropLock>> {
        if !self.0.held.lock().insert(account) {
            return Ok(None);
        }
        // `lock_maildrop` may store the lock even if it returns an error or is cancelled. The guard is
        // therefore created first, so that dropping it releases the lock in these cases too.
        let mut lock = MaildropLock(Some(LocalLock { locks: Arc::clone(&self.0), account, is_stored: true }));
        match self.0.store.lock_maildrop(account, self.0.holder).await {
            Ok(true) => Ok(Some(lock)),
            // Users must be able to read their mail while disks are full. The lock then applies on this node
            // only.
            Err(Error::DiskFull(_)) => {
                lock.0.iter_mut().for_each(|local| local.is_stored = false);
                Ok(Some(lock))
            }
            Ok(false) => {
                lock.0 = None;
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

impl MaildropLock {
    /// Releases the lock, so that the next login succeeds on any node. If the store fails or is slow, a
    /// background task retries.
    pub(super) async fn release(mut self) {
        if let Some(local) = &self.0
            && let Ok(true) = tokio::time::timeout(POP3_UNLOCK_TIMEOUT, local.unlock_in_store()).await
        {
            self.0 = None;
        }
    }
}

impl Drop for MaildropLock {
    fn drop(&mut self) {
        let Some(local) = self.0.take() else { return };
        let drain = local.locks.drain.clone();
        drain.clone().spawn(async move {
            let retries = async {
                while !local.unlock_in_store().await {
                    tokio::time::sleep(POP3_UNLOCK_TIMEOUT).await;
                }
            };
            tokio::select! {
                () = retries => {}
                // At shutdown this process deletes its heartbeat. That releases all its locks in the store.
                () = drain.started() => {}
            }
        });
    }
}

impl LocalLock {
    /// Releases the lock in the store. Returns false if a retry is needed.
    async fn unlock_in_store(&self) -> bool {
        let Inner { store, holder, .. } = &*self.locks;
        if self.is_stored
            && let Err(error) = store.unlock_maildrop(self.account, *holder).await
        {
            tracing::debug!(account = self.account.0, %error, "cannot unlock the maildrop, retrying");
            return false;
        }
        true
    }
}

impl Drop for LocalLock {
    fn drop(&mut self) {
        self.locks.held.lock().remove(&self.account);
    }
}
