//! Creates a message from the properties of an Email (RFC 8621 §4.6).

use std::collections::HashSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use mail_builder::headers::address::Address;
use mail_builder::headers::content_type::ContentType;
use mail_builder::headers::message_id::MessageId;
use mail_builder::headers::raw::Raw;
use mail_builder::headers::text::Text;
use mail_builder::headers::{Header as _, HeaderType};
use mail_builder::mime::{BodyPart, MimePart};
use serde_json::{Map, Value};
use sterna_gateway_message::header::HEADER_FIELDS;
use sterna_gateway_message::{MIME_PARTS, date};
use sterna_node_mailbox::line_ends::{bare_line_feeds, needs_repair, with_line_ends};
use sterna_storage_types::Timestamp;

use crate::mime::header_forms::{Form, HeaderProperty};
use crate::protocol::dates;
use crate::protocol::error::SetError;
use crate::protocol::error_type::ErrorType;
use crate::protocol::json_size::memory_octets;
use crate::protocol::request_budget::Held;
use crate::store::blobs::BlobReader;

/// The properties that map to header fields. The fields are written in this order.
const FIELDS: [(&str, &str, Form); 11] = [
    ("sentAt", "Date", Form::Date),
    ("from", "From", Form::Addresses),
    ("sender", "Sender", Form::Addresses),
    ("replyTo", "Reply-To", Form::Addresses),
    ("to", "To", Form::Addresses),
    ("cc", "Cc", Form::Addresses),
    ("bcc", "Bcc", Form::Addresses),
    ("messageId", "Message-ID", Form::MessageIds),
    ("inReplyTo", "In-Reply-To", Form::MessageIds),
    ("references", "References", Form::MessageIds),
    ("subject", "Subject", Form::Text),
];

/// Maximum nesting depth of body parts.
const PART_LEVELS: usize = 20;

/// Most octets that a header field takes besides its value.
const FIELD_OCTETS: usize = 300;

type HeaderFields = Vec<(String, HeaderType<'static>)>;

/// Builds messages of an account.
pub(crate) struct EmailBuilder<'c> {
    blobs: BlobReader<'c>,
    max_octets: u64,
    /// Memory for the contents of the parts.
    held: Vec<Held>,
    /// Octets of the contents, parts, and fields from `header:` properties so far. A part can name a text or
    /// a file that other parts name too, so the request's size does not limit the message's size.
    octets: u64,
    parts: usize,
    fields: usize,
    values: Map<String, Value>,
}

impl<'c> EmailBuilder<'c> {
    pub(crate) fn new(blobs: BlobReader<'c>, max_octets: u64) -> Self {
        Self { blobs, max_octets, held: Vec::new(), octets: 0, parts: 0, fields: 0, values: Map::new() }
    }

    /// Builds the message, which stays charged until it is dropped. `host` is the domain for the Message-ID,
    /// if one has to be generated.
    pub(crate) async fn build(
        mut self,
        mut email: Map<String, Value>,
        host: &str,
    ) -> Result<Bytes, SetError> {
        if let Some(Value::Object(values)) = email.remove("bodyValues") {
            self.values = values;
        }
        // The other properties become header fields, whose encoding can triple a text.
        let header_octets = 3 * email.values().map(memory_octets).sum::<usize>();
        let mut fields = HeaderFields::new();
        for (property, name, form) in FIELDS {
            if let Some(value) = email.remove(property).filter(|value| !value.is_null()) {
                fields.push((name.to_owned(), header_value(form, &value).ok_or_else(|| invalid(property))?));
            }
        }
        let body: Vec<_> =
            ["bodyStructure", "textBody", "htmlBody", "attachments"].map(|name| email.remove(name)).into();
        fields.extend(header_fields(email, false, &mut self.fields)?);
        if let Some(name) = repeated_field(&fields) {
            return Err(SetError::invalid([name], "the field is given twice"));
        }
        let has = |fields: &HeaderFields, name: &str| {
            fields.iter().any(|(field, _)| field.eq_ignore_ascii_case(name))
        };
        if !has(&fields, "Date") {
            fields.insert(0, ("Date".to_owned(), Raw::new(date::rfc5322(Timestamp::now())).into()));
        }
        if !has(&fields, "Message-ID") {
            let id = format!("{:032x}@{host}", rand::random::<u128>());
            fields.push(("Message-ID".to_owned(), MessageId::new(id).into()));
        }
        let part = Box::pin(self.body(body)).await?;
        let capacity = self.octets as usize / 2 * 3 + header_octets + self.fields * FIELD_OCTETS + 2048;
        let held = self.blobs.budget.hold(capacity).await?;
        let mut message = Vec::with_capacity(capacity);
        for (name, value) in fields {
            message.extend_from_slice(format!("{name}: ").as_bytes());
            value.write_header(&mut message, name.len() + 2);
        }
        message.extend_from_slice(b"MIME-Version: 1.0\r\n");
        part.write_part(&mut message);
        match message.len() as u64 > self.max_octets {
            true => Err(too_large(self.max_octets)),
            false => {
                message.shrink_to_fit();
                Ok(held.attach(message))
            }
        }
    }

