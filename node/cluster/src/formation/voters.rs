//! Promotes the members that are listed in `cluster.voters` to voters, and demotes all other voters. This
//! runs on every node, but only the leader of a group changes that group.

use std::collections::BTreeSet;
use std::sync::Arc;

use sterna_storage_raft::cluster::{NodeAddress, Roster};
use sterna_storage_raft::{Group, MemberStatus, NodeId, Role};
use sterna_storage_types::{Error, Timestamp};

use crate::node_table::{NodeList, NodeTable};

/// A change of a group's members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    /// Make the node a voter.
    Add(NodeId),
    /// Make `new` a voter in place of `old`, which has lost its disk.
    Replace { old: NodeId, new: NodeId },
    /// Make the voter a learner.
    Demote(NodeId),
    /// Remove a learner from the group, because it was removed from the cluster or has lost its disk.
    Remove(NodeId),
    /// Finish a change that the previous leader has left incomplete.
    Finish,
}

/// What the leader of a group knows.
struct Facts<'a> {
    /// `cluster.voters`
    listed: &'a [NodeAddress],
    nodes: &'a NodeList,
    members: &'a [MemberStatus],
    /// Nodes that do not answer.
    silent: &'a BTreeSet<NodeId>,
}

impl Facts<'_> {
    /// Returns the next change, if one is due.
    fn next_change(&self) -> Option<Change> {
        let is_voter = |node| self.members.iter().any(|member| member.node == node && member.is_voter);
        let replaced = replaced_nodes(self.nodes, self.silent);
        let old_voter = |new: NodeId| replaced.iter().find(|(old, by)| *by == new && is_voter(*old));
        for address in self.listed {
            let there = self.nodes.addresses.iter().filter(|(_, known)| *known == address);
            let answering = there.map(|(node, _)| *node).filter(|node| !self.silent.contains(node));
            // If two nodes with this address answer, one of them has moved and will soon report its new
            // address. Skip this address until then.
            let [new] = answering.collect::<Vec<_>>()[..] else { continue };
            match old_voter(new) {
                Some((old, _)) if !is_voter(new) => return Some(Change::Replace { old: *old, new }),
                None if !is_voter(new) => return Some(Change::Add(new)),
                _ => {}
            }
        }
        // A node that was removed from the cluster may still be a member of the group, if an operator's
        // removal was interrupted.
        let is_gone =
            |node| self.nodes.removed.contains(&node) || replaced.iter().any(|(old, _)| *old == node);
        let gone = self.members.iter().find(|member| is_gone(member.node));
        if let Some(gone) = gone {
            return Some(if gone.is_voter { Change::Demote(gone.node) } else { Change::Remove(gone.node) });
        }
        let unlisted = self.members.iter().find(|member| member.is_voter && !self.is_listed(member.node))?;
        self.can_spare(unlisted.node).then_some(Change::Demote(unlisted.node))
    }

    fn is_listed(&self, node: NodeId) -> bool {
        self.nodes.addresses.get(&node).is_some_and(|address| self.listed.contains(address))
    }

    /// Returns whether `node` can be demoted safely. A majority of the other voters must answer. The other
    /// voters that answer must also include a majority of the addresses in `cluster.voters`. Without the
    /// second condition, a typo in `cluster.voters` could cause all voters to be demoted.
    fn can_spare(&self, node: NodeId) -> bool {
        let others = self.members.iter().filter(|member| member.is_voter && member.node != node);
        let others = others.map(|member| member.node).collect::<Vec<_>>();
        let answering = others.iter().filter(|other| !self.silent.contains(other)).collect::<Vec<_>>();
        let listed = answering.iter().filter(|other| self.is_listed(***other)).count();
        2 * answering.len() > others.len() && 2 * listed > self.listed.len()
    }
}

/// Returns pairs `(old, new)`, in which `old` does not answer and the newer node `new` has taken over its
/// address. An old node that still answers does not count as replaced: it has merely moved to another
/// address.
fn replaced_nodes(nodes: &NodeList, silent: &BTreeSet<NodeId>) -> Vec<(NodeId, NodeId)> {
    let newest = |address| nodes.addresses.iter().rev().find(|(_, known)| *known == address);
    let all = nodes.addresses.iter().filter(|(node, _)| silent.contains(node));
    let replaced = all.filter_map(|(old, address)| {
        let (new, _) = newest(address)?;
        (new != old && !silent.contains(new)).then_some((*old, *new))
    });
    replaced.collect()
}

/// Keeps the voters of the groups in line with `cluster.voters`.
pub(crate) struct Voters {
    pub(crate) listed: Vec<NodeAddress>,
    pub(crate) peers: NodeTable,
    pub(crate) roster: Roster,
    pub(crate) groups: [Arc<Group>; 2],
}

impl Voters {
    /// Returns the node list if a group's members may need to change. Does not call any other node.
    pub(crate) fn unsettled(&self) -> Option<Arc<NodeList>> {
        let nodes = self.peers.current();
        (nodes.is_complete && !self.is_settled(&nodes)).then_some(nodes)
    }

    /// Makes the next change in each group that this node leads. `silent` contains the nodes that do not
    /// answer.
    pub(crate) async fn advance(&self, nodes: &NodeList, silent: &BTreeSet<NodeId>) {
        let [config, mail] = &self.groups;
        tokio::join!(self.change(config, nodes, silent), self.change(mail, nodes, silent));
        self.remove_replaced(nodes, silent).await;
    }

