//! Passwords of single programs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_gateway::login::Protocol;
use sterna_storage::directory::{AppPassword, Restrictions};
use sterna_storage::types::Timestamp;

use super::shown_id;
use super::text_schemas::ProtocolText;
use crate::limits;

/// An app password, without the password.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AppPasswordView {
    /// Identifies it.
    pub id: String,
    /// Name that its owner has chosen.
    pub name: String,
    /// When it was created, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub created: Timestamp,
    /// When it was last used, to the hour; `null`: never.
    #[schemars(with = "Option<i64>")]
    pub last_used: Option<Timestamp>,
    /// The only protocols in which it works; `null`: all.
    #[schemars(with = "Option<Vec<ProtocolText>>")]
    pub protocols: Option<Vec<String>>,
    /// When it stops working, in milliseconds since 1970; `null`: never.
    #[schemars(with = "Option<i64>")]
    pub expires: Option<Timestamp>,
}

impl From<AppPassword> for AppPasswordView {
    fn from(password: AppPassword) -> Self {
        let AppPassword { id, name, created, last_used, scram: _, restrictions } = password;
        let Restrictions { protocols, expires } = restrictions;
        let protocols = (!protocols.is_empty()).then_some(protocols);
        Self { id: shown_id::format(id), name, created, last_used, protocols, expires }
    }
}

/// An app password to create.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAppPasswordView {
    /// Name, such as that of a phone.
    pub name: String,
    /// The only protocols in which it works. Default: all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<ProtocolText>>", length(min = 1))]
    pub protocols: Option<Vec<Protocol>>,
    /// Days for which it works. Default: until it is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = limits::APP_PASSWORD_MAX_DAYS))]
    pub days: Option<u32>,
}

/// A new app password. It is returned only once.
#[derive(Serialize, JsonSchema)]
pub struct NewAppPasswordReply {
    /// The password.
    pub password: String,
    /// Its other properties.
    #[serde(flatten)]
    pub view: AppPasswordView,
}
