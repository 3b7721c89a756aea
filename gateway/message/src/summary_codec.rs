//! Binary format of the stored summary. Lengths and numbers are LEB128. Decoding borrows from the stored
//! octets.

use bytes::Bytes;
use sterna_storage_types::{Error, Result, varint};

use super::address::{HeaderAddress, HeaderText};
use super::files::FileMarks;
use super::imap_envelope::ImapEnvelope;
use super::parameter::Parameter;
use super::references::PreviewField;
use super::structure::{Encoding, Kind, Part, Structure};
use super::summary::Summary;

/// Maximum size of the encoded summary stored beside a message, in octets; a larger summary is computed from
/// the body when needed.
const SUMMARY_OCTETS: usize = 64 * 1024;

/// First octet of the stored form.
const VERSION: u8 = 1;

/// The bit for [`Summary::has_irregular_fields`] in the octet that marks the envelope's texts. Older releases
/// ignore it.
const IRREGULAR_FIELDS: u8 = 0x80;
/// The bits for [`FileMarks`] in the same octet. Older releases ignore them too.
const WRAPS_NO_FILE: u8 = 0x40;
const UNUSED_PICTURE: u8 = 0x20;

impl<'a> Summary<'a> {
    /// Returns the stored form, or `None` if it exceeds `SUMMARY_OCTETS`.
    pub fn encode(&self) -> Option<Bytes> {
        self.encode_within(SUMMARY_OCTETS)
    }

    /// Returns the stored form, even if it exceeds `SUMMARY_OCTETS`. The stored form is a few
    /// megabytes long at most, because the number of parts and fields is limited.
    pub fn encode_whole(&self) -> Bytes {
        self.encode_within(usize::MAX).unwrap_or_default()
    }

    fn encode_within(&self, octets: usize) -> Option<Bytes> {
        let mut out = Vec::with_capacity(512);
        out.push(VERSION);
        let beside = PreviewField { preview: self.preview.clone(), references: self.references.clone() };
        put_octets(&mut out, beside.write().as_bytes());
        let marks = out.len();
        put_envelope(&mut out, &self.envelope);
        if self.has_irregular_fields {
            out[marks] |= IRREGULAR_FIELDS;
        }
        if self.file_marks.wraps_no_file {
            out[marks] |= WRAPS_NO_FILE;
        }
        if self.file_marks.has_unused_picture {
            out[marks] |= UNUSED_PICTURE;
        }
        varint::put(&mut out, self.structure.parts.len() as u64);
        for part in &self.structure.parts {
            put_part(&mut out, part);
            if out.len() > octets {
                return None;
            }
        }
        (out.len() <= octets).then(|| out.into())
    }

    /// Decodes the stored form. Fails with `Corrupt` if it is invalid or of an unknown version.
    pub fn decode(stored: &'a [u8]) -> Result<Self> {
        let mut reader = Reader(stored);
        match reader.octet() {
            Some(VERSION) => {}
            version => return Err(Error::Corrupt(format!("summary version {version:?}").into())),
        }
        read_summary(&mut reader).ok_or(Error::Corrupt("summary".into()))
    }
}

fn read_summary<'a>(reader: &mut Reader<'a>) -> Option<Summary<'a>> {
    let PreviewField { preview, references } =
        PreviewField::read(std::str::from_utf8(reader.octets()?).ok()?);
    let marks = *reader.0.first()?;
    let has_irregular_fields = marks & IRREGULAR_FIELDS != 0;
    let file_marks = FileMarks {
        wraps_no_file: marks & WRAPS_NO_FILE != 0,
        has_unused_picture: marks & UNUSED_PICTURE != 0,
    };
    let envelope = read_envelope(reader)?;
    let parts = reader.list(read_part)?;
    let last = parts.len().checked_sub(1)?;
    let whole = parts.iter().enumerate().all(|(index, part)| {
        let childless = matches!(part.kind, Kind::Multipart | Kind::Message(_)) && part.descendants == 0;
        index + part.descendants as usize <= last && !childless
    });
    (whole && reader.0.is_empty()).then_some(Summary {
        envelope,
        structure: Structure { parts },
        preview,
        references,
        has_irregular_fields,
        file_marks,
    })
}

