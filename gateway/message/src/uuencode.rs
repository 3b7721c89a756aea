//! Finds the files that are encoded within a text, which Outlook and Thunderbird show as attachments: uuencode
//! (POSIX), its form in base64, and yEnc.

use super::structure::Encoding;
use super::transfer_encoding::decode_part;

/// A file within a text.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct EncodedFile<'t> {
    pub(crate) name: &'t [u8],
    /// Its content. That of yEnc is not decoded, and is empty.
    pub(crate) content: Vec<u8>,
}

/// Yields the files of a text.
pub(crate) fn files(text: &[u8]) -> impl Iterator<Item = EncodedFile<'_>> {
    // Few texts have a file, and this search is many times faster than the loop over their lines.
    let first = memchr::memmem::find(text, b"begin").unwrap_or(text.len());
    let start = memchr::memrchr(b'\n', &text[..first]).map_or(0, |at| at + 1);
    let lines = text[start..].split(|octet| *octet == b'\n');
    let mut lines = lines.map(|line| line.strip_suffix(b"\r").unwrap_or(line)).peekable();
    std::iter::from_fn(move || {
        loop {
            let line = lines.next()?;
            let mut content = Vec::new();
            if let Some(name) = name_after(line, b"begin ") {
                // A sentence may begin like that too.
                if !lines.peek().is_some_and(|next| is_uuencoded(next)) {
                    continue;
                }
                while let Some(next) = lines.next_if(|next| is_uuencoded(next)) {
                    push_decoded(next, &mut content);
                }
                return Some(EncodedFile { name, content });
            }
            if let Some(name) = name_after(line, b"begin-base64 ") {
                while let Some(next) =
                    lines.next_if(|next| !next.contains(&b' ') && !next.starts_with(b"===="))
                {
                    content.extend(decode_part(&Encoding::Base64, next).unwrap_or_default());
                }
                return Some(EncodedFile { name, content });
            }
            if line.starts_with(b"=ybegin ")
                && let Some(at) = memchr::memmem::find(line, b" name=")
            {
                return Some(EncodedFile { name: &line[at + " name=".len()..], content });
            }
        }
    })
}

/// Returns the name in a line that has this start, an octal mode and a name.
fn name_after<'t>(line: &'t [u8], start: &[u8]) -> Option<&'t [u8]> {
    let rest = line.strip_prefix(start)?.trim_ascii_start();
    let digits = rest.iter().take_while(|octet| matches!(octet, b'0'..=b'7')).count();
    rest[digits..].strip_prefix(b" ").map(<[u8]>::trim_ascii)
}

fn is_uuencoded(line: &[u8]) -> bool {
    !line.is_empty() && line.iter().all(|octet| (b' '..=b'`').contains(octet))
}

/// Decodes a line. Its first character gives the number of octets.
fn push_decoded(line: &[u8], out: &mut Vec<u8>) {
    let Some((length, digits)) = line.split_first() else { return };
    let value = |digit: &u8| u32::from(digit.wrapping_sub(b' ') & 0x3f);
    let end = out.len() + value(length) as usize;
    for group in digits.chunks(4) {
        // Spaces at the end of a line are often lost. They stand for zero.
        let bits = (0..4_usize).fold(0_u32, |bits, at| (bits << 6) | group.get(at).map_or(0, value));
        out.extend_from_slice(&bits.to_be_bytes()[1..]);
    }
    out.truncate(end);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_between_sentences() {
        let text = b"begin 10 minutes late.exe\r\nor so\r\nbegin 644 a b.txt\r\n#0V%T\r\n`\r\nend\r\n\
            begin-base64 600 c.exe\nTVo=\n====\n=ybegin line=128 size=2 name=d.exe\n";
        let file = |name: &'static str, content: &str| EncodedFile {
            name: name.as_bytes(),
            content: content.as_bytes().to_vec(),
        };
        let found: Vec<_> = files(text).collect();
        assert_eq!(found, [file("a b.txt", "Cat"), file("c.exe", "MZ"), file("d.exe", "")]);
    }
}
