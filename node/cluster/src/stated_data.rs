//! What a node reports about its data in the handshake: the generation (a counter that reveals old copies of
//! the data folder), and the incarnation (an id) of each Raft group's folder. A node reads its last
//! generation from the bucket. While the bucket is unavailable, it relies on the other nodes, which remember
//! the generation from earlier handshakes.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sterna_storage_raft::NodeId;

/// What a node states about its data, as a part of its handshake message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DataStatement {
    /// Generation of the sender's data.
    generation: Option<u64>,
    /// The highest generation of the receiver's data that the sender has seen.
    remembered: Option<u64>,
    /// Incarnation of each of the sender's folders, by group name.
    incarnations: BTreeMap<String, u64>,
}

/// Statements of this process and of other nodes. Clones share one state.
#[derive(Debug, Clone, Default)]
pub(crate) struct StatedData(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    own: DataStatement,
    /// The highest generation of this node's data that any other node remembers.
    remembered: Option<u64>,
    others: BTreeMap<NodeId, DataStatement>,
}

impl StatedData {
    /// Sets the generation of this node's data.
    pub(crate) fn set_generation(&self, generation: u64) {
        self.0.lock().own.generation = Some(generation);
    }

    /// Sets the incarnation of this node's folder of a group.
    pub(crate) fn set_incarnation(&self, group: &str, incarnation: u64) {
        self.0.lock().own.incarnations.insert(group.to_owned(), incarnation);
    }

    /// Returns the statement that this node sends to `node`.
    pub(crate) fn statement_to(&self, node: NodeId) -> DataStatement {
        let state = self.0.lock();
        let remembered = state.others.get(&node).and_then(|known| known.generation);
        DataStatement { remembered, ..state.own.clone() }
    }

    /// Records the statement of another node.
    pub(crate) fn heard(&self, from: NodeId, mut statement: DataStatement) {
        let mut state = self.0.lock();
        state.remembered = state.remembered.max(statement.remembered);
        let known = state.others.entry(from).or_default();
        statement.generation = statement.generation.max(known.generation);
        *known = statement;
    }

    /// Returns the highest generation of this node's data that any other node remembers.
    pub(crate) fn remembered(&self) -> Option<u64> {
        self.0.lock().remembered
    }

    /// Returns the incarnation that a node has stated for its folder of a group.
    pub(crate) fn incarnation(&self, node: NodeId, group: &str) -> Option<u64> {
        self.0.lock().others.get(&node)?.incarnations.get(group).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_node_remembers_highest_generation() {
        let one = StatedData::default();
        let other = StatedData::default();
        one.set_generation(7);
        one.set_incarnation("mail", 70);
        other.heard(NodeId(1), one.statement_to(NodeId(2)));
        assert_eq!(other.incarnation(NodeId(1), "mail"), Some(70));
        // Node 1 restarts with an old copy, and does not know its generation yet.
        let restarted = StatedData::default();
        other.heard(NodeId(1), restarted.statement_to(NodeId(2)));
        restarted.heard(NodeId(2), other.statement_to(NodeId(1)));
        assert_eq!(restarted.remembered(), Some(7));
    }
}