    async fn body(&mut self, properties: Vec<Option<Value>>) -> Result<MimePart<'static>, SetError> {
        let mut properties = properties.into_iter().map(|value| value.filter(|value| !value.is_null()));
        let mut next = || properties.next().flatten();
        let structure = next();
        let text = next();
        let html = next();
        let attachments = next();
        if let Some(structure) = structure {
            if text.is_some() || html.is_some() || attachments.is_some() {
                return Err(SetError::invalid(["bodyStructure"], "cannot be combined with lists of parts"));
            }
            return self.part(structure, None, 0).await;
        }
        let mut bodies = Vec::new();
        for (property, list, kind) in [("textBody", text, "text/plain"), ("htmlBody", html, "text/html")] {
            let Some(list) = list else { continue };
            let Value::Array(mut list) = list else { return Err(invalid(property)) };
            match (list.pop(), list.is_empty()) {
                (Some(part), true) => bodies.push(self.part(part, Some(kind), 0).await?),
                (None, _) => {}
                (Some(_), false) => return Err(invalid(property)),
            }
        }
        let body = match bodies.len() {
            0 => None,
            1 => bodies.pop(),
            _ => Some(MimePart::new("multipart/alternative", BodyPart::Multipart(bodies))),
        };
        let mut parts: Vec<MimePart<'static>> = body.into_iter().collect();
        let Value::Array(attachments) = attachments.unwrap_or_else(|| Value::Array(Vec::new())) else {
            return Err(invalid("attachments"));
        };
        let has_attachments = !attachments.is_empty();
        for attachment in attachments {
            parts.push(self.part(attachment, None, 0).await?);
        }
        match (parts.pop(), has_attachments) {
            (Some(only), false) => Ok(only),
            (Some(last), true) => {
                parts.push(last);
                Ok(MimePart::new("multipart/mixed", BodyPart::Multipart(parts)))
            }
            (None, _) => Ok(text_part("text/plain", "")),
        }
    }

    async fn part(
        &mut self,
        part: Value,
        expected: Option<&str>,
        level: usize,
    ) -> Result<MimePart<'static>, SetError> {
        let Value::Object(mut part) = part else { return Err(invalid("bodyStructure")) };
        if level > PART_LEVELS {
            return Err(SetError::invalid(["bodyStructure"], "parts are nested too deeply"));
        }
        self.parts += 1;
        if self.parts > MIME_PARTS {
            return Err(SetError::new(ErrorType::TooLarge, "the message has too many parts"));
        }
        let mut take = |name: &str| match part.remove(name) {
            Some(Value::String(text)) => Some(clean(&text)),
            _ => None,
        };
        let id = take("partId");
        let blob = take("blobId");
        let kind = take("type");
        let name = take("name");
        let disposition = take("disposition");
        let cid = take("cid");
        let location = take("location");
        let charset = take("charset");
        let inner = part.remove("subParts").filter(|value| !value.is_null());
        let language = part.remove("language").filter(|value| !value.is_null());
        part.remove("size");
        let kind = kind.unwrap_or_else(|| expected.unwrap_or("text/plain").to_owned()).to_ascii_lowercase();
        let is_valid =
            |character: char| character.is_ascii_alphanumeric() || "!#$&-^_.+/".contains(character);
        if kind.split('/').count() != 2
            || !kind.chars().all(is_valid)
            || expected.is_some_and(|expected| expected != kind)
        {
            return Err(invalid("type"));
        }
        let mut content_type = ContentType::new(kind.clone());
        let (contents, encoding) = if kind.starts_with("multipart/") {
            let Some(Value::Array(inner)) = inner else { return Err(invalid("subParts")) };
            let mut parts = Vec::with_capacity(inner.len());
            for one in inner {
                parts.push(Box::pin(self.part(one, None, level + 1)).await?);
            }
            (BodyPart::Multipart(parts), None)
        } else if let Some(blob) = blob {
            if let Some(charset) = charset {
                content_type = content_type.attribute("charset", charset);
            }
            let file = self.file(&blob).await?;
            if kind.starts_with("message/") {
                // Base64 and quoted-printable are not allowed for an attached message (RFC 2046 §5.2.1).
                (BodyPart::Binary(file.into()), Some("8bit"))
            } else if kind.starts_with("text/") && expected.is_none() && needs_repair(&file) {
                // The builder would change the line ends of a text file that is shown inline.
                (BodyPart::Binary(base64_lines(&file).into()), Some("base64"))
            } else {
                (BodyPart::Binary(file.into()), None)
            }
        } else {
            content_type = content_type.attribute("charset", "utf-8");
            (BodyPart::Text(self.text(id.as_deref()).await?.into()), None)
        };
        if let Some(name) = &name {
            content_type = content_type.attribute("name", name.clone());
        }
        let mut built = MimePart::raw(contents).header("Content-Type", content_type);
        if disposition.is_some() || name.is_some() {
            let disposition = disposition.unwrap_or_else(|| "attachment".to_owned());
            let mut disposition = ContentType::new(disposition);
            if let Some(name) = name {
                disposition = disposition.attribute("filename", name);
            }
            built = built.header("Content-Disposition", disposition);
        }
        if let Some(cid) = cid {
            built = built.cid(cid);
        }
        if let Some(location) = location {
            built = built.location(location);
        }
        if let Some(language) = language {
            let tags: Vec<&str> =
                language.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
            built = built.header("Content-Language", Raw::new(clean(&tags.join(", "))));
        }
        if let Some(encoding) = encoding {
            built = built.transfer_encoding(encoding);
        }
        for (field, value) in header_fields(part, true, &mut self.fields)? {
            built = built.header(field, value);
        }
        Ok(built)
    }

    /// Returns a text of `bodyValues`, with CR LF at the ends of its lines.
    async fn text(&mut self, id: Option<&str>) -> Result<String, SetError> {
        let value = id.and_then(|id| self.values.get(id)).and_then(|value| value.get("value"));
        let text = value.and_then(Value::as_str).ok_or_else(|| invalid("bodyValues"))?;
        let missing = bare_line_feeds(text.as_bytes());
        self.octets += (text.len() + missing) as u64;
        if self.octets > self.max_octets {
            return Err(too_large(self.max_octets));
        }
        self.held.push(self.blobs.budget.hold(text.len() + missing).await?);
        String::from_utf8(with_line_ends(text.as_bytes(), missing)).map_err(|_| invalid("bodyValues"))
    }

    /// Reads an attached file.
    async fn file(&mut self, blob: &str) -> Result<Vec<u8>, SetError> {
        let missing = || {
            SetError::new(ErrorType::BlobNotFound, "an attached file does not exist")
                .with("notFound", vec![blob.to_owned()])
        };
        let id = self.blobs.id(blob).ok_or_else(missing)?;
        let file = self.blobs.open(&id).await?.ok_or_else(missing)?;
        // No sensible encoding takes more than four octets for one, so the size limit also limits what is
        // read.
        let least_octets = file.octets().unwrap_or(file.stored_octets() / 4);
        if self.octets + least_octets > self.max_octets {
            return Err(too_large(self.max_octets));
        }
        let (octets, held) = self.blobs.load_owned(file).await?;
        self.held.push(held);
        self.octets += least_octets.max(octets.len() as u64);
        match self.octets > self.max_octets {
            true => Err(too_large(self.max_octets)),
            false => Ok(octets),
        }
    }
}

