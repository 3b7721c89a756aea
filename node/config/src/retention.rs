//! Settings for the deletion of old mail.

use serde::Deserialize;

/// `[retention]`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RetentionSection {
    /// Whether a domain's age limits spare the accounts that receive a journal.
    pub spare_archives: bool,
    /// Whether they spare the accounts whose role reaches beyond the domain.
    pub spare_administrators: bool,
}

impl Default for RetentionSection {
    fn default() -> Self {
        Self { spare_archives: true, spare_administrators: true }
    }
}
