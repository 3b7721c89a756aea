//! Metrics of logins.

use metrics::{counter, describe_counter, describe_gauge, gauge};

use super::LoginError;
use super::sasl::Accepted;

const LOGINS: &str = "sterna_logins_total";
const PASSWORD_CHECKS: &str = "sterna_password_checks_total";
const SPARED_USERS: &str = "sterna_missing_users_with_sessions";

/// Describes the metrics to the recorder. Metrics that might otherwise never be recorded are also registered
/// with the value zero.
pub fn describe() {
    describe_counter!(LOGINS, "Login attempts. Those refused after too many failed logins count as locked");
    describe_counter!(
        PASSWORD_CHECKS,
        "Passwords that this node has hashed to check them, because no cache had them"
    );
    counter!(PASSWORD_CHECKS).increment(0);
    describe_gauge!(
        SPARED_USERS,
        "Users that are missing in LDAP or SQL, but keep their sessions because most others are missing too"
    );
    gauge!(SPARED_USERS).increment(0);
    for protocol in ["smtp", "imap", "pop3", "managesieve", "http", "jmap", "dav"] {
        for result in ["ok", "refused", "locked", "unavailable"] {
            counter!(LOGINS, "protocol" => protocol, "result" => result).increment(0);
        }
    }
}

/// Counts a login attempt. `protocol` is one of the label values that [`describe`] lists.
pub fn login_ended(protocol: &'static str, outcome: &Result<Accepted, LoginError>) {
    let result = match outcome {
        Ok(Accepted::Continue(_)) => return,
        Ok(Accepted::Account(..)) => "ok",
        Err(LoginError::Invalid | LoginError::Disabled | LoginError::AppPasswordNeeded) => "refused",
        Err(LoginError::Locked { .. }) => "locked",
        Err(LoginError::Unavailable) => "unavailable",
    };
    count_login(protocol, result);
}

/// Counts a comparison of a password with a slow hash.
pub(crate) fn count_password_check() {
    counter!(PASSWORD_CHECKS).increment(1);
}

/// Sets the number of missing users that keep their sessions.
pub(crate) fn set_spared_users(count: usize) {
    gauge!(SPARED_USERS).set(count as f64);
}

/// Counts a login attempt with one of the results that [`describe`] lists.
pub fn count_login(protocol: &'static str, result: &'static str) {
    counter!(LOGINS, "protocol" => protocol, "result" => result).increment(1);
}
