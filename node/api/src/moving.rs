//! The move of the metadata to another engine.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Starts a move.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveRequest {
    /// Whether to keep the copy up to date without switching to it.
    #[serde(default)]
    pub hold: bool,
}

/// How far the move has come.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct MoveView {
    /// The new engine.
    pub to: String,
    /// `prepared`, `copying`, `held`, `switching` or `moved`.
    pub stage: String,
    /// Keys copied so far; 0 after the switch.
    pub keys: u64,
    /// Why the move cannot start or advance.
    pub problem: Option<String>,
}
