//! Errors of the admin API, classified by what the caller can do about them.

/// The server is unavailable or overloaded, so the same request may succeed later.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Temporary(pub String);

/// The server refused the request.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// The kind of the error, as in `ErrorView`.
    pub kind: String,
    /// Human-readable text.
    pub message: String,
}

impl Refusal {
    /// Returns whether the error is a refusal of this kind.
    pub fn is(error: &anyhow::Error, kind: &str) -> bool {
        error.downcast_ref::<Self>().is_some_and(|refusal| refusal.kind == kind)
    }
}
