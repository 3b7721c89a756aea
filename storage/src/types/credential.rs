//! What an account has logged in with.

use serde::{Deserialize, Serialize};

/// The secret of a login. Stored: new variants need a new form of the records that contain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Credential {
    /// The account's own password, also one in LDAP or SQL.
    Password,
    /// The temporary password that an administrator has set.
    TemporaryPassword,
    /// The app password with this id.
    AppPassword([u8; 16]),
    /// A token of an identity provider.
    Token,
}
