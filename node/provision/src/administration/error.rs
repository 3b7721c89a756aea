//! Why a change by an administrator is not made.

use sterna_gateway_login::password::PasswordError;
use sterna_storage_directory::SettingError;
use sterna_storage_types::Error;

/// The result of a change by an administrator.
pub type AdminResult<T> = Result<T, AdminError>;

/// Why a change is not made.
#[derive(Debug)]
pub struct AdminError {
    /// What has happened.
    pub cause: Cause,
    /// The field of the change that was being checked, by its name in the admin API.
    pub field: Option<&'static str>,
}

/// The causes, by what the administrator can do. Each text is a whole message.
#[derive(Debug)]
pub enum Cause {
    /// The change can never succeed.
    Invalid(String),
    /// The actor lacks a right.
    Forbidden(String),
    /// The actor's browser session must be confirmed first.
    Unconfirmed,
    /// A service that must be asked does not answer.
    Unavailable(String),
    /// A store has refused the change, or has failed.
    Store(Error),
    /// A password cannot be hashed.
    Password(PasswordError),
}

impl AdminError {
    /// Returns an error with [`Cause::Invalid`].
    pub fn invalid(text: impl Into<String>) -> Self {
        Cause::Invalid(text.into()).into()
    }

    /// Returns an error with [`Cause::Forbidden`].
    pub fn forbidden(text: impl Into<String>) -> Self {
        Cause::Forbidden(text.into()).into()
    }

    /// Returns the error for an object that does not exist.
    pub fn not_found(what: String) -> Self {
        Error::NotFound(what.into()).into()
    }

    /// Names the field, unless the error names one already.
    pub fn in_field(self, field: &'static str) -> Self {
        Self { field: self.field.or(Some(field)), ..self }
    }
}

impl From<Cause> for AdminError {
    fn from(cause: Cause) -> Self {
        Self { cause, field: None }
    }
}

impl From<Error> for AdminError {
    fn from(error: Error) -> Self {
        Cause::Store(error).into()
    }
}

impl From<SettingError> for AdminError {
    fn from(SettingError { name, error }: SettingError) -> Self {
        Self::from(error).in_field(name)
    }
}

impl From<PasswordError> for AdminError {
    fn from(error: PasswordError) -> Self {
        Cause::Password(error).into()
    }
}

/// Adds the name of a field to the error of a result.
pub trait InField<T> {
    /// See [`AdminError::in_field`].
    fn in_field(self, field: &'static str) -> AdminResult<T>;
}

impl<T, E: Into<AdminError>> InField<T> for Result<T, E> {
    fn in_field(self, field: &'static str) -> AdminResult<T> {
        self.map_err(|error| error.into().in_field(field))
    }
}
