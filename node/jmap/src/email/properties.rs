//! Properties of an Email that come from the message itself: header fields, body parts and their text
//! (RFC 8621 §4.1.2 to §4.1.4). The message is read only if the stored summary lacks a requested property.

use std::collections::HashMap;
use std::ops::Range;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::transfer_encoding::Decoder;
use sterna_gateway_message::{Kind, Part, Summary, charset};
use sterna_node_mailbox::message_loader::READ_HEADER_OCTETS;
use sterna_storage_stores::mailstore::MessageReader;
use sterna_storage_types::Result;

use crate::mime::body_parts::{PartProperties, PartWriter, body_lists, has_attachment};
use crate::mime::header_forms::{self, HeaderProperty};
use crate::objects::{distinct_properties, object_of};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::json_size::{SMALL_OBJECT_OCTETS, names_octets};
use crate::protocol::request_budget::Output;

/// Maximum size of one text part in `bodyValues`, in octets. Longer parts are cut and marked as truncated.
const JMAP_BODY_VALUE_OCTETS: u64 = 4 << 20;

/// Properties that describe the Email's place in the account, as opposed to the content of the message.
const METADATA: [&str; 7] = ["id", "blobId", "threadId", "mailboxIds", "keywords", "size", "receivedAt"];

/// Properties that are derived from the content of the message.
const CONTENT: [&str; 19] = [
    "messageId",
    "inReplyTo",
    "references",
    "sender",
    "from",
    "to",
    "cc",
    "bcc",
    "replyTo",
    "subject",
    "sentAt",
    "hasAttachment",
    "preview",
    "bodyValues",
    "textBody",
    "htmlBody",
    "attachments",
    "bodyStructure",
    "headers",
];

/// Arguments of `Email/get` and `Email/parse` that select properties.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct PropertyArguments {
    #[serde(deserialize_with = "distinct_properties")]
    properties: Option<Vec<String>>,
    #[serde(deserialize_with = "distinct_properties")]
    body_properties: Option<Vec<String>>,
    fetch_text_body_values: bool,
    #[serde(rename = "fetchHTMLBodyValues")]
    fetch_html_body_values: bool,
    fetch_all_body_values: bool,
    max_body_value_bytes: u64,
}

/// The properties that a client requests.
#[derive(Debug, Clone)]
pub(crate) struct EmailProperties {
    pub(crate) metadata: Vec<String>,
    content: Vec<String>,
    headers: Vec<HeaderProperty>,
    parts: PartProperties,
    values: ValueOptions,
}

/// Which text parts `bodyValues` contains.
#[derive(Debug, Clone, Copy)]
struct ValueOptions {
    text: bool,
    html: bool,
    all: bool,
    max_octets: u64,
}

impl EmailProperties {
    /// Parses the requested properties. If the client names no properties, a default list applies.
    /// `with_metadata` says whether that list includes the properties in `METADATA`.
    pub(crate) fn new(arguments: PropertyArguments, with_metadata: bool) -> MethodResult<Self> {
        let usual = || {
            let metadata = METADATA.iter().filter(|_| with_metadata);
            // The last two properties of `CONTENT` are returned only on request.
            metadata.chain(&CONTENT[..17]).map(|name| (*name).to_owned()).collect()
        };
        let mut metadata = Vec::new();
        let mut content = Vec::new();
        let mut headers = Vec::new();
        for property in arguments.properties.unwrap_or_else(usual) {
            if METADATA.contains(&&*property) {
                metadata.push(property);
            } else if CONTENT.contains(&&*property) {
                content.push(property);
            } else if let Some(header) = HeaderProperty::parse(&property)? {
                headers.push(header);
            } else {
                return Err(MethodError::invalid(format!("{property} is not an Email property")));
            }
        }
        let values = ValueOptions {
            text: arguments.fetch_text_body_values,
            html: arguments.fetch_html_body_values,
            all: arguments.fetch_all_body_values,
            max_octets: arguments.max_body_value_bytes,
        };
        let parts = PartProperties::new(arguments.body_properties)?;
        Ok(Self { metadata, content, headers, parts, values })
    }

    /// Returns whether the summary is needed, which is the case if the client requests a content property, a
    /// header field or `threadId`.
    pub(crate) fn needs_summary(&self) -> bool {
        !self.content.is_empty()
            || !self.headers.is_empty()
            || self.metadata.iter().any(|name| name == "threadId")
    }

