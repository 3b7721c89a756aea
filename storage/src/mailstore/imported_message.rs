//! Messages of other mail servers, as callers pass them in, and the ids by which each is stored only once.

use super::NewMessage;
use crate::types::ImportId;

/// A message of another server.
#[derive(Debug, Clone)]
pub struct ImportedMessage {
    /// Identifies this copy of the message. If the account has imported the copy before, nothing is stored.
    pub copy: ImportId,
    /// Identifies the message at its source, so that [`MailStore::imported`] finds it without its text.
    pub source: ImportId,
    /// Hash of the text, which [`MailStore::imported`] returns.
    pub content: ImportId,
    /// The message. `None` if the copy is known to exist, and only `source` is new.
    pub message: Option<NewMessage>,
}

/// What became of an imported message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImportOutcome {
    /// It was stored.
    Stored,
    /// It was imported before.
    Existed,
    /// The copy was not imported before, and the caller did not pass its text.
    TextNeeded,
}
