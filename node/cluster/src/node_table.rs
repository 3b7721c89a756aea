//! Table of the cluster's nodes and their addresses, in memory. It changes at runtime and notifies
//! subscribers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_kv::DataFormat;
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{Fingerprint, Node, NodeAddress, RegionName};
use sterna_storage_types::{Error, boxed};
use tokio::sync::watch;

use super::confirmations::Confirmations;
use super::list_updates::{ListUpdate, ListUpdates};
use super::stated_data::StatedData;
use super::upgrade_gate;

/// How long a list that was read from the database confirms its nodes. A running node reads it far more often.
const READ_LIST_TTL: Duration = Duration::from_secs(60);
/// Maximum keys in a [`ListUpdate`], so that the handshake keeps within its size limit.
const UPDATE_KEYS: usize = 16;

/// A snapshot of the cluster's nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeList {
    /// Addresses of all nodes, including this one.
    pub addresses: BTreeMap<NodeId, NodeAddress>,
    /// Fingerprint of each node's public key. A node's key never changes. The map is empty if it was loaded
    /// from a file without keys.
    pub keys: BTreeMap<NodeId, Fingerprint>,
    /// Removed nodes. This node neither calls them nor accepts their calls.
    pub removed: BTreeSet<NodeId>,
    /// Region of the voters; `None` if the voters have no region.
    pub primary_region: Option<RegionName>,
    /// The highest data format that all nodes read.
    pub data_format: DataFormat,
    /// Whether this list was read from the database, and the database is still available. If so, the cluster
    /// has no nodes besides the listed ones.
    pub is_complete: bool,
}

/// Reason to reject a node although the cluster's CA signed its certificate. A signature alone is not enough,
/// because an attacker can get the CA key from a node's stolen disk and issue certificates with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Exclusion {
    /// The node was removed from the cluster.
    #[error("node {0} was removed from the cluster")]
    Removed(NodeId),
    /// The node is not in the node list.
    #[error("node {0} is not in the node list")]
    Unknown(NodeId),
    /// The node list has a different key for this node number.
    #[error("node {0} has another key")]
    OtherKey(NodeId),
}

impl NodeList {
    /// Converts the stored node list.
    pub fn of(nodes: &[Node], primary_region: Option<RegionName>) -> Self {
        let formats = nodes.iter().filter(|node| node.removed.is_none()).map(|node| node.data_format);
        let data_format = formats.min().unwrap_or_default();
        let mut members = Self { primary_region, data_format, is_complete: true, ..Self::default() };
        for node in nodes {
            if node.removed.is_some() {
                members.removed.insert(node.id);
            } else {
                members.addresses.insert(node.id, node.address.clone());
                members.keys.insert(node.id, node.key);
            }
        }
        members
    }

    /// Checks that the node with this number and key belongs to the cluster. While the list is incomplete,
    /// unknown nodes are accepted, because they may have joined while this node was down.
    pub fn check(&self, node: NodeId, key: &Fingerprint) -> Result<(), Exclusion> {
        match self.keys.get(&node) {
            _ if self.removed.contains(&node) => Err(Exclusion::Removed(node)),
            Some(known) if known != key => Err(Exclusion::OtherKey(node)),
            None if self.is_complete => Err(Exclusion::Unknown(node)),
            _ => Ok(()),
        }
    }
}

/// The known nodes. Clones share one table.
#[derive(Debug, Clone, Default)]
pub struct NodeTable(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    members: watch::Sender<Arc<NodeList>>,
    /// When `members` was last read from the database.
    read_at: Mutex<Option<Instant>>,
    moves: Mutex<BTreeMap<NodeId, AddressChange>>,
    /// Addresses reported by nodes that are missing from this node's copy of the node list. Such nodes may
    /// have joined while this node was down. Their addresses are needed because one of them may be the
    /// leader, and the current list can only be read through the leader. The map is cleared once the current
    /// list has been read.
    unlisted: Mutex<BTreeMap<NodeId, NodeAddress>>,
    /// The peer, if any, that has refused a connection on the grounds that this node was removed from the
    /// cluster.
    removed_by: watch::Sender<Option<NodeId>>,
    /// A node that runs a release before 1.1, if one has answered before the cluster's data format was raised.
    older_node: watch::Sender<Option<NodeId>>,
    /// The nodes that share verified passwords with this one. Empty until the stored list has been read.
    login_nodes: Mutex<LoginNodes>,
    stated: StatedData,
    confirmations: Confirmations,
    /// Cleared when the stored list has been read.
    updates: ListUpdates,
}

