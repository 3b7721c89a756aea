//! Settings for logins to the console through an identity provider, and the roles that its groups grant.

use std::time::Duration;

use serde::Deserialize;
use sterna_storage_types::DomainName;

use super::password_source::PasswordSource;

/// The console as a client of one provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleConfig {
    /// URL of the console, to which the provider sends the browser back (`redirect_uri`).
    pub url: String,
    /// The console's client id at the provider.
    pub client_id: String,
    /// The client's secret, which is read for each login; `None` for a public client.
    pub secret: Option<PasswordSource>,
    /// Name of the provider on the login page.
    pub name: String,
    /// Scopes to request besides `openid`.
    pub scopes: Vec<String>,
    /// Name of the claim with the user's groups. Dots lead into nested objects.
    pub groups_claim: String,
    /// Whether a missing claim means that the user is in no group.
    pub groups_claim_optional: bool,
    /// All that this provider can grant.
    pub roles: Vec<GroupRole>,
    /// How long after a login its role applies to API tokens and webhooks; `None`: until the next login.
    pub role_lifetime: Option<Duration>,
}

/// What the members of a group may administer.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupRole {
    /// The group, exactly as in the claim.
    pub group: String,
    /// Whether they administer the whole server.
    #[serde(default)]
    pub server: bool,
    /// The domains that they administer.
    #[serde(default)]
    pub domains: Vec<DomainName>,
    /// Whether they may make changes that give them access to the mail of others.
    #[serde(default)]
    pub mail_access: bool,
}
