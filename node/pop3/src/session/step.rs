//! Steps that a session asks its driver to perform, and their possible results.

use sterna_gateway_login::sasl::Credentials;
use sterna_storage_types::{Uid, UidSet};

/// What the driver does next. Replies are already in the output buffer. The driver sends them when it has no
/// further line to process, and before any slow step.
#[derive(Debug)]
pub enum Step {
    /// Process the next line.
    Continue,
    /// Send the output, discard all input received so far, do the TLS handshake, then call
    /// [`Session::tls_started`](super::Session::tls_started).
    StartTls,
    /// Verify the credentials, lock and open the maildrop, then call
    /// [`Session::login_succeeded`](super::Session::login_succeeded) or
    /// [`Session::login_failed`](super::Session::login_failed). If the SASL exchange needs another
    /// challenge, instead call [`Session::login_continues`](super::Session::login_continues).
    LogIn(Credentials),
    /// Call [`Session::list`](super::Session::list) until it returns false, sending the output in between.
    List(Listing),
    /// Call [`Session::message_follows`](super::Session::message_follows), then stream the byte-stuffed
    /// message. If the message cannot be read, instead call
    /// [`Session::retrieval_failed`](super::Session::retrieval_failed).
    Retrieve(Retrieval),
    /// Remove these messages of INBOX and Junk, then call [`Session::updated`](super::Session::updated).
    Update([UidSet; 2]),
    /// Send the output and close the connection.
    Close,
}

/// Progress of a LIST or UIDL response.
#[derive(Debug)]
pub struct Listing {
    pub(crate) kind: ListingKind,
    // Number of the next message to list.
    pub(crate) next: u32,
}

/// What a listing contains for each message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListingKind {
    Sizes,
    UniqueIds,
}

/// A message requested by RETR or TOP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retrieval {
    /// Number in the maildrop.
    pub number: u32,
    /// UID in its mailbox.
    pub uid: Uid,
    /// Size in octets, without byte-stuffing.
    pub size_octets: u64,
    /// Number of body lines for TOP; `None` for RETR.
    pub body_lines: Option<u64>,
}
