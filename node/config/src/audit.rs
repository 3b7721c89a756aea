//! `[audit]`: how long the log of changes is kept.

use std::time::Duration;

use serde::Deserialize;
use sterna_storage_auxiliary::trace::Retention;

/// `[audit]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditSection {
    /// Number of days for which changes are kept. With 0, no changes are recorded.
    pub days: u64,
}

impl Default for AuditSection {
    fn default() -> Self {
        Self { days: 180 }
    }
}

impl AuditSection {
    /// Returns whether changes are recorded.
    pub fn is_on(&self) -> bool {
        self.days > 0
    }

    /// Returns the retention limits that the cleanup applies to the audit log.
    pub fn retention(&self) -> Retention {
        Retention { age: Duration::from_secs(self.days * 24 * 60 * 60), octets: u64::MAX }
    }
}