fn put_envelope(out: &mut Vec<u8>, envelope: &ImapEnvelope<'_>) {
    let texts = [&envelope.date, &envelope.subject, &envelope.in_reply_to, &envelope.message_id];
    put_texts(out, &texts);
    let lists =
        [&envelope.from, &envelope.sender, &envelope.reply_to, &envelope.to, &envelope.cc, &envelope.bcc];
    let present =
        lists.iter().enumerate().fold(0, |mask, (bit, list)| mask | u8::from(!list.is_empty()) << bit);
    out.push(present);
    for list in lists.into_iter().filter(|list| !list.is_empty()) {
        varint::put(out, list.len() as u64);
        for entry in list {
            put_texts(out, &[&entry.name, &entry.route, &entry.mailbox, &entry.host]);
        }
    }
}

fn read_envelope<'a>(reader: &mut Reader<'a>) -> Option<ImapEnvelope<'a>> {
    let [date, subject, in_reply_to, message_id] = read_texts(reader)?;
    let present = reader.octet()?;
    let mut list =
        |bit: u8| if present >> bit & 1 == 1 { reader.list(read_address) } else { Some(Vec::new()) };
    let from = list(0)?;
    let sender = list(1)?;
    let reply_to = list(2)?;
    let to = list(3)?;
    let cc = list(4)?;
    let bcc = list(5)?;
    Some(ImapEnvelope { date, subject, from, sender, reply_to, to, cc, bcc, in_reply_to, message_id })
}

fn read_address<'a>(reader: &mut Reader<'a>) -> Option<HeaderAddress<'a>> {
    let [name, route, mailbox, host] = read_texts(reader)?;
    Some(HeaderAddress { name, route, mailbox, host })
}

/// Writes one octet of flags that marks which texts are present. Then writes those texts.
fn put_texts(out: &mut Vec<u8>, texts: &[&Option<HeaderText<'_>>]) {
    out.push(texts.iter().enumerate().fold(0, |mask, (bit, text)| mask | u8::from(text.is_some()) << bit));
    texts.iter().filter_map(|text| text.as_deref()).for_each(|text| put_octets(out, text));
}

fn read_texts<'a, const N: usize>(reader: &mut Reader<'a>) -> Option<[Option<HeaderText<'a>>; N]> {
    let present = reader.octet()?;
    let mut texts = [const { None }; N];
    for (bit, text) in texts.iter_mut().enumerate() {
        *text = reader.text_if(present >> bit & 1 == 1)?;
    }
    Some(texts)
}

fn put_parameters(out: &mut Vec<u8>, parameters: &[Parameter<'_>]) {
    varint::put(out, parameters.len() as u64);
    for (name, value) in parameters {
        put_octets(out, name);
        put_octets(out, value);
    }
}

fn read_parameters<'a>(reader: &mut Reader<'a>) -> Option<Vec<Parameter<'a>>> {
    reader.list(|reader| Some((reader.text()?, reader.text()?)))
}

fn put_part(out: &mut Vec<u8>, part: &Part<'_>) {
    put_octets(out, &part.media_type);
    put_octets(out, &part.media_subtype);
    put_parameters(out, &part.parameters);
    put_texts(out, &[&part.id, &part.description, &part.md5, &part.location]);
    put_encoding(out, &part.encoding);
    out.push(u8::from(part.disposition.is_some()));
    if let Some((kind, parameters)) = &part.disposition {
        put_octets(out, kind);
        put_parameters(out, parameters);
    }
    varint::put(out, part.language.len() as u64);
    part.language.iter().for_each(|tag| put_octets(out, tag));
    for number in [
        part.header.start,
        part.header.end - part.header.start,
        part.body.end - part.body.start,
        part.lines,
        u64::from(part.descendants),
    ] {
        varint::put(out, number);
    }
    match &part.kind {
        Kind::Text => out.push(0),
        Kind::Leaf => out.push(1),
        Kind::Multipart => out.push(2),
        Kind::Message(envelope) => {
            out.push(3);
            put_envelope(out, envelope);
        }
    }
}

