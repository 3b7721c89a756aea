//! API errors: HTTP status, kind, text, and the field that caused the error.

use std::error::Error as StdError;

use axum::extract::path::ErrorKind;
use axum::extract::rejection::{JsonRejection, PathRejection, QueryRejection};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use sterna_gateway_login::password::PasswordError;
use sterna_node_api::{ErrorReply, ErrorView};
use sterna_node_provision::administration::{AdminError, Cause};
use sterna_storage_types::Error;

use crate::mail_imports::ImportError;

/// An API error with its HTTP status.
#[derive(Debug)]
pub(super) struct ApiError {
    status: StatusCode,
    view: ErrorView,
}

/// The result of every handler.
pub(super) type ApiResult<T> = Result<T, ApiError>;

impl ApiError {
    pub(super) fn new(status: StatusCode, kind: &str, message: impl Into<String>) -> Self {
        Self { status, view: ErrorView { kind: kind.to_owned(), message: message.into(), field: None } }
    }

    /// Records the field or parameter that has caused the error. Does nothing for a server error, for a
    /// failed precondition, or if the error already names a field.
    pub(super) fn in_field(mut self, field: impl Into<String>) -> Self {
        if self.status.is_client_error() && self.status != StatusCode::PRECONDITION_FAILED {
            self.view.field.get_or_insert_with(|| field.into());
        }
        self
    }

    pub(super) fn not_found(what: impl std::fmt::Display) -> Self {
        let what = what.to_string();
        let has_article = matches!(what.split(' ').next(), Some("a" | "an" | "the" | "this"));
        let text = if has_article { format!("{what} was not found") } else { format!("{what} not found") };
        Self::new(StatusCode::NOT_FOUND, "not_found", text)
    }

    pub(super) fn unauthorized() -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "unauthorized", "log in, or send the admin token")
    }

    pub(super) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, "forbidden", message)
    }

    pub(super) fn locked(message: impl Into<String>) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, "locked", message)
    }

    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "invalid", message)
    }

    pub(super) fn too_large(message: impl Into<String>) -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", message)
    }

    pub(super) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", message)
    }

    /// Logs an internal error and returns a generic one to the client.
    pub(super) fn internal(error: impl std::fmt::Display) -> Self {
        // Meaning: a command got `internal error`.
        // Remedy: see `error`.
        tracing::error!(%error, "admin API request failed");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", "internal error: see the server's log")
    }

    pub(super) fn status(&self) -> StatusCode {
        self.status
    }

    /// Returns the JSON form, for the last line of a progress response.
    pub(super) fn into_view(self) -> ErrorView {
        self.view
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.view.message)
    }
}

/// Adds the name of the offending field to the error of a result.
pub(super) trait InField<T> {
    /// See [`ApiError::in_field`].
    fn in_field(self, field: &str) -> ApiResult<T>;
}

impl<T, E: Into<ApiError>> InField<T> for Result<T, E> {
    fn in_field(self, field: &str) -> ApiResult<T> {
        self.map_err(|error| error.into().in_field(field))
    }
}

impl From<Error> for ApiError {
    fn from(error: Error) -> Self {
        let message = error.to_string();
        match error {
            Error::NotFound(_) => Self::new(StatusCode::NOT_FOUND, "not_found", message),
            Error::Exists(_) => Self::new(StatusCode::CONFLICT, "exists", message),
            Error::Invalid(_) => Self::invalid(message),
            Error::Denied(_) => Self::forbidden(message),
            Error::Changed(_) => Self::new(StatusCode::PRECONDITION_FAILED, "changed", message),
            Error::TooLarge(_) => Self::too_large(message),
            Error::OverQuota(_) => Self::new(StatusCode::INSUFFICIENT_STORAGE, "over_quota", message),
            error if error.is_temporary() => Self::unavailable(message),
            error => Self::internal(error),
        }
    }
}

impl From<PasswordError> for ApiError {
    fn from(error: PasswordError) -> Self {
        match error {
            PasswordError::Unusable => Self::invalid(error.to_string()),
            PasswordError::Busy | PasswordError::Unchecked => Self::unavailable(error.to_string()),
            PasswordError::Cost => Self::internal(error),
        }
    }
}

