//! Why a mailbox could not be read. Each protocol maps these errors to its own replies.

use std::io;

use sterna_gateway_net::budget::Exhausted;
use sterna_storage_types::Error;

/// Why reading, searching, sorting or threading failed.
#[derive(Debug, thiserror::Error)]
pub enum MailboxError {
    /// The store failed.
    #[error(transparent)]
    Storage(#[from] Error),
    /// The budget had no memory in time. A later attempt may succeed.
    #[error(transparent)]
    ShortOfMemory(#[from] Exhausted),
    /// A progress report could not be sent, so no client waits for the result.
    #[error("cannot report progress: {0}")]
    Disconnected(io::Error),
}

/// The result of reading a mailbox.
pub type MailboxResult<T> = Result<T, MailboxError>;
