//! The built-in spam filter.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_auxiliary::spam::SenderLists;

/// What an account or a domain has learned.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SpamStatusView {
    /// Whether its classifier has enough examples to judge mail.
    pub classifying: bool,
    /// Examples of good mail that was received.
    pub good: u32,
    /// Examples of junk.
    pub junk: u32,
    /// Examples of sent mail.
    pub sent: u32,
    /// Accounts from which the examples are.
    pub accounts: u32,
}

/// A message to explain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExplainRequest {
    /// The message in base64. Its first 128 KiB are usually enough.
    pub message_base64: String,
}

/// What the spam filter says about a message now.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SpamExplanationView {
    /// Whether `reasons` alone make the message junk.
    pub junk: bool,
    /// What the account's lists, reputation and the classifier say.
    pub reasons: Vec<WeightView>,
    /// Whether the topmost Authentication-Results field confirms the domain in From.
    pub authenticated: bool,
    /// How far the content is above the classifier's threshold; `null` while it has too few examples.
    pub margin: Option<f64>,
    /// What the margin is computed from: `whole-message`; `unknown-language`, the whole message at a higher threshold;
    /// or `known-passages`, the message without the text in unknown languages.
    pub basis: Option<String>,
    /// The words that weigh most. A positive weight speaks for junk.
    pub features: Vec<WeightView>,
    /// The reasons of all checks when the message arrived, from its X-Spam-Status field.
    pub on_arrival: Option<String>,
}

/// A reason with its score, or a word with its weight.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WeightView {
    /// The reason or the word.
    pub name: String,
    /// The score or the weight.
    pub weight: f64,
}

/// The senders that an account allows and blocks: addresses, and domains with their subdomains.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct SenderListsView {
    /// Their mail is not junk if it is authenticated.
    pub allowed: Vec<String>,
    /// Their mail is junk.
    pub blocked: Vec<String>,
}

impl From<SenderLists> for SenderListsView {
    fn from(lists: SenderLists) -> Self {
        let mut view = Self::default();
        for (sender, is_allowed) in lists.senders {
            let list = if is_allowed { &mut view.allowed } else { &mut view.blocked };
            list.push(sender);
        }
        view
    }
}

/// The choices about junk that a user makes.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JunkChoices {
    /// Whether POP3 offers the messages in Junk besides those in INBOX.
    pub pop3_junk: bool,
}

/// Changes of an account's lists of senders. A sender is in one list at most. Each text may have several senders, in
/// forms such as `Name <ann@example.org>`, `mailto:ann@example.org` and `*.example.org`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SenderListsChange {
    /// Addresses and domains to allow.
    pub allow: Vec<String>,
    /// Addresses and domains to block.
    pub block: Vec<String>,
    /// Addresses and domains to remove from both lists.
    pub remove: Vec<String>,
}
