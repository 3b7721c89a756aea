//! Changes that milters make to a message.

use std::borrow::Cow;

use bytes::Bytes;
use sterna_gateway_message::header;

use super::packet::HeaderEdit;

/// Changes to a message, in the order in which the milter sent them.
#[derive(Debug, Default)]
pub(super) struct MessageEdits {
    pub(super) header: Vec<HeaderEdit>,
    /// Parts of the new body; empty if the body is unchanged.
    pub(super) body: Vec<Bytes>,
    /// Whether the milter's field values already include the white space after the colon.
    pub(super) keeps_space: bool,
}

/// A part of the header section: a field, or lines that are not a valid field.
struct Piece<'m> {
    name: Option<&'m [u8]>,
    text: Cow<'m, [u8]>,
}

impl MessageEdits {
    pub(super) fn is_empty(&self) -> bool {
        self.header.is_empty() && self.body.is_empty()
    }

    /// Returns the changed message.
    pub(super) fn apply(&self, message: &[u8]) -> Vec<u8> {
        let (section, body) = message.split_at(header::length(message));
        let mut pieces = pieces(section);
        for edit in &self.header {
            self.apply_to_header(edit, &mut pieces);
        }
        let mut changed = Vec::with_capacity(message.len());
        pieces.iter().for_each(|piece| changed.extend_from_slice(&piece.text));
        changed.extend_from_slice(b"\r\n");
        match self.body.is_empty() {
            true => changed.extend_from_slice(body),
            false => push_lines(&mut changed, &self.body.concat()),
        }
        changed
    }

    fn apply_to_header<'m>(&self, edit: &'m HeaderEdit, pieces: &mut Vec<Piece<'m>>) {
        match edit {
            HeaderEdit::Add { name, value } => pieces.push(self.field(name, value)),
            HeaderEdit::Insert { position, name, value } => {
                // For the milter, position 0 is this server's Received field. That field is not in `pieces`,
                // because it is prepended later. So positions 0 and 1 both insert at the start of `pieces`.
                let before = (*position as usize).saturating_sub(2);
                let fields = pieces.iter().enumerate().filter(|(_, piece)| piece.name.is_some());
                let place = match position {
                    0 | 1 => 0,
                    _ => fields.map(|(place, _)| place + 1).nth(before).unwrap_or(pieces.len()),
                };
                pieces.insert(place, self.field(name, value));
            }
            HeaderEdit::Change { position, name, value } => {
                let is_it = |piece: &Piece<'_>| piece.name.is_some_and(|it| it.eq_ignore_ascii_case(name));
                let before = (*position as usize).saturating_sub(1);
                let found = (0..pieces.len()).filter(|place| is_it(&pieces[*place])).nth(before);
                match (found, value.is_empty()) {
                    (Some(place), true) => drop(pieces.remove(place)),
                    (Some(place), false) => pieces[place] = self.field(name, value),
                    (None, true) => {}
                    (None, false) => pieces.push(self.field(name, value)),
                }
            }
        }
    }

    /// Formats a header field. Whatever `value` contains, it cannot end the field or the header section
    /// early.
    fn field<'m>(&self, name: &'m [u8], value: &[u8]) -> Piece<'m> {
        let mut text = [name, b":"].concat();
        if !self.keeps_space {
            text.push(b' ');
        }
        let lines = value.split(|octet| *octet == b'\n').map(|line| {
            line.iter().copied().filter(|octet| !matches!(octet, b'\r' | 0)).collect::<Vec<u8>>()
        });
        for (number, line) in lines.enumerate() {
            if number > 0 {
                if line.trim_ascii().is_empty() {
                    continue;
                }
                text.extend_from_slice(b"\r\n");
                if !matches!(line.first(), Some(b' ' | b'\t')) {
                    text.push(b' ');
                }
            }
            text.extend_from_slice(&line);
        }
        text.extend_from_slice(b"\r\n");
        Piece { name: Some(name), text: text.into() }
    }
}

