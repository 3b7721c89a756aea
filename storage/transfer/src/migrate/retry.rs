//! Retries the requests of a migration for a limited time while one side is unavailable. After that the run
//! fails. The data already written is kept, and the next run resumes from there.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use sterna_storage_types::{Backoff, Error, Result};
use tokio::time::Instant;

/// How long a migration retries an unavailable database. This is longer than an election or a recovery takes.
///
/// Past the limit: `sterna migrate` ends because a database is unavailable; the next run resumes the
/// migration.
pub(crate) const MIGRATION_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 2 } else { 60 });

/// Longest delay before a retry. Delays double until they reach this value.
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// One of the two installations, for requests and error messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The installation that is migrated.
    Source,
    /// The installation that takes its place.
    Target,
}

impl fmt::Display for Side {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Source => "the old installation",
            Self::Target => "the new installation",
        })
    }
}

impl Side {
    /// Sends a request, and retries it after temporary errors.
    pub(crate) async fn retry<T>(self, request: impl AsyncFn() -> Result<T>) -> Result<T> {
        let begun = Instant::now();
        let mut backoff = Backoff::new(Duration::from_millis(50), BACKOFF_MAX);
        loop {
            match request().await {
                Err(error)
                    if passes(&error) && begun.elapsed() + backoff.longest_delay() < MIGRATION_TIMEOUT =>
                {
                    tracing::debug!(%error, side = %self, "retrying a request of the migration");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                outcome => return outcome.map_err(|error| self.label_error(error)),
            }
        }
    }

    /// Adds the name of this installation to the error's text.
    pub(crate) fn label_error(self, error: Error) -> Error {
        match error {
            Error::DiskFull(text) => Error::DiskFull(format!("{self}: {text}").into()),
            Error::Corrupt(text) => Error::Corrupt(format!("{self}: {text}").into()),
            Error::Invalid(_) | Error::Exists(_) | Error::NotFound(_) => error,
            Error::Unavailable(text) => Error::Unavailable(format!("{self}: {text}").into()),
            error => Error::Unavailable(format!("{self}: {error}").into()),
        }
    }
}

/// Returns an error that only an operator can resolve.
pub(super) fn refused(text: impl Into<Cow<'static, str>>) -> Error {
    Error::Invalid(text.into())
}

/// Returns whether a retry may succeed. A full disk needs an operator, and a closed engine stays closed.
fn passes(error: &Error) -> bool {
    error.is_temporary() && !matches!(error, Error::DiskFull(_) | Error::Closed)
}
