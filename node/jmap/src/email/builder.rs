//! Creates a message from the properties of an Email (RFC 8621 §4.6).

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use mail_builder::headers::content_type::ContentType;
use mail_builder::headers::message_id::MessageId;
use mail_builder::headers::raw::Raw;
use mail_builder::headers::{Header as _, HeaderType};
use mail_builder::mime::{BodyPart, MimePart};
use serde_json::{Map, Value};
use sterna_gateway_message::{MIME_PARTS, date};
use sterna_node_mailbox::line_ends::{bare_line_feeds, with_line_ends};
use sterna_storage_types::Timestamp;

use crate::mime::new_fields::{NewFields, given_twice, invalid};
use crate::mime::new_part::{NewPart, Place, Source};
use crate::mime::raw_message::repaired;
use crate::protocol::error::SetError;
use crate::protocol::error_type::ErrorType;
use crate::protocol::json_size::memory_octets;
use crate::protocol::request_budget::Held;
use crate::store::blobs::BlobReader;

/// Maximum nesting depth of body parts.
const PART_LEVELS: usize = 20;

/// Most octets that a header field takes besides its value.
const FIELD_OCTETS: usize = 300;

/// Builds messages of an account.
pub(crate) struct EmailBuilder<'c> {
    blobs: BlobReader<'c>,
    max_octets: u64,
    /// Memory for the contents of the parts.
    held: Vec<Held>,
    /// Octets of the contents, parts, and header fields so far. A part can name a text or a file that other
    /// parts name too, so the request's size does not limit the message's size.
    octets: u64,
    parts: usize,
    fields: usize,
    values: Map<String, Value>,
    /// The ids of the attached files that do not exist.
    missing: BTreeSet<String>,
}

impl<'c> EmailBuilder<'c> {
    pub(crate) fn new(blobs: BlobReader<'c>, max_octets: u64) -> Self {
        Self {
            blobs,
            max_octets,
            held: Vec::new(),
            octets: 0,
            parts: 0,
            fields: 0,
            values: Map::new(),
            missing: BTreeSet::new(),
        }
    }

    /// Builds the message, which stays charged until it is dropped. `host` is the domain for the Message-ID,
    /// if one has to be generated.
    pub(crate) async fn build(
        mut self,
        mut email: Map<String, Value>,
        host: &str,
    ) -> Result<Bytes, SetError> {
        self.values = match email.remove("bodyValues").unwrap_or_default() {
            Value::Object(values) => values,
            Value::Null => Map::new(),
            _ => return Err(invalid("bodyValues")),
        };
        // The other properties become header fields, whose encoding can triple a text.
        let header_octets = 3 * email.values().map(memory_octets).sum::<usize>();
        let places = [Place::BodyStructure, Place::TextBody, Place::HtmlBody, Place::Attachments];
        let body = places.map(|place| email.remove(place.property()).unwrap_or_default());
        let place = places.into_iter().zip(&body).find(|(_, value)| !value.is_null());
        let place = place.map_or(Place::BodyStructure, |(place, _)| place);
        let fields = NewFields::of_email(email, &mut self.fields)?;
        let root = Box::pin(self.body(body)).await?;
        // The fields of the outermost part are in the same section as those of the Email.
        if let Some(property) = root.headers.iter().find_map(|(name, _)| fields.property_of(name)) {
            return Err(given_twice(property, place.property()));
        }
        if !self.missing.is_empty() {
            let error = SetError::new(ErrorType::BlobNotFound, "an attached file does not exist");
            return Err(error.with("notFound", Vec::from_iter(self.missing)));
        }
        let capacity = self.octets as usize / 2 * 3 + header_octets + self.fields * FIELD_OCTETS + 2048;
        let held = self.blobs.budget.hold(capacity).await?;
        let mut message = Vec::with_capacity(capacity);
        write_message(fields, root, host, &mut message);
        match message.len() as u64 > self.max_octets {
            true => Err(too_large(self.max_octets)),
            false => {
                message.shrink_to_fit();
                Ok(held.attach(message))
            }
        }
    }