impl From<AdminError> for ApiError {
    fn from(AdminError { cause, field }: AdminError) -> Self {
        let error = match cause {
            Cause::Invalid(text) => Self::invalid(text),
            Cause::Forbidden(text) => Self::forbidden(text),
            Cause::Unconfirmed => {
                let text =
                    "confirm that it is you: enter your password again, or log in again at the provider";
                Self::new(StatusCode::FORBIDDEN, "confirmation_needed", text)
            }
            Cause::Unavailable(text) => Self::unavailable(text),
            Cause::Store(error) => Self::from(error),
            Cause::Password(error) => Self::from(error),
        };
        match field {
            Some(field) => error.in_field(field),
            None => error,
        }
    }
}

impl From<ImportError> for ApiError {
    fn from(error: ImportError) -> Self {
        match error {
            ImportError::Invalid(text) => Self::invalid(text),
            ImportError::TooLarge(text) => Self::too_large(text),
            ImportError::OverQuota(text) => Self::new(StatusCode::INSUFFICIENT_STORAGE, "over_quota", text),
            ImportError::Locked(text) => Self::locked(text),
            ImportError::Unavailable(text) => Self::unavailable(text),
            ImportError::Store(error) => Self::from(error),
            ImportError::Internal => {
                Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", error.to_string())
            }
        }
    }
}

impl From<JsonRejection> for ApiError {
    fn from(rejection: JsonRejection) -> Self {
        let kind = if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE { "too_large" } else { "invalid" };
        let message = match (&rejection, innermost_reason::<serde_json::Error>(&rejection)) {
            (JsonRejection::JsonDataError(_), Some(reason)) => match reason.rsplit_once(" at line ") {
                Some((reason, _)) => reason.to_owned(),
                None => reason,
            },
            (JsonRejection::JsonSyntaxError(_), Some(reason)) => format!("the body is not JSON: {reason}"),
            _ => rejection.body_text(),
        };
        let mut error = Self::new(rejection.status(), kind, message);
        if let JsonRejection::JsonDataError(_) = rejection {
            error.view.field = refused_field::<serde_json::Error>(&rejection);
        }
        error
    }
}

impl From<QueryRejection> for ApiError {
    fn from(rejection: QueryRejection) -> Self {
        let reason = innermost_reason::<serde::de::value::Error>(&rejection);
        let mut error =
            Self::invalid(format!("{} (in the query)", reason.unwrap_or_else(|| rejection.body_text())));
        error.view.field = refused_field::<serde::de::value::Error>(&rejection);
        error
    }
}

/// Returns the text of the deserializer's error `E`, without what the layers above it have added.
fn innermost_reason<E: StdError + 'static>(rejection: &(dyn StdError + 'static)) -> Option<String> {
    let mut causes = std::iter::successors(Some(rejection), |&cause| cause.source());
    causes.find_map(|cause| match cause.downcast_ref::<serde_path_to_error::Error<E>>() {
        Some(located) => Some(located.inner().to_string()),
        None => cause.downcast_ref::<E>().map(ToString::to_string),
    })
}

/// Returns the path of the field at which a deserializer has failed with an error `E`, or `None` if the error
/// concerns the whole input.
fn refused_field<E: StdError + 'static>(rejection: &(dyn StdError + 'static)) -> Option<String> {
    let mut causes = std::iter::successors(Some(rejection), |&cause| cause.source());
    let cause = causes.find_map(|cause| cause.downcast_ref::<serde_path_to_error::Error<E>>())?;
    let path = cause.path().iter().next().map(|_| cause.path().to_string());
    // For a missing or duplicate field, the path ends at the enclosing object, and only the error text names
    // the field.
    let text = cause.inner().to_string();
    let rest = ["missing field `", "duplicate field `"].iter().find_map(|start| text.strip_prefix(start));
    let name = rest.and_then(|rest| rest.split('`').next()).map(str::to_owned);
    path.into_iter().chain(name).reduce(|path, name| format!("{path}.{name}"))
}

impl From<PathRejection> for ApiError {
    fn from(rejection: PathRejection) -> Self {
        let reason = match &rejection {
            PathRejection::FailedToDeserializePathParams(failure) => match failure.kind() {
                ErrorKind::Message(message) | ErrorKind::DeserializeError { message, .. } => message.clone(),
                other => other.to_string(),
            },
            other => other.body_text(),
        };
        Self::invalid(format!("{reason} (in the path)"))
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        // `problem::negotiate` reads the error from the response's extension.
        (self.status, Extension(self.view.clone()), Json(ErrorReply { error: self.view })).into_response()
    }
}