/// The nodes that serve logins in one region.
#[derive(Debug, Clone, Default)]
pub(crate) struct LoginNodes {
    pub(crate) all: Arc<[u64]>,
    /// Those that are no frontends, because a frontend returns from a restart with a new number. In a region that
    /// has only frontends, all of them.
    pub(crate) holders: Arc<[u64]>,
}

/// A new address that a node has reported for itself, but that is not in the stored node list yet.
#[derive(Debug)]
struct AddressChange {
    /// The address that was stored when the node reported a new one. As long as the node list still contains
    /// `from`, the address `to` is used instead.
    from: NodeAddress,
    to: NodeAddress,
}

#[boxed]
impl NodeTable {
    /// Creates the table.
    pub fn new(members: NodeList) -> Self {
        let members = watch::Sender::new(Arc::new(members));
        Self(Arc::new(Inner { members, ..Inner::default() }))
    }

    /// Returns the current nodes.
    pub fn current(&self) -> Arc<NodeList> {
        self.0.members.borrow().clone()
    }

    /// Replaces the table's content with the stored node list. Returns whether the addresses or the set of
    /// removed nodes changed. If a node has reported a new address for itself, that address stays in use
    /// until the node's stored address changes.
    pub fn replace(&self, mut members: NodeList) -> bool {
        self.0.moves.lock().retain(|node, moved| match members.addresses.get_mut(node) {
            Some(address) if *address == moved.from => {
                *address = moved.to.clone();
                true
            }
            _ => false,
        });
        self.0.unlisted.lock().clear();
        let mut is_news = false;
        self.0.members.send_if_modified(|current| {
            let differs = **current != members;
            if differs {
                // The first list that is read after a start often differs from the list saved on disk only in
                // `is_complete`. That difference is not returned as a change.
                is_news = (&current.addresses, &current.removed) != (&members.addresses, &members.removed);
                *current = Arc::new(members);
            }
            differs
        });
        *self.0.read_at.lock() = Some(Instant::now());
        self.0.updates.clear();
        is_news
    }

    /// Marks the list as incomplete while the database is unavailable. Nodes may have joined after the list
    /// was read. This node must accept them, because they may be needed for a quorum.
    pub fn mark_incomplete(&self) {
        self.0.members.send_if_modified(|current| {
            let were_all = current.is_complete;
            if were_all {
                Arc::make_mut(current).is_complete = false;
            }
            were_all
        });
    }

    /// Records the address that a node reports for itself. Returns whether a known node has a new address.
    /// Addresses of unknown nodes are kept only while the list is incomplete.
    pub fn report_address(&self, node: NodeId, address: NodeAddress) -> bool {
        let members = self.current();
        if !members.is_complete && !members.addresses.contains_key(&node) {
            self.0.unlisted.lock().insert(node, address);
            return false;
        }
        let mut moves = self.0.moves.lock();
        self.0.members.send_if_modified(|current| {
            let Some(known) = current.addresses.get(&node).filter(|known| **known != address) else {
                return false;
            };
            let from = moves.remove(&node).map_or_else(|| known.clone(), |before| before.from);
            if from != address {
                moves.insert(node, AddressChange { from, to: address.clone() });
            }
            Arc::make_mut(current).addresses.insert(node, address);
            true
        })
    }

    /// Records that `node` runs a release that cannot run beside this one. Once the cluster has this release's data
    /// format, that is only the problem of that node.
    pub(crate) fn report_other_release(&self, node: NodeId) {
        if self.current().data_format < DataFormat::OLDEST_PEER {
            self.0.older_node.send_replace(Some(node));
        }
    }

    /// Waits until such a node is recorded, and returns the refusal to start.
    pub(crate) async fn refusal_to_start(&self) -> Error {
        let mut reports = self.0.older_node.subscribe();
        loop {
            if let Some(node) = *reports.borrow_and_update() {
                return upgrade_gate::refusal(&format!("node {node} runs a release before 1.1"));
            }
            // This cannot fail, because `self` owns the sender.
            let _ = reports.changed().await;
        }
    }

    /// Returns the nodes that share verified passwords with this one.
    pub(crate) fn login_nodes(&self) -> LoginNodes {
        self.0.login_nodes.lock().clone()
    }

    pub(crate) fn set_login_nodes(&self, nodes: LoginNodes) {
        *self.0.login_nodes.lock() = nodes;
    }

    /// Returns what nodes have reported about the state of their data folders, such as the generation.
    pub(crate) fn stated(&self) -> &StatedData {
        &self.0.stated
    }

    /// Returns the node lists that other nodes have stated.
    pub(crate) fn confirmations(&self) -> &Confirmations {
        &self.0.confirmations
    }

