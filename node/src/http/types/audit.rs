//! Entries of the audit log.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage::types::Timestamp;

/// A change, or a use of the right to read the mail of others.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AuditView {
    /// Identifies it.
    pub id: String,
    /// When it happened, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub at: Timestamp,
    /// Address of the account, or `admin token`.
    pub actor: String,
    /// IP address of the client.
    pub client: String,
    /// What the client calls itself.
    pub program: String,
    /// Route that was used, such as `PATCH /accounts/{address}`.
    pub action: String,
    /// The same in words.
    pub summary: String,
    /// Addresses and domains that are affected.
    pub objects: Vec<String>,
    /// What has changed.
    pub changes: Vec<AuditValueView>,
    /// Whether the actor has read the mail of another account, or has made a change that lets it do so.
    #[serde(default)]
    pub mail_access: bool,
}

/// A changed field.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AuditValueView {
    /// Its name.
    pub field: String,
    /// Value before; `null`: none.
    pub old: Option<String>,
    /// Value after; `null`: none. Secrets are `(hidden)`.
    pub new: Option<String>,
}

/// Query of the audit log. An entry must match everything that is given.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AuditQuery {
    /// Address of the account that has made the change, or `admin token`.
    pub actor: Option<String>,
    /// Address or domain that is affected. A domain stands for its addresses too.
    pub object: Option<String>,
    /// Earliest time, in milliseconds since 1970.
    #[schemars(with = "Option<i64>")]
    pub since: Option<Timestamp>,
    /// Latest time.
    #[schemars(with = "Option<i64>")]
    pub until: Option<Timestamp>,
    /// `next` of the previous page.
    pub after: Option<String>,
    /// Maximum number of items, up to 1,000.
    pub limit: Option<usize>,
}