/// Returns the name of the first field that repeats an earlier one. `X-` fields may repeat.
fn repeated_field(fields: &[(String, HeaderType<'_>)]) -> Option<String> {
    let mut seen = HashSet::new();
    fields.iter().find_map(|(name, _)| {
        let lower = name.to_ascii_lowercase();
        (!lower.starts_with("x-") && !seen.insert(lower)).then(|| name.clone())
    })
}

fn text_part(kind: &'static str, text: &'static str) -> MimePart<'static> {
    MimePart::new(ContentType::new(kind).attribute("charset", "utf-8"), text)
}

fn invalid(property: &str) -> SetError {
    SetError::invalid([property], "the value is not valid")
}

fn too_large(max_octets: u64) -> SetError {
    SetError::new(ErrorType::TooLarge, "the message is too large").with("maxSize", max_octets)
}

/// Removes control characters, because they could be used to inject another header field.
fn clean(text: &str) -> String {
    text.chars().filter(|character| !character.is_control()).collect()
}

/// Reads properties of the form `header:NAME:asFORM`. Any other property is an error. `count` is the
/// number of such fields in the message so far.
fn header_fields(
    properties: Map<String, Value>,
    is_part: bool,
    count: &mut usize,
) -> Result<HeaderFields, SetError> {
    let mut fields = HeaderFields::new();
    for (property, value) in properties.into_iter().filter(|(_, value)| !value.is_null()) {
        let header = HeaderProperty::parse(&property).ok().flatten().ok_or_else(|| invalid(&property))?;
        let field = header.field.to_ascii_lowercase();
        // Fields that describe the content are generated from other properties, so the client cannot set
        // them.
        let is_reserved = match field.strip_prefix("content-") {
            Some(rest) => !is_part || ["type", "transfer-encoding", "disposition"].contains(&rest),
            None => field == "mime-version",
        };
        if is_reserved {
            return Err(invalid(&property));
        }
        let values: Vec<&Value> = match (&value, header.all) {
            (Value::Array(values), true) => values.iter().collect(),
            (_, true) => return Err(invalid(&property)),
            (value, false) => vec![value],
        };
        *count += values.len();
        if *count > HEADER_FIELDS {
            return Err(SetError::new(ErrorType::TooLarge, "the message has too many header fields"));
        }
        for value in values {
            let value = header_value(header.form, value).ok_or_else(|| invalid(&property))?;
            fields.push((header.field.clone(), value));
        }
    }
    Ok(fields)
}

fn header_value(form: Form, value: &Value) -> Option<HeaderType<'static>> {
    let texts = || value.as_array()?.iter().map(|one| Some(clean(one.as_str()?))).collect::<Option<Vec<_>>>();
    Some(match form {
        Form::Raw => Raw::new(clean(value.as_str()?).trim().to_owned()).into(),
        Form::Text => Text::new(clean(value.as_str()?)).into(),
        Form::Date => {
            let text = value.as_str()?;
            dates::parse(text)?;
            Raw::new(rfc5322(text)?).into()
        }
        Form::Addresses => Address::new_list(addresses(value)?).into(),
        Form::GroupedAddresses => {
            let group = |group: &Value| {
                let addresses = addresses(&group["addresses"])?;
                Some(match group["name"].as_str() {
                    Some(name) => vec![Address::new_group(Some(clean(name)), addresses)],
                    None => addresses,
                })
            };
            let groups: Option<Vec<_>> = value.as_array()?.iter().map(group).collect();
            Address::new_list(groups?.into_iter().flatten().collect()).into()
        }
        Form::MessageIds => {
            let ids = texts()?;
            let is_valid = |id: &String| !id.is_empty() && !id.contains(['<', '>', ' ']);
            if !ids.iter().all(is_valid) {
                return None;
            }
            MessageId::from(ids).into()
        }
        Form::Urls => {
            let bracketed = |url: &String| (!url.contains(['<', '>'])).then(|| format!("<{url}>"));
            let urls = texts()?.iter().map(bracketed).collect::<Option<Vec<_>>>()?;
            Raw::new(urls.join(", ")).into()
        }
    })
}

