//! `[sharing]`: with whom mailboxes can be shared.

use serde::Deserialize;

/// `[sharing]`
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SharingSection {
    /// Whether mailboxes can be shared with accounts of other domains.
    pub across_domains: bool,
}
