//! The errors with which a store refuses to open or to read damaged files.

use std::fmt::Display;
use std::path::Path;

use sterna_storage_types::Error;

/// Part of the error for a table with a wrong checksum.
pub(crate) const DAMAGED_TABLE: &str = "table is damaged";
/// Part of the error for a record of the log with a wrong checksum.
pub(crate) const DAMAGED_RECORD: &str = "damaged record";
/// Part of the error for a sound file that this release cannot read.
pub const OTHER_RELEASE: &str = "another release wrote";
const ADVICE: &str = "Keep this data folder, and see docs/operate/damage.md";
const OUTDATED: &str = "is outdated or missing";

/// Returns whether a store has refused to open because one of its files is damaged, missing or outdated.
pub fn is_damaged_content(error: &Error) -> bool {
    let Error::Corrupt(text) = error else { return false };
    [DAMAGED_TABLE, DAMAGED_RECORD, ADVICE, OUTDATED].iter().any(|part| text.contains(part))
        && !text.contains(OTHER_RELEASE)
}

/// Returns the error for a file or folder that has failed its check.
pub fn refusal(path: &Path, finding: impl Display) -> Error {
    Error::Corrupt(format!("{}: {finding}. {ADVICE}", path.display()).into())
}

/// Turns `Corrupt` into the [`refusal`] of a path. Returns other errors unchanged.
pub fn within(path: &Path, error: Error) -> Error {
    match error {
        Error::Corrupt(finding) => refusal(path, finding),
        error => error,
    }
}

/// Adds to `Corrupt` the command that helps a single server.
pub(crate) fn with_salvage(error: Error) -> Error {
    let advice = "`sterna salvage --to NEW_FOLDER` saves all that is readable";
    match error {
        Error::Corrupt(finding) => Error::Corrupt(format!("{finding}. {advice}").into()),
        error => error,
    }
}

/// Adds to `Corrupt` that an outdated version of the file at `path` would have the same effect.
pub fn or_outdated(path: &Path, error: Error) -> Error {
    match error {
        Error::Corrupt(finding) => {
            Error::Corrupt(format!("{finding}; or {} {OUTDATED}", path.display()).into())
        }
        error => error,
    }
}
