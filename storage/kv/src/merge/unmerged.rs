//! A line of a merge's report.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

/// Something that only the former primary region has, and that a merge does not bring over. The texts must be
/// the same each time the merge is repeated, and must not quote mail.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Unmerged {
    /// The account, domain or other object.
    pub object: String,
    /// What has happened to it.
    pub change: String,
    /// Whether acknowledged mail is lost if the former region's state is deleted.
    pub is_mail: bool,
}

impl Unmerged {
    /// Names a change that the operator can repeat.
    pub fn change(object: impl Display, change: impl Display) -> Self {
        Self { object: object.to_string(), change: change.to_string(), is_mail: false }
    }

    /// Names mail that was not added.
    pub fn mail(object: impl Display, change: impl Display) -> Self {
        Self { is_mail: true, ..Self::change(object, change) }
    }
}
