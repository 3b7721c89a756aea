//! Converts messages to US-ASCII, for servers without 8BITMIME or SMTPUTF8: encodes bodies (RFC 2045 §6),
//! texts in header fields (RFC 2047) and parameters (RFC 2231).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sterna_storage_types::DomainName;

use super::header::{self, Field};
use super::structure::{Encoding, Part};
use super::{address, encoded_word, line_length, parameter, part_encoding, raw_files};

/// Maximum length of a header line with encoded words, in octets (RFC 2047 §2). Lines without encoded words
/// are folded at the same length.
const LINE_OCTETS: usize = 76;
/// Maximum octets of text in one encoded word. The encoded word is then 64 octets long, and fits on the line
/// after `Subject:`.
const WORD_TEXT_OCTETS: usize = 39;

const ADDRESS_FIELDS: [&str; 11] = [
    "From",
    "Sender",
    "Reply-To",
    "To",
    "Cc",
    "Bcc",
    "Resent-From",
    "Resent-Sender",
    "Resent-To",
    "Resent-Cc",
    "Disposition-Notification-To",
];

/// Returns the message in US-ASCII, with lines of permitted length. Every part decodes to the same content,
/// and every field to the same text. Parts of `multipart/signed` are not changed, since that would break
/// their signature (RFC 1847 §2.1).
pub fn to_seven_bit(message: &[u8]) -> Vec<u8> {
    let must_encode = |part: &Part<'_>, body: &[u8]| {
        !body.is_ascii() || line_length::has_long_line(body) || raw_files::is_raw_file(part, message)
    };
    part_encoding::rewrite(message, must_encode, write_section)
}

/// Appends a header section in US-ASCII.
fn write_section(part: &Part<'_>, section: &[u8], out: &mut Vec<u8>) {
    let mut converted = Vec::with_capacity(section.len());
    let mut copied = 0;
    for field in header::fields(section) {
        let tokens = if !field.raw.is_ascii() {
            tokens(&field)
        } else if field.is("Content-Transfer-Encoding") && !part.is_type("multipart", "signed") {
            // Except in `multipart/signed`, every body is now ASCII or encoded, so `8bit` and `binary` become
            // `7bit`.
            let declared = Encoding::from_value(field.text());
            if !matches!(declared, Encoding::EightBit | Encoding::Binary) {
                continue;
            }
            vec!["7bit".to_owned()]
        } else {
            continue;
        };
        converted.extend_from_slice(&section[copied..field.offset]);
        write_field(field.name, &tokens, &mut converted);
        copied = field.offset + field.raw.len();
    }
    converted.extend_from_slice(&section[copied..]);
    // Any remaining non-ASCII octets are in lines that are not fields.
    converted.iter_mut().filter(|octet| !octet.is_ascii()).for_each(|octet| *octet = b'?');
    line_length::fold(&converted, out);
}

/// Writes `name: token token …`, folded between tokens.
pub(super) fn write_field(name: &[u8], tokens: &[String], out: &mut Vec<u8>) {
    out.extend_from_slice(name);
    out.push(b':');
    let mut column = name.len() + 1;
    for (index, token) in tokens.iter().enumerate() {
        if (index > 0 || token.starts_with("=?")) && column + 1 + token.len() > LINE_OCTETS {
            out.extend_from_slice(b"\r\n");
            column = 0;
        }
        out.push(b' ');
        out.extend_from_slice(token.as_bytes());
        column += 1 + token.len();
    }
    out.extend_from_slice(b"\r\n");
}

/// Returns the words of a field's value in US-ASCII.
fn tokens(field: &Field<'_>) -> Vec<String> {
    let value = field.text();
    if ADDRESS_FIELDS.iter().any(|name| field.is(name)) {
        addresses(&value)
    } else if field.is("Content-Type") || field.is("Content-Disposition") {
        parameters(&value)
    } else {
        text(&decoded(&value))
    }
}

/// Decodes encoded words. Control characters become spaces, because a line end would start another field.
fn decoded(value: &[u8]) -> String {
    encoded_word::decode(value).chars().map(|one| if one.is_control() { ' ' } else { one }).collect()
}

/// Encodes the non-ASCII words of a text. Consecutive non-ASCII words are encoded together, since decoders
/// drop the space between two encoded words (RFC 2047 §6.2).
fn text(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    let mut run = String::new();
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        if word.is_ascii() && !word.starts_with("=?") {
            tokens.extend(encoded_words(&std::mem::take(&mut run)));
            tokens.push(word.to_owned());
        } else {
            if !run.is_empty() {
                run.push(' ');
            }
            run.push_str(word);
        }
    }
    tokens.extend(encoded_words(&run));
    tokens
}

