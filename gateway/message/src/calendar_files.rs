//! Finds the files within an event (RFC 5545 §3.8.1.1, RFC 7986 §5.10), which calendar programs show as attachments.

use percent_encoding::percent_decode_str;

use super::search::tolerant_decoder;
use super::structure::{Encoding, Part};
use super::transfer_encoding::decode_part;
use super::{charset, parse, part_encoding};

/// A file that an event contains, or links to under a name.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct CalendarFile {
    /// Each program has its own parameter for the name.
    pub(crate) names: Vec<String>,
    pub(crate) media_types: Vec<String>,
    /// Empty for a link.
    pub(crate) content: Vec<u8>,
}

/// Returns the content of the files in a message's calendar parts. Returns `None` if there are more than `most`.
pub fn contents(message: &[u8], most: usize) -> Option<Vec<Vec<u8>>> {
    let (structure, _) = parse::parse(message);
    let mut found = Vec::new();
    for part in structure.parts().iter().filter(|part| is_calendar(part)) {
        for file in files(&lines_of(message, part)).filter(|file| !file.content.is_empty()) {
            found.push(file.content);
            if found.len() > most {
                return None;
            }
        }
    }
    Some(found)
}

/// Returns the names of the files that a part contains, if it is a calendar.
pub fn names(message: &[u8], part: &Part<'_>) -> Vec<String> {
    if !is_calendar(part) {
        return Vec::new();
    }
    let lines = lines_of(message, part);
    files(&lines).filter(|file| !file.content.is_empty()).flat_map(|file| file.names).collect()
}

/// Returns whether a calendar program might find another method than PUBLISH in a part of a message, however malformed
/// that is. Otherwise the part changes no meeting (RFC 5546 §1.4).
pub fn may_schedule(message: &[u8], part: &Part<'_>) -> bool {
    if part.parameter("method").is_some_and(|method| !method.eq_ignore_ascii_case(b"PUBLISH")) {
        return true;
    }
    let mut text = lines_of(message, part);
    text.retain(|character| character.is_ascii_graphic());
    text.make_ascii_uppercase();
    text.split("METHOD").skip(1).any(|rest| rest.starts_with([':', ';']) && !rest.starts_with(":PUBLISH"))
}

fn lines_of(message: &[u8], part: &Part<'_>) -> String {
    let mut decoder = tolerant_decoder(part);
    let mut octets = Vec::new();
    decoder.push(&message[part_encoding::as_usize(&part.body)], &mut octets);
    decoder.finish(&mut octets);
    unfolded(part, &octets)
}

pub(crate) fn is_calendar(part: &Part<'_>) -> bool {
    part.is_type("text", "calendar") || part.is_type("application", "ics")
}