    /// Returns the nodes that this node confirms in its handshakes: those in both its list and its log.
    pub(crate) fn confirmable(&self) -> BTreeSet<NodeId> {
        let list = self.current();
        let mut nodes = self.0.confirmations.logged_members();
        nodes.retain(|node| list.keys.contains_key(node));
        nodes
    }

    /// Returns whether the database or enough voters have confirmed that a listed node is still a member.
    pub(crate) fn is_confirmed(&self, node: NodeId, now: Instant) -> bool {
        self.is_current(now) || (self.confirmable().contains(&node) && self.0.confirmations.confirms(node))
    }

    /// Returns whether the list is complete, and was read from the database recently.
    pub(crate) fn is_current(&self, now: Instant) -> bool {
        // The list stays complete while the start waits, and while FoundationDB is unavailable.
        let is_recent = self.0.read_at.lock().is_some_and(|at| now < at + READ_LIST_TTL);
        is_recent && self.current().is_complete
    }

    /// Returns the changes that other nodes have reported.
    pub(crate) fn updates(&self) -> &ListUpdates {
        &self.0.updates
    }

    /// Records the update that `from` has sent, if that node is listed and this node's list is outdated.
    pub(crate) fn report_update(&self, from: NodeId, mut update: ListUpdate) {
        let listed = self.outdated_nodes();
        if !listed.contains(&from) {
            return;
        }
        update.removed.retain(|node| listed.contains(&NodeId(*node)));
        self.0.updates.heard(from, update);
        // A removed node cannot report this node's removal, even if it has answered first.
        self.0.removed_by.send_if_modified(|by| by.take_if(|by| self.0.updates.is_removed(*by)).is_some());
    }

    /// Returns the listed nodes if this node needs updates of its list, and otherwise none.
    pub(crate) fn outdated_nodes(&self) -> BTreeSet<NodeId> {
        if self.is_current(Instant::now()) {
            return BTreeSet::new();
        }
        self.current().addresses.keys().copied().collect()
    }

    /// Returns the update for a node that lists the nodes `outdated`.
    pub(crate) fn update_for(&self, outdated: &BTreeSet<u64>) -> ListUpdate {
        let is_current = self.is_current(Instant::now());
        let list = self.current();
        let removed = outdated.iter().copied().filter(|node| list.removed.contains(&NodeId(*node))).collect();
        let mut joined: Vec<_> = list.keys.iter().filter(|(node, _)| !outdated.contains(&node.0)).collect();
        if joined.len() > UPDATE_KEYS {
            // To read the list, that node needs only the members of the group that stores it.
            let members = self.0.confirmations.logged_members();
            joined.retain(|(node, _)| members.is_empty() || members.contains(*node));
        }
        ListUpdate {
            removed,
            is_current: is_current && joined.len() <= UPDATE_KEYS,
            joined: joined.iter().take(UPDATE_KEYS).map(|(node, key)| (node.0, key.to_string())).collect(),
        }
    }

    /// Returns whether a node that has passed [`Self::check`] is refused nevertheless: another node reports its
    /// removal, or it is unknown, and a quorum does not need it.
    pub(crate) fn refuses(&self, node: NodeId, key: &Fingerprint) -> bool {
        if self.knows(node) {
            return self.0.updates.is_removed(node);
        }
        match self.0.updates.has_joined(node, key) {
            Some(has_joined) => !has_joined,
            None => self.0.confirmations.excludes(node),
        }
    }

    /// Subscribes to changes.
    pub fn subscribe(&self) -> watch::Receiver<Arc<NodeList>> {
        self.0.members.subscribe()
    }

    /// Returns the address of a node. If the node is not in the list, returns the address that it has
    /// reported, if any. Such a node may have joined recently.
    pub fn address(&self, node: NodeId) -> Option<NodeAddress> {
        let known = self.0.members.borrow().addresses.get(&node).cloned();
        known.or_else(|| self.0.unlisted.lock().get(&node).cloned())
    }

    /// Returns whether the node was removed.
    pub fn is_removed(&self, node: NodeId) -> bool {
        self.0.members.borrow().removed.contains(&node)
    }

    /// Records that the node `by` has refused a connection because this node was removed from the cluster.
    /// This node's own list may be too old to show the removal.
    pub fn report_removal(&self, by: NodeId) {
        self.0.removed_by.send_if_modified(|known| known.replace(by).is_none());
    }

    /// Returns the address of a node that has reported this node's removal.
    pub(crate) fn removal_reporter(&self) -> Option<NodeAddress> {
        let reporter = *self.0.removed_by.borrow();
        self.address(reporter?)
    }

