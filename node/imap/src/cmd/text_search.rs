//! Searches a mailbox for a text, as SEARCH does. JMAP uses this module, because SEARCH needs a selected
//! mailbox and JMAP has none.

use sterna_storage_stores::mailstore::Snapshot;
use sterna_storage_types::{MailboxKey, UidSet};

use super::message_loader::MessageLoader;
use super::search_key::CompiledSearch;
use super::search_messages::match_in_store;
use crate::context::ImapContext;
use crate::response::CommandResult;

/// Where to look for a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TextScope {
    /// In header fields with this name, which is given in lower case. An empty text matches every such field.
    Field(String),
    /// In the body.
    Body,
    /// In header and body.
    Anywhere,
}

/// Returns the messages of `wanted` that contain the text.
pub async fn find(
    context: &ImapContext,
    mailbox: MailboxKey,
    (known, wanted): (&Snapshot, &UidSet),
    (key, text): (&TextScope, &str),
) -> CommandResult<UidSet> {
    let compiled = match key {
        TextScope::Field(name) => CompiledSearch::in_field(name, text),
        TextScope::Body => CompiledSearch::in_text(text, false),
        TextScope::Anywhere => CompiledSearch::in_text(text, true),
    };
    let source = MessageLoader { context, account: mailbox.account, mailbox: mailbox.mailbox };
    let mut found = UidSet::new();
    match_in_store((source, None), &compiled, known, wanted, &mut found).await?;
    Ok(found)
}
