//! The searchable text of a header section, and of the names of attachments.

use std::borrow::Cow;

use encoding_rs::{Encoding, ISO_2022_JP, UTF_8};

use super::folding::fold_into;
use super::part_charset::has_japanese_escape;
use crate::structure::{Part, Structure};
use crate::{charset, encoded_word, header, parameter};

/// An unbroken run of at least this many base64 characters is not searchable. Otherwise DKIM signatures and
/// ARC seals would double the text of typical messages, and would match short search strings by chance.
const CODED_OCTETS: usize = 50;
/// Fields in which long runs of base64 characters remain searchable.
const IDENTIFIERS: [&str; 3] = ["message-id", "references", "in-reply-to"];

/// The charset of header octets that are neither UTF-8 nor in an encoded word. Programs that write such octets
/// use the charset of the body.
#[derive(Debug, Default, Clone, Copy)]
pub struct RawCharset(Option<&'static Encoding>);

impl RawCharset {
    /// Returns the charset of the first part that declares a suitable one.
    pub fn of(structure: &Structure<'_>) -> Self {
        let mut declared =
            structure.parts().iter().filter_map(|part| charset::declared(part.parameter("charset")?));
        Self(declared.find(|encoding| *encoding != UTF_8 && encoding.is_ascii_compatible()))
    }

    /// Returns whether a text has octets that [`Self::recode`] may change.
    pub fn is_needed(text: &[u8]) -> bool {
        has_japanese_escape(text) || std::str::from_utf8(text).is_err()
    }

    /// Converts the text of a field to UTF-8, if it is valid in this charset. Encoded words stay as they are.
    pub fn recode(self, text: &[u8]) -> Cow<'_, [u8]> {
        let encoding = match has_japanese_escape(text) {
            true => Some(ISO_2022_JP),
            false => self.0.filter(|_| std::str::from_utf8(text).is_err()),
        };
        let decoded =
            encoding.and_then(|encoding| encoding.decode_without_bom_handling_and_without_replacement(text));
        decoded.map_or(Cow::Borrowed(text), |decoded| decoded.into_owned().into_bytes().into())
    }
}

/// Appends the fields of a header section to `out`, one per line. Each field is joined into one line, its
/// encoded words are decoded, and its text is folded for comparison. A search string never contains a line
/// break, so a match cannot span two fields.
pub fn push_header(section: &[u8], charset: RawCharset, out: &mut String) {
    for field in header::fields(section) {
        let line = header::unfold(field.raw);
        let line = charset.recode(&line);
        let line = encoded_word::decode(&line);
        if line.len() < CODED_OCTETS || IDENTIFIERS.iter().any(|name| field.is(name)) {
            fold_into(&line, out);
        } else {
            push_without_codes(&line, out);
        }
        out.push('\n');
    }
}

/// Appends a field, folded for comparison. Each long run of base64 characters is replaced by a line break.
fn push_without_codes(line: &str, out: &mut String) {
    let is_coded = |octet: &u8| octet.is_ascii_alphanumeric() || matches!(octet, b'+' | b'/' | b'=');
    let mut shown = 0;
    let mut at = 0;
    let octets = line.as_bytes();
    while at < octets.len() {
        let run = octets[at..].iter().take_while(|octet| is_coded(octet)).count();
        if run >= CODED_OCTETS {
            fold_into(&line[shown..at], out);
            out.push('\n');
            shown = at + run;
        }
        at += run + 1;
    }
    fold_into(&line[shown..], out);
}

/// Appends the decoded file names and descriptions of all parts, folded for comparison, one per line.
pub fn push_part_names(structure: &Structure<'_>, out: &mut String) {
    let charset = RawCharset::of(structure);
    for part in structure.parts() {
        push_names_in(part, charset, out);
        if let Some(description) = &part.description {
            push_line(&encoded_word::decode(&charset.recode(description)), out);
        }
    }
}

/// Appends the decoded file names of a part, folded for comparison, one per line.
pub fn push_names(part: &Part<'_>, out: &mut String) {
    push_names_in(part, RawCharset::default(), out);
}

/// Like [`push_names`], for a message with this charset.
pub(crate) fn push_names_in(part: &Part<'_>, charset: RawCharset, out: &mut String) {
    let disposition = part.disposition.iter().flat_map(|(_, parameters)| parameters);
    for (name, value) in part.parameters.iter().chain(disposition) {
        let plain = name.strip_suffix(b"*").unwrap_or(name);
        if plain.eq_ignore_ascii_case(b"name") || plain.eq_ignore_ascii_case(b"filename") {
            let recoded = charset.recode(value);
            let text: Cow<'_, str> = match plain.len() < name.len() {
                true => parameter::decode_extended(value).into(),
                false => encoded_word::decode(&recoded),
            };
            push_line(&text, out);
        }
    }
}

fn push_line(text: &str, out: &mut String) {
    fold_into(text, out);
    out.push('\n');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Summary;

    #[test]
    fn header_text_is_decoded_line_by_line() {
        let seal = "Ab1+".repeat(20);
        let section = format!(
            "Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?= aus\r\n K\u{f6}ln\r\nDKIM-Signature: v=1; b={seal}; d=x.org\r\n\
             Message-ID: <{seal}@x.org>\r\n\r\n"
        );
        let mut text = String::new();
        push_header(section.as_bytes(), RawCharset::default(), &mut text);
        let id = seal.to_lowercase();
        let expected =
            format!("subject: grüße aus köln\ndkim-signature: v=1; \n; d=x.org\nmessage-id: <{id}@x.org>\n");
        assert_eq!(text, expected);
    }

    #[test]
    fn attachments_have_readable_names() {
        let message = "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\
            Content-Type: application/pdf; name=\"=?utf-8?B?w5xiZXJzaWNodC5wZGY=?=\"\r\n\
            Content-Disposition: attachment; filename*=utf-8''Entw%C3%BCrfe.pdf\r\n\
            Content-Description: the site plan\r\n\r\nx\r\n--b--\r\n";
        let mut names = String::new();
        push_part_names(&Summary::from_message(message.as_bytes()).structure, &mut names);
        assert_eq!(names, "übersicht.pdf\nentwürfe.pdf\nthe site plan\n");
    }
}
