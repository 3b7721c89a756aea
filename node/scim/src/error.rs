//! Errors, as RFC 7644 §3.12 sends them.

use serde_json::{Value, json};

/// Length to which the text of an error is cut, in octets. It may quote the request.
const DETAIL_OCTETS: usize = 1_000;

/// A refused request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScimError {
    /// The HTTP status.
    pub status: u16,
    /// The keyword for `scimType`, if one applies.
    pub keyword: Option<&'static str>,
    /// What has happened, and what to do.
    pub detail: String,
}

/// The result of a step of a request.
pub type ScimResult<T> = Result<T, ScimError>;

impl ScimError {
    /// Returns an error without a keyword.
    pub fn new(status: u16, detail: impl Into<String>) -> Self {
        let mut detail = detail.into();
        detail.truncate(detail.floor_char_boundary(DETAIL_OCTETS));
        Self { status, keyword: None, detail }
    }

    /// Returns an error with the status 400.
    pub fn bad(keyword: &'static str, detail: impl Into<String>) -> Self {
        Self { keyword: Some(keyword), ..Self::new(400, detail) }
    }

    /// Returns the error for a value that is missing or does not fit.
    pub fn invalid_value(detail: impl Into<String>) -> Self {
        Self::bad("invalidValue", detail)
    }

    /// Returns the error for a name or an address that is in use.
    pub fn in_use(detail: impl Into<String>) -> Self {
        Self { keyword: Some("uniqueness"), ..Self::new(409, detail) }
    }

    /// Returns the body of the response.
    pub fn to_json(&self) -> Value {
        let mut body = json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:Error"],
            "status": self.status.to_string(),
            "detail": self.detail,
        });
        if let Some(keyword) = self.keyword {
            body["scimType"] = keyword.into();
        }
        body
    }
}
