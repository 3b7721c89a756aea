//! Turns the properties of a new body part into its header, and finds the source of its content
//! (RFC 8621 §4.6).

use mail_builder::headers::HeaderType;
use mail_builder::headers::content_type::ContentType;
use mail_builder::headers::message_id::MessageId;
use mail_builder::headers::raw::Raw;
use serde_json::{Map, Value};
use sterna_gateway_message::parameter;

use super::header_forms::HeaderProperty;
use super::new_fields::{NewFields, add_to_count, clean, encoded_words, given_twice, invalid};
use crate::protocol::error::SetError;

/// The property of the Email in which a part is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    TextBody,
    HtmlBody,
    Attachments,
    BodyStructure,
}

impl Place {
    pub(crate) fn property(self) -> &'static str {
        match self {
            Self::TextBody => "textBody",
            Self::HtmlBody => "htmlBody",
            Self::Attachments => "attachments",
            Self::BodyStructure => "bodyStructure",
        }
    }

    /// Returns the type that a part must have here.
    pub(crate) fn required_type(self) -> Option<&'static str> {
        match self {
            Self::TextBody => Some("text/plain"),
            Self::HtmlBody => Some("text/html"),
            Self::Attachments | Self::BodyStructure => None,
        }
    }
}

/// Where the content of a part comes from.
pub(crate) enum Source {
    /// A key of `bodyValues`.
    Text(String),
    /// A blob id.
    File(String),
    SubParts(Vec<Value>),
}

/// A body part without its content.
pub(crate) struct NewPart {
    /// Type and subtype, in lower case.
    pub(crate) media_type: String,
    pub(crate) source: Source,
    /// All fields except Content-Transfer-Encoding.
    pub(crate) fields: Vec<(String, HeaderType<'static>)>,
    /// Whether the part is shown within the text that refers to its Content-ID.
    pub(crate) is_embedded: bool,
}

impl NewPart {
    /// Reads an `EmailBodyPart`. `count` is the number of fields in the message so far.
    pub(crate) fn read(part: Value, place: Place, count: &mut usize) -> Result<Self, SetError> {
        let Value::Object(mut part) = part else { return Err(invalid(place.property())) };
        let source = source(&mut part)?;
        let mut content_type = content_type(&mut part, &source, place)?;
        let media_type = content_type.c_type.to_string();
        let disposition = with_parameters(&mut part, "disposition", "Content-Disposition")?;
        if disposition.as_ref().is_some_and(|disposition| !is_token(&disposition.c_type)) {
            return Err(invalid("disposition"));
        }
        let parameters = [Some(&content_type), disposition.as_ref()]
            .into_iter()
            .flatten()
            .flat_map(|field| &field.attributes);
        add_to_count(count, parameters.filter(|(name, _)| name != "charset").count())?;
        // Readers decode encoded words in a file name, so a name that looks like one is encoded.
        let name = take_text(&mut part, "name")?;
        let name = name.map(|name| if name.contains("=?") { encoded_words(&name) } else { name });
        let fields = other_fields(part, count)?;
        let has_id = fields.property_of("Content-ID").is_some();
        let is_inline = place.required_type().is_some() || has_id && media_type.starts_with("image/");
        let usual = ContentType::new(if is_inline { "inline" } else { "attachment" });
        let mut disposition =
            disposition.or((name.is_some() || place == Place::Attachments).then_some(usual));
        if let Some((name, disposition)) = name.zip(disposition.as_mut()) {
            set_parameter(&mut content_type, "name", name.clone());
            set_parameter(disposition, "filename", name);
        }
        let is_embedded = has_id && disposition.as_ref().is_some_and(|field| field.c_type == "inline");
        let mut list = vec![("Content-Type".to_owned(), content_type.into())];
        list.extend(disposition.map(|field| ("Content-Disposition".to_owned(), field.into())));
        list.extend(fields.list);
        Ok(Self { media_type, source, fields: list, is_embedded })
    }
}

/// Removes a property whose value is a text. An empty text counts as null.
fn take_text(part: &mut Map<String, Value>, property: &str) -> Result<Option<String>, SetError> {
    match part.remove(property) {
        Some(Value::String(text)) => Ok(Some(clean(&text)).filter(|text| !text.is_empty())),
        None | Some(Value::Null) => Ok(None),
        Some(_) => Err(invalid(property)),
    }
}

/// Takes the properties that name the content. `blobId` wins over `partId`, and `size` is ignored, because
/// clients forward attachments with all properties that they have read.
fn source(part: &mut Map<String, Value>) -> Result<Source, SetError> {
    part.remove("size");
    let text = match part.remove("partId").unwrap_or_default() {
        Value::Null => None,
        Value::String(id) => Some(Source::Text(id)),
        _ => return Err(invalid("partId")),
    };
    let content = take_text(part, "blobId")?.map(Source::File).or(text);
    match (part.remove("subParts").unwrap_or_default(), content) {
        (Value::Array(parts), _) if !parts.is_empty() => Ok(Source::SubParts(parts)),
        (Value::Array(_) | Value::Null, Some(content)) => Ok(content),
        (Value::Null, None) => Err(SetError::invalid(["partId", "blobId"], "the part has no content")),
        _ => Err(invalid("subParts")),
    }
}

fn content_type(
    part: &mut Map<String, Value>,
    source: &Source,
    place: Place,
) -> Result<ContentType<'static>, SetError> {
    let usual = place.required_type().unwrap_or(match source {
        Source::Text(_) => "text/plain",
        Source::File(_) => "application/octet-stream",
        Source::SubParts(_) => "multipart/mixed",
    });
    let mut field = with_parameters(part, "type", "Content-Type")?.unwrap_or(ContentType::new(usual));
    let is_valid = field.c_type.split_once('/').is_some_and(|(kind, subtype)| {
        is_token(kind) && is_token(subtype) && (kind == "multipart") == matches!(source, Source::SubParts(_))
    });
    if !is_valid || place.required_type().is_some_and(|required| field.c_type != required) {
        return Err(invalid("type"));
    }
    match (source, take_text(part, "charset")?) {
        (Source::Text(_), _) => set_parameter(&mut field, "charset", "utf-8".to_owned()),
        (Source::File(_), Some(charset)) => set_parameter(&mut field, "charset", charset),
        (Source::File(_), None) => {}
        // The writer chooses a boundary that the content does not contain.
        (Source::SubParts(_), _) => field.attributes.retain(|(name, _)| name != "boundary"),
    }
    Ok(field)
}

