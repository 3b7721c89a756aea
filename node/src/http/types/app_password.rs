//! Passwords of single programs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage::directory::AppPassword;
use sterna_storage::types::Timestamp;

use super::shown_id;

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
}

impl From<AppPassword> for AppPasswordView {
    fn from(password: AppPassword) -> Self {
        let AppPassword { id, name, created, last_used, scram: _ } = password;
        Self { id: shown_id::format(id), name, created, last_used }
    }
}

/// An app password to create.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAppPasswordView {
    /// Name, such as that of a phone.
    pub name: String,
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
