//! Why an event cannot be converted.

use crate::Invalid;

/// Why an event cannot be converted. The text is fit for users.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// This property has a wrong value, or is not supported.
    #[error("{0} {1}")]
    Property(String, &'static str),
    /// This path of a patch leads nowhere, or is below another.
    #[error("the patch cannot be applied at {0}")]
    Patch(String),
    /// The JSON is too deep, has too long a name, or would take too much memory.
    #[error("the event is too large or too complex to be changed in this way")]
    TooLarge,
    /// The result would be no calendar object.
    #[error(transparent)]
    Object(#[from] Invalid),
}

impl Error {
    pub(super) fn invalid(name: &str) -> Self {
        Self::Property(name.to_owned(), "is missing or not valid")
    }

    pub(super) fn fixed(name: &str) -> Self {
        Self::Property(name.to_owned(), "cannot be changed here")
    }
}
