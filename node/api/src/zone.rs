//! The difference between a DNS zone and the records that a domain needs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::text::Phrase;

/// What happens to a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RecordAction {
    /// The record is added.
    Add,
    /// The record is deleted.
    Delete,
    /// The record stays, because Sterna did not write it.
    Keep,
    /// The domain needs the record, but it will not be published.
    Omit,
}

/// A line of the difference.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RecordChangeView {
    /// What happens to the record.
    pub action: RecordAction,
    /// Its name, without a trailing dot.
    pub name: String,
    /// Its type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its value.
    pub value: String,
    /// Why it is kept or omitted.
    pub reason: String,
    /// `reason` in a form that can be translated.
    pub phrases: Vec<Phrase>,
}

/// The changes that publish the records of a domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ZoneChangesView {
    /// Identifies these changes.
    pub id: String,
    /// The records that differ.
    pub records: Vec<RecordChangeView>,
}

/// A request to publish the records of a domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishRequest {
    /// The `id` of the changes that were reviewed. Nothing is published if the changes are others by now.
    #[serde(default)]
    pub id: Option<String>,
}
