//! Error type of the storage layer, classified by what the caller can do. The layers above map each kind to
//! their protocol's replies, in one place per protocol.

use std::borrow::Cow;

/// Result of all fallible calls of this layer.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error, classified by what the caller can do.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The named object does not exist: the request was wrong or came too late.
    #[error("{0} not found")]
    NotFound(Cow<'static, str>),
    /// The named object already exists.
    #[error("{0} already exists")]
    Exists(Cow<'static, str>),
    /// The request can never succeed: a name, number or combination is not valid.
    #[error("invalid: {0}")]
    Invalid(Cow<'static, str>),
    /// The user lacks a right that the request needs.
    #[error("not permitted: {0}")]
    Denied(Cow<'static, str>),
    /// The named object does not have the revision that the caller expects. Read it again.
    #[error("{0} has changed since it was read")]
    Changed(Cow<'static, str>),
    /// Another transaction changed data that this transaction read. `Database::run` retries
    /// automatically.
    #[error("transaction conflict")]
    Conflict,
    /// The engine no longer keeps the transaction's read version. Retry.
    #[error("transaction too old")]
    TooOld,
    /// The commit may or may not have happened. Retry with the same operation id.
    #[error("commit result unknown")]
    CommitUnknown,
    /// A limit is exceeded; the text names the limit, the actual size and the maximum.
    #[error("too large: {0}")]
    TooLarge(Cow<'static, str>),
    /// The quota of the account or domain is exceeded.
    #[error("over quota: {0}")]
    OverQuota(Cow<'static, str>),
    /// A bounded queue or memory budget is full. Retry later; nothing was changed.
    #[error("overloaded: {0}")]
    Overloaded(Cow<'static, str>),
    /// A disk is full, or a file system quota is exhausted. Retry later; nothing was changed.
    #[error("no room left: {0}")]
    DiskFull(Cow<'static, str>),
    /// A device or service does not respond (disk error, bucket unreachable). Retry later; nothing was
    /// changed.
    #[error("unavailable: {0}")]
    Unavailable(Cow<'static, str>),
    /// The engine is shutting down, or has stopped after a failed sync.
    #[error("shutting down")]
    Closed,
    /// Stored data cannot be decoded or fails its checksum. Never caused by a client; an operator must act.
    #[error("corrupt: {0}")]
    Corrupt(Cow<'static, str>),
}

impl Error {
    /// Whether retrying the same call may succeed at once.
    pub fn is_retryable(&self) -> bool {
        matches!(self, Self::Conflict | Self::TooOld | Self::CommitUnknown)
    }

    /// Whether the cause is a temporary condition of this server or its devices, not the request.
    pub fn is_temporary(&self) -> bool {
        self.is_retryable()
            || matches!(self, Self::Overloaded(_) | Self::DiskFull(_) | Self::Unavailable(_) | Self::Closed)
    }

    /// Maps a failed write of `what` to `DiskFull` or `Unavailable`.
    pub fn device_error(what: &str, error: &std::io::Error) -> Self {
        let text = format!("{what}: {error}").into();
        if is_out_of_space(error) { Self::DiskFull(text) } else { Self::Unavailable(text) }
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        match error.kind() {
            std::io::ErrorKind::NotFound => Self::NotFound(error.to_string().into()),
            std::io::ErrorKind::InvalidData => Self::Corrupt(error.to_string().into()),
            _ if is_out_of_space(&error) => Self::DiskFull(error.to_string().into()),
            _ => Self::Unavailable(error.to_string().into()),
        }
    }
}

/// Whether the error is ENOSPC or EDQUOT.
pub fn is_out_of_space(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded)
}
