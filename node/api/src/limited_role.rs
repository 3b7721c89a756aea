//! The limited roles of an account.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::LimitedRole;
use sterna_storage_types::DomainName;

/// Roles that allow only the routes that name them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LimitedView {
    /// The roles.
    pub roles: BTreeSet<LimitedRoleName>,
    /// Whether they apply to the whole server.
    pub server: bool,
    /// The domains to which they apply.
    pub domains: BTreeSet<DomainName>,
}

/// A limited role.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, clap::ValueEnum,
)]
#[serde(rename_all = "kebab-case")]
pub enum LimitedRoleName {
    /// Sends reset links, unlocks accounts, ends sessions, reads the trace, and releases mail from quarantine.
    Helpdesk,
    /// Is shown links that set passwords, and so can read mail.
    PasswordLinks,
    /// Reads settings and logs.
    Auditor,
    /// Searches, reads and exports all mail, and sets and releases legal holds.
    Legal,
}

impl From<LimitedRoleName> for LimitedRole {
    fn from(name: LimitedRoleName) -> Self {
        match name {
            LimitedRoleName::Helpdesk => Self::Helpdesk,
            LimitedRoleName::PasswordLinks => Self::PasswordLinks,
            LimitedRoleName::Auditor => Self::Auditor,
            LimitedRoleName::Legal => Self::Legal,
        }
    }
}

impl From<LimitedRole> for LimitedRoleName {
    fn from(role: LimitedRole) -> Self {
        match role {
            LimitedRole::Helpdesk => Self::Helpdesk,
            LimitedRole::PasswordLinks => Self::PasswordLinks,
            LimitedRole::Auditor => Self::Auditor,
            LimitedRole::Legal => Self::Legal,
        }
    }
}
