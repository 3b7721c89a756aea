//! Errors of method calls, and errors for single objects in `/set` calls (RFC 8620 §3.6.2, §5.3).

use serde_json::{Map, Value, json};
use sterna_gateway_net::budget::Exhausted;
use sterna_node_groupware::Error as GroupwareError;
use sterna_node_mailbox::error::MailboxError;
use sterna_storage_types::Error;

use super::error_type::ErrorType;
use super::ids;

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
    kind: ErrorType,
    description: Option<String>,
    is_damage: bool,
}

pub(crate) type MethodResult<T = Value> = Result<T, MethodError>;

impl MethodError {
    pub(crate) fn new(kind: ErrorType) -> Self {
        Self { kind, description: None, is_damage: false }
    }

    pub(crate) fn described(kind: ErrorType, description: impl Into<String>) -> Self {
        Self { kind, description: Some(shortened(description)), is_damage: false }
    }

    pub(crate) fn invalid(description: impl Into<String>) -> Self {
        Self::described(ErrorType::InvalidArguments, description)
    }

    pub(crate) fn kind(&self) -> ErrorType {
        self.kind
    }

    /// Returns whether the cause is damaged stored data.
    pub(crate) fn is_damage(&self) -> bool {
        self.is_damage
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
            // Meaning: storage or bucket did not answer.
            // Remedy: see `error`.
            tracing::warn!(%error, "JMAP call failed temporarily, the client can retry");
            return Self::new(ErrorType::ServerUnavailable);
        }
        if matches!(error, Error::Corrupt(_)) {
            // Meaning: stored data is damaged.
            // Remedy: see `error`, and run `sterna bodies verify --read`.
            tracing::error!(%error, "JMAP call found corrupt data");
            return Self { is_damage: true, ..Self::new(ErrorType::ServerFail) };
        }
        // Meaning: the client got `serverFail`: damaged data or a bug.
        // Remedy: see `error`, and report the log.
        tracing::error!(%error, "JMAP call failed");
        Self::new(ErrorType::ServerFail)
    }
}

impl From<GroupwareError> for MethodError {
    fn from(error: GroupwareError) -> Self {
        match error {
            GroupwareError::InvalidToken => Self::new(ErrorType::CannotCalculateChanges),
            // The share has ended during the call.
            GroupwareError::Storage(Error::NotFound(_)) => Self::new(ErrorType::AccountNotFound),
            GroupwareError::Storage(Error::Denied(why)) => {
                Self::described(ErrorType::Forbidden, why.to_string())
            }
            GroupwareError::Storage(Error::TooLarge(why)) => {
                Self::described(ErrorType::RequestTooLarge, why.to_string())
            }
            GroupwareError::Storage(error) => error.into(),
            error => Self::invalid(error.to_string()),
        }
    }
}

impl From<MailboxError> for MethodError {
    fn from(error: MailboxError) -> Self {
        match error {
            MailboxError::Storage(error) => error.into(),
            MailboxError::ShortOfMemory(_) | MailboxError::Disconnected(_) => {
                Self::new(ErrorType::ServerUnavailable)
            }
        }
    }
}

impl From<Exhausted> for MethodError {
    fn from(error: Exhausted) -> Self {
        match error {
            Exhausted::Busy => Self::described(ErrorType::ServerUnavailable, "the server is short of memory"),
            Exhausted::TooLarge => Self::described(ErrorType::RequestTooLarge, error.to_string()),
        }
    }
}

/// Why an object was not created, changed or destroyed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SetError(Map<String, Value>);

impl SetError {
    pub(crate) fn new(kind: ErrorType, description: impl Into<String>) -> Self {
        Self(Map::from_iter([
            ("type".to_owned(), json!(kind)),
            ("description".to_owned(), shortened(description).into()),
        ]))
    }

    /// Returns the error for an object with invalid properties.
    pub(crate) fn invalid<P: Into<Value>>(
        properties: impl IntoIterator<Item = P>,
        description: impl Into<String>,
    ) -> Self {
        let properties: Vec<Value> = properties.into_iter().map(Into::into).collect();
        Self::new(ErrorType::InvalidProperties, description).with("properties", properties)
    }

    /// Returns whether the type is `invalidProperties`.
    pub(crate) fn is_invalid(&self) -> bool {
        self.0["type"] == json!(ErrorType::InvalidProperties)
    }

    pub(crate) fn not_found() -> Self {
        Self::new(ErrorType::NotFound, "there is no such object")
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
            Error::OverQuota(_) => Self::new(ErrorType::OverQuota, "the quota is exceeded"),
            Error::TooLarge(why) => Self::new(ErrorType::TooLarge, why.to_string()),
            Error::Invalid(why) => Self::new(ErrorType::InvalidProperties, why.to_string()),
            Error::Exists(_) => Self::new(ErrorType::AlreadyExists, "the object already exists"),
            Error::Denied(why) => Self::new(ErrorType::Forbidden, why.to_string()),
            _ if error.is_temporary() => {
                // Meaning: storage or bucket did not answer.
                // Remedy: see `error`.
                tracing::warn!(%error, "JMAP change failed temporarily, the client can retry");
                Self::new(ErrorType::ServerUnavailable, "temporarily unavailable")
            }
            _ => {
                // Meaning: the client got `serverFail`: damaged data or a bug.
                // Remedy: see `error`, and report the log.
                tracing::error!(%error, "JMAP change failed");
                Self::new(ErrorType::ServerFail, "internal error")
            }
        }
    }
}

impl From<GroupwareError> for SetError {
    fn from(error: GroupwareError) -> Self {
        let why = error.to_string();
        match error {
            GroupwareError::Storage(Error::Changed(_)) => Self::new(ErrorType::StateMismatch, why),
            GroupwareError::Storage(error) => error.into(),
            GroupwareError::ObjectTooLarge => Self::new(ErrorType::TooLarge, why),
            GroupwareError::UidConflict { id, .. } | GroupwareError::DuplicateMeeting { id, .. } => {
                Self::new(ErrorType::AlreadyExists, "another object has this uid")
                    .with("existingId", ids::object(id))
            }
            GroupwareError::InvalidProperty(name) => Self::invalid([name], why),
            GroupwareError::Meeting(_) | GroupwareError::DefaultCollection | GroupwareError::NotEmpty => {
                Self::new(ErrorType::Forbidden, why)
            }
            _ => Self::invalid::<&str>([], why),
        }
    }
}

impl From<MethodError> for SetError {
    fn from(error: MethodError) -> Self {
        // Only a whole call can fail with `requestTooLarge` (RFC 8620 §5.3).
        let kind = if error.kind == ErrorType::RequestTooLarge { ErrorType::TooLarge } else { error.kind };
        Self::new(kind, error.description.unwrap_or_default())
    }
}
