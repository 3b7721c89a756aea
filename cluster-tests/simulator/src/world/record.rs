//! What a run leaves behind: its timeline, counts, hash, and the first broken invariant.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::DefaultHasher;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The kinds of entries, from the rarest to the most frequent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Detail {
    /// Faults, operations and changes of roles.
    Story,
    /// What clients do, and the replies.
    Clients,
    /// The lines that processes print.
    Log,
}

#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) at: Duration,
    pub(crate) detail: Detail,
    pub(crate) source: String,
    pub(crate) text: String,
}

impl fmt::Display for Entry {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:9.3}  {:9} {}", self.at.as_secs_f64(), self.source, self.text)
    }
}

/// A broken invariant.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Finding {
    /// The invariant and the rule, without names or numbers. Shrinking keeps it the same.
    pub(crate) rule: String,
    /// A word that the entries about the object contain, such as `m12` for a message.
    pub(crate) subject: String,
    pub(crate) evidence: String,
}

#[derive(Default)]
pub(crate) struct Record {
    pub(crate) timeline: Vec<Entry>,
    pub(crate) counts: BTreeMap<String, u64>,
    /// Of each turn of each process with all its outputs, and of the timeline.
    pub(crate) hash: DefaultHasher,
    pub(crate) finding: Option<Finding>,
}