fn read_part<'a>(reader: &mut Reader<'a>) -> Option<Part<'a>> {
    let media_type = reader.text()?;
    let media_subtype = reader.text()?;
    let parameters = read_parameters(reader)?;
    let [id, description, md5, location] = read_texts(reader)?;
    let encoding = read_encoding(reader)?;
    let disposition = match reader.octet()? {
        0 => None,
        _ => Some((reader.text()?, read_parameters(reader)?)),
    };
    let language = reader.list(Reader::text)?;
    let start = reader.number()?;
    let middle = start.checked_add(reader.number()?)?;
    let end = middle.checked_add(reader.number()?)?;
    let lines = reader.number()?;
    let descendants = u32::try_from(reader.number()?).ok()?;
    let kind = match reader.octet()? {
        0 => Kind::Text,
        1 => Kind::Leaf,
        2 => Kind::Multipart,
        3 => Kind::Message(Box::new(read_envelope(reader)?)),
        _ => return None,
    };
    let header = start..middle;
    let body = middle..end;
    Some(Part {
        kind,
        media_type,
        media_subtype,
        parameters,
        id,
        description,
        encoding,
        md5,
        disposition,
        language,
        location,
        header,
        body,
        lines,
        descendants,
    })
}

fn put_encoding(out: &mut Vec<u8>, encoding: &Encoding<'_>) {
    match encoding {
        Encoding::SevenBit => out.push(0),
        Encoding::EightBit => out.push(1),
        Encoding::Binary => out.push(2),
        Encoding::Base64 => out.push(3),
        Encoding::QuotedPrintable => out.push(4),
        Encoding::Other(name) => {
            out.push(5);
            put_octets(out, name);
        }
    }
}

fn read_encoding<'a>(reader: &mut Reader<'a>) -> Option<Encoding<'a>> {
    Some(match reader.octet()? {
        0 => Encoding::SevenBit,
        1 => Encoding::EightBit,
        2 => Encoding::Binary,
        3 => Encoding::Base64,
        4 => Encoding::QuotedPrintable,
        5 => Encoding::Other(reader.text()?),
        _ => return None,
    })
}

/// Appends a length and the octets.
fn put_octets(out: &mut Vec<u8>, octets: &[u8]) {
    varint::put(out, octets.len() as u64);
    out.extend_from_slice(octets);
}

/// Reads the values that the `put_` functions of this module write. Its methods return `None` for invalid
/// input.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn octet(&mut self) -> Option<u8> {
        let (first, rest) = self.0.split_first()?;
        self.0 = rest;
        Some(*first)
    }

    fn number(&mut self) -> Option<u64> {
        varint::take(&mut self.0)
    }

    /// Reads the number of items in a list. Each item takes at least one octet, so a number greater than the
    /// length of the remaining input is rejected. This prevents large allocations.
    fn count(&mut self) -> Option<usize> {
        let count = usize::try_from(self.number()?).ok()?;
        (count <= self.0.len()).then_some(count)
    }

    fn octets(&mut self) -> Option<&'a [u8]> {
        let length = self.count()?;
        let (octets, rest) = self.0.split_at(length);
        self.0 = rest;
        Some(octets)
    }

    fn text(&mut self) -> Option<HeaderText<'a>> {
        self.octets().map(HeaderText::Borrowed)
    }

    /// Reads a text if `present` is set.
    fn text_if(&mut self, present: bool) -> Option<Option<HeaderText<'a>>> {
        if present { self.text().map(Some) } else { Some(None) }
    }

    fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let count = self.count()?;
        let mut list = Vec::with_capacity(count.min(64));
        for _ in 0..count {
            list.push(read(self)?);
        }
        Some(list)
    }
}
