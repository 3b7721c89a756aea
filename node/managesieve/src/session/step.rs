//! Steps that a session asks its driver to perform, and their possible results.

use sterna_gateway_login::sasl::Credentials;
use sterna_storage_directory::FilterScriptEntry;

/// What the driver does next. Replies are already in the output buffer.
#[derive(Debug)]
pub enum Step {
    /// Process the next command.
    Continue,
    /// Send the output, discard all input received so far, do the TLS handshake, then call
    /// [`Session::tls_started`](super::Session::tls_started).
    StartTls,
    /// Verify the credentials, then call [`Session::login_ended`](super::Session::login_ended).
    LogIn(Credentials),
    /// Forget the account, and treat the connection as unauthenticated again.
    Unauthenticate,
    /// Access the account's scripts, then call [`Session::answer`](super::Session::answer).
    Scripts(ScriptRequest),
    /// Send the output and close the connection.
    Close,
}

/// An operation on the account's scripts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptRequest {
    /// Lists all scripts.
    List,
    /// Reads a script.
    Read(String),
    /// Checks whether there is room to store a script with this name.
    CheckSpace(String),
    /// Checks whether a text is a valid script.
    Check(String),
    /// Stores a script under a name, if its text is valid.
    Store(String, String),
    /// Activates a script; `None` deactivates the active one.
    Activate(Option<String>),
    /// Deletes a script.
    Delete(String),
    /// Renames a script.
    Rename(String, String),
}

/// Result of a [`ScriptRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptResult {
    /// The change was made.
    Done,
    /// All scripts.
    Listed(Vec<FilterScriptEntry>),
    /// The text of a script.
    Text(String),
    /// There is no script with that name.
    Missing,
    /// A script with that name exists already.
    Exists,
    /// The script is active.
    Active,
    /// There are too many scripts.
    TooMany,
    /// The request is invalid. Contains the reason.
    Invalid(String),
    /// Temporary server error.
    Unavailable,
}
