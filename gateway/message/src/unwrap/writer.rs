//! Writes the MIME of an unwrapped message. Texts and files are in base64, so that they cannot add parts.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

/// Longer names, types and subjects are cut.
const FIELD_CHARACTERS: usize = 150;

/// The output, with what is left of the limits for one message.
pub(super) struct Writer {
    pub(super) out: Vec<u8>,
    /// Octets of RTF and of text that may still be produced.
    pub(super) text_left: usize,
    /// Files and pictures that may still be written.
    pub(super) files_left: usize,
    /// Whether something of the current `winmail.dat` is not written.
    pub(super) is_incomplete: bool,
}

/// A file to write.
pub(super) struct File<'f> {
    pub(super) name: &'f str,
    pub(super) media_type: &'f str,
    /// The Content-ID, if the text embeds the file.
    pub(super) id: Option<&'f str>,
    pub(super) content: &'f [u8],
}

/// Identifies an open multipart by its position in the output.
#[derive(Clone, Copy)]
pub(super) struct Boundary(usize);

impl Writer {
    pub(super) fn push(&mut self, text: &str) {
        self.out.extend_from_slice(text.as_bytes());
    }

    /// Begins a multipart, and its first part.
    pub(super) fn open(&mut self, subtype: &str) -> Boundary {
        let at = self.out.len();
        self.push(&format!("Content-Type: multipart/{subtype}; boundary=\"=_unwrapped_{at}_\"\r\n"));
        self.next(Boundary(at));
        Boundary(at)
    }

    /// Begins a further part.
    pub(super) fn next(&mut self, Boundary(at): Boundary) {
        self.push(&format!("\r\n--=_unwrapped_{at}_\r\n"));
    }

    pub(super) fn close(&mut self, Boundary(at): Boundary) {
        self.push(&format!("\r\n--=_unwrapped_{at}_--\r\n"));
    }

    pub(super) fn text(&mut self, subtype: &str, text: &str) {
        self.push(&format!("Content-Type: text/{subtype}; charset=utf-8\r\n"));
        self.content(text.as_bytes());
    }

    pub(super) fn file(&mut self, File { name, media_type, id, content }: &File<'_>) {
        let is_token = |text: &str| {
            let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || b"+-._".contains(&octet);
            (1..FIELD_CHARACTERS).contains(&text.len()) && text.bytes().all(is_allowed)
        };
        let is_valid = media_type.split_once('/').is_some_and(|(kind, subtype)| {
            is_token(kind) && is_token(subtype) && !kind.eq_ignore_ascii_case("multipart")
        });
        let media_type = if is_valid { *media_type } else { "application/octet-stream" };
        self.push(&format!("Content-Type: {media_type}\r\n"));
        if let Some(id) = id {
            self.push(&format!("Content-ID: <{}>\r\n", id.replace(|one: char| !one.is_ascii_graphic(), "")));
        }
        self.disposition(if id.is_some() { "inline" } else { "attachment" }, name);
        self.content(content);
    }

    /// Writes Content-Disposition. A long name loses its beginning, because its end decides how it opens.
    pub(super) fn disposition(&mut self, kind: &str, name: &str) {
        self.push(&format!("Content-Disposition: {kind}"));
        if !name.is_empty() {
            let start = name.char_indices().nth_back(FIELD_CHARACTERS).map_or(0, |(at, _)| at);
            let encoded = utf8_percent_encode(&name[start..], NON_ALPHANUMERIC);
            self.push(&format!("; filename*=utf-8''{encoded}"));
        }
        self.push("\r\n");
    }

    /// Ends the header of a part, and writes its body.
    pub(super) fn content(&mut self, content: &[u8]) {
        self.push("Content-Transfer-Encoding: base64\r\n\r\n");
        let mut line = String::new();
        for octets in content.chunks(57) {
            line.clear();
            BASE64_STANDARD.encode_string(octets, &mut line);
            self.push(&line);
            self.push("\r\n");
        }
    }
}

/// Returns whether these octets could end a part of a multipart that [`Writer::open`] has begun.
pub(super) fn has_own_boundary(octets: &[u8]) -> bool {
    memchr::memmem::find(octets, b"--=_unwrapped_").is_some()
}

/// Returns the beginning of a text as an encoded word (RFC 2047).
pub(super) fn encoded_word(text: &str) -> String {
    let kept: String = text.chars().take(FIELD_CHARACTERS).collect();
    if kept.is_empty() { kept } else { format!("=?utf-8?B?{}?=", BASE64_STANDARD.encode(kept)) }
}
