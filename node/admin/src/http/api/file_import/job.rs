//! A running import: its results so far, and its entries in the audit log.

use std::sync::Arc;

use sterna_node_api::{FileImportView, ImportEntryView, RefusedLineView, TypedAddress};
use sterna_node_operations::audit_log::RecordedChange;

use crate::http::author::Author;
use crate::http::progress::Progress;
use crate::http::state::ApiState;

/// Lines between two reports of progress. Each may have a password to hash.
pub(super) const BATCH_LINES: usize = 30;
const SHOWN_ENTRIES: usize = 10;
const SHOWN_ADDRESSES: usize = 20;
const SHOWN_REFUSALS: usize = 1_000;
const SHOWN_WARNINGS: usize = 100;
/// Length to which a reason is cut, in octets. It may quote a cell of any length.
const REASON_OCTETS: usize = 1_000;

/// A running import.
pub(super) struct Job {
    pub(super) state: Arc<ApiState>,
    pub(super) author: Author,
    pub(super) progress: Arc<Progress>,
    pub(super) is_dry_run: bool,
    pub(super) view: FileImportView,
}

impl Job {
    /// Counts a rejected line.
    pub(super) fn refuse(&mut self, line: u64, text: &str) {
        self.view.refused += 1;
        if self.view.refused_lines.len() < SHOWN_REFUSALS {
            self.view.refused_lines.push(RefusedLineView { line, message: reason(text) });
        }
    }

    pub(super) fn warn(&mut self, text: String) {
        if self.view.warnings.len() < SHOWN_WARNINGS {
            self.view.warnings.push(text);
        }
    }

    pub(super) fn show(&mut self, entry: ImportEntryView) {
        if self.view.first.len() < SHOWN_ENTRIES {
            self.view.first.push(entry);
        }
    }

    /// Writes the audit log for the objects that the import has created.
    pub(super) async fn record(&self, summary: &str, objects: Vec<String>) {
        self.record_change(RecordedChange {
            summary: summary.to_owned(),
            objects,
            ..RecordedChange::default()
        })
        .await;
    }

    /// Writes a change to the audit log, unless this is a dry run.
    pub(super) async fn record_change(&self, change: RecordedChange) {
        if !self.is_dry_run {
            let change = RecordedChange { action: "POST /imports".to_owned(), mail_access: true, ..change };
            self.author.record(&self.state, change).await;
        }
    }
}

/// Returns the first addresses as text.
pub(super) fn shown(addresses: &[TypedAddress]) -> Vec<String> {
    addresses.iter().take(SHOWN_ADDRESSES).map(ToString::to_string).collect()
}

/// Returns an error of a file's reader, with options in place of the flags of the command line.
pub(super) fn reason(text: &str) -> String {
    text[..text.floor_char_boundary(REASON_OCTETS)]
        .replace("--domain", "the option \"domain\"")
        .replace("--address-column", "the option \"address column\"")
        .replace("as in --encoding", "such as")
        .replace("use `sterna alias import`", "import it as aliases")
}
