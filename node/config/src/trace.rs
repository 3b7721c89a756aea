//! `[trace]`: retention of the message trace, which records the steps of each message.

use std::time::Duration;

use serde::Deserialize;
use sterna_gateway_delivery::trace::Trace;
use sterna_storage_auxiliary::trace::Retention;

/// `[trace]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TraceSection {
    /// Number of days for which steps are kept. With 0, no steps are recorded.
    pub days: u64,
    /// Maximum total size of the stored steps. If it is exceeded, the oldest steps are deleted early.
    pub octets: u64,
    /// Whether the subjects of messages are recorded.
    pub subjects: bool,
}

impl Default for TraceSection {
    fn default() -> Self {
        Self { days: 30, octets: 2_000_000_000, subjects: true }
    }
}

impl TraceSection {
    /// Returns a recorder of steps. The recorder does nothing if no steps are kept.
    pub fn recorder(&self) -> Trace {
        if self.days > 0 { Trace::new().with_subjects(self.subjects) } else { Trace::default() }
    }

    /// Returns the retention limits that the cleanup applies to the message trace.
    pub fn retention(&self) -> Retention {
        Retention { age: Duration::from_secs(self.days * 24 * 60 * 60), octets: self.octets }
    }
}
