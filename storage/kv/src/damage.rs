//! The errors with which a store refuses to open damaged files.

use std::fmt::Display;
use std::path::Path;

use sterna_storage_types::Error;

/// Returns the error for a file or folder that has failed its check.
pub fn refusal(path: &Path, finding: impl Display) -> Error {
    let advice = "Keep this data folder, and see docs/operate/damaged-files.md";
    Error::Corrupt(format!("{}: {finding}. {advice}", path.display()).into())
}

/// Turns `Corrupt` into the [`refusal`] of a path. Returns other errors unchanged.
pub fn within(path: &Path, error: Error) -> Error {
    match error {
        Error::Corrupt(finding) => refusal(path, finding),
        error => error,
    }
}

/// Adds to `Corrupt` that an outdated version of the file at `path` would have the same effect.
pub fn or_outdated(path: &Path, error: Error) -> Error {
    match error {
        Error::Corrupt(finding) => {
            Error::Corrupt(format!("{finding}; or {} is outdated or missing", path.display()).into())
        }
        error => error,
    }
}