    /// Returns the memory of an object with these properties, without that of their values.
    pub(crate) fn names_octets(&self) -> usize {
        let headers = self.headers.iter().map(|header| &header.property);
        names_octets(self.metadata.iter().chain(&self.content).chain(headers))
    }

    fn has(&self, name: &str) -> bool {
        self.content.iter().any(|property| property == name)
    }

    fn needs_part_headers(&self) -> bool {
        let lists = ["bodyStructure", "textBody", "htmlBody", "attachments"];
        self.parts.needs_headers() && lists.iter().any(|name| self.has(name))
    }

    /// Returns whether the octets of the message must be read.
    pub(crate) fn needs_octets(&self) -> bool {
        let ValueOptions { text, html, all, .. } = self.values;
        let needs_values = self.has("bodyValues") && (text || html || all);
        !self.headers.is_empty() || self.has("headers") || self.needs_part_headers() || needs_values
    }
}

/// Octets of a message.
pub(crate) enum MessageOctets<'m> {
    /// A stored message, and the length of its local header in octets. The local header consists of the
    /// fields that were prepended for this recipient on delivery.
    Stored(&'m MessageReader, u64),
    /// A message in memory.
    Loaded(&'m [u8]),
    /// The octets are not needed for the requested properties.
    None,
}

impl MessageOctets<'_> {
    /// Reads a range of the message. The offsets in `range` come from the MIME parser, so they are relative
    /// to the end of the local header.
    async fn read(&self, range: &Range<u64>, max_octets: u64) -> Result<Bytes> {
        let end = range.end.min(range.start + max_octets);
        match self {
            Self::Stored(reader, added) => reader.read_all(range.start + added..end + added).await,
            Self::Loaded(octets) => {
                let part = octets.get(range.start as usize..end as usize).unwrap_or_default();
                Ok(Bytes::copy_from_slice(part))
            }
            Self::None => Ok(Bytes::new()),
        }
    }

    /// Reads the header of the message, with its local header.
    async fn header(&self, summary: &Summary<'_>) -> Result<Bytes> {
        let range = &summary.structure.root().header;
        match self {
            Self::Stored(reader, added) => {
                reader.read_all(0..(range.end + added).min(READ_HEADER_OCTETS)).await
            }
            _ => self.read(range, READ_HEADER_OCTETS).await,
        }
    }
}

/// A message whose properties are requested.
pub(crate) struct MessageView<'m> {
    pub(crate) summary: &'m Summary<'m>,
    pub(crate) octets: MessageOctets<'m>,
    pub(crate) blob: &'m str,
    /// Is charged for the values.
    pub(crate) output: &'m Output,
}

