//! Credentials with which an account can log in.

use serde::{Deserialize, Serialize};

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
