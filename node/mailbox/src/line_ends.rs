//! Replaces bare LF in messages by CR LF.

use sterna_gateway_message::raw_files;

/// Returns whether the message contains NUL or a bare LF.
pub fn needs_repair(message: &[u8]) -> bool {
    memchr::memchr2_iter(0, b'\n', message).any(|at| message[at] == 0 || at == 0 || message[at - 1] != b'\r')
}

/// Returns the message without NUL and bare LF. Attached files that contain either are encoded first, so that
/// they keep their octets.
pub fn repaired(message: &[u8]) -> Vec<u8> {
    let encoded = raw_files::has_any(message).then(|| raw_files::encode(message));
    let message = encoded.as_deref().unwrap_or(message);
    let mut message = with_line_ends(message, bare_line_feeds(message));
    message.retain(|octet| *octet != 0);
    message
}

/// Counts the LFs that have no CR before them.
pub fn bare_line_feeds(message: &[u8]) -> usize {
    let mut previous = 0;
    let mut bare = 0;
    for byte in message {
        bare += usize::from(*byte == b'\n' && previous != b'\r');
        previous = *byte;
    }
    bare
}

/// Inserts a CR before each bare LF; `missing` is the number of bare LFs.
pub fn with_line_ends(message: &[u8], missing: usize) -> Vec<u8> {
    let mut mended = Vec::with_capacity(message.len() + missing);
    for line in message.split_inclusive(|byte| *byte == b'\n') {
        match line {
            [.., b'\r', b'\n'] => mended.extend_from_slice(line),
            [text @ .., b'\n'] => {
                mended.extend_from_slice(text);
                mended.extend_from_slice(b"\r\n");
            }
            rest => mended.extend_from_slice(rest),
        }
    }
    mended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_line_feeds_become_crlf() {
        for (given, wanted) in [
            (&b"a\nb\r\n\nc"[..], &b"a\r\nb\r\n\r\nc"[..]),
            (b"\n", b"\r\n"),
            (b"a\rb\r\n", b"a\rb\r\n"),
            (b"", b""),
        ] {
            let missing = bare_line_feeds(given);
            let mended = with_line_ends(given, missing);
            assert_eq!(mended, wanted);
            assert_eq!(mended.len(), given.len() + missing);
            assert_eq!(bare_line_feeds(&mended), 0);
        }
    }
}
