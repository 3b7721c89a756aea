//! `[scim]`: the service through which identity providers send users and groups.

use serde::Deserialize;

/// `[scim]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScimSection {
    /// Whether the public HTTPS port serves SCIM even without `public.console`.
    pub public: bool,
    /// Share of a provider's users that it may suspend within an hour without approval.
    pub max_suspensions_percent: u8,
}

impl Default for ScimSection {
    fn default() -> Self {
        Self { public: false, max_suspensions_percent: 10 }
    }
}
