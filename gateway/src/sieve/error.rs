//! The error of a script, with its line.

use std::fmt;

/// Why a script is invalid or has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScriptError {
    /// Line number in the script, starting at 1.
    pub line: u32,
    /// Reason, for the script's author.
    pub reason: String,
}

impl ScriptError {
    /// Creates the error for a line.
    pub fn new(line: u32, reason: impl Into<String>) -> Self {
        Self { line, reason: reason.into() }
    }
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.reason)
    }
}

impl std::error::Error for ScriptError {}
