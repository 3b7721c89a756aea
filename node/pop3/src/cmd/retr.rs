//! `RETR msg` and `TOP msg n` (RFC 1939 §5, §7). Reading does not set \Seen, so that flags stay as the
//! account's IMAP clients set them.

use bytes::BytesMut;
use sterna_storage_mail::mailstore::Extent;
use sterna_storage_types::Error;

use crate::codec::{ResponseCode, err, ok};
use crate::maildrop::{Maildrop, NoMessage};
use crate::session::{Retrieval, Session, Step};

/// A TOP of more lines counts as a download of the whole message, for which fetchmail uses it.
const PREVIEW_LINES: u64 = 1_000;

impl Retrieval {
    /// Returns how much of the message is probably sent.
    pub(crate) fn extent(&self) -> Extent {
        if self.body_lines.is_some_and(|lines| lines <= PREVIEW_LINES) {
            Extent::Start
        } else {
            Extent::Whole
        }
    }
}

impl Session {
    /// Writes the reply line before a message.
    pub fn message_follows(&self, retrieval: &Retrieval, output: &mut BytesMut) {
        follows(retrieval, output);
    }

    /// Writes the error reply to RETR or TOP if the message cannot be read.
    pub fn retrieval_failed(&self, error: &Error, output: &mut BytesMut) {
        failed(error, output);
    }
}

pub(super) fn retr(maildrop: &Maildrop, message: u32, body_lines: Option<u64>) -> Result<Step, NoMessage> {
    let entry = maildrop.message(message)?;
    Ok(Step::Retrieve(Retrieval {
        number: message,
        uid: entry.uid,
        size_octets: entry.size_octets,
        body_lines,
    }))
}

/// Writes the reply line before the message.
fn follows(retrieval: &Retrieval, output: &mut BytesMut) {
    match retrieval.body_lines {
        None => ok(output, format_args!("{} octets", retrieval.size_octets)),
        Some(_) => ok(output, "top of message follows"),
    }
}

/// Writes the error reply if the message cannot be read.
fn failed(error: &Error, output: &mut BytesMut) {
    match error {
        Error::NotFound(_) => err(output, None, "message was removed by another client"),
        error if error.is_temporary() => {
            err(output, Some(ResponseCode::SysTemp), "message is not available, try again later");
        }
        _ => err(output, Some(ResponseCode::SysPerm), "message cannot be read"),
    }
}
