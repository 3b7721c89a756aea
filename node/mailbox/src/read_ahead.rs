//! Takes the memory for reading bodies ahead from the budget of the running task's payer. Reading ahead is
//! optional, so it never waits, and leaves memory for work that is not.

use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_storage_bodies::ReadMemory;

/// Read-ahead is granted in multiples of this many octets.
const GRANT_OCTETS: usize = 64 * 1024;
/// Read-ahead that needs no room in the payer's share for large reservations, in octets.
const SMALL_GRANT_OCTETS: usize = 1 << 20;

/// The memory of one download.
pub struct ReadAhead {
    budget: Budget,
    held: Reservation,
}

impl ReadAhead {
    /// Holds nothing at first.
    pub fn new(budget: &Budget) -> Box<Self> {
        Box::new(Self { budget: budget.clone(), held: budget.empty_reservation() })
    }

    /// Grows to `octets` if half of the node's budget stays free. Beyond [`SMALL_GRANT_OCTETS`], half of the
    /// payer's share must stay free too, which is tested by taking it for a moment.
    fn try_grow_to(&mut self, octets: usize) -> bool {
        let before = self.held.octets();
        let spare = if octets > SMALL_GRANT_OCTETS { self.budget.share_octets() / 2 } else { 0 };
        if self.held.try_grow_to(octets + spare).is_err() {
            return false;
        }
        self.held.shrink_to(octets);
        let has_room = self.budget.try_reserve_optional(0).is_some();
        if !has_room {
            self.held.shrink_to(before);
        }
        has_room
    }
}

impl ReadMemory for ReadAhead {
    fn resize(&mut self, octets: u64) -> u64 {
        let most = (self.budget.share_octets() / 8).max(SMALL_GRANT_OCTETS);
        let mut grants = (octets as usize).min(most).div_ceil(GRANT_OCTETS);
        if grants * GRANT_OCTETS < self.held.octets() {
            self.held.shrink_to(grants * GRANT_OCTETS);
        }
        while grants * GRANT_OCTETS > self.held.octets() && !self.try_grow_to(grants * GRANT_OCTETS) {
            grants /= 2;
        }
        self.held.octets() as u64
    }
}

#[cfg(test)]
mod tests {
    use sterna_gateway_net::budget::Payer;
    use sterna_storage_bodies::BODY_WINDOW_OCTETS;
    use sterna_storage_types::AccountId;

    use super::*;

    /// Starts a download in a task of this account, and returns it with its grant.
    async fn download(budget: &Budget, account: u64) -> (Box<ReadAhead>, u64) {
        let start = async {
            let mut memory = ReadAhead::new(budget);
            let granted = memory.resize(BODY_WINDOW_OCTETS);
            (memory, granted)
        };
        budget.metered(Payer::Account(AccountId(account)), start).await
    }

    #[tokio::test]
    async fn downloads_shrink_and_leave_memory_for_others() {
        const OCTETS: usize = 512 << 20;
        let budget = Budget::new(OCTETS);
        let mut downloads = Vec::new();
        for _ in 0..20 {
            downloads.push(download(&budget, 1).await);
        }
        assert_eq!((downloads[0].1, downloads[19].1), (BODY_WINDOW_OCTETS, 1 << 20));
        let append = async { budget.empty_reservation().try_grow_to(budget.share_octets() / 2) };
        budget.metered(Payer::Account(AccountId(1)), append).await.expect("half of the share is left");
        assert_eq!(download(&budget, 2).await.1, BODY_WINDOW_OCTETS);
        for account in 2..100 {
            downloads.push(download(&budget, account).await);
        }
        assert_eq!(downloads.last().expect("a download").1, 0);
        assert_eq!(budget.available_octets(), OCTETS / 2);
        assert_eq!(downloads[0].0.resize(1), GRANT_OCTETS as u64);
        drop(downloads);
        assert_eq!(budget.available_octets(), OCTETS);
    }
}
