//! `[scim]`: the service through which identity providers send users and groups.

use serde::Deserialize;
use sterna_storage_types::DomainName;

/// `[scim]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScimSection {
    /// Whether the public HTTPS port serves SCIM even without `public.console`.
    pub public: bool,
    /// Share of a provider's users that it may suspend within an hour without approval.
    pub max_suspensions_percent: u8,
    /// Domains whose providers never give a user's name to another person.
    pub trust_user_names: Vec<DomainName>,
}

impl Default for ScimSection {
    fn default() -> Self {
        Self { public: false, max_suspensions_percent: 10, trust_user_names: Vec::new() }
    }
}
