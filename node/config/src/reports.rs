//! `[reports]`: reports to other domains.

use serde::Deserialize;

/// `[reports]`
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ReportsSection {
    /// Whether to send DMARC and TLS reports to domains that ask for them.
    pub send: bool,
}