impl MessageView<'_> {
    /// Adds the requested properties to `out`.
    pub(crate) async fn write(
        &self,
        properties: &EmailProperties,
        out: &mut Map<String, Value>,
    ) -> MethodResult<()> {
        let structure = &self.summary.structure;
        let output = self.output;
        let header_octets =
            |part: &Part<'_>| READ_HEADER_OCTETS.min(part.header.end - part.header.start) as usize;
        let mut held = output.budget().hold(0).await?;
        let mut header = Bytes::new();
        if !properties.headers.is_empty() || properties.has("headers") {
            held.add(header_octets(structure.root())).await?;
            header = self.octets.header(self.summary).await?;
        }
        let mut headers = HashMap::new();
        if properties.needs_part_headers() {
            for (index, part) in structure.parts().iter().enumerate() {
                held.add(header_octets(part)).await?;
                headers.insert(index, self.octets.read(&part.header, READ_HEADER_OCTETS).await?);
            }
        }
        let writer = PartWriter {
            structure,
            properties: &properties.parts,
            blob: self.blob,
            headers: &headers,
            output,
        };
        let lists = body_lists(structure);
        for name in &properties.content {
            let value = match &**name {
                "hasAttachment" => has_attachment(structure).into(),
                "textBody" => writer.list(&lists.text).await?,
                "htmlBody" => writer.list(&lists.html).await?,
                "attachments" => writer.list(&lists.attachments).await?,
                "bodyStructure" => writer.part(0, true).await?,
                "headers" => header_forms::all(&header, output).await?,
                "bodyValues" => {
                    let ValueOptions { text, html, all, .. } = properties.values;
                    let mut parts: Vec<usize> = Vec::new();
                    parts.extend(lists.text.iter().filter(|_| text || all));
                    parts.extend(lists.html.iter().filter(|_| html || all));
                    if all {
                        parts.extend(0..structure.parts().len());
                    }
                    parts.sort_unstable();
                    self.values(&parts, properties.values.max_octets).await?
                }
                name => self.of_summary(name).await?,
            };
            out.insert(name.clone(), value);
        }
        for property in &properties.headers {
            out.insert(property.property.clone(), property.value(&header, output).await?);
        }
        Ok(())
    }

    /// Returns a property that comes from the envelope, the references or the preview.
    async fn of_summary(&self, name: &str) -> MethodResult {
        type Parser = fn(Option<&[u8]>) -> Value;
        let summary = self.summary;
        let envelope = &self.summary.envelope;
        let (field, parse): (_, Parser) = match name {
            "sender" => return self.addresses(&envelope.sender).await,
            "from" => return self.addresses(&envelope.from).await,
            "to" => return self.addresses(&envelope.to).await,
            "cc" => return self.addresses(&envelope.cc).await,
            "bcc" => return self.addresses(&envelope.bcc).await,
            "replyTo" => return self.addresses(&envelope.reply_to).await,
            "messageId" => (&envelope.message_id, header_forms::message_ids),
            "inReplyTo" => (&envelope.in_reply_to, header_forms::message_ids),
            "subject" => (&envelope.subject, |subject| subject.map(header_forms::text).into()),
            "sentAt" => (&envelope.date, header_forms::sent_date),
            "references" => {
                let length = summary.references.as_deref().map_or(0, str::len);
                return self
                    .output
                    .build(header_forms::max_parsed_octets(length), || self.references())
                    .await;
            }
            // The only remaining property is `preview`.
            _ => {
                let preview = || summary.preview.chars().take(256).collect::<String>().into();
                return self.output.build(SMALL_OBJECT_OCTETS, preview).await;
            }
        };
        let field = field.as_deref();
        self.output
            .build(header_forms::max_parsed_octets(field.map_or(0, <[u8]>::len)), || parse(field))
            .await
    }

    async fn addresses(&self, list: &[HeaderAddress<'_>]) -> MethodResult {
        if list.is_empty() {
            return Ok(Value::Null);
        }
        let texts = list.iter().flat_map(|entry| [&entry.name, &entry.mailbox, &entry.host]).flatten();
        let length = texts.map(|text| text.len()).sum();
        let max_octets = list.len() * SMALL_OBJECT_OCTETS + header_forms::max_parsed_octets(length);
        self.output.build(max_octets, || header_forms::addresses(list)).await
    }

    /// Returns the identifiers in the References field, as stored in the summary. If the message has no
    /// References field, the summary stores the first identifier of In-Reply-To in its place. This fallback
    /// suits a client that composes a reply, because RFC 5322 §3.6.4 specifies the same fallback for the
    /// reply's References field.
    fn references(&self) -> Value {
        let known = self.summary.references.as_deref().unwrap_or_default();
        let ids: Vec<&str> = known.split(' ').filter(|id| !id.is_empty()).collect();
        if ids.is_empty() { Value::Null } else { ids.into() }
    }

    /// Returns `bodyValues`: the decoded text of each text part whose index is in the sorted list `parts`.
    async fn values(&self, parts: &[usize], max_octets: u64) -> MethodResult {
        let mut values = Map::new();
        let all = self.summary.structure.parts();
        // The parts of an attached message do not count as parts of this message.
        let mut attached_until = 0;
        for (index, part) in all.iter().enumerate() {
            if index < attached_until {
                continue;
            }
            if matches!(part.kind, Kind::Message(_)) {
                attached_until = self.summary.structure.subtree(index).end;
            }
            if part.kind != Kind::Text || parts.binary_search(&index).is_err() {
                continue;
            }
            let length = part.octets().min(JMAP_BODY_VALUE_OCTETS) as usize;
            let _held = self.output.budget().hold(length).await?;
            let encoded = self.octets.read(&part.body, JMAP_BODY_VALUE_OCTETS).await?;
            // An octet can become three in UTF-8, and the text is copied once.
            let built = self
                .output
                .build(SMALL_OBJECT_OCTETS + 7 * length, || body_value(part, &encoded, max_octets));
            values.insert(index.to_string(), built.await?);
        }
        Ok(Value::Object(values))
    }
}

