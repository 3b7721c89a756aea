//! Compares all that the clients of one account see before and after an operation. `cluster-tests/clients/client_view.py`
//! fills that account with more than a page of each kind, and describes it.

use std::collections::BTreeMap;

use super::exceptions::{Operation, SEEN};

/// The kind of what a user has set for itself in the shares of others. An export names it as missing.
pub(super) const OWN_VIEW: &str = "own view";

/// Lines of the form `kind: details`, each with how often it occurs.
pub(super) struct ClientView(BTreeMap<String, usize>);

fn kind_of(line: &str) -> &str {
    line.split_once(": ").map_or(line, |(kind, _)| kind)
}

impl ClientView {
    pub(super) fn parse(text: &str) -> Self {
        let mut lines = BTreeMap::new();
        for line in text.lines() {
            *lines.entry(line.to_owned()).or_default() += 1;
        }
        Self(lines)
    }

    /// Returns the lines of a kind that `other` has less often.
    fn beyond(&self, other: &Self, kind: &str) -> Vec<&str> {
        let more =
            self.0.iter().filter(|(line, count)| kind_of(line) == kind && other.0.get(*line) < Some(*count));
        more.map(|(line, _)| line.as_str()).collect()
    }

    /// Describes how the view after an operation differs from this one, except in the `ignored` kinds.
    pub(super) fn compare(&self, after: &Self, operation: Operation, ignored: &[&str]) -> Vec<String> {
        let mut broken = Vec::new();
        for &(kind, _) in SEEN.iter().filter(|(kind, _)| !ignored.contains(kind)) {
            if self.0.keys().all(|line| kind_of(line) != kind) {
                broken
                    .push(format!("{operation:?}: there is no {kind} to compare: add one in client_view.py"));
            }
            for (lines, fate) in [(self.beyond(after, kind), "lost"), (after.beyond(self, kind), "gained")] {
                if let Some(first) = lines.first() {
                    broken.push(format!(
                        "{operation:?}: clients have {fate} {} lines, such as {first}",
                        lines.len()
                    ));
                }
            }
        }
        let unknown = self.0.keys().filter(|line| SEEN.iter().all(|(kind, _)| *kind != kind_of(line)));
        broken.extend(unknown.map(|line| format!("add the kind of this line to SEEN: {line}")));
        broken
    }
}
