//! Limits how often each account does something on this node.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_types::AccountId;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(60);

/// Counts in fixed windows of a minute.
pub(crate) struct RateLimit {
    per_minute: u32,
    /// The start of the window, and the counts in it.
    window: Mutex<(Instant, HashMap<AccountId, u32>)>,
}

impl RateLimit {
    pub(crate) fn new(per_minute: u32) -> Self {
        Self { per_minute, window: Mutex::new((Instant::now(), HashMap::new())) }
    }

    /// Counts an attempt, and returns whether it is within the limit.
    pub(crate) fn allows(&self, account: AccountId, now: Instant) -> bool {
        let mut window = self.window.lock();
        if now >= window.0 + WINDOW {
            *window = (now, HashMap::new());
        }
        let count = window.1.entry(account).or_default();
        *count = count.saturating_add(1);
        *count <= self.per_minute
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_limited_per_account_and_minute() {
        let limit = RateLimit::new(2);
        let now = Instant::now() + WINDOW;
        assert_eq!([1, 1, 1, 2].map(|id| limit.allows(AccountId(id), now)), [true, true, false, true]);
        assert!(!limit.allows(AccountId(1), now + WINDOW / 2));
        assert!(limit.allows(AccountId(1), now + WINDOW));
    }
}
