//! Results of commands. Only this module converts errors of the lower layers to `NO` and `BAD` (RFC 5530).

use std::borrow::Cow;
use std::io;

use sterna_gateway_net::budget::Exhausted;
use sterna_node_mailbox::error::MailboxError;
use sterna_storage_types::Error;

use crate::codec::cursor::SyntaxError;
use crate::codec::writer;

/// A status response: `OK`, `NO` or `BAD` with its code and text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusResponse {
    /// `OK`, `NO` or `BAD`.
    pub kind: Condition,
    /// The response code, without its brackets.
    pub code: Option<Cow<'static, str>>,
    /// Human-readable text.
    pub text: Cow<'static, str>,
}

/// The condition of a status response (RFC 9051 §7.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// The command succeeded.
    Ok,
    /// The command failed.
    No,
    /// The command is invalid, or not allowed in this state.
    Bad,
}

impl StatusResponse {
    /// Returns the response to a command that is refused because the memory budget is exhausted.
    pub fn short_of_memory() -> Self {
        StatusResponse::no("UNAVAILABLE", "The server is short of memory; try again later")
    }

    /// `NO` for a message that no retry can store (RFC 7889 §4).
    pub fn too_big() -> Self {
        StatusResponse::no("TOOBIG", "The message is larger than the server takes")
    }

    /// `NO` for a new message for which the budget grants no memory.
    pub fn message_without_memory(error: Exhausted) -> Self {
        match error {
            Exhausted::Busy => Self::short_of_memory(),
            Exhausted::TooLarge => Self::too_big(),
        }
    }

    /// `OK`.
    pub fn ok(text: &'static str) -> Self {
        Self { kind: Condition::Ok, code: None, text: text.into() }
    }

    /// `OK` with a code.
    pub fn ok_with(code: impl Into<Cow<'static, str>>, text: &'static str) -> Self {
        Self { kind: Condition::Ok, code: Some(code.into()), text: text.into() }
    }

    /// `NO` with a code.
    pub fn no(code: impl Into<Cow<'static, str>>, text: impl Into<Cow<'static, str>>) -> Self {
        Self { kind: Condition::No, code: Some(code.into()), text: text.into() }
    }

    /// `BAD`.
    pub fn bad(text: impl Into<Cow<'static, str>>) -> Self {
        Self { kind: Condition::Bad, code: None, text: text.into() }
    }

    /// Appends the tagged response.
    pub fn write(&self, out: &mut Vec<u8>, tag: &str) {
        out.extend_from_slice(tag.as_bytes());
        out.extend_from_slice(match self.kind {
            Condition::Ok => b" OK ",
            Condition::No => b" NO ",
            Condition::Bad => b" BAD ",
        });
        if let Some(code) = &self.code {
            out.push(b'[');
            out.extend_from_slice(code.as_bytes());
            out.extend_from_slice(b"] ");
        }
        writer::resp_text(out, &self.text);
        out.extend_from_slice(b"\r\n");
    }
}

/// Why a command ended without success.
#[derive(Debug)]
pub enum CommandError {
    /// The connection is lost or must be closed; no response can be sent.
    Connection(io::Error),
    /// The client gets this response.
    Refused(StatusResponse),
    /// The session ends, with this text in `* BYE`.
    Bye(&'static str),
}

/// The result of a command.
pub type CommandResult<T = StatusResponse> = Result<T, CommandError>;

impl From<io::Error> for CommandError {
    fn from(error: io::Error) -> Self {
        Self::Connection(error)
    }
}

impl From<StatusResponse> for CommandError {
    fn from(status: StatusResponse) -> Self {
        Self::Refused(status)
    }
}

impl From<SyntaxError> for CommandError {
    fn from(error: SyntaxError) -> Self {
        Self::Refused(StatusResponse::bad(error.0))
    }
}

impl From<Error> for CommandError {
    fn from(error: Error) -> Self {
        Self::Refused(response_for(&error))
    }
}

impl From<MailboxError> for CommandError {
    fn from(error: MailboxError) -> Self {
        match error {
            MailboxError::Storage(error) => error.into(),
            MailboxError::ShortOfMemory(_) => StatusResponse::short_of_memory().into(),
            MailboxError::Disconnected(error) => Self::Connection(error),
        }
    }
}

/// Converts an error to a response. Internal errors get a generic text; the log has the details.
pub fn response_for(error: &Error) -> StatusResponse {
    match error {
        Error::NotFound(_) => StatusResponse::no("NONEXISTENT", "No such mailbox or message"),
        Error::Exists(_) => StatusResponse::no("ALREADYEXISTS", "It exists already"),
        Error::Invalid(why) => StatusResponse::no("CANNOT", why.to_string()),
        Error::Denied(why) => StatusResponse::no("NOPERM", why.to_string()),
        Error::OverQuota(_) => StatusResponse::no("OVERQUOTA", "Over quota"),
        Error::TooLarge(why) => {
            tracing::info!(%error, "IMAP command exceeded a limit");
            StatusResponse::no("LIMIT", why.to_string())
        }
        Error::Corrupt(_) => {
            // Meaning: a message is damaged or its body is unavailable.
            // Remedy: run `sterna bodies verify --read`.
            tracing::error!(%error, "IMAP command found corrupt data");
            StatusResponse::no("CORRUPTION", "The server's data is damaged; the administrator has been told")
        }
        _ if error.is_temporary() => {
            // Meaning: storage or bucket did not answer.
            // Remedy: see `error`.
            tracing::warn!(%error, "IMAP command failed with a temporary error, the client can retry");
            StatusResponse::no("UNAVAILABLE", "Not possible at the moment; try again later")
        }
        _ => {
            // Meaning: a bug.
            // Remedy: report the log.
            tracing::error!(%error, "IMAP command failed");
            StatusResponse::no("SERVERBUG", "Internal error")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_text_contains_no_line_breaks() {
        let mut out = Vec::new();
        StatusResponse::no("OVERQUOTA", "one\r\ntwo").write(&mut out, "a1");
        StatusResponse::ok("done").write(&mut out, "a2");
        assert_eq!(out, b"a1 NO [OVERQUOTA] one??two\r\na2 OK done\r\n");
    }

    #[test]
    fn temporary_errors_return_unavailable() {
        for error in [Error::Conflict, Error::Closed, Error::Overloaded("x".into()), Error::CommitUnknown] {
            assert_eq!(response_for(&error).code.as_deref(), Some("UNAVAILABLE"));
        }
        assert_eq!(response_for(&Error::OverQuota("x".into())).code.as_deref(), Some("OVERQUOTA"));
    }
}
