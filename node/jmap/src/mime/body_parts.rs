//! Writes the body parts of a message as JSON (RFC 8621 §4.1.4).

use std::collections::HashMap;

use bytes::Bytes;
use serde_json::{Map, Value};
use sterna_gateway_message::header::{self, HEADER_OCTETS};
use sterna_gateway_message::{Kind, Part, Structure, parameter, references};
use sterna_node_mailbox::body_lists::lower;
pub(crate) use sterna_node_mailbox::body_lists::{BodyLists, body_lists, name};

use super::header_forms::{self, HeaderProperty};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::json_size::{SMALL_OBJECT_OCTETS, names_octets};
use crate::protocol::request_budget::Output;

/// Properties of body parts that a client requests.
#[derive(Debug, Clone)]
pub(crate) struct PartProperties {
    names: Vec<String>,
    headers: Vec<HeaderProperty>,
}

const USUAL: [&str; 10] =
    ["partId", "blobId", "size", "name", "type", "charset", "disposition", "cid", "language", "location"];

impl PartProperties {
    pub(crate) fn new(requested: Option<Vec<String>>) -> MethodResult<Self> {
        let Some(requested) = requested else {
            return Ok(Self { names: USUAL.map(str::to_owned).to_vec(), headers: Vec::new() });
        };
        let mut names = Vec::new();
        let mut headers = Vec::new();
        for property in requested {
            match HeaderProperty::parse(&property)? {
                Some(header) => headers.push(header),
                None if USUAL.contains(&&*property) || ["headers", "subParts"].contains(&&*property) => {
                    names.push(property);
                }
                None => return Err(MethodError::invalid(format!("{property} is not a body part property"))),
            }
        }
        Ok(Self { names, headers })
    }

    /// Returns these properties without those that contain header fields.
    pub(crate) fn without_headers(&self) -> Self {
        let names = self.names.iter().filter(|name| *name != "headers").cloned().collect();
        Self { names, headers: Vec::new() }
    }

    /// Returns whether the client requests this property.
    pub(crate) fn has(&self, property: &str) -> bool {
        self.names.iter().any(|name| name == property)
    }

    /// Returns whether the header of a part must be read.
    pub(crate) fn needs_header_of(&self, part: &Part<'_>) -> bool {
        !self.headers.is_empty() || self.has("headers") || self.has("type") && may_be_message(part)
    }
}

/// Converts the body parts of one message to JSON.
pub(crate) struct PartWriter<'m> {
    pub(crate) structure: &'m Structure<'m>,
    pub(crate) properties: &'m PartProperties,
    /// Blob identifier of the message.
    pub(crate) blob: &'m str,
    /// Header sections of the parts, if they are needed.
    pub(crate) headers: &'m HashMap<usize, Bytes>,
    /// Decoded sizes of the parts that have a transfer encoding, if they are needed.
    pub(crate) sizes: &'m HashMap<usize, u64>,
    pub(crate) output: &'m Output,
}

impl PartWriter<'_> {
    /// Returns the parts with these indexes as a JSON array, without their subparts.
    pub(crate) async fn list(&self, parts: &[usize]) -> MethodResult {
        let mut list = Vec::with_capacity(parts.len());
        for index in parts {
            list.push(self.part(*index, false).await?);
        }
        Ok(list.into())
    }

    /// Returns a part as a JSON object, including its subparts if `is_tree` is set.
    pub(crate) async fn part(&self, index: usize, is_tree: bool) -> MethodResult {
        let part = &self.structure.parts()[index];
        let output = self.output;
        let header_octets = HEADER_OCTETS.min((part.header.end - part.header.start) as usize);
        let max_octets = 2 * SMALL_OBJECT_OCTETS + header_forms::max_parsed_octets(header_octets);
        let mut out = output.build(max_octets, || self.of_structure(index)).await?;
        if self.properties.has("headers") {
            out["headers"] = header_forms::all(self.header(index), output).await?;
        }
        output.add(names_octets(self.properties.headers.iter().map(|header| &header.property))).await?;
        for header in &self.properties.headers {
            out[&header.property] = header.value(self.header(index), output).await?;
        }
        if is_tree && part.kind == Kind::Multipart {
            let mut parts = Vec::new();
            for child in self.structure.children(index).collect::<Vec<_>>() {
                parts.push(Box::pin(self.part(child, true)).await?);
            }
            out["subParts"] = parts.into();
        }
        Ok(out)
    }

    /// Returns an object with the requested properties that the structure contains.
    fn of_structure(&self, index: usize) -> Value {
        let part = &self.structure.parts()[index];
        let is_multipart = part.kind == Kind::Multipart;
        let mut out = Map::new();
        for name in &self.properties.names {
            let value = match &**name {
                "partId" if !is_multipart => index.to_string().into(),
                "blobId" if !is_multipart => format!("{}_{index}", self.blob).into(),
                "partId" | "blobId" | "subParts" => Value::Null,
                "size" => self.sizes.get(&index).copied().unwrap_or(part.octets()).into(),
                "name" => crate::mime::body_parts::name(part).into(),
                "type" => media_type(part, self.header(index)).into(),
                "charset" => charset(part).into(),
                "disposition" => part.disposition.as_ref().map(|(kind, _)| lower(kind)).into(),
                "cid" => part.id.as_deref().map(content_id).into(),
                "language" if part.language.is_empty() => Value::Null,
                "language" => part.language.iter().map(|tag| token(tag)).collect(),
                "location" => part.location.as_deref().map(location).into(),
                _ => continue,
            };
            out.insert(name.clone(), value);
        }
        Value::Object(out)
    }

    fn header(&self, index: usize) -> &[u8] {
        self.headers.get(&index).map(|header| &header[..]).unwrap_or_default()
    }
}

