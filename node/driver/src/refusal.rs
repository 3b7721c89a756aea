//! The reasons for refusing a login, as far as a client may learn them.

use sterna_gateway_login::LoginError;

/// Why a login failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginRefusal {
    /// Wrong login or password, or the account is disabled.
    Invalid,
    /// The account has a second factor, so it needs an app password.
    AppPasswordNeeded,
    /// Too many failed logins; try again later.
    Throttled,
    /// The credentials are right, but the account has too many sessions. In POP3 the limit is one, because a
    /// session locks the maildrop.
    InUse,
    /// Temporary server error.
    Unavailable,
}

impl LoginRefusal {
    /// Returns whether the refusal counts towards the session's limit of failed logins.
    pub fn counts_as_failure(self) -> bool {
        matches!(self, Self::Invalid | Self::AppPasswordNeeded | Self::Throttled)
    }
}

impl From<LoginError> for LoginRefusal {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Invalid | LoginError::Disabled => Self::Invalid,
            LoginError::AppPasswordNeeded => Self::AppPasswordNeeded,
            LoginError::Locked { .. } => Self::Throttled,
            LoginError::Unavailable => Self::Unavailable,
        }
    }
}
