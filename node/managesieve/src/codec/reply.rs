//! Writes replies (RFC 5804 §1.2 and §1.3).

use bytes::BytesMut;

/// Longest text that is sent as a quoted string, in octets (RFC 5804 §4).
const QUOTED_OCTETS: usize = 1024;

/// A response code (RFC 5804 §1.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseCode {
    /// The command needs TLS: send STARTTLS first.
    EncryptNeeded,
    /// The script is larger than the limit.
    MaxSize,
    /// The account already has the maximum number of scripts.
    MaxScripts,
    /// There is no script with that name.
    NonExistent,
    /// A script with that name exists already.
    AlreadyExists,
    /// The script is active.
    Active,
    /// A temporary failure.
    TryLater,
}

impl ResponseCode {
    fn as_str(self) -> &'static str {
        match self {
            Self::EncryptNeeded => "ENCRYPT-NEEDED",
            Self::MaxSize => "QUOTA/MAXSIZE",
            Self::MaxScripts => "QUOTA/MAXSCRIPTS",
            Self::NonExistent => "NONEXISTENT",
            Self::AlreadyExists => "ALREADYEXISTS",
            Self::Active => "ACTIVE",
            Self::TryLater => "TRYLATER",
        }
    }
}

/// Writes a string, quoted if possible.
pub fn quoted(text: &str, output: &mut BytesMut) {
    if text.len() > QUOTED_OCTETS || text.contains(['\r', '\n', '\0']) {
        return literal(text, output);
    }
    let escaped = text.replace('\\', "\\\\").replace('"', "\\\"");
    output.extend_from_slice(format!("\"{escaped}\"").as_bytes());
}

/// Writes a string as a literal.
pub fn literal(text: &str, output: &mut BytesMut) {
    output.extend_from_slice(format!("{{{}}}\r\n{text}", text.len()).as_bytes());
}

/// Writes a line of the capability list.
pub fn capability(name: &str, value: Option<&str>, output: &mut BytesMut) {
    quoted(name, output);
    if let Some(value) = value {
        output.extend_from_slice(b" ");
        quoted(value, output);
    }
    output.extend_from_slice(b"\r\n");
}

fn reply(name: &str, code: Option<ResponseCode>, text: &str, output: &mut BytesMut) {
    output.extend_from_slice(name.as_bytes());
    if let Some(code) = code {
        output.extend_from_slice(format!(" ({})", code.as_str()).as_bytes());
    }
    output.extend_from_slice(b" ");
    quoted(text, output);
    output.extend_from_slice(b"\r\n");
}

/// Writes `OK`.
pub fn ok(text: &str, output: &mut BytesMut) {
    reply("OK", None, text, output);
}

/// Writes `NO`.
pub fn no(code: Option<ResponseCode>, text: &str, output: &mut BytesMut) {
    reply("NO", code, text, output);
}

/// Writes `BYE`; the connection is then closed.
pub fn bye(text: &str, output: &mut BytesMut) {
    reply("BYE", None, text, output);
}