/// Returns whether the part may be an attached message in base64 or quoted-printable, which the structure
/// shows as `application/octet-stream`.
fn may_be_message(part: &Part<'_>) -> bool {
    !part.encoding.is_identity() && part.is_type("application", "octet-stream")
}

fn media_type(part: &Part<'_>, section: &[u8]) -> String {
    let field =
        header::fields(section).find(|field| field.is("Content-Type")).filter(|_| may_be_message(part));
    let declared = field.map(|field| lower(&parameter::parse(field.value).0));
    let parsed = || format!("{}/{}", lower(&part.media_type), lower(&part.media_subtype));
    declared.filter(|declared| declared.starts_with("message/")).unwrap_or_else(parsed)
}

/// Returns a value without its comments and the white space around it.
fn token(value: &[u8]) -> String {
    header_forms::raw(header_forms::without_comments(value).trim_ascii())
}

fn content_id(value: &[u8]) -> String {
    let value = token(value);
    let id = references::message_ids(value.as_bytes()).next();
    id.unwrap_or(value)
}

/// Returns the URI of Content-Location. White space in it comes from folding (RFC 2557 §4.4.2).
fn location(value: &[u8]) -> String {
    let is_plain = !value.starts_with(b"=?");
    let text = header_forms::text(value);
    if is_plain { text.split_ascii_whitespace().collect() } else { text }
}

/// Returns the charset of a text part. The default is US-ASCII (RFC 8621 §4.1.4).
fn charset(part: &Part<'_>) -> Option<String> {
    let given = part.parameter("charset").map(|charset| String::from_utf8_lossy(charset).into_owned());
    given.or_else(|| (part.kind == Kind::Text).then(|| "us-ascii".to_owned()))
}

#[cfg(test)]
mod tests {
    use sterna_gateway_message::Summary;

    use super::*;

    fn message(structure: &str) -> String {
        structure.lines().map(str::trim).map(|line| format!("{line}\r\n")).collect()
    }

    /// The example of RFC 8621 §4.1.4.
    #[test]
    fn body_is_decomposed_as_in_rfc() {
        let text = message(
            "Content-Type: multipart/mixed; boundary=1\n\n--1\n\nA\n--1\n\
             Content-Type: multipart/mixed; boundary=2\n\n--2\n\
             Content-Type: multipart/alternative; boundary=3\n\n--3\n\
             Content-Type: multipart/mixed; boundary=4\n\n--4\n\nB\n--4\nContent-Type: image/jpeg\n\
             Content-Disposition: inline\n\nC\n--4\n\nD\n--4--\n--3\n\
             Content-Type: multipart/related; boundary=5\n\n--5\nContent-Type: text/html\n\nE\n--5\n\
             Content-Type: image/jpeg\n\nF\n--5--\n--3--\n--2\nContent-Type: image/jpeg\n\
             Content-Disposition: attachment\n\nG\n--2\nContent-Type: application/x-excel\n\nH\n--2\n\
             Content-Type: message/rfc822\n\nSubject: J\n\nJ\n--2--\n--1\n\nK\n--1--",
        );
        let summary = Summary::from_message(text.as_bytes());
        let letters = |parts: &[usize]| -> String {
            let body = |part: &usize| &summary.structure.parts()[*part].body;
            parts
                .iter()
                .map(|part| text[body(part).start as usize..body(part).end as usize].trim())
                .map(|text| text.chars().last().expect("a letter"))
                .collect()
        };
        let lists = body_lists(&summary.structure);
        assert_eq!(letters(&lists.text), "ABCDK");
        assert_eq!(letters(&lists.html), "AEK");
        assert_eq!(letters(&lists.attachments), "CFGHJ");
        assert!(summary.has_files());
    }

    #[test]
    fn only_form_of_text_serves_for_both() {
        let text = message(
            "Content-Type: multipart/alternative; boundary=1\n\n--1\nContent-Type: text/html\n\nx\n--1--",
        );
        let summary = Summary::from_message(text.as_bytes());
        let lists = BodyLists { text: vec![1], html: vec![1], attachments: vec![] };
        assert_eq!(body_lists(&summary.structure), lists);
        assert!(!summary.has_files());
    }
}
