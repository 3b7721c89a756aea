//! Searches across accounts, and their results.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{DomainName, Timestamp};

use super::moment;
use super::typed_address::TypedAddress;

/// Where to search, and what a message must all meet. Of a list, one entry suffices, except for `words`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct MailSearchRequest {
    /// Search these accounts, also deleted ones, and the members of these groups.
    #[arg(long = "account", value_name = "ADDRESS", num_args = 1..)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<TypedAddress>,
    /// Search all accounts of these domains. Without accounts and domains: all that the caller administers.
    #[arg(long = "domain", value_name = "DOMAIN", num_args = 1..)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub domains: Vec<DomainName>,
    /// Only messages that arrived since this time, in milliseconds since 1970.
    #[arg(long, value_name = "TIME", value_parser = moment::parse, help = moment::SINCE_HELP)]
    pub since: Option<Timestamp>,
    /// Only messages that arrived up to this time, in milliseconds since 1970.
    #[arg(long, value_name = "TIME", value_parser = moment::parse, help = moment::UNTIL_HELP)]
    pub until: Option<Timestamp>,
    /// Address or domain of the sender, in the envelope or in From.
    #[arg(long = "sender", value_name = "ADDRESS", num_args = 1..)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub senders: Vec<String>,
    /// Address or domain of the sender or of a recipient.
    #[arg(long = "person", value_name = "ADDRESS", num_args = 1..)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub people: Vec<String>,
    /// Words or phrases in the header, the text or attached documents. A message must have all of them.
    #[arg(long = "word", value_name = "TEXT", num_args = 1..)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub words: Vec<String>,
    /// One of the words suffices.
    #[arg(long, requires = "words")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub any_word: bool,
    /// A link, its beginning, or its host. Also finds the hosts below it, and links that the text does not show.
    #[arg(long = "link", value_name = "LINK", num_args = 1..)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<String>,
    /// Part of the name of an attachment.
    #[arg(long, value_name = "NAME")]
    pub attachment: Option<String>,
    /// Message-ID from the header, or queue id.
    #[arg(long, value_name = "ID")]
    pub id: Option<String>,
}

/// A search, and how far it is.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct MailSearchView {
    /// Its id.
    pub id: String,
    /// The account that has started it, or `admin token`.
    pub author: String,
    /// When it has begun, in milliseconds since 1970.
    pub created: Timestamp,
    /// When it is deleted, in milliseconds since 1970.
    pub expires: Timestamp,
    /// What it searches for.
    pub request: MailSearchRequest,
    /// Whether all accounts are searched. Until then, the results grow.
    pub done: bool,
    /// Number of accounts to search.
    pub accounts: u64,
    /// Number of those that are searched.
    pub searched_accounts: u64,
    /// Number of messages that were examined.
    pub messages: u64,
    /// Number of messages that match. Each copy counts.
    pub hits: u64,
    /// Number of further messages that may match in a part that could not be searched.
    pub unsearched: u64,
}

/// Selects a page of a search's results.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SearchResultsQuery {
    /// In place of the hits, the messages that could not be searched completely.
    pub unsearched: bool,
    /// Cursor: the `next` value returned with the previous page.
    pub after: Option<String>,
    /// Maximum number of messages, up to 1,000.
    pub limit: Option<usize>,
}

/// A copy of a message that a search lists.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct FoundMessageView {
    /// Address of its account; absent once that is purged.
    pub account: Option<String>,
    /// Where the search has found it: `present`, `deleted`, `recalled` or `quarantined`. `gone` if it can no longer
    /// be read.
    pub state: String,
    /// Why it was not searched completely: `damaged`, `encrypted` or `attachment`. Absent for a hit.
    pub unsearched: Option<String>,
    /// Its queue id, if this server has delivered it. Only then can it be recalled.
    pub id: Option<String>,
    /// When it has arrived, in milliseconds since 1970.
    pub at: Option<Timestamp>,
    /// The first address in From.
    pub from: Option<String>,
    /// Its folder. This and the following fields are only for the role `legal` and the admin token.
    pub folder: Option<String>,
    /// Its UID there.
    pub uid: Option<u32>,
    /// The first addresses in To.
    pub to: Vec<String>,
    /// The beginning of its subject.
    pub subject: Option<String>,
}

/// Selects the results to export.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SearchExportQuery {
    /// In place of the hits, the messages that could not be searched completely.
    pub unsearched: bool,
}

/// `totals.json`, the last file of an export. It fills one block of the archive.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct SearchExportView {
    /// Number of messages in the archive.
    pub exported: u64,
    /// Number of messages that are not in the archive. The manifests list them with an error, unless their account has
    /// left the caller's domains.
    pub failed: u64,
}

/// Puts the accounts with hits under a legal hold.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SearchHoldRequest {
    /// Name of the hold.
    pub name: String,
    /// Cursor: the `next` value returned by the previous request.
    #[serde(default)]
    pub after: Option<String>,
}

/// What one request for a hold has done.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct SearchHoldView {
    /// The accounts that are now under the hold.
    pub held: Vec<String>,
    /// The accounts with hits that are deleted. They can be held only once they are restored.
    pub deleted: Vec<String>,
    /// The accounts that can get no further hold: they have too many, or have one while a node of 1.1 runs.
    pub refused: Vec<String>,
    /// Value of `after` for the next request; absent if no account is left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}
