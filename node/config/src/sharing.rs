//! `[sharing]`: with whom mailboxes can be shared.

use serde::Deserialize;

/// `[sharing]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SharingSection {
    /// Whether mailboxes can be shared with accounts of other domains.
    pub across_domains: bool,
    /// Whether JMAP lists the accounts and groups of a domain to its users.
    pub list_principals: bool,
}

impl Default for SharingSection {
    fn default() -> Self {
        Self { across_domains: false, list_principals: true }
    }
}
