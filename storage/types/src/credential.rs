//! Credentials with which an account can log in.

use serde::{Deserialize, Serialize};

use super::time::Timestamp;

/// The kind of secret used for a login. This enum is part of stored records, so adding a variant requires a
/// new version of those records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Credential {
    /// The account's own password, including a password kept in LDAP or SQL.
    Password,
    /// The temporary password that an administrator has set.
    TemporaryPassword,
    /// The app password with this id.
    AppPassword([u8; 16]),
    /// A token of an identity provider.
    Token,
}

/// What a session remembers of its login, in order to notice when it must end. This struct is stored inside
/// a record, so fields must not be added, removed or reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The credential that opened the session.
    pub credential: Credential,
    /// Hash of the state of the account and its domain on which the login depends.
    pub mark: [u8; 16],
    /// When the credential expires, by the wall clock.
    pub expires: Option<Timestamp>,
}
