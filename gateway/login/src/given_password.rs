//! The password of a login attempt on its way to a hash: when it is its turn, and when it needs none.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_types::Secret;

use super::password::{Admission, CheckPriority, PasswordError, PasswordPool};
use super::throttle::{AttemptKeys, SOURCE_FAILURES, Throttle};

/// A normalized password to check, and where its hash is computed.
#[derive(Clone, Copy)]
pub(super) struct GivenPassword<'a> {
    pub(super) password: &'a Secret<String>,
    pub(super) pool: &'a PasswordPool,
    pub(super) priority: CheckPriority,
    /// How long the check may wait for its turn.
    pub(super) timeout: Duration,
    pub(super) throttle: &'a Mutex<Throttle>,
    pub(super) keys: &'a AttemptKeys,
    /// Set once the check goes on even without its client, so that its result counts.
    pub(super) has_started: &'a AtomicBool,
}

impl GivenPassword<'_> {
    /// Waits for the attempt's turn, and returns whether the password matches the hash.
    pub(super) async fn matches(&self, hash: Secret<String>) -> Result<bool, PasswordError> {
        let admission = self.admit().await?;
        self.pool.check_admitted(Some(hash), self.password.clone(), admission).await
    }

    /// Waits for the attempt's turn. Fails after the timeout, or if earlier attempts have locked its source meanwhile.
    pub(super) async fn admit(&self) -> Result<Admission, PasswordError> {
        let turn = self.pool.admit(self.priority, self.keys.network());
        let admission = tokio::time::timeout(self.timeout, turn).await.map_err(|_| PasswordError::Busy)??;
        let lock = self.throttle.lock().source_lock(*self.keys, Instant::now());
        if lock.is_some() && self.priority != CheckPriority::High {
            return Err(PasswordError::Busy);
        }
        self.has_started.store(true, Ordering::Relaxed);
        Ok(admission)
    }

    /// Returns whether a password from the shared cache may pass without its turn. A wait shows that a guess is not
    /// in that cache, so an unknown source may learn this only as often as it may fail.
    pub(super) fn may_skip_queue(&self) -> bool {
        let failures = self.throttle.lock().rank(*self.keys, Instant::now()).failures;
        self.priority == CheckPriority::High
            || failures + self.pool.waiting_from(self.keys.network()) < SOURCE_FAILURES
    }
}
