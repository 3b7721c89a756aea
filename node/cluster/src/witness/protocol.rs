//! The messages between a node and the witness, and the times that both rely on. Each connection carries one
//! question and one answer, as JSON. Later releases may add fields.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The HTTP path to which the question is sent.
pub(super) const PATH: &str = "/witness";
/// How long a lease lasts, counted by its holder from before it asked. It outlasts an election and a few lost
/// renewals.
pub(crate) const LEASE: Duration = Duration::from_secs(15);
/// How long after granting a lease its grantor lets no other region take over. The excess over [`LEASE`] covers
/// clocks that run at different rates, and replies on their way to clients.
pub(crate) const LEASE_WAIT: Duration = Duration::from_secs(20);

/// A message with the proof that its sender knows the witness's secret.
#[derive(Serialize, Deserialize)]
pub(super) struct Proven<T> {
    pub(super) proof: String,
    pub(super) message: T,
}

/// What a node asks.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Question {
    /// Id of its cluster.
    pub(super) cluster: String,
    /// Its epoch.
    pub(super) epoch: u64,
    /// Witnesses of other releases know the field by its former name.
    #[serde(rename = "wish")]
    pub(super) operation: Operation,
}

/// What a node requests from the witness.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Operation {
    /// Only the answer.
    Look,
    /// A lease. Names the standbys that may take over.
    Lease { successors: BTreeSet<u64> },
    /// The next epoch, for the region of `node`. `successors` is `None` if an operator has decided.
    TakeOver { node: u64, successors: Option<BTreeSet<u64>> },
    /// The asker's epoch again: no node has begun the promotion for which `node` has got the next one.
    GiveBack { node: u64 },
}

/// What the witness knows about a cluster after a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// Whether the operation is granted.
    pub(crate) is_granted: bool,
    /// The latest epoch.
    pub(crate) epoch: u64,
    /// The node to which the witness has given that epoch.
    pub(crate) successor: Option<u64>,
    /// Time since the last request for a lease, at most since the witness started.
    pub(crate) idle: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn question_keeps_its_released_form() {
        let question =
            Question { cluster: "c".to_owned(), epoch: 1, operation: Operation::GiveBack { node: 4 } };
        let text = serde_json::to_string(&question).expect("JSON");
        assert_eq!(text, r#"{"cluster":"c","epoch":1,"wish":{"give_back":{"node":4}}}"#);
    }
}
