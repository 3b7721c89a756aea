//! Errors of method calls, and errors for single objects in `/set` calls (RFC 8620 §3.6.2, §5.3).

use serde_json::{Map, Value, json};
use sterna_node_mailbox::error::MailboxError;
use sterna_storage_types::Error;

/// Longest description of an error, in octets. A description may quote the request.
const DESCRIPTION_OCTETS: usize = 500;

/// Cuts the description of an error to its longest length.
pub(crate) fn shortened(description: impl Into<String>) -> String {
    let description = description.into();
    description[..description.floor_char_boundary(DESCRIPTION_OCTETS)].to_owned()
}

/// Why a method call failed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct MethodError {
    kind: &'static str,
    description: Option<String>,
}

pub(crate) type MethodResult<T = Value> = Result<T, MethodError>;

impl MethodError {
    pub(crate) fn new(kind: &'static str) -> Self {
        Self { kind, description: None }
    }

    pub(crate) fn described(kind: &'static str, description: impl Into<String>) -> Self {
        Self { kind, description: Some(shortened(description)) }
    }

    pub(crate) fn invalid(description: impl Into<String>) -> Self {
        Self::described("invalidArguments", description)
    }

    /// Returns the arguments of the `error` response.
    pub(crate) fn into_value(self) -> Value {
        match self.description {
            Some(description) => json!({"type": self.kind, "description": description}),
            None => json!({"type": self.kind}),
        }
    }
}

impl From<Error> for MethodError {
    fn from(error: Error) -> Self {
        if error.is_temporary() {
            tracing::warn!(%error, "JMAP call failed temporarily, the client can retry");
            return Self::new("serverUnavailable");
        }
        tracing::error!(%error, "JMAP call failed");
        Self::new("serverFail")
    }
}

impl From<MailboxError> for MethodError {
    fn from(error: MailboxError) -> Self {
        match error {
            MailboxError::Storage(error) => error.into(),
            MailboxError::ShortOfMemory(_) | MailboxError::Disconnected(_) => Self::new("serverUnavailable"),
        }
    }
}

impl From<sterna_gateway_net::budget::Exhausted> for MethodError {
    fn from(_: sterna_gateway_net::budget::Exhausted) -> Self {
        Self::described("serverUnavailable", "the server is short of memory")
    }
}

/// Why an object was not created, changed or destroyed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SetError(Map<String, Value>);

impl SetError {
    pub(crate) fn new(kind: &str, description: impl Into<String>) -> Self {
        Self(Map::from_iter([
            ("type".to_owned(), kind.into()),
            ("description".to_owned(), shortened(description).into()),
        ]))
    }

    /// Returns the error for an object with invalid properties.
    pub(crate) fn invalid<P: Into<Value>>(
        properties: impl IntoIterator<Item = P>,
        description: impl Into<String>,
    ) -> Self {
        let properties: Vec<Value> = properties.into_iter().map(Into::into).collect();
        Self::new("invalidProperties", description).with("properties", properties)
    }

    pub(crate) fn not_found() -> Self {
        Self::new("notFound", "there is no such object")
    }

    pub(crate) fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.insert(name.to_owned(), value.into());
        self
    }

    pub(crate) fn into_value(self) -> Value {
        Value::Object(self.0)
    }
}

impl From<Error> for SetError {
    fn from(error: Error) -> Self {
        match &error {
            Error::NotFound(_) => Self::not_found(),
            Error::OverQuota(_) => Self::new("overQuota", "the quota is exceeded"),
            Error::TooLarge(why) => Self::new("tooLarge", why.to_string()),
            Error::Invalid(why) => Self::new("invalidProperties", why.to_string()),
            Error::Exists(_) => Self::new("alreadyExists", "the object already exists"),
            Error::Denied(why) => Self::new("forbidden", why.to_string()),
            _ if error.is_temporary() => {
                tracing::warn!(%error, "JMAP change failed temporarily, the client can retry");
                Self::new("serverUnavailable", "temporarily unavailable")
            }
            _ => {
                tracing::error!(%error, "JMAP change failed");
                Self::new("serverFail", "internal error")
            }
        }
    }
}

impl From<MethodError> for SetError {
    fn from(error: MethodError) -> Self {
        Self::new(error.kind, error.description.unwrap_or_default())
    }
}
