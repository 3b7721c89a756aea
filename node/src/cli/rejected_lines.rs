//! Lines of an imported file that were rejected.

use anyhow::bail;
use serde_json::{Value, json};

use super::output::Output;

/// Maximum number of rejected lines that an import lists in its JSON output.
const IMPORT_REFUSED_LINES: usize = 1_000;

/// Counts the rejected lines, and keeps the first ones for `--json`.
#[derive(Default)]
pub(super) struct RejectedLines {
    /// Number of rejected lines.
    pub(super) count: u64,
    listed: Vec<Value>,
}

impl RejectedLines {
    /// Reports a line on standard error.
    pub(super) fn add(&mut self, output: &Output, number: u64, reason: &str) -> anyhow::Result<()> {
        self.count += 1;
        if self.listed.len() < IMPORT_REFUSED_LINES {
            self.listed.push(json!({ "line": number, "message": reason }));
        }
        Ok(output.warn(format!("line {number}: {reason}"))?)
    }

    /// Returns the totals of an import as JSON.
    pub(super) fn totals(&self, made: u64, existed: u64) -> Value {
        let mut totals = json!({ "made": made, "existed": existed, "refused": self.count });
        if !self.listed.is_empty() {
            totals["refused_lines"] = json!(self.listed);
        }
        totals
    }

    /// Fails if any line was rejected.
    pub(super) fn ensure_none(&self) -> anyhow::Result<()> {
        match self.count {
            0 => Ok(()),
            _ => bail!("some lines were rejected"),
        }
    }
}
