//! What other nodes say about the changes that this node's list lacks. It decides which nodes are refused
//! until this node has read the list itself (`docs/develop/decisions.md#node-list`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::Fingerprint;

/// How a node's list differs from that of the node that has asked. It is a part of the handshake's response.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ListUpdate {
    /// The asking node's members that were removed.
    pub(crate) removed: BTreeSet<u64>,
    /// The key of each member that the asking node lacks.
    pub(crate) joined: BTreeMap<u64, String>,
    /// Whether the sender reaches the database, and the asking node needs no other new member to read the list.
    pub(crate) is_current: bool,
}

/// The last update of each listed node, with the time of its arrival.
type BySender = BTreeMap<NodeId, (Instant, ListUpdate)>;

/// The updates that this node has received.
#[derive(Debug, Default)]
pub(crate) struct ListUpdates(Mutex<BySender>);

fn is_reported(updates: &BySender, node: NodeId) -> bool {
    updates.values().any(|(_, update)| update.removed.contains(&node.0))
}

impl ListUpdates {
    /// Records an update. Earlier removals stay, because a removal is final, unless the sender is reported itself.
    pub(crate) fn heard(&self, from: NodeId, mut update: ListUpdate) {
        let mut updates = self.0.lock();
        if let Some((_, earlier)) = updates.remove(&from)
            && !is_reported(&updates, from)
        {
            update.removed.extend(earlier.removed);
        }
        updates.insert(from, (Instant::now(), update));
    }

    /// Ends a round of questions that began at `begun`. A node that has not answered excludes no unknown node any
    /// more: it may be lost, and a quorum may then need a node that has joined since. If a node that has
    /// answered reports its removal, its own reports are dropped, since they may be false.
    pub(crate) fn expire(&self, begun: Instant) {
        let mut updates = self.0.lock();
        let mut reported = BTreeSet::<u64>::new();
        for (at, update) in updates.values_mut() {
            if *at >= begun {
                reported.extend(&update.removed);
            } else {
                update.is_current = false;
            }
        }
        updates.retain(|from, (at, _)| *at >= begun || !reported.contains(&from.0));
    }

    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }

    /// Returns whether any node has reported the removal of this one. The reports of a removed node count too,
    /// so that it gains nothing by answering first.
    pub(crate) fn is_removed(&self, node: NodeId) -> bool {
        is_reported(&self.0.lock(), node)
    }

    /// Returns whether an unknown node has joined with this key, or `None` if no update decides that. A reported
    /// node admits none, but still excludes: a false report must not open the way for forged certificates.
    pub(crate) fn has_joined(&self, node: NodeId, key: &Fingerprint) -> Option<bool> {
        let key = key.to_string();
        let updates = self.0.lock();
        let trusted = updates.iter().filter(|(from, _)| !is_reported(&updates, **from));
        let mut trusted: Vec<&ListUpdate> = trusted.map(|(_, (_, update))| update).collect();
        if trusted.iter().any(|update| update.is_current) {
            // The others may name a node that has joined and was removed again.
            trusted.retain(|update| update.is_current);
        }
        if trusted.iter().any(|update| update.joined.get(&node.0) == Some(&key)) {
            return Some(true);
        }
        updates.values().any(|(_, update)| update.is_current).then_some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removed_node_admits_no_other_node() {
        let key = Fingerprint([9; 32]);
        let updates = ListUpdates::default();
        let joined = [(9, key.to_string())].into();
        updates.heard(NodeId(3), ListUpdate { joined, ..ListUpdate::default() });
        assert_eq!(updates.has_joined(NodeId(9), &key), Some(true));
        updates.heard(NodeId(2), ListUpdate { removed: [3].into(), ..ListUpdate::default() });
        assert_eq!(updates.has_joined(NodeId(9), &key), None);
        updates.heard(NodeId(2), ListUpdate { is_current: true, ..ListUpdate::default() });
        assert_eq!(updates.has_joined(NodeId(9), &key), Some(false));
    }

    #[test]
    fn current_list_overrules_earlier_one() {
        let key = Fingerprint([9; 32]);
        let updates = ListUpdates::default();
        updates
            .heard(NodeId(3), ListUpdate { joined: [(9, key.to_string())].into(), ..ListUpdate::default() });
        updates.heard(NodeId(2), ListUpdate { is_current: true, ..ListUpdate::default() });
        assert_eq!(updates.has_joined(NodeId(9), &key), Some(false));
    }

    #[test]
    fn reported_node_must_repeat_its_reports() {
        let updates = ListUpdates::default();
        let removed = || [2, 3].map(|node| updates.is_removed(NodeId(node)));
        updates.heard(NodeId(3), ListUpdate { removed: [2].into(), ..ListUpdate::default() });
        updates.heard(NodeId(2), ListUpdate { removed: [3].into(), ..ListUpdate::default() });
        updates.expire(Instant::now() + std::time::Duration::from_secs(1));
        assert_eq!(removed(), [true, true], "neither has answered");
        updates.heard(NodeId(3), ListUpdate::default());
        assert_eq!(removed(), [false, true]);
    }
}
