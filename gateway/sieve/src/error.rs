//! The error of a script, with its line.

use std::fmt;

/// Maximum length of a reason, in octets. Reasons quote the script or the message, and go to the log.
const REASON_OCTETS: usize = 1000;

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
        let reason: String = reason.into();
        Self { line, reason: reason[..reason.floor_char_boundary(REASON_OCTETS)].to_owned() }
    }
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.reason)
    }
}

impl std::error::Error for ScriptError {}