/// Takes a field with parameters, which is given by its own property, by a `header:` property, or by both if
/// they agree.
fn with_parameters(
    part: &mut Map<String, Value>,
    property: &str,
    field: &str,
) -> Result<Option<ContentType<'static>>, SetError> {
    let own = take_text(part, property)?.map(|text| parse_parameters(&text).ok_or_else(|| invalid(property)));
    let own = own.transpose()?;
    let is_field = |name: &&String| {
        HeaderProperty::parse(name)
            .ok()
            .flatten()
            .is_some_and(|header| header.field.eq_ignore_ascii_case(field))
    };
    let names: Vec<String> = part.keys().filter(is_field).take(2).cloned().collect();
    let name = match &names[..] {
        [] => return Ok(own),
        [name] => name,
        [one, other, ..] => return Err(given_twice(one, other)),
    };
    let value = match part.remove(name).unwrap_or_default() {
        Value::Array(mut values) if name.ends_with(":all") && values.len() <= 1 => {
            values.pop().unwrap_or_default()
        }
        value => value,
    };
    if value.is_null() {
        return Ok(own);
    }
    let given = value.as_str().and_then(parse_parameters).ok_or_else(|| invalid(name))?;
    match own.is_none_or(|own| own.c_type == given.c_type) {
        true => Ok(Some(given)),
        false => Err(given_twice(property, name)),
    }
}

/// Parses a value such as `text/calendar; method=REPLY`. The writer quotes and encodes the parameters again.
fn parse_parameters(text: &str) -> Option<ContentType<'static>> {
    let lower = |octets: &[u8]| String::from_utf8_lossy(octets).to_ascii_lowercase();
    let (first, parameters) = parameter::parse(text.as_bytes());
    let mut field = ContentType::new(lower(&first));
    for (name, value) in parameters {
        let name = lower(&name);
        let (name, value) = match name.strip_suffix('*') {
            Some(plain) => (plain, parameter::decode_extended(&value)),
            None => (name.as_str(), String::from_utf8_lossy(&value).into_owned()),
        };
        if !is_token(name) {
            return None;
        }
        set_parameter(&mut field, name, clean(&value));
    }
    Some(field)
}

fn set_parameter(field: &mut ContentType<'static>, name: &str, value: String) {
    field.attributes.retain(|(other, _)| other != name);
    field.attributes.push((name.to_owned().into(), value.into()));
}

/// Returns whether a text is a type, a subtype or the name of a parameter (RFC 6838 §4.2).
fn is_token(text: &str) -> bool {
    !text.is_empty()
        && text.bytes().all(|octet| octet.is_ascii_alphanumeric() || b"!#$&-^_.+".contains(&octet))
}

/// Reads `cid`, `location`, `language` and the `header:` properties. Any other property is an error.
fn other_fields(mut part: Map<String, Value>, count: &mut usize) -> Result<NewFields, SetError> {
    let id = take_text(&mut part, "cid")?;
    let id = id.as_deref().map(|id| id.strip_prefix('<').and_then(|id| id.strip_suffix('>')).unwrap_or(id));
    if id.is_some_and(|id| id.contains(['<', '>'])) {
        return Err(invalid("cid"));
    }
    let location = take_text(&mut part, "location")?;
    let tags: Option<Vec<String>> = serde_json::from_value(part.remove("language").unwrap_or_default())
        .map_err(|_| invalid("language"))?;
    let language = tags.filter(|tags| !tags.is_empty()).map(|tags| clean(&tags.join(", ")));
    let mut fields = NewFields::of_part(part, count)?;
    let raw = |text: Option<String>| text.into_iter().map(|text| Raw::new(text).into()).collect();
    fields.add(
        "cid",
        "Content-ID",
        id.into_iter().map(|id| MessageId::new(id.to_owned()).into()).collect(),
    )?;
    fields.add("location", "Content-Location", raw(location))?;
    fields.add("language", "Content-Language", raw(language))?;
    Ok(fields)
}
