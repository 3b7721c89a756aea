//! Membership history of a group: current members and all former ones. It is stored in the tree, together
//! with the applied log entries.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_types::{Error, Result};

use crate::codec::wire::{self, wire_fields};
use crate::storage::identity::has_replaced;
use crate::type_config::{GroupMembership, LogId, StoredMembers};

/// The history's key in the tree.
pub(crate) const KEY: &[u8] = &[subspace::ENGINE, b'm'];

const FORMAT: u8 = 1;
/// Incarnation that no folder has.
const NO_INCARNATION: u64 = 0;

/// The last applied membership, and the incarnation of each node that was ever a member. The incarnations
/// ensure that a node id is never reused for another folder.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MemberHistory {
    pub(crate) members: StoredMembers,
    pub(crate) known: BTreeMap<u64, u64>,
}

wire_fields!(MemberHistory { members, known });

impl MemberHistory {
    pub(crate) fn encode(&self) -> Bytes {
        wire::encode(FORMAT, self)
    }

    pub(crate) fn decode(octets: &Bytes) -> Result<Self> {
        wire::decode(FORMAT, octets)
    }

    /// Returns how many times the group has been recovered from a single surviving member.
    pub(crate) fn era(&self) -> u64 {
        era_of(self.members.membership())
    }

    /// If the group was recovered from a single surviving member, invalidates the folders of all other nodes,
    /// because their state may differ from the survivor's.
    pub(crate) fn invalidate_others(&mut self, members: &GroupMembership) {
        if era_of(members) > self.era() {
            self.known.values_mut().for_each(|known| *known = NO_INCARNATION);
            self.known.extend(members.nodes().map(|(node, voter)| (*node, voter.incarnation)));
        }
    }

    /// Applies a membership entry.
    pub(crate) fn apply(&mut self, id: LogId, members: GroupMembership) {
        self.invalidate_others(&members);
        self.known.extend(members.nodes().map(|(node, voter)| (*node, voter.incarnation)));
        self.members = StoredMembers::new(Some(id), members);
    }

    /// Checks that the folder with `incarnation` may be a member under the id `node`. Fails with `Exists` if
    /// the history records another folder for that id. As an exception, a folder that has replaced the
    /// recorded one is accepted. This is needed because the member that runs the check may lag. Its history
    /// then does not include the replacement yet, and it first learns of the replacement from the new folder
    /// itself.
    pub(crate) fn check(&self, node: u64, incarnation: u64) -> Result<()> {
        match self.known.get(&node) {
            Some(known) if *known != incarnation && !has_replaced(*known, incarnation) => {
                let text = format!("node {node} can join only as a new node: another folder with its id");
                Err(Error::Exists(text.into()))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the era of a membership: how many times the group has been recovered from a single surviving
/// member. This is the highest `era` among its members.
pub(crate) fn era_of(members: &GroupMembership) -> u64 {
    members.nodes().map(|(_, voter)| voter.era).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::type_config::{MemberInfo, log_id};

    fn members(nodes: &[(u64, u64)], era: u64) -> GroupMembership {
        let voters: BTreeSet<u64> = nodes.iter().map(|(node, _)| *node).collect();
        let nodes: BTreeMap<u64, MemberInfo> = nodes
            .iter()
            .map(|(node, incarnation)| (*node, MemberInfo { incarnation: *incarnation, era }))
            .collect();
        GroupMembership::new(vec![voters], nodes).expect("voters are nodes")
    }

    #[test]
    fn forced_single_voter_excludes_old_members() {
        let mut roster = MemberHistory::default();
        roster.apply(log_id(1, 0), members(&[(1, 11), (2, 22), (3, 33)], 0));
        roster.apply(log_id(1, 5), members(&[(2, 22), (3, 33)], 0));
        assert!(roster.check(1, 11).is_ok() && roster.check(1, 10).is_err());
        assert!(roster.check(1, 12).is_ok(), "it has replaced the old folder");
        roster.apply(log_id(2, 9), members(&[(2, 22)], 1));
        assert!(roster.check(2, 22).is_ok());
        for (node, incarnation) in [(1, 11), (3, 33), (3, 34)] {
            assert!(roster.check(node, incarnation).is_err(), "node {node}");
        }
        roster.apply(log_id(2, 12), members(&[(2, 22), (4, 44)], 1));
        assert!(roster.check(2, 22).is_ok() && roster.check(4, 44).is_ok());
    }
}