/// Returns the decoded content of a part in UTF-8, with one content line on each line.
pub(crate) fn unfolded(part: &Part<'_>, content: &[u8]) -> String {
    let declared = part.parameter("charset").unwrap_or_default();
    let is_utf8 = charset::is_unspecified(declared) || declared.eq_ignore_ascii_case(b"utf-8");
    let converted = (!is_utf8).then(|| charset::decode(declared, content));
    let mut lines = Vec::new();
    let content = converted.as_deref().map_or(content, str::as_bytes);
    for line in content.split(|octet| matches!(octet, b'\r' | b'\n')).filter(|line| !line.is_empty()) {
        match line {
            [b' ' | b'\t', rest @ ..] => lines.extend_from_slice(rest),
            _ => {
                lines.push(b'\n');
                lines.extend_from_slice(line);
            }
        }
    }
    String::from_utf8(lines).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

/// Yields the files in unfolded content lines.
pub(crate) fn files(lines: &str) -> impl Iterator<Item = CalendarFile> {
    lines.split('\n').filter_map(file)
}

/// Returns a function that finds a separator outside quotes.
fn unquoted(separator: char) -> impl FnMut(char) -> bool {
    let mut is_quoted = false;
    move |character| {
        is_quoted ^= character == '"';
        character == separator && !is_quoted
    }
}

fn file(line: &str) -> Option<CalendarFile> {
    let property = line.split([';', ':']).next()?.rsplit('.').next()?.trim();
    if !["ATTACH", "IMAGE"].iter().any(|name| property.eq_ignore_ascii_case(name)) {
        return None;
    }
    let (head, value) = line.split_once(unquoted(':')).or_else(|| line.split_once(':'))?;
    let mut file = CalendarFile::default();
    let mut is_inline = false;
    for (name, text) in head.split(unquoted(';')).filter_map(|parameter| parameter.split_once('=')) {
        let name = name.trim().to_ascii_uppercase();
        let text = text.trim().trim_matches('"');
        match name.as_str() {
            "FMTTYPE" => file.media_types.push(text.to_owned()),
            "ENCODING" | "VALUE" => is_inline |= !text.eq_ignore_ascii_case("URI"),
            _ if name.ends_with("NAME") || name.ends_with("LABEL") => file.names.push(text.to_owned()),
            _ => {}
        }
    }
    let is_data = value.get(..5).is_some_and(|scheme| scheme.eq_ignore_ascii_case("data:"));
    let base64 = |text: &str| decode_part(&Encoding::Base64, text.as_bytes()).unwrap_or_default();
    if is_data && let Some((media_type, data)) = value[5..].split_once(',') {
        file.media_types.push(media_type.to_owned());
        let is_base64 = media_type.to_ascii_lowercase().ends_with(";base64");
        let data: Vec<u8> = percent_decode_str(data).collect();
        file.content = if is_base64 { base64(&String::from_utf8_lossy(&data)) } else { data };
    } else if is_inline {
        file.content = base64(value);
    } else if file.names.is_empty() {
        // As in the text of a message, a plain link is no file.
        return None;
    }
    Some(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attachments::Attachments;

    fn invitation(lines: &str) -> Vec<u8> {
        format!("Content-Type: text/calendar\r\n\r\nBEGIN:VEVENT\r\n{lines}\r\nEND:VEVENT\r\n").into_bytes()
    }

    #[test]
    fn rules_see_files_in_events() {
        for lines in [
            "ATTACH;ENCODING=BASE64;VALUE=BINARY;X-FILENAME=invoice.iso:TVo=",
            "att\r\n ach;X-APPLE-FILENAME=\"a;b:c.I\r\n\tSO\";VALUE=BINARY:TVo=",
            "ATTACH;FILENAME=invoice.iso:https://files.example/1",
            "IMAGE;X-LABEL=invoice.iso:data:;base64,TVo=",
        ] {
            assert!(Attachments::of(&invitation(lines)).expect("small").names.ends_with(".iso\n"), "{lines}");
        }
        let typed = Attachments::of(&invitation("ATTACH:data:Video/MP4;base64,TVo=")).expect("small");
        assert!(typed.media_types.contains("\nvideo/mp4\n"));
        let plain = invitation("ATTACH:https://files.example/a.iso\r\nSUMMARY;FILENAME=a.iso:x");
        assert_eq!(Attachments::of(&plain).expect("small").names, "");
    }

    #[test]
    fn method_is_found_in_malformed_part() {
        for (lines, expected) in [
            ("no calendar", false),
            ("METHOD:PUBLISH\r\nSUMMARY:Methods", false),
            ("METHOD:PUBLISH\r\nmeth\r\n od;X=1:CANCEL", true),
            ("M\0E\0T\0H\0O\0D\0:\0REPLY", true),
        ] {
            let message = invitation(lines);
            let (structure, _) = parse::parse(&message);
            assert_eq!(may_schedule(&message, &structure.parts()[0]), expected, "{lines}");
        }
    }

    #[test]
    fn scanners_get_decoded_files() {
        let message = invitation(
            "ATTACH;ENCODING=BASE64:TV\r\n o=\r\nATTACH:data:,M%5A%\r\nATTACH;FILENAME=a:https://files.example/1",
        );
        assert_eq!(contents(&message, 2), Some(vec![b"MZ".to_vec(), b"MZ%".to_vec()]));
        assert_eq!(contents(&message, 1), None);
    }
}
