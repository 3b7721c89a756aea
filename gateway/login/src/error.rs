//! The reasons why a login fails. All protocols share them.

use std::time::Duration;

/// Why a login failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    /// The login or the password is wrong, or the SASL authorization id names another account. Callers must
    /// not reveal which of these it was.
    #[error("wrong login or password")]
    Invalid,
    /// Too many failures; the password was not verified (`[UNAVAILABLE]`, `454 4.7.0`).
    #[error("too many failed logins")]
    Locked {
        /// Time until the next attempt is allowed.
        retry_after: Duration,
    },
    /// The password was correct, but the account is disabled.
    #[error("the account is disabled")]
    Disabled,
    /// The password was correct, but cannot be used here. Either the account has a second factor, or the
    /// password is an app password that has expired or is restricted to other protocols.
    #[error("the account needs an app password that is valid for this protocol")]
    AppPasswordNeeded,
    /// The password could not be verified; try again later (`[UNAVAILABLE]`, `454 4.7.0`).
    #[error("login could not be checked, try again later")]
    Unavailable,
}
