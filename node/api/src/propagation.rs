//! Reports which nodes of a cluster have applied a directory change.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Reply to a change of the directory.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Changed{T}")]
pub struct WithPropagation<T> {
    /// The object after the change.
    #[serde(flatten)]
    pub what: T,
    /// Which nodes have applied the change; absent if the server is not part of a cluster. The server waits
    /// up to two seconds for them. The change is stored even if some nodes do not apply it in that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_force: Option<PropagationView>,
}

/// On how many nodes of the cluster a change is applied.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PropagationView {
    /// Number of nodes that have confirmed the change.
    pub on_nodes: usize,
    /// Total number of nodes.
    pub of_nodes: usize,
    /// Time between the change and this result.
    pub milliseconds: f64,
    /// Nodes that have not confirmed the change.
    pub not_yet: Vec<PendingNodeView>,
}

/// A node that has not confirmed a change.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PendingNodeView {
    /// Number of the node.
    pub node: u64,
    /// Why the node has not confirmed the change.
    pub reason: String,
}

impl PropagationView {
    /// Formats the result as a human-readable sentence.
    pub fn sentence(&self) -> String {
        let reasons: Vec<&str> = self.not_yet.iter().map(|one| one.reason.as_str()).collect();
        let colon = if reasons.is_empty() { "" } else { ": " };
        format!("Applied on {} of {} nodes{colon}{}.", self.on_nodes, self.of_nodes, reasons.join("; "))
    }
}
