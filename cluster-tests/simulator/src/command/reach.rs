//! Counts the branches of recovery that a run has reached, by the lines that the servers log there.

use std::collections::BTreeMap;

use crate::world::{Detail, Entry};

const PREFIX: &str = "reached: ";

/// One part of a log line in each line. A test checks that the server's source has each.
const BRANCHES: &str = include_str!("branches.txt");

fn branches() -> impl Iterator<Item = &'static str> {
    BRANCHES.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Returns a count of one for each branch that the timeline shows.
pub(super) fn counts(timeline: &[Entry]) -> impl Iterator<Item = (String, u64)> {
    let is_reached = |branch: &&str| {
        timeline.iter().any(|entry| entry.detail == Detail::Log && entry.text.contains(branch))
    };
    branches().filter(is_reached).map(|branch| (format!("{PREFIX}{branch}"), 1))
}

/// Returns the branches that have no count.
pub(super) fn missed(counts: &BTreeMap<String, u64>) -> impl Iterator<Item = &'static str> {
    branches().filter(|branch| !counts.contains_key(&format!("{PREFIX}{branch}")))
}
