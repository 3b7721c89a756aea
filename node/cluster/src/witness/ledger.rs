//! What the witness remembers about one cluster, and how it answers. Contains no I/O.

use std::collections::BTreeSet;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::protocol::{LEASE, LEASE_WAIT, Operation, Standing};

/// The part that must be on the disk before the witness answers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Promises {
    epoch: u64,
    successor: Option<u64>,
    /// The standbys that the last holder of the lease has named.
    successors: BTreeSet<u64>,
    /// Whether a node of this epoch has asked for a lease.
    #[serde(default)]
    is_in_use: bool,
}

/// The state of one cluster.
#[derive(Debug, Clone)]
pub(super) struct Ledger {
    pub(super) promises: Promises,
    renewed: Instant,
    /// No lease is granted before this time.
    grants_from: Instant,
}

impl Ledger {
    /// Continues after a restart. A lease may have been granted just before it.
    pub(super) fn resumed(promises: Promises, now: Instant) -> Self {
        Self { promises, renewed: now, grants_from: now }
    }

    /// Begins with an unknown cluster. The witness may have lost its disk, so it first listens for the latest
    /// epoch.
    pub(super) fn new(now: Instant) -> Self {
        Self { promises: Promises::default(), renewed: now, grants_from: now + LEASE }
    }

    /// Answers a node of this epoch.
    pub(super) fn answer(&mut self, epoch: u64, operation: Operation, now: Instant) -> Standing {
        let promises = &mut self.promises;
        let is_current = epoch >= promises.epoch;
        let is_granted = match operation {
            Operation::Lease { successors } if is_current => {
                let successor = promises.successor.filter(|_| epoch == promises.epoch);
                *promises = Promises { epoch, successor, successors, is_in_use: true };
                self.renewed = now;
                now >= self.grants_from
            }
            Operation::TakeOver { node, successors }
                if is_current
                    && now >= self.renewed + LEASE_WAIT
                    && successors.as_ref().is_none_or(|named| *named == promises.successors) =>
            {
                let epoch = epoch.saturating_add(1);
                *promises = Promises { epoch, successor: Some(node), ..Promises::default() };
                true
            }
            Operation::GiveBack { node }
                if epoch.checked_add(1) == Some(promises.epoch)
                    && promises.successor == Some(node)
                    && !promises.is_in_use =>
            {
                *promises = Promises { epoch, ..Promises::default() };
                self.renewed = now;
                true
            }
            _ => false,
        };
        let Promises { epoch, successor, .. } = *promises;
        Standing { is_granted, epoch, successor, idle: now.saturating_duration_since(self.renewed) }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;

    fn lease() -> Operation {
        Operation::Lease { successors: [4, 5].into() }
    }

    fn take_over(node: u64) -> Operation {
        Operation::TakeOver { node, successors: Some([4, 5].into()) }
    }

    #[test]
    fn one_standby_takes_over_after_the_lease() {
        let start = Instant::now();
        let mut ledger = Ledger::new(start);
        assert!(!ledger.answer(0, lease(), start).is_granted, "it may have lost its disk");
        let renewed = start + LEASE;
        assert!(ledger.answer(0, lease(), renewed).is_granted);
        assert!(!ledger.answer(0, take_over(4), renewed + LEASE).is_granted);
        let later = renewed + LEASE_WAIT;
        let outdated = Operation::TakeOver { node: 4, successors: Some([4].into()) };
        assert!(!ledger.answer(0, outdated, later).is_granted);
        assert!(ledger.answer(0, take_over(5), later).is_granted);
        let second = ledger.answer(0, take_over(4), later);
        assert_eq!((second.is_granted, second.epoch, second.successor), (false, 1, Some(5)));
        assert!(!ledger.answer(0, lease(), later).is_granted);
        assert!(ledger.answer(1, lease(), later).is_granted);
    }

    #[test]
    fn only_winner_gives_unused_epoch_back() {
        let start = Instant::now();
        let mut ledger = Ledger::new(start);
        ledger.answer(0, lease(), start);
        let later = start + LEASE_WAIT;
        assert!(ledger.answer(0, take_over(4), later).is_granted);
        let mut used = ledger.clone();
        assert!(used.answer(1, lease(), later).is_granted);
        assert!(!used.answer(0, Operation::GiveBack { node: 4 }, later).is_granted);
        assert!(!ledger.answer(0, Operation::GiveBack { node: 5 }, later).is_granted);
        assert!(ledger.answer(0, Operation::GiveBack { node: 4 }, later).is_granted);
        assert!(ledger.answer(0, lease(), later).is_granted);
    }

    proptest! {
        #[test]
        fn no_takeover_overlaps_a_lease(steps in prop::collection::vec((0..12u64, 0..3u8, 0..2u64), 0..80)) {
            let mut now = Instant::now();
            let mut ledger = Ledger::new(now);
            let mut leased_until = now;
            let mut latest = 0u64;
            for (seconds, kind, behind) in steps {
                now += Duration::from_secs(seconds);
                let epoch = latest.saturating_sub(behind);
                match kind {
                    0 => ledger = Ledger::resumed(ledger.promises, now),
                    1 if ledger.answer(epoch, lease(), now).is_granted => {
                        prop_assert_eq!(epoch, latest);
                        leased_until = now + LEASE;
                    }
                    2 if ledger.answer(epoch, take_over(4), now).is_granted => {
                        prop_assert!(epoch == latest && now > leased_until);
                        latest += 1;
                    }
                    _ => {}
                }
            }
        }
    }
}
