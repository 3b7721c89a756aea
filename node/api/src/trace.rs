//! The message trace: what has happened to a message.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_types::Timestamp;

/// A message with its steps.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TraceView {
    /// Queue id, as in the `250` reply. A refused sender or recipient gets a separate trace with its own id.
    pub id: String,
    /// When the message arrived, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub created: Timestamp,
    /// The steps, in order.
    pub steps: Vec<TraceStepView>,
}

/// One step in the processing of a message.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TraceStepView {
    /// When it happened.
    #[schemars(with = "i64")]
    pub at: Timestamp,
    /// What has happened, such as `accepted`. Later releases may add steps.
    pub step: String,
    /// Details by name, such as `recipient` and `reply`.
    pub details: BTreeMap<String, String>,
}

/// Query of a search. A message must match all given filters.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TraceQuery {
    /// Address or domain of the sender, in the envelope or in From.
    pub sender: Option<String>,
    /// Address or domain of a recipient.
    pub recipient: Option<String>,
    /// Message-ID, with or without angle brackets.
    pub message_id: Option<String>,
    /// Earliest arrival, in milliseconds since 1970.
    #[schemars(with = "Option<i64>")]
    pub since: Option<Timestamp>,
    /// Latest arrival.
    #[schemars(with = "Option<i64>")]
    pub until: Option<Timestamp>,
    /// Cursor: the `next` value returned with the previous page.
    pub after: Option<String>,
    /// Maximum number of items, up to 1,000.
    pub limit: Option<usize>,
}