    /// Builds the outermost part. Attachments that the text embeds go into `multipart/related` with it.
    async fn body(&mut self, properties: [Value; 4]) -> Result<MimePart<'static>, SetError> {
        let [structure, text, html, attachments] = properties;
        if !structure.is_null() {
            if !(text.is_null() && html.is_null() && attachments.is_null()) {
                return Err(SetError::invalid(["bodyStructure"], "cannot be combined with lists of parts"));
            }
            let part = self.read(structure, Place::BodyStructure)?;
            return self.part(part, Place::BodyStructure, 0).await;
        }
        let mut texts = Vec::new();
        let mut richest_type = None;
        for (place, value) in [(Place::TextBody, text), (Place::HtmlBody, html)] {
            let mut list = list(value, place)?;
            let Some(part) = list.pop() else { continue };
            if !list.is_empty() {
                return Err(invalid(place.property()));
            }
            let part = self.read(part, place)?;
            texts.push(self.part(part, place, 0).await?);
            richest_type = place.required_type();
        }
        let mut embedded = Vec::new();
        let mut mixed = Vec::new();
        for attachment in list(attachments, Place::Attachments)? {
            let part = self.read(attachment, Place::Attachments)?;
            let parts = if part.is_embedded && !texts.is_empty() { &mut embedded } else { &mut mixed };
            parts.push(self.part(part, Place::Attachments, 0).await?);
        }
        if let Some(root_type) = richest_type.filter(|_| !embedded.is_empty()) {
            let parts: Vec<_> = texts.pop().into_iter().chain(embedded).collect();
            texts.push(MimePart::new(
                ContentType::new("multipart/related").attribute("type", root_type),
                parts,
            ));
        }
        let text =
            if texts.len() > 1 { Some(MimePart::new("multipart/alternative", texts)) } else { texts.pop() };
        Ok(match mixed.is_empty() {
            true => text.unwrap_or_else(|| MimePart::new("text/plain", "")),
            false => MimePart::new("multipart/mixed", text.into_iter().chain(mixed).collect::<Vec<_>>()),
        })
    }

    fn read(&mut self, part: Value, place: Place) -> Result<NewPart, SetError> {
        self.parts += 1;
        if self.parts > MIME_PARTS {
            return Err(SetError::new(ErrorType::TooLarge, "the message has too many parts"));
        }
        NewPart::read(part, place, &mut self.fields)
    }

    /// Adds the content to a part.
    async fn part(
        &mut self,
        part: NewPart,
        place: Place,
        level: usize,
    ) -> Result<MimePart<'static>, SetError> {
        if level > PART_LEVELS {
            return Err(SetError::invalid([place.property()], "parts are nested too deeply"));
        }
        self.blobs.budget.pause().await;
        let mut built = match part.source {
            Source::SubParts(inner) => {
                let mut parts = Vec::with_capacity(inner.len());
                for one in inner {
                    let one = self.read(one, Place::BodyStructure)?;
                    parts.push(Box::pin(self.part(one, Place::BodyStructure, level + 1)).await?);
                }
                MimePart::raw(parts)
            }
            Source::Text(id) => {
                let text = self.text(&id).await?;
                self.leaf(&part.media_type, text).await?
            }
            Source::File(blob) => {
                let file = self.file(blob).await?;
                self.leaf(&part.media_type, file).await?
            }
        };
        built.headers.splice(..0, part.fields.into_iter().map(|(name, value)| (name.into(), value)));
        Ok(built)
    }

    /// Returns a part with this content. Sets its transfer encoding unless the writer's choice keeps the
    /// content intact.
    async fn leaf(&mut self, media_type: &str, content: Vec<u8>) -> Result<MimePart<'static>, SetError> {
        if media_type.starts_with("message/") {
            let (message, held) = repaired(self.blobs.budget, &content).await?.unzip();
            self.held.extend(held);
            self.count(message.as_ref().map_or(0, Vec::len).saturating_sub(content.len()) as u64)?;
            // Base64 and quoted-printable are not allowed for an attached message (RFC 2046 §5.2.1).
            let message = message.unwrap_or(content);
            let encoding = if message.is_ascii() { "7bit" } else { "8bit" };
            return Ok(MimePart::raw(message).transfer_encoding(encoding));
        }
        if media_type.starts_with("text/") && !is_lines(&content) {
            self.held.push(self.blobs.budget.hold(content.len() / 2 * 3).await?);
            return Ok(MimePart::raw(base64_lines(&content)).transfer_encoding("base64"));
        }
        Ok(MimePart::raw(BodyPart::Binary(content.into())))
    }

    /// Counts further octets of content. Fails if the message becomes too large.
    fn count(&mut self, octets: u64) -> Result<(), SetError> {
        self.octets += octets;
        if self.octets > self.max_octets { Err(too_large(self.max_octets)) } else { Ok(()) }
    }

    /// Returns a text of `bodyValues`, with CR LF at the ends of its lines.
    async fn text(&mut self, id: &str) -> Result<Vec<u8>, SetError> {
        let is_whole = |value: &&Value| {
            ["isTruncated", "isEncodingProblem"]
                .iter()
                .all(|name| value[name].is_null() || value[name] == false)
        };
        let text = self.values.get(id).filter(is_whole).and_then(|value| value["value"].as_str());
        let text = text.ok_or_else(|| invalid("bodyValues"))?.as_bytes();
        let missing = bare_line_feeds(text);
        self.held.push(self.blobs.budget.hold(text.len() + missing).await?);
        let text = with_line_ends(text, missing);
        self.count(text.len() as u64).map(|()| text)
    }

    /// Reads an attached file. A file that does not exist is noted in `missing`, and is empty.
    async fn file(&mut self, blob: String) -> Result<Vec<u8>, SetError> {
        let file = match self.blobs.id(&blob) {
            Some(id) if !self.missing.contains(&blob) => self.blobs.open(&id).await?,
            _ => None,
        };
        let Some(file) = file else {
            self.missing.insert(blob);
            return Ok(Vec::new());
        };
        // No sensible encoding takes more than four octets for one, so the size limit also limits what is
        // read.
        let least_octets = file.octets().unwrap_or(file.stored_octets() / 4);
        self.count(least_octets)?;
        let (octets, held) = self.blobs.load_owned(file).await?;
        self.held.push(held);
        self.count((octets.len() as u64).saturating_sub(least_octets)).map(|()| octets)
    }
}

