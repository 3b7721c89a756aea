//! Recalled messages, and the quarantine.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{DomainName, QueueId, Timestamp};

use super::moment;
use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

/// Selects the messages to recall or to restore: by `ids`, by `search`, or by `message_id` and `sender`. With
/// `ids`, a `search` only says where.
#[derive(Debug, Clone, Default, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecallRequest {
    /// Queue ids, as the message trace shows them.
    #[arg(value_name = "ID", value_parser = queue_id, conflicts_with_all = ["message_id", "sender", "since", "until"])]
    pub ids: Vec<String>,
    /// Id of a search across accounts. Selects the messages of its hits, and only their copies where it has searched.
    #[arg(long, value_name = "ID", value_parser = queue_id, conflicts_with_all = ["ids", "message_id", "sender", "since", "until"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub search: Option<String>,
    /// Message-ID from the header.
    #[arg(long, value_name = "ID")]
    pub message_id: Option<String>,
    /// Address or domain of the sender, in the envelope or in From.
    #[arg(long, value_name = "ADDRESS")]
    pub sender: Option<String>,
    /// Only messages that arrived since this time, in milliseconds since 1970.
    #[arg(long, value_name = "TIME", value_parser = moment::parse, help = moment::SINCE_HELP)]
    pub since: Option<Timestamp>,
    /// Only messages that arrived up to this time, in milliseconds since 1970.
    #[arg(long, value_name = "TIME", value_parser = moment::parse, help = moment::UNTIL_HELP)]
    pub until: Option<Timestamp>,
    /// Only the copies in this domain. Default: all domains that the caller administers.
    #[arg(long)]
    pub domain: Option<DomainName>,
    /// A note for the list of recalled messages and the audit log, up to 500 bytes.
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// List the messages and count the copies that a recall would remove, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
}

fn queue_id(text: &str) -> Result<String, String> {
    text.parse::<QueueId>().map(|id| id.to_string()).map_err(|error| error.to_string())
}

/// What a recall, a restore or a release has done.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct RecallView {
    /// Number of selected messages.
    pub messages: u64,
    /// Number of copies that were removed from mailboxes, or added to them.
    pub copies: u64,
    /// Number of copies that could not be changed now. Repeat the request for them.
    pub failed: u64,
    /// Number of those that do not fit into the quota of their account or domain.
    pub over_quota: u64,
    /// Number of messages that are still in the queue for other servers or for groups, where a recall does not stop
    /// them. Absent if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub queued: u64,
    /// Number of messages that are still in the queue for accounts or groups, such as scheduled mail. A recall withholds
    /// their copies when they arrive. Absent if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub waiting: u64,
    /// With `dry_run`, the newest 1,000 of the selected messages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub selected: Vec<SelectedView>,
    /// With `dry_run`, the queue ids of the other selected messages. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older_ids: Vec<String>,
}

/// A message that a recall would remove.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SelectedView {
    /// Its queue id.
    pub id: String,
    /// When it was accepted, in milliseconds since 1970.
    pub at: Timestamp,
    /// Its author, or else its sender.
    pub from: Option<String>,
    /// Its first recipients.
    pub to: Option<String>,
    /// Its subject. Needs `mail_access`.
    pub subject: Option<String>,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A message that is recalled or in quarantine in one domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WithheldView {
    /// Its queue id.
    pub id: String,
    /// The domain.
    pub domain: DomainName,
    /// When it was recalled or put into quarantine, in milliseconds since 1970.
    pub at: Timestamp,
    /// Until when it can be restored or released, in milliseconds since 1970.
    pub expires: Timestamp,
    /// The note of the recall, or the reason code of the checks.
    pub reason: String,
    /// Address of its first author; empty if unknown.
    pub from: String,
    /// Up to 10 of the accounts whose copies are withheld.
    pub recipients: Vec<String>,
}

/// A message in quarantine, with the beginning of its content.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct QuarantinedView {
    /// The message, as it is listed for the first of its domains.
    #[serde(flatten)]
    pub message: WithheldView,
    /// Its subject.
    pub subject: String,
    /// The beginning of its text.
    pub preview: String,
}

/// Selects copies in quarantine. An empty request means all of them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReleaseRequest {
    /// Only the copies in this domain. Default: all domains that the caller administers.
    #[arg(long)]
    pub domain: Option<DomainName>,
    /// Only the copies of these accounts, at most 100.
    #[schemars(with = "Vec<AddressText>")]
    #[arg(long = "recipient", value_name = "ADDRESS")]
    pub recipients: Vec<TypedAddress>,
}

/// Selects recalled messages.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecalledQuery {
    /// Only those of this domain. Default: all domains that the caller administers.
    pub domain: Option<DomainName>,
    /// Cursor: the `next` value returned with the previous page.
    pub after: Option<String>,
    /// Maximum number of messages, up to 100.
    pub limit: Option<usize>,
}