/// Splits a header section into pieces. The final empty line is left out.
fn pieces(section: &[u8]) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut done = 0;
    let other = |text| Piece { name: None, text: Cow::Borrowed(text) };
    for field in header::fields(section) {
        if field.offset > done {
            pieces.push(other(&section[done..field.offset]));
        }
        done = field.offset + field.raw.len();
        pieces.push(Piece { name: Some(field.name), text: Cow::Borrowed(field.raw) });
    }
    let rest = &section[done..];
    let rest = rest.strip_suffix(b"\n").map_or(rest, |rest| rest.strip_suffix(b"\r").unwrap_or(rest));
    if !rest.is_empty() {
        pieces.push(other(rest));
    }
    if let Some(last) = pieces.last_mut()
        && !last.text.ends_with(b"\n")
    {
        last.text.to_mut().extend_from_slice(b"\r\n");
    }
    pieces
}

/// Appends text, converting LF line endings to CRLF. NUL is dropped, as it is in received mail.
fn push_lines(out: &mut Vec<u8>, text: &[u8]) {
    let mut lines = text.split(|octet| *octet == b'\n').peekable();
    while let Some(line) = lines.next() {
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        out.extend(line.iter().copied().filter(|octet| !matches!(octet, b'\r' | 0)));
        if lines.peek().is_some() || !line.is_empty() {
            out.extend_from_slice(b"\r\n");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: &str = "Received: a\r\nSubject: one\r\nReceived: b\r\n\tc\r\nX: \r\n\r\nbody\r\n";

    fn text(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    fn changed(message: &str, header: Vec<HeaderEdit>, body: &[&'static str]) -> String {
        let body = body.iter().copied().map(text).collect();
        let edits = MessageEdits { header, body, keeps_space: false };
        String::from_utf8(edits.apply(message.as_bytes())).expect("text")
    }

    fn change(position: u32, name: &'static str, value: &'static str) -> Vec<HeaderEdit> {
        vec![HeaderEdit::Change { position, name: text(name), value: text(value) }]
    }

    #[test]
    fn fields_are_counted_by_name() {
        let second = MESSAGE.replace("Received: b\r\n\tc\r\n", "received: new\r\n");
        assert_eq!(changed(MESSAGE, change(2, "received", "new"), &[]), second);
        assert_eq!(changed(MESSAGE, change(2, "Received", ""), &[]), second.replace("received: new\r\n", ""));
        assert_eq!(changed(MESSAGE, change(3, "Received", ""), &[]), MESSAGE);
        let added = MESSAGE.replace("\r\n\r\n", "\r\nY: z\r\n\r\n");
        assert_eq!(changed(MESSAGE, change(1, "Y", "z"), &[]), added);
        let insert = |position| vec![HeaderEdit::Insert { position, name: text("Y"), value: text("z") }];
        assert_eq!(changed(MESSAGE, insert(0), &[]), format!("Y: z\r\n{MESSAGE}"));
        assert_eq!(changed(MESSAGE, insert(1), &[]), format!("Y: z\r\n{MESSAGE}"));
        assert_eq!(changed(MESSAGE, insert(2), &[]), MESSAGE.replace("Subject", "Y: z\r\nSubject"));
        assert_eq!(changed(MESSAGE, insert(99), &[]), added);
    }

    #[test]
    fn value_cannot_leave_its_field() {
        let add = |value| vec![HeaderEdit::Add { name: text("Y"), value: text(value) }];
        for (value, field) in [
            ("a\nb\r\n\tc\n", "Y: a\r\n b\r\n\tc\r\n"),
            ("a\n\nBcc: x", "Y: a\r\n Bcc: x\r\n"),
            ("", "Y: \r\n"),
        ] {
            assert_eq!(changed("X: x\r\n\r\n", add(value), &[]), format!("X: x\r\n{field}\r\n"), "{value:?}");
        }
        // A field can also be added after a line that is not a valid field, and to an empty message.
        assert_eq!(changed("X: x\r\nhello", add("z"), &[]), "X: x\r\nhello\r\nY: z\r\n\r\n");
        assert_eq!(changed("", add("z"), &[]), "Y: z\r\n\r\n");
    }

    #[test]
    fn body_is_replaced_by_its_parts() {
        let expected = MESSAGE.replace("body\r\n", "one two\r\nthree\r\n");
        assert_eq!(changed(MESSAGE, Vec::new(), &["one ", "two\nthr", "ee"]), expected);
        assert_eq!(changed("X: x\r\n\r\n", Vec::new(), &["a\r\n\r\n"]), "X: x\r\n\r\na\r\n\r\n");
    }
}
