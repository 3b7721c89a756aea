//! Confirms without a quorum that a node is still a member, from the node lists that the voters state in their
//! handshakes (`docs/develop/decisions.md#node-calls`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_kv::Engine;
use sterna_storage_raft::{Group, NodeId};

/// How long a stated list counts: far less than the 30 days that a running node's certificate has left.
const STATED_LIST_TTL: Duration = Duration::from_secs(24 * 60 * 60);

/// The node lists of other nodes.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    /// The group `config`, and the engine through which this node reads the node list.
    source: OnceLock<(Weak<Group>, Weak<dyn Engine>)>,
    lists: Mutex<BTreeMap<NodeId, (Instant, BTreeSet<NodeId>)>>,
}

impl Confirmations {
    /// Sets the group that stores the node list whenever `engine` is not FoundationDB. A move changes that while
    /// the node runs. Without such a group, no node is confirmed.
    pub(crate) fn set_group(&self, group: &Arc<Group>, engine: &Arc<dyn Engine>) {
        self.source.get_or_init(|| (Arc::downgrade(group), Arc::downgrade(engine)));
    }

    fn group(&self) -> Option<Arc<Group>> {
        let (group, engine) = self.source.get()?;
        if engine.upgrade()?.is_external() { None } else { group.upgrade() }
    }

    /// Records the list that another node has stated.
    pub(crate) fn heard(&self, from: NodeId, listed: BTreeSet<NodeId>) {
        self.lists.lock().insert(from, (Instant::now(), listed));
    }

    /// Returns the voters and learners in this node's log, or none until the group is open. A removal takes a
    /// node out of the group first. A majority has logged that, but may not have saved the new node list.
    pub(crate) fn logged_members(&self) -> BTreeSet<NodeId> {
        let Some(group) = self.group() else { return BTreeSet::new() };
        group.status().members.iter().map(|member| member.node).collect()
    }

    /// Returns whether this node is the only voter, and its log lacks `node`. No member can have been added
    /// without this node then, and it reads the list without any other.
    pub(crate) fn excludes(&self, node: NodeId) -> bool {
        let Some(group) = self.group().filter(|group| group.takes_part()) else { return false };
        let status = group.status();
        let voters = status.members.iter().filter(|member| member.is_voter).map(|member| member.node);
        voters.eq([status.node]) && status.members.iter().all(|member| member.node != node)
    }

    /// Returns whether so many voters list `node` that the rest cannot have removed it. This node must list it too.
    pub(crate) fn confirms(&self, node: NodeId) -> bool {
        let Some(group) = self.group() else { return false };
        let status = group.status();
        let voters: Vec<NodeId> =
            status.members.iter().filter(|member| member.is_voter).map(|member| member.node).collect();
        self.confirms_among(node, status.node, &voters)
    }

    fn confirms_among(&self, node: NodeId, own: NodeId, voters: &[NodeId]) -> bool {
        let lists = self.lists.lock();
        let lists_node = |voter: NodeId| {
            lists
                .get(&voter)
                .is_some_and(|(at, listed)| at.elapsed() < STATED_LIST_TTL && listed.contains(&node))
        };
        let confirming = voters.iter().filter(|&&voter| voter != node && (voter == own || lists_node(voter)));
        !voters.is_empty() && 2 * confirming.count() >= voters.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_voters_confirm_another_node() {
        let voters = [1, 2, 3, 4, 5].map(NodeId);
        let confirmations = Confirmations::default();
        let by_size = || {
            [0, 2, 3, 5]
                .map(|size: usize| confirmations.confirms_among(NodeId(2), NodeId(1), &voters[..size]))
        };
        confirmations.heard(NodeId(2), voters.into());
        confirmations.heard(NodeId(3), [NodeId(1), NodeId(3)].into());
        confirmations.heard(NodeId(4), voters.into());
        assert_eq!(by_size(), [false, true, false, false]);
        confirmations.heard(NodeId(3), voters.into());
        assert_eq!(by_size(), [false, true, true, true]);
    }
}
