//! Limits how much of the cache on the disk one account can protect from eviction.

use std::collections::HashMap;
use std::time::{Duration, SystemTime};

use sterna_storage_types::AccountId;

/// Period after which all accounts get a new allowance. Files beyond an allowance are backdated by as much, so
/// they displace only files that were not read for this long.
pub(super) const ALLOWANCE_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);
/// Number by which the size of the cache on the disk is divided to get an account's daily allowance.
///
/// Past the limit: what the account reads beyond that is [evicted
/// first](docs/reference/rare-operations.md#reads-from-the-bucket).
const DISK_CACHE_SHARES: u64 = 16;
/// A period also ends when this many accounts have read, which limits the memory to a few megabytes.
const CHARGED_ACCOUNTS: usize = 100_000;

/// What the accounts have used of their allowances in the present period.
pub(super) struct Allowances {
    allowed_octets: u64,
    begun: SystemTime,
    charged_octets: HashMap<AccountId, u64>,
}

impl Allowances {
    /// Begins the first period for a cache of this size.
    pub(super) fn new(cache_octets: u64, now: SystemTime) -> Self {
        Self { allowed_octets: cache_octets / DISK_CACHE_SHARES, begun: now, charged_octets: HashMap::new() }
    }

    /// Charges a file to an account, and returns whether it fits into the allowance. `modified` is the time of
    /// a file that exists already. If that is in this period, the file has been charged, and is free.
    pub(super) fn charge(
        &mut self,
        account: AccountId,
        octets: u64,
        modified: Option<SystemTime>,
        now: SystemTime,
    ) -> bool {
        let is_running = now.duration_since(self.begun).is_ok_and(|age| age < ALLOWANCE_PERIOD);
        if !is_running || self.charged_octets.len() >= CHARGED_ACCOUNTS {
            self.begun = now;
            self.charged_octets.clear();
        }
        if modified.is_some_and(|modified| modified >= self.begun) {
            return true;
        }
        let charged = self.charged_octets.entry(account).or_default();
        let fits = *charged + octets <= self.allowed_octets;
        if fits {
            *charged += octets;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_charged_once_in_each_period() {
        let start = SystemTime::now();
        let next = start + ALLOWANCE_PERIOD;
        let mut allowances = Allowances::new(10 * DISK_CACHE_SHARES, start);
        let mut charge = |account, modified, now| allowances.charge(AccountId(account), 10, modified, now);
        assert!(charge(1, None, start));
        assert!(!charge(1, None, start));
        assert!(charge(1, Some(start), start), "a renewal is free");
        assert!(!charge(1, Some(start - ALLOWANCE_PERIOD), start), "a backdated file is not");
        assert!(charge(2, None, start));
        assert!(charge(1, Some(start), next));
        assert!(!charge(1, Some(start), next));
    }
}