fn addresses(value: &Value) -> Option<Vec<Address<'static>>> {
    let address = |one: &Value| {
        let email = clean(one["email"].as_str()?);
        // Drafts may have incomplete addresses, so the syntax is not fully checked. Characters that would
        // change how the rest of the field is parsed are refused, except in a quoted local part.
        let is_plain = !after_quoted_string(&email).unwrap_or(&email).contains(['<', '>', ',', ';']);
        let name = one["name"].as_str().map(clean).filter(|name| !name.is_empty());
        is_plain.then(|| Address::new_address(name, email.trim().to_owned()))
    };
    value.as_array()?.iter().map(address).collect()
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

/// Returns the text after a leading quoted string (RFC 5322 §3.2.4); `None` if there is no complete one.
fn after_quoted_string(text: &str) -> Option<&str> {
    let mut characters = text.strip_prefix('"')?.chars();
    loop {
        match characters.next()? {
            '"' => return Some(characters.as_str()),
            '\\' => {
                characters.next()?;
            }
            _ => {}
        }
    }
}

/// Converts a valid JMAP `Date` to the date format of RFC 5322, keeping its time zone.
fn rfc5322(text: &str) -> Option<String> {
    let time = dates::parse(text)?;
    let zone = match text.get(text.len().checked_sub(6)?..) {
        Some(zone) if zone.starts_with(['+', '-']) => zone.replace(':', ""),
        _ => "+0000".to_owned(),
    };
    let minutes = zone[1..3].parse::<i64>().ok()? * 60 + zone[3..5].parse::<i64>().ok()?;
    let east = if zone.starts_with('-') { -minutes } else { minutes };
    let there = date::rfc5322(Timestamp::from_secs(time.as_secs() + 60 * east));
    Some(there.replace("+0000", &zone))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn header_values_cannot_begin_other_fields() {
        let written = |form, value: Value| {
            let mut out = Vec::new();
            header_value(form, &value).map(|value| value.write_header(&mut out, 4))?;
            Some(String::from_utf8(out).expect("UTF-8"))
        };
        let evil = "x\r\nBcc: eve@x";
        for (form, value) in [
            (Form::Raw, json!(evil)),
            (Form::Text, json!(evil)),
            (Form::Addresses, json!([{"name": evil, "email": "a@x"}])),
            (Form::Addresses, json!([{"name": null, "email": evil}])),
            (Form::Urls, json!([evil])),
        ] {
            let text = written(form, value).expect("valid");
            assert!(!text.trim_end().contains("\r\nBcc"), "{text}");
        }
        assert_eq!(written(Form::Addresses, json!([{"email": "a@x>, <b@x"}])), None);
        assert_eq!(written(Form::MessageIds, json!(["a@x> <b@x"])), None);
        let date = written(Form::Date, json!("2014-10-30T14:12:00+08:00"));
        assert_eq!(date.as_deref(), Some("Thu, 30 Oct 2014 14:12:00 +0800\r\n"));
    }

    #[test]
    fn one_entry_cannot_expand_to_several() {
        let is_accepted = |email: &str| addresses(&json!([{"email": email}])).is_some();
        for email in [r#""a"@x>, <b@x"#, r#""a>, <b@x"#, r#""a\\">, <"b"@x"#, r#""a"@x;"#] {
            assert!(!is_accepted(email), "{email}");
        }
        for email in [r#""a,b"@x"#, r#""a\">;"@x"#, r#""ann"#, "ann"] {
            assert!(is_accepted(email), "{email}");
        }
        assert!(header_value(Form::Urls, &json!(["mailto:a@x>, <mailto:b@x"])).is_none());
    }
}
