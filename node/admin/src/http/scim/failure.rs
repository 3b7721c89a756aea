//! Why a SCIM request has not succeeded.

use sterna_node_provision::administration::{AdminError, Cause};
use sterna_node_scim::error::ScimError;
use sterna_storage_types::Error;

use crate::http::error::ApiError;

/// Why a request has not succeeded.
#[derive(Debug)]
pub(super) enum Failure {
    /// The provider gets this error.
    Refused(ScimError),
    /// Another request has changed the same objects. The change can start again.
    Conflict,
}

pub(super) type Outcome<T> = Result<T, Failure>;

impl Failure {
    pub(super) fn new(status: u16, detail: impl Into<String>) -> Self {
        Self::Refused(ScimError::new(status, detail))
    }

    pub(super) fn into_error(self) -> ScimError {
        match self {
            Self::Refused(error) => error,
            Self::Conflict => ScimError::new(503, "other requests keep changing this resource: try again"),
        }
    }
}

impl From<ScimError> for Failure {
    fn from(error: ScimError) -> Self {
        Self::Refused(error)
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        Self::new(error.status().as_u16(), error.into_view().message)
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        match error.cause {
            Cause::Store(error) => error.into(),
            cause => ApiError::from(AdminError::from(cause)).into(),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Changed(_) => Self::Conflict,
            Error::Exists(_) => ScimError::in_use(error.to_string()).into(),
            error => ApiError::from(error).into(),
        }
    }
}