    /// Returns whether the groups that this node leads need no change. Uses only local state, and does not
    /// ask other nodes.
    fn is_settled(&self, nodes: &NodeList) -> bool {
        let different = nodes.addresses.values().collect::<std::collections::HashSet<_>>();
        let none = BTreeSet::new();
        let has_change = |group: &Arc<Group>| {
            let status = group.status();
            let facts = Facts { listed: &self.listed, nodes, members: &status.members, silent: &none };
            status.role == Role::Leader && (group.has_unfinished_change() || facts.next_change().is_some())
        };
        different.len() == nodes.addresses.len() && !self.groups.iter().any(has_change)
    }

    async fn change(&self, group: &Group, nodes: &NodeList, silent: &BTreeSet<NodeId>) {
        let status = group.status();
        if status.role != Role::Leader {
            return;
        }
        let facts = Facts { listed: &self.listed, nodes, members: &status.members, silent };
        let next = if group.has_unfinished_change() { Some(Change::Finish) } else { facts.next_change() };
        let Some(change) = next else { return };
        let changed = match change {
            Change::Add(node) => group.add_voter(node).await,
            Change::Replace { old, new } => group.replace_voter(old, new).await,
            Change::Demote(node) => group.demote(node).await,
            Change::Remove(node) => group.remove(node).await,
            Change::Finish => group.finish_change().await,
        };
        match changed {
            // Meaning: see [a cluster by a list of voters](docs/operate/cluster.md#by-a-list-of-voters).
            Ok(()) => tracing::info!(group = group.name(), ?change, "members changed"),
            // Meaning: a node is still copying the cluster's data, or does not answer.
            // Remedy: nothing, unless it repeats for long.
            Err(error) => tracing::info!(group = group.name(), ?change, %error, "cannot change members yet"),
        }
    }

    /// Removes replaced nodes from the cluster once they are no longer members of any group.
    async fn remove_replaced(&self, nodes: &NodeList, silent: &BTreeSet<NodeId>) {
        let [config, _] = &self.groups;
        if config.status().role != Role::Leader {
            return;
        }
        let members = self.groups.iter().flat_map(|group| group.status().members);
        let members = members.map(|member| member.node).collect::<BTreeSet<_>>();
        for (old, new) in replaced_nodes(nodes, silent) {
            if members.contains(&old) {
                continue;
            }
            match self.roster.remove(old, Timestamp::now()).await {
                // Meaning: see [a cluster by a list of voters](docs/operate/cluster.md#by-a-list-of-voters).
                Ok(()) => tracing::info!(node = %old, by = %new, "node replaced"),
                Err(Error::NotFound(_)) => {}
                // Meaning: a node is still copying the cluster's data, or does not answer.
                // Remedy: nothing, unless it repeats for long.
                Err(error) => tracing::info!(node = %old, %error, "cannot remove a replaced node yet"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the next change for nodes at the given addresses; `voters` and `silent` are node numbers.
    fn next(listed: &[&str], nodes: &[(u64, &str)], voters: &[u64], silent: &[u64]) -> Option<Change> {
        let address = |text: &&str| format!("{text}:1").parse::<NodeAddress>().expect("an address");
        let listed = listed.iter().map(address).collect::<Vec<_>>();
        let addresses = nodes.iter().map(|(node, at)| (NodeId(*node), address(at))).collect();
        let nodes = NodeList { addresses, is_complete: true, ..NodeList::default() };
        let member = |node: &u64| MemberStatus { node: NodeId(*node), is_voter: true, lag_entries: None };
        let members = voters.iter().map(member).collect::<Vec<_>>();
        let silent = silent.iter().copied().map(NodeId).collect();
        Facts { listed: &listed, nodes: &nodes, members: &members, silent: &silent }.next_change()
    }

    const THREE: [(u64, &str); 3] = [(1, "a"), (2, "b"), (3, "c")];

    #[test]
    fn listed_members_get_votes_one_by_one() {
        assert_eq!(next(&["a", "b", "c"], &THREE, &[1], &[]), Some(Change::Add(NodeId(2))));
        assert_eq!(next(&["a", "b", "c"], &THREE, &[1], &[2]), Some(Change::Add(NodeId(3))));
        assert_eq!(next(&["a", "b", "c"], &THREE, &[1, 2, 3], &[]), None);
        assert_eq!(next(&["a"], &THREE, &[1], &[]), None);
    }

    #[test]
    fn new_member_replaces_silent_one_at_its_address() {
        let nodes = [(1, "a"), (2, "b"), (3, "c"), (4, "b")];
        let replaced = Some(Change::Replace { old: NodeId(2), new: NodeId(4) });
        assert_eq!(next(&["a", "b", "c"], &nodes, &[1, 2, 3], &[2]), replaced);
        assert_eq!(next(&["a", "b", "c"], &nodes, &[1, 2, 3], &[]), None, "both answer");
        assert_eq!(next(&["a", "b", "c"], &nodes, &[1, 3, 4], &[2]), None);
        assert_eq!(next(&["a", "b", "c"], &nodes, &[1, 2, 3, 4], &[2]), Some(Change::Demote(NodeId(2))));
    }

    #[test]
    fn unlisted_voter_keeps_vote_that_majority_needs() {
        assert_eq!(next(&["a", "b"], &THREE, &[1, 2, 3], &[]), Some(Change::Demote(NodeId(3))));
        assert_eq!(next(&["a", "b"], &THREE, &[1, 2, 3], &[2]), None);
        assert_eq!(next(&["a", "b"], &THREE, &[1, 2, 3], &[3]), Some(Change::Demote(NodeId(3))));
        assert_eq!(next(&["a"], &THREE, &[1, 2], &[]), Some(Change::Demote(NodeId(2))));
        assert_eq!(next(&["x", "y", "z"], &THREE, &[1, 2, 3], &[]), None);
    }
}
