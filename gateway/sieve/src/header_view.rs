//! The header of a message with the changes that a script has made so far.

use std::borrow::Cow;

use sterna_gateway_message::{encoded_word, header, seven_bit};

use super::meter::{Exceeded, Held, Meter};
use super::outcome::HeaderEdit;

/// Maximum header fields that a Sieve script adds and deletes in one message.
pub const SIEVE_HEADER_EDITS: usize = 64;

/// A header field, or a malformed piece of text between two fields.
#[derive(Debug, Clone)]
struct Entry<'m> {
    /// Empty for text that is not a field.
    name: Cow<'m, [u8]>,
    value: Cow<'m, [u8]>,
    raw: Cow<'m, [u8]>,
}

/// The current header.
#[derive(Debug, Default)]
pub(super) struct HeaderView<'m> {
    entries: Vec<Entry<'m>>,
    /// Octets by which the changes have made the header longer.
    pub(super) growth_octets: isize,
}

/// A field with its position among all fields.
#[derive(Debug, Clone)]
pub(super) struct FieldView<'v> {
    pub(super) position: usize,
    pub(super) name: &'v [u8],
    /// The field's value, still folded and encoded.
    pub(super) value: &'v [u8],
}

impl FieldView<'_> {
    /// Returns the value, unfolded, decoded and trimmed.
    pub(super) fn text(&self) -> String {
        encoded_word::decode(&header::unfold(self.value)).trim().to_owned()
    }

    /// Like [`Self::text`], but charges the work and the memory.
    pub(super) fn charged_text(&self, meter: &Meter) -> Result<String, Exceeded> {
        self.charge_decoding(meter)?;
        let text = self.text();
        meter.scratch(text.len())?;
        Ok(text)
    }

    /// Charges the work of decoding the value, and fails unless there is memory for it.
    pub(super) fn charge_decoding(&self, meter: &Meter) -> Result<(), Exceeded> {
        meter.work(32 + self.value.len())?;
        if self.value.is_ascii() && memchr::memmem::find(self.value, b"=?").is_none() {
            return meter.check(3 * self.value.len());
        }
        // An octet may become three, in buffers that grow by doubling.
        meter.work(4 * self.value.len())?;
        meter.check(14 * self.value.len())
    }
}

impl<'m> HeaderView<'m> {
    /// Reads the header with room for all changes, and charges the work and the memory.
    pub(super) fn charged(sections: [&'m [u8]; 2], meter: &Meter) -> Result<Self, Exceeded> {
        // Each field may be followed by text that is not a field.
        let fields: usize = sections.iter().map(|section| header::fields(section).count()).sum();
        let room = 2 * (fields + sections.len()) + 2 * SIEVE_HEADER_EDITS;
        meter.work(16 * room)?;
        meter.hold(Held::Header, room * size_of::<Entry<'_>>())?;
        Ok(Self::new(sections, room))
    }

    /// Returns the number of fields and of texts between them.
    pub(super) fn entries(&self) -> usize {
        self.entries.len()
    }

    /// Reads consecutive header sections as one header. Only the last section ends in an empty line.
    fn new(sections: [&'m [u8]; 2], room: usize) -> Self {
        let text = |raw: &'m [u8]| Entry { name: b"".into(), value: b"".into(), raw: raw.into() };
        let mut entries = Vec::with_capacity(room);
        for section in sections {
            let mut end = 0;
            for field in header::fields(section) {
                if field.offset > end {
                    entries.push(text(&section[end..field.offset]));
                }
                end = field.offset + field.raw.len();
                let name = field.name.into();
                let value = field.value.into();
                let raw = field.raw.into();
                entries.push(Entry { name, value, raw });
            }
            let rest =
                section[end..].strip_suffix(b"\n").map(|rest| rest.strip_suffix(b"\r").unwrap_or(rest));
            if let Some(rest) = rest.filter(|rest| !rest.is_empty()) {
                entries.push(text(rest));
            }
        }
        Self { entries, growth_octets: 0 }
    }

    /// Returns the fields with that name, in order.
    pub(super) fn fields(&self, name: &str) -> impl Iterator<Item = FieldView<'_>> {
        let fields = self.entries.iter().filter(|entry| !entry.name.is_empty()).enumerate();
        let named = fields.filter(move |(_, entry)| entry.name.eq_ignore_ascii_case(name.as_bytes()));
        named.map(|(position, entry)| FieldView { position, name: &entry.name, value: &entry.value })
    }

    /// Applies a change.
    pub(super) fn apply(&mut self, edit: &HeaderEdit) {
        match edit {
            HeaderEdit::Add { last, name, value } => {
                let raw = format!("{name}: {value}\r\n").into_bytes();
                let name = name.clone().into_bytes();
                let value = value.clone().into_bytes();
                let entry = Entry { name: name.into(), value: value.into(), raw: raw.into() };
                self.growth_octets += entry.raw.len() as isize;
                self.entries.insert(if *last { self.entries.len() } else { 0 }, entry);
            }
            HeaderEdit::Delete(position) => {
                let fields = self.entries.iter().enumerate().filter(|(_, entry)| !entry.name.is_empty());
                if let Some((index, _)) = fields.clone().nth(*position) {
                    self.growth_octets -= self.entries.remove(index).raw.len() as isize;
                }
            }
        }
    }
}

/// Returns the message with `added_header` in front, after applying `edits` to the combined header.
pub fn apply_edits(added_header: &[u8], message: &[u8], edits: &[HeaderEdit]) -> Vec<u8> {
    let (section, body) = message.split_at(header::length(message));
    let mut view = HeaderView::new([added_header, section], 0);
    edits.iter().for_each(|edit| view.apply(edit));
    let mut changed = Vec::new();
    for entry in &view.entries {
        match &entry.raw {
            // An added field must be ASCII (RFC 5293 §4).
            Cow::Owned(added) if !added.is_ascii() => {
                let encoded = seven_bit::to_seven_bit(&[added, &b"\r\n"[..]].concat());
                changed.extend(header::fields(&encoded).take(1).flat_map(|field| field.raw));
            }
            raw => changed.extend_from_slice(raw),
        }
    }
    changed.extend_from_slice(b"\r\n");
    changed.extend_from_slice(body);
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_edits_keep_the_rest_of_the_message() {
        let message = b"A: 1\r\nno field\r\nB: 2\r\n 3\r\nA: 4\r\n\r\nbody\r\n";
        let add = |last, name: &str| HeaderEdit::Add { last, name: name.into(), value: "x".into() };
        let edits = [add(false, "First"), add(true, "Last"), HeaderEdit::Delete(1)];
        let changed = apply_edits(b"", message, &edits);
        assert_eq!(
            String::from_utf8_lossy(&changed),
            "First: x\r\nno field\r\nB: 2\r\n 3\r\nA: 4\r\nLast: x\r\n\r\nbody\r\n"
        );
        assert_eq!(apply_edits(b"", message, &[]), message);
    }
}
