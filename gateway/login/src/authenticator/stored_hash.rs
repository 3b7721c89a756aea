//! Compares a password with the account's stored hash, unless another node has done so
//! (`docs/develop/decisions.md#logins`).

use super::{LoginAttempt, Shared};
use crate::given_password::GivenPassword;
use crate::password::PasswordError;
use crate::shared_cache::Lookup;

impl Shared {
    /// Returns whether the password matches. Without an account or a hash, it takes the same steps and returns
    /// false.
    pub(super) async fn matches_stored_hash(
        &self,
        attempt: &LoginAttempt,
        given: GivenPassword<'_>,
    ) -> Result<bool, PasswordError> {
        let mut lookup = Box::pin(self.look_up(attempt)).await;
        if matches!(lookup, Lookup::Verified) && given.may_skip_queue() {
            return Ok(true);
        }
        let is_contended = self.passwords.is_contended();
        let admission = given.admit().await?;
        // Another node may have verified the password during the wait.
        if is_contended && !matches!(lookup, Lookup::Verified) {
            lookup = Box::pin(self.look_up(attempt)).await;
        }
        if matches!(lookup, Lookup::Verified) {
            return Ok(true);
        }
        let hash = attempt.account.as_ref().and_then(|account| account.password_hash.clone());
        let is_right = self.passwords.check_admitted(hash, attempt.prepared.clone(), admission).await?;
        if is_right && let (Some(cache), Lookup::Missing(entries)) = (self.shared_cache.get(), lookup) {
            cache.insert(entries);
        }
        Ok(is_right)
    }

    async fn look_up(&self, attempt: &LoginAttempt) -> Lookup {
        match self.shared_cache.get() {
            Some(cache) => cache.look_up(&attempt.whom, self.settled_hash(attempt), &attempt.prepared).await,
            None => Lookup::Missing(Vec::new()),
        }
    }
}

#[cfg(test)]
mod tests;
