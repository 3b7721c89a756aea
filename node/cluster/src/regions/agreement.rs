//! The rules that give an epoch at most one plan in a region. Contains no I/O.
//!
//! A plan needs a quorum of standbys that are frozen for its coordinator, and any two quorums share a standby. A
//! node leaves its coordinator only once that one has given up the role for good, so it counts for one plan.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use crate::region_files::{Promotion, Stage};

/// Returns whether the nodes that are `present` may make a plan. Exactly half of the standbys suffice if they
/// win the tie: the witness has given the epoch to their coordinator, which it does for one node only. Without a
/// witness, [`has_first_standby`] decides.
pub(super) fn is_quorum<T>(standbys: &BTreeSet<u64>, present: &BTreeMap<u64, T>, wins_tie: bool) -> bool {
    let count = standbys.iter().filter(|node| present.contains_key(node)).count();
    match (2 * count).cmp(&standbys.len()) {
        Ordering::Greater => true,
        Ordering::Equal => wins_tie,
        Ordering::Less => false,
    }
}

/// Returns whether the standby with the lowest number is `present`.
pub(super) fn has_first_standby<T>(standbys: &BTreeSet<u64>, present: &BTreeMap<u64, T>) -> bool {
    standbys.first().is_some_and(|first| present.contains_key(first))
}

/// Returns the coordinator of `node`, which has followed `coordinator` so far. `reported` has the promotions of the
/// nodes that answer.
pub(super) fn next_coordinator<'a>(
    node: u64,
    coordinator: u64,
    reported: impl Iterator<Item = (u64, &'a Promotion)>,
) -> u64 {
    // A node that has only joined may forget its choice in a crash.
    let saved = reported.filter(|(_, theirs)| !matches!(theirs.stage, Stage::Joined));
    let mut choices = saved.map(|(other, theirs)| (other, theirs.coordinator));
    if coordinator == node {
        // Two operators may have begun at once. The coordinator with the higher number yields.
        let coordinators = choices.filter(|(other, chosen)| other == chosen);
        return coordinators.map(|(other, _)| other).fold(node, u64::min);
    }
    // A follower never takes the role, since its own followers may have left it already.
    let moved = choices.find(|(other, chosen)| *other == coordinator && *chosen != node);
    moved.map_or(coordinator, |(_, chosen)| chosen)
}

#[cfg(test)]
mod tests {
    use sterna_storage_raft::membership::promotion::LogEnd;

    use super::*;

    const FROZEN: Stage = Stage::Frozen([LogEnd { incarnation: 1, term: 1, last_term: 1, entries: 1 }; 2]);

    /// Returns the next coordinator of node 5, after `other` has reported that it follows `chosen`.
    fn next(coordinator: u64, other: u64, chosen: u64, stage: Stage) -> u64 {
        let theirs = Promotion {
            epoch: 1,
            coordinator: chosen,
            is_automatic: false,
            uses_standby_bodies: true,
            stage,
        };
        next_coordinator(5, coordinator, [(other, &theirs)].into_iter())
    }

    fn nodes(bits: u64) -> BTreeMap<u64, ()> {
        (0..6u64).filter(|node| bits & (1 << *node) != 0).map(|node| (node, ())).collect()
    }

    #[test]
    fn any_two_quorums_share_a_standby() {
        for count in 1..=5u64 {
            let standbys: BTreeSet<u64> = (0..count).collect();
            for bits in 0..64u64 {
                let is_named_quorum = is_quorum(&standbys, &nodes(bits), true);
                assert_ne!(
                    is_named_quorum,
                    is_quorum(&standbys, &nodes(!bits), false),
                    "{bits:b} of {count}"
                );
            }
        }
        assert!(!is_quorum(&[0, 1].into(), &nodes(0b101), false), "node 2 is no standby");
    }

    #[test]
    fn one_side_of_each_split_has_quorum_without_witness() {
        for count in 1..=5u64 {
            let standbys: BTreeSet<u64> = (0..count).collect();
            let has_quorum = |bits: u64| {
                let present = nodes(bits);
                is_quorum(&standbys, &present, has_first_standby(&standbys, &present))
            };
            for bits in 0..64u64 {
                assert_ne!(has_quorum(bits), has_quorum(!bits), "{bits:b} of {count}");
            }
        }
    }

    #[test]
    fn coordinator_yields_to_saved_lower_one() {
        assert_eq!(next(5, 4, 4, FROZEN), 4);
        assert_eq!(next(5, 4, 4, Stage::Joined), 5);
        assert_eq!(next(5, 6, 6, FROZEN), 5);
        assert_eq!(next(5, 4, 3, FROZEN), 5);
    }

    #[test]
    fn follower_leaves_only_coordinator_that_has_yielded() {
        assert_eq!(next(6, 6, 4, FROZEN), 4);
        assert_eq!(next(6, 6, 4, Stage::Joined), 6);
        assert_eq!(next(6, 4, 4, FROZEN), 6, "its silent coordinator may have counted it");
        assert_eq!(next(6, 6, 5, FROZEN), 6);
    }
}