/// Writes the message, with the required fields that the client has left out.
fn write_message(fields: NewFields, root: MimePart<'static>, host: &str, message: &mut Vec<u8>) {
    let lacks = |field: &&str| {
        fields.property_of(field).is_none()
            && !root.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(field))
    };
    let date =
        Some("Date").filter(lacks).map(|name| (name, Raw::new(date::rfc5322(Timestamp::now())).into()));
    let id = MessageId::new(format!("{:032x}@{host}", rand::random::<u128>()));
    let id = Some("Message-ID").filter(lacks).map(|name| (name, id.into()));
    let version = Some("MIME-Version").filter(lacks).map(|name| (name, Raw::new("1.0").into()));
    let given = fields.list.iter().map(|(name, value)| (name.as_str(), value));
    let generated: [Option<(&str, HeaderType<'_>)>; 3] = [date, id, version];
    for (name, value) in given.chain(generated.iter().flatten().map(|(name, value)| (*name, value))) {
        message.extend_from_slice(format!("{name}: ").as_bytes());
        value.write_header(message, name.len() + 2);
    }
    root.write_part(message);
}

fn list(value: Value, place: Place) -> Result<Vec<Value>, SetError> {
    match value {
        Value::Array(list) => Ok(list),
        Value::Null => Ok(Vec::new()),
        _ => Err(invalid(place.property())),
    }
}

fn too_large(max_octets: u64) -> SetError {
    SetError::new(ErrorType::TooLarge, "the message is too large").with("maxSize", max_octets)
}

/// Returns whether a text has no NUL, and CR and LF only in pairs. The writer would change the line ends of
/// any other text, or write it without an encoding.
fn is_lines(text: &[u8]) -> bool {
    text.split_inclusive(|octet| *octet == b'\n').all(|line| {
        !line.strip_suffix(b"\r\n").unwrap_or(line).iter().any(|octet| matches!(octet, 0 | b'\r' | b'\n'))
    })
}

/// Encodes a file as base64, in lines of 76 octets (RFC 2045 §6.8).
fn base64_lines(file: &[u8]) -> Vec<u8> {
    let mut encoded = String::with_capacity(file.len().div_ceil(57) * 78);
    for line in file.chunks(57) {
        STANDARD.encode_string(line, &mut encoded);
        encoded.push_str("\r\n");
    }
    encoded.into_bytes()
}
