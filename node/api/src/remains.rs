//! What is left of the accounts that have had an address.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_types::Timestamp;

/// A place that may still have data of an account.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RemainsView {
    /// Id of the account.
    pub account: u64,
    /// `account`, `hold`, `deleted_account`, `bodies`, `orphans`, `metadata`, `foundationdb`, `trace`, `backups`,
    /// `audit_log` or `purge_record`.
    pub place: String,
    /// When the data is gone at the latest, in milliseconds since 1970; `null` if Sterna knows no such time.
    pub until: Option<Timestamp>,
    /// The name of a hold, or the number of backups that exist now, if they can be listed. For `orphans`,
    /// `unsearched` until the server has looked whether there are any.
    pub detail: Option<String>,
}
