//! The index for full-text search.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_mail::mailstore::MailboxName;

/// Progress of indexing.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct IndexingView {
    /// Mailboxes that are due for indexing; at most 10,000 are counted.
    pub due_mailboxes: u64,
}

/// Search index of one mailbox.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct MailboxIndexView {
    /// Full name of the mailbox.
    pub mailbox: MailboxName,
    /// Messages in the mailbox.
    pub messages: u32,
    /// Messages in the index. An expunged message counts until its text is removed from the index.
    pub indexed: u64,
    /// Highest UID that the index covers; 0 if it covers none. Newer messages are searched without the index.
    pub indexed_uid: u32,
    /// Parts of the index.
    pub parts: u64,
    /// Size of the index before compression.
    pub octets: u64,
}