    /// Returns whether this node is known to have been removed. `own` is this node's number.
    pub fn has_left(&self, own: NodeId) -> bool {
        self.0.removed_by.borrow().is_some() || self.0.members.borrow().removed.contains(&own)
    }

    /// Waits until this node is known to have been removed. `own` is this node's number.
    pub async fn wait_for_removal(&self, own: NodeId) {
        let mut reports = self.0.removed_by.subscribe();
        let mut members = self.0.members.subscribe();
        // Neither branch can fail, because `self` owns the senders.
        tokio::select! {
            _ = reports.wait_for(Option::is_some) => {}
            _ = members.wait_for(|members| members.removed.contains(&own)) => {}
        }
    }

    /// Returns whether the node is in the list.
    pub fn knows(&self, node: NodeId) -> bool {
        self.0.members.borrow().addresses.contains_key(&node)
    }

    /// Like [`NodeList::check`], on the current list.
    pub fn check(&self, node: NodeId, key: &Fingerprint) -> Result<(), Exclusion> {
        self.0.members.borrow().check(node, key)
    }

    /// Returns whether the list has this key for this node.
    pub(crate) fn has_key(&self, node: NodeId, key: &Fingerprint) -> bool {
        self.0.members.borrow().keys.get(&node) == Some(key)
    }

    /// Waits until the node with this number and key is excluded, and returns the reason.
    pub async fn wait_for_exclusion(&self, node: NodeId, key: &Fingerprint) -> Exclusion {
        let mut receiver = self.0.members.subscribe();
        loop {
            if let Err(exclusion) = receiver.borrow_and_update().check(node, key) {
                return exclusion;
            }
            // Cannot fail: `self` owns the sender.
            let _ = receiver.changed().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reported_address_holds_until_node_list_changes() {
        let node = NodeId(2);
        let address = |text: &str| text.parse::<NodeAddress>().expect("an address");
        let roster = |at: &str| NodeList { addresses: [(node, address(at))].into(), ..NodeList::default() };
        let peers = NodeTable::new(roster("old:1"));
        assert!(
            !peers.report_address(node, address("old:1"))
                && !peers.report_address(NodeId(9), address("any:1"))
        );
        assert!(peers.report_address(node, address("new:1")));
        assert!(!peers.replace(roster("old:1")), "the stored address is still the old one");
        assert!(peers.report_address(node, address("newer:1")));
        assert_eq!(peers.address(node), Some(address("newer:1")));
        assert!(!peers.replace(roster("old:1")) && !peers.replace(roster("newer:1")));
        assert!(peers.replace(roster("old:1")), "the stored address has changed since");
        assert!(peers.report_address(node, address("new:1")) && peers.replace(roster("third:1")));
        assert_eq!(peers.address(node), Some(address("third:1")));
    }

    #[test]
    fn complete_list_confirms_only_while_recent() {
        let peers = NodeTable::default();
        let before = Instant::now();
        peers.replace(NodeList { is_complete: true, ..NodeList::default() });
        assert!(peers.is_confirmed(NodeId(2), before));
        assert!(!peers.is_confirmed(NodeId(2), Instant::now() + READ_LIST_TTL));
    }

    #[test]
    fn update_counts_only_for_outdated_list() {
        let address = "any:1".parse::<NodeAddress>().expect("an address");
        let addresses = [1, 2, 3].map(|node| (NodeId(node), address.clone())).into();
        let update = ListUpdate { removed: [3, 4].into(), ..ListUpdate::default() };
        let peers = NodeTable::default();
        let removed = || [3, 4].map(|node| peers.updates().is_removed(NodeId(node)));
        peers.replace(NodeList { addresses, is_complete: true, ..NodeList::default() });
        peers.report_update(NodeId(2), update.clone());
        assert_eq!(removed(), [false, false]);

        peers.mark_incomplete();
        peers.report_removal(NodeId(3));
        peers.report_update(NodeId(2), update);
        assert_eq!(removed(), [true, false]);
        assert!(!peers.has_left(NodeId(1)), "only a removed node has said so");
    }

    #[test]
    fn unlisted_node_is_called_until_list_is_complete() {
        let node = NodeId(4);
        let address = "new:1".parse::<NodeAddress>().expect("an address");
        let peers = NodeTable::default();
        assert!(!peers.report_address(node, address.clone()));
        assert!(peers.address(node) == Some(address.clone()) && !peers.knows(node));
        peers.replace(NodeList { is_complete: true, ..NodeList::default() });
        assert!(!peers.report_address(node, address) && peers.address(node).is_none());
    }
}
