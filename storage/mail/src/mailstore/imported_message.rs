//! Input and result types of an import from another mail server. The store records the ids of imported
//! messages, so that it stores each message only once.

use sterna_storage_types::{Flags, ImportId};

use super::NewMessage;

/// A message of another server.
#[derive(Debug, Clone)]
pub struct ImportedMessage {
    /// Identifies this copy of the message. If the account has imported the copy before, nothing is stored.
    pub copy: ImportId,
    /// Identifies the message at its source, so that `MailStore::imported` can find the message without
    /// being given its text.
    pub source: ImportId,
    /// Hash of the text, which `MailStore::imported` returns.
    pub content: ImportId,
    /// The message. `None` if the caller knows that `copy` was imported before, and only wants to record the
    /// new `source`.
    pub message: Option<NewMessage>,
    /// The flags at the source. If `copy` is the `source` of an earlier import, their changes since then are
    /// applied to the stored message.
    pub flags: Flags,
}

/// Result of importing one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImportOutcome {
    /// It was stored.
    Stored,
    /// It was imported before.
    Existed,
    /// The copy was not imported before, and the caller did not pass its text.
    TextNeeded,
}