fn encoded_words(mut text: &str) -> Vec<String> {
    let mut words = Vec::new();
    while !text.is_empty() {
        let (word, rest) = text.split_at(text.floor_char_boundary(WORD_TEXT_OCTETS));
        words.push(format!("=?UTF-8?B?{}?=", STANDARD.encode(word)));
        text = rest;
    }
    words
}

/// Returns a display name in US-ASCII. The name is quoted or encoded if necessary.
pub(super) fn phrase(name: &[u8]) -> Vec<String> {
    let name = decoded(name);
    match name.is_ascii() && !name.contains("=?") {
        true => vec![quoted_unless(&name, |octet| octet == b' ' || is_atom(octet))],
        false => encoded_words(name.trim()),
    }
}

fn is_atom(octet: u8) -> bool {
    octet.is_ascii_alphanumeric() || b"!#$%&'*+-/=?^_`{|}~".contains(&octet)
}

fn quoted_unless(text: &str, is_plain: impl Fn(u8) -> bool) -> String {
    if !text.is_empty() && text.bytes().all(is_plain) {
        return text.to_owned();
    }
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

fn addresses(value: &[u8]) -> Vec<String> {
    let (mut tokens, mut needs_comma): (Vec<String>, bool) = (Vec::new(), false);
    for entry in &address::parse(value) {
        let Some(local) = entry.mailbox.as_deref() else {
            // The end of a group.
            tokens.push(";".into());
            needs_comma = true;
            continue;
        };
        if let Some(last) = tokens.last_mut().filter(|_| needs_comma) {
            last.push(',');
        }
        match entry.host.as_deref() {
            Some(host) => tokens.extend(mailbox(entry.name.as_deref(), local, host)),
            None => tokens.extend(phrase(local).into_iter().chain([":".to_owned()])),
        }
        needs_comma = entry.host.is_some();
    }
    tokens
}

/// Returns a mailbox in US-ASCII. A non-ASCII local part cannot be encoded, so such a mailbox becomes an
/// empty group that shows the address in its name (RFC 6857 §3.1.8).
pub(super) fn mailbox(name: Option<&[u8]>, local: &[u8], host: &[u8]) -> Vec<String> {
    let [local, host] = [local, host].map(decoded);
    let domain = match host.is_ascii() {
        true => Some(host.clone()).filter(|host| !host.is_empty()),
        false => host.parse::<DomainName>().ok().map(|host| host.to_string()),
    };
    if let Some(domain) = domain.filter(|_| local.is_ascii()) {
        let local = quoted_unless(&local, |octet| octet == b'.' || is_atom(octet));
        let address = format!("<{local}@{domain}>");
        return name.map(phrase).unwrap_or_default().into_iter().chain([address]).collect();
    }
    let shown = match (name.map(decoded), host.as_str()) {
        (_, "") => local,
        (Some(name), host) => format!("{name} <{local}@{host}>"),
        (None, host) => format!("{local}@{host}"),
    };
    encoded_words(&shown).into_iter().chain([":;".to_owned()]).collect()
}

/// Encodes the parameters of Content-Type or Content-Disposition (RFC 2231 §4).
fn parameters(value: &[u8]) -> Vec<String> {
    let (first, parameters) = parameter::parse(value);
    let first: String = decoded(&first).chars().filter(char::is_ascii).collect();
    let mut tokens = vec![first];
    for (name, value) in parameters {
        if let Some(last) = tokens.last_mut() {
            last.push(';');
        }
        let name: String = String::from_utf8_lossy(&name).chars().filter(char::is_ascii).collect();
        let text = super::charset::decode(b"", &value);
        tokens.push(match text.is_ascii() {
            // An unquoted parameter value (RFC 2045 §5.1) permits fewer characters than an atom of RFC 5322.
            true => {
                format!("{name}={}", quoted_unless(&text, |octet| is_atom(octet) && !b"/?=".contains(&octet)))
            }
            false => format!("{name}*=UTF-8''{}", percent_encoded(&text)),
        });
    }
    tokens
}

fn percent_encoded(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(text, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::part_encoding::tests::contents;
    use super::*;

    fn header_of(field: &str) -> String {
        let converted = to_seven_bit(format!("{field}\r\n\r\nbody\r\n").as_bytes());
        let text = String::from_utf8(converted).expect("ASCII");
        text.strip_suffix("\r\n\r\nbody\r\n").expect("the same body").to_owned()
    }

    #[test]
    fn header_texts_become_encoded_words() {
        assert_eq!(header_of("Subject: plain"), "Subject: plain");
        assert_eq!(header_of("Subject: an Ünï cödé b"), "Subject: an =?UTF-8?B?w5xuw68gY8O2ZMOp?= b");
        let long = header_of(&format!("Subject: {}", "Grüße ".repeat(20)));
        assert!(long.split("\r\n ").count() > 3 && long.lines().all(|line| line.len() <= 76), "{long}");
        let value = long.strip_prefix("Subject:").expect("starts with the field name");
        assert_eq!(encoded_word::decode(&header::unfold(value.as_bytes())), "Grüße ".repeat(20).trim_end());
        // Line ends in an encoded word must not start another field.
        assert!(!header_of("Subject: ü =?utf-8?q?=0D=0ABcc:_x?=").contains("\nBcc"));
        assert_eq!(header_of("kein Feld für uns"), "kein Feld f??r uns");
    }

    #[test]
    fn addresses_stay_usable() {
        for (before, after) in [
            ("From: Jürgen Müller <j@x.org>", "From: =?UTF-8?B?SsO8cmdlbiBNw7xsbGVy?= <j@x.org>"),
            (
                "To: \"Miller, Ann\" <a@x.org>, ü <b@x.org>",
                "To: \"Miller, Ann\" <a@x.org>, =?UTF-8?B?w7w=?= <b@x.org>",
            ),
            ("Cc: a@grün.example", "Cc: <a@xn--grn-ioa.example>"),
            (
                "To: Gäste: a@x.org, b@x.org;, c@x.org",
                "To: =?UTF-8?B?R8Okc3Rl?= : <a@x.org>, <b@x.org> ;, <c@x.org>",
            ),
            ("To: jörg@x.org", "To: =?UTF-8?B?asO2cmdAeC5vcmc=?= :;"),
        ] {
            assert_eq!(header_of(before), after);
        }
    }

    #[test]
    fn parameters_keep_necessary_quotes() {
        let field = "Content-Type: multipart/mixed; boundary=\"=_a/b\"; name=\"ü\"";
        let converted = header_of(field);
        assert!(
            converted.contains("boundary=\"=_a/b\";") && converted.ends_with("name*=UTF-8''%C3%BC"),
            "{converted}"
        );
    }

    #[test]
    fn parts_become_ascii() {
        let message = "Content-Type: multipart/mixed; boundary=b\r\nContent-Transfer-Encoding: 8bit\r\n\r\n--b\r\n\
            Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\nschöne Grüße an alle\r\n\
            --b\r\nContent-Type: text/plain; name=\"grün.txt\"\r\n\r\nplain\r\n--b\r\n\
            Content-Type: message/rfc822\r\n\r\nSubject: ü\r\n\r\nü\r\n--b--\r\n";
        let converted = String::from_utf8(to_seven_bit(message.as_bytes())).expect("text");
        assert!(converted.is_ascii() && !converted.contains("8bit"), "{converted}");
        assert!(converted.contains("name*=UTF-8''gr%C3%BCn.txt"), "{converted}");
        assert_eq!(contents(converted.as_bytes()), contents(message.as_bytes()));
        let signed =
            "Content-Type: multipart/signed; boundary=b\r\n\r\n--b\r\n\r\nü\r\n--b\r\n\r\nx\r\n--b--\r\n";
        assert_eq!(to_seven_bit(signed.as_bytes()), signed.as_bytes());
    }

    proptest! {
        #[test]
        fn any_message_becomes_ascii(
            name in "(Subject|From|To|Content-Type|Content-Disposition|Received|X)",
            value in "([\\PC,;:<>@\"()=?* ]|=\\?utf-8\\?q\\?|\\?=){0,80}",
            body: Vec<u8>,
        ) {
            let message = [format!("{name}: {value}\r\n\r\n").as_bytes(), &body].concat();
            let converted = to_seven_bit(&message);
            let section = &converted[..header::length(&converted)];
            prop_assert!(section.is_ascii());
            let names: Vec<_> = header::fields(section).map(|field| field.name.to_vec()).collect();
            let allowed = [name.as_bytes(), b"Content-Transfer-Encoding", b"MIME-Version"];
            prop_assert!(names.iter().all(|name| allowed.contains(&&name[..])), "{:?}", names);
        }
    }
}
