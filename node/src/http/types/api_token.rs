//! Tokens with which programs use this API in the name of an account.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage::types::{DomainName, Timestamp};

use super::text_schemas::DomainText;

/// A token, without its secret.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ApiTokenView {
    /// Identifies it.
    pub id: String,
    /// Name that its owner has chosen.
    pub name: String,
    /// When it was created, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub created: Timestamp,
    /// Until when it is valid, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub expires: Timestamp,
    /// Whether it may change nothing.
    pub read_only: bool,
    /// The only domains that it may administer; `null`: all that the account may.
    #[schemars(with = "Option<Vec<DomainText>>")]
    pub domains: Option<Vec<DomainName>>,
}

/// A token to create.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewApiTokenView {
    /// Name, such as that of a program.
    pub name: String,
    /// Days for which it is valid: 90 by default, 366 at most.
    pub days: Option<u32>,
    /// Whether it may change nothing.
    #[serde(default)]
    pub read_only: bool,
    /// The only domains that it may administer.
    #[schemars(with = "Option<Vec<DomainText>>")]
    pub domains: Option<Vec<DomainName>>,
}

/// A new token. It is returned only once.
#[derive(Serialize, JsonSchema)]
pub struct NewApiTokenReply {
    /// What follows `Authorization: Bearer`.
    pub token: String,
    /// Its other properties.
    #[serde(flatten)]
    pub view: ApiTokenView,
}