/// Returns the `EmailBodyValue` of a text part, from the beginning of its encoded body.
fn body_value(part: &Part<'_>, encoded: &[u8], max_octets: u64) -> Value {
    let is_cut = part.octets() > JMAP_BODY_VALUE_OCTETS;
    let mut decoded = Vec::with_capacity(encoded.len());
    let decoder = Decoder::new(&part.encoding);
    let is_unknown = decoder.is_none();
    let mut decoder = decoder.unwrap_or_else(Decoder::identity);
    decoder.push(encoded, &mut decoded);
    decoder.finish(&mut decoded);
    let name = part.parameter("charset").unwrap_or_default();
    let text = charset::decode(name, &decoded).replace("\r\n", "\n");
    let is_problem = is_unknown || text.contains('\u{fffd}') && !is_cut;
    let length = text.len();
    let mut text = truncated(text, max_octets, part.is_type("text", "html"));
    text.shrink_to_fit();
    let is_truncated = is_cut || text.len() < length;
    object_of([
        ("value", text.into()),
        ("isEncodingProblem", is_problem.into()),
        ("isTruncated", is_truncated.into()),
    ])
}

/// Truncates a text to `max_octets`; 0 means no limit. HTML is never cut within a tag.
fn truncated(mut text: String, max_octets: u64, is_html: bool) -> String {
    let max = usize::try_from(max_octets).unwrap_or(usize::MAX);
    if max == 0 || text.len() <= max {
        return text;
    }
    text.truncate(text.floor_char_boundary(max));
    if is_html
        && let Some(open) = text.rfind('<')
        && !text[open..].contains('>')
    {
        text.truncate(open);
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::protocol::request_budget::test_output;

    async fn properties(message: &str, arguments: Value) -> Value {
        let arguments: PropertyArguments = serde_json::from_value(arguments).expect("valid");
        let properties = EmailProperties::new(arguments, false).expect("valid");
        let summary = Summary::from_message(message.as_bytes());
        let octets = MessageOctets::Loaded(message.as_bytes());
        let mut out = Map::new();
        MessageView { summary: &summary, octets, blob: "B1", output: &test_output().await }
            .write(&properties, &mut out)
            .await
            .expect("reads");
        out.into()
    }

    #[tokio::test]
    async fn text_parts_are_decoded_and_truncated() {
        let message = "Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\r\nContent-Type: text/html; charset=iso-8859-1\r\n\
                       Content-Transfer-Encoding: quoted-printable\r\n\r\nGr=FC=DFe\r\n<a href=3Dx>";
        let arguments = |max: u64| json!({"properties": ["subject", "bodyValues"], "fetchHTMLBodyValues": true, "maxBodyValueBytes": max});
        let value = |text: &str, is_truncated: bool| {
            let value = json!({"value": text, "isEncodingProblem": false, "isTruncated": is_truncated});
            json!({"subject": "Grüße", "bodyValues": {"0": value}})
        };
        assert_eq!(properties(message, arguments(0)).await, value("Grüße\n<a href=x>", false));
        assert_eq!(properties(message, arguments(12)).await, value("Grüße\n", true));
        assert_eq!(properties(message, arguments(3)).await, value("Gr", true));
    }

    #[tokio::test]
    async fn structure_is_written_as_tree() {
        let message = "Content-Type: multipart/mixed; boundary=1\r\n\r\n--1\r\n\r\nA\r\n--1\r\n\
                       Content-Type: application/pdf; name=\"x.pdf\"\r\nX-A: b\r\n\
                       Content-Transfer-Encoding: base64\r\n\r\nQUJD\r\n--1--\r\n";
        let arguments = json!({
            "properties": ["bodyStructure", "hasAttachment"],
            "bodyProperties": ["blobId", "type", "name", "size", "header:X-A:asText"],
        });
        let part = |blob: Value, kind: &str, name: Value, size: u64, header: Value| json!({"blobId": blob, "type": kind, "name": name, "size": size, "header:X-A:asText": header});
        let mut root = part(Value::Null, "multipart/mixed", Value::Null, 122, Value::Null);
        root["subParts"] = json!([
            part("B1_1".into(), "text/plain", Value::Null, 1, Value::Null),
            part("B1_2".into(), "application/pdf", "x.pdf".into(), 3, "b".into()),
        ]);
        let mut written = properties(message, arguments).await;
        written["bodyStructure"]["size"] = 122.into();
        assert_eq!(written, json!({"bodyStructure": root, "hasAttachment": true}));
    }
}
