//! Writes `+OK` and `-ERR` replies, with the response codes of RFC 2449 §8 and RFC 3206.

use std::fmt::{Display, Write as _};

use bytes::BytesMut;

/// Machine-readable reason of an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseCode {
    /// Wrong credentials, or policy forbids their use here (RFC 3206 §4).
    Auth,
    /// Another session has locked the maildrop (RFC 2449 §8.1.2).
    InUse,
    /// Temporary server error (RFC 3206 §3).
    SysTemp,
    /// Permanent server error that needs an operator (RFC 3206 §3).
    SysPerm,
}

impl ResponseCode {
    fn text(self) -> &'static str {
        match self {
            Self::Auth => "[AUTH] ",
            Self::InUse => "[IN-USE] ",
            Self::SysTemp => "[SYS/TEMP] ",
            Self::SysPerm => "[SYS/PERM] ",
        }
    }
}

/// Writes `+OK text`. The reply must be shorter than 512 octets (RFC 1939 §3), and must not contain text that
/// a client has sent.
pub fn ok(output: &mut BytesMut, text: impl Display) {
    write!(output, "+OK {text}\r\n").expect("writing to memory cannot fail");
}

/// Writes `-ERR [code] text`.
pub fn err(output: &mut BytesMut, code: Option<ResponseCode>, text: impl Display) {
    let code = code.map_or("", ResponseCode::text);
    write!(output, "-ERR {code}{text}\r\n").expect("writing to memory cannot fail");
}

/// Ends a multi-line reply. The caller must already have ended the last line with CRLF.
pub fn terminate(output: &mut BytesMut) {
    output.extend_from_slice(b".\r\n");
}
