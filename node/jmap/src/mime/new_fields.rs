//! Turns the properties of a new Email or body part into header fields (RFC 8621 §4.1.2, §4.6).

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mail_builder::headers::HeaderType;
use mail_builder::headers::address::Address;
use mail_builder::headers::message_id::MessageId;
use mail_builder::headers::raw::Raw;
use mail_builder::headers::text::Text;
use serde_json::{Map, Value};
use sterna_gateway_message::date;
use sterna_gateway_message::header::HEADER_FIELDS;
use sterna_storage_types::Timestamp;

use super::header_forms::{CONVENIENCE_PROPERTIES, Form, HeaderProperty};
use crate::protocol::dates;
use crate::protocol::error::SetError;
use crate::protocol::error_type::ErrorType;

/// Octets of text in an encoded word. With the name `Subject`, its line stays within the 76 characters of
/// RFC 2047 §2.
const ENCODED_WORD_TEXT_OCTETS: usize = 39;
/// Longest word that a text may have without being encoded. Only an encoded word can be split over lines.
const PLAIN_WORD_OCTETS: usize = 700;

/// The fields of a new header section.
#[derive(Default)]
pub(crate) struct NewFields {
    pub(crate) list: Vec<(String, HeaderType<'static>)>,
    /// The property that has set each field, by the field's name in lower case.
    properties: HashMap<String, String>,
}

impl NewFields {
    /// Reads the properties of an Email that stand for header fields. Any other property is an error. `count`
    /// is the number of fields in the message so far.
    pub(crate) fn of_email(mut email: Map<String, Value>, count: &mut usize) -> Result<Self, SetError> {
        let take = |(property, ..): (&str, &str, Form)| email.remove_entry(property);
        let usual: Vec<_> = CONVENIENCE_PROPERTIES.into_iter().filter_map(take).collect();
        let is_allowed = |field: &str| !field.starts_with("content-");
        Self::read(usual.into_iter().chain(email), count, |property| {
            HeaderProperty::of_convenience(property).or_else(|| allowed(property, is_allowed))
        })
    }

    /// Like [`Self::of_email`], for the `header:` properties of a body part.
    pub(crate) fn of_part(part: Map<String, Value>, count: &mut usize) -> Result<Self, SetError> {
        let is_allowed = |field: &str| field != "content-transfer-encoding";
        Self::read(part.into_iter(), count, |property| allowed(property, is_allowed))
    }

    fn read(
        properties: impl Iterator<Item = (String, Value)>,
        count: &mut usize,
        parse: impl Fn(&str) -> Option<HeaderProperty>,
    ) -> Result<Self, SetError> {
        let mut fields = Self::default();
        let mut wrong = Vec::new();
        for (property, value) in properties.filter(|(_, value)| !value.is_null()) {
            let header = parse(&property);
            add_to_count(count, value.as_array().filter(|_| property.ends_with(":all")).map_or(1, Vec::len))?;
            match header.as_ref().zip(header.as_ref().and_then(|header| header_values(header, &value))) {
                Some((header, values)) => fields.add(&property, &header.field, values)?,
                None => wrong.push(property),
            }
        }
        if wrong.is_empty() { Ok(fields) } else { Err(SetError::invalid(wrong, "the value is not valid")) }
    }

    /// Adds a field for each value. Fails if another property has set the same field.
    pub(crate) fn add(
        &mut self,
        property: &str,
        field: &str,
        values: Vec<HeaderType<'static>>,
    ) -> Result<(), SetError> {
        if values.is_empty() {
            return Ok(());
        }
        if let Some(other) = self.properties.insert(field.to_ascii_lowercase(), property.to_owned()) {
            return Err(given_twice(&other, property));
        }
        self.list.extend(values.into_iter().map(|value| (field.to_owned(), value)));
        Ok(())
    }

    /// Returns the property that has set a field.
    pub(crate) fn property_of(&self, field: &str) -> Option<&str> {
        self.properties.get(&field.to_ascii_lowercase()).map(String::as_str)
    }
}

/// Counts further fields or parameters of a new message. Fails if it has too many.
pub(crate) fn add_to_count(count: &mut usize, more: usize) -> Result<(), SetError> {
    *count += more;
    match *count > HEADER_FIELDS {
        true => Err(SetError::new(ErrorType::TooLarge, "the message has too many header fields")),
        false => Ok(()),
    }
}

/// Returns the error for a property whose value is wrong.
pub(crate) fn invalid(property: &str) -> SetError {
    SetError::invalid([property], "the value is not valid")
}

/// Returns the error for two properties that stand for the same field.
pub(crate) fn given_twice(one: &str, other: &str) -> SetError {
    SetError::invalid([one, other], "the field is given twice")
}

/// Parses a `header:` property. `is_allowed` gets the name of its field in lower case.
fn allowed(property: &str, is_allowed: impl Fn(&str) -> bool) -> Option<HeaderProperty> {
    HeaderProperty::parse(property).ok()?.filter(|header| is_allowed(&header.field.to_ascii_lowercase()))
}

/// Removes control characters, because they could be used to inject another header field. A tab becomes a
/// space.
pub(crate) fn clean(text: &str) -> String {
    text.replace('\t', " ").replace(char::is_control, "")
}

/// Returns the value of each field that a property stands for. An empty list yields no field, because
/// RFC 5322 §3.6 allows no empty one.
fn header_values(header: &HeaderProperty, value: &Value) -> Option<Vec<HeaderType<'static>>> {
    let values = if header.all { value.as_array()?.as_slice() } else { std::slice::from_ref(value) };
    let is_empty = |value: &Value| match (header.form, value.as_array()) {
        (Form::Raw | Form::Text | Form::Date, _) | (_, None) => false,
        (Form::GroupedAddresses, Some(groups)) => groups
            .iter()
            .all(|group| group["name"].is_null() && group["addresses"].as_array().is_some_and(Vec::is_empty)),
        (_, Some(list)) => list.is_empty(),
    };
    values.iter().filter(|value| !is_empty(value)).map(|value| header_value(header.form, value)).collect()
}

fn header_value(form: Form, value: &Value) -> Option<HeaderType<'static>> {
    let texts = || value.as_array()?.iter().map(|one| Some(clean(one.as_str()?))).collect::<Option<Vec<_>>>();
    Some(match form {
        Form::Raw => {
            // The writer keeps folds, indents any other line break, and puts a space after the colon.
            let text = value.as_str()?.replace(|one: char| one.is_control() && !"\t\r\n".contains(one), "");
            Raw::new(text.strip_prefix(' ').unwrap_or(&text).to_owned()).into()
        }
        Form::Text => unstructured(value.as_str()?),
        Form::Date => Raw::new(rfc5322(value.as_str()?)?).into(),
        Form::Addresses => Address::new_list(addresses(value)?).into(),
        Form::GroupedAddresses => {
            let group = |group: &Value| {
                let addresses = addresses(&group["addresses"])?;
                Some(match display_name(&group["name"])? {
                    Some(name) => vec![Address::new_group(Some(name), addresses)],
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

/// Returns a field value that is read back as this text.
fn unstructured(text: &str) -> HeaderType<'static> {
    if !text.is_ascii() {
        return Text::new(clean(text)).into();
    }
    let is_plain = !text.contains("=?")
        && text.trim() == text
        && text.split(' ').all(|word| word.len() <= PLAIN_WORD_OCTETS);
    match is_plain {
        true => Raw::new(text.replace(|one: char| one.is_control() && one != '\t', "")).into(),
        false => Raw::new(encoded_words(&clean(text))).into(),
    }
}

/// Encodes a text as encoded words, separated by spaces.
pub(crate) fn encoded_words(mut text: &str) -> String {
    let mut words = Vec::new();
    while !text.is_empty() {
        let (word, rest) = text.split_at(text.floor_char_boundary(ENCODED_WORD_TEXT_OCTETS));
        words.push(format!("=?utf-8?B?{}?=", STANDARD.encode(word)));
        text = rest;
    }
    words.join(" ")
}

/// Reads the name of an address or a group. Returns `None` if the value is neither a text nor null.
fn display_name(value: &Value) -> Option<Option<String>> {
    let name = if value.is_null() { String::new() } else { clean(value.as_str()?) };
    // The writer encodes a name that ends with a space. In quotes, readers would decode this name.
    let name = if name.contains("=?") { name + " " } else { name };
    Some(Some(name).filter(|name| !name.is_empty()))
}

fn addresses(value: &Value) -> Option<Vec<Address<'static>>> {
    let address = |one: &Value| {
        let email = clean(one["email"].as_str()?);
        // Drafts may have incomplete addresses, so the syntax is not fully checked. Characters that would
        // change how the rest of the field is parsed are refused, except in a quoted local part.
        let is_plain = !after_quoted_string(&email).unwrap_or(&email).contains(['<', '>', ',', ';']);
        let name = display_name(&one["name"])?;
        is_plain.then(|| Address::new_address(name, email.trim().to_owned()))
    };
    value.as_array()?.iter().map(address).collect()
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

/// Converts a JMAP `Date` to the date format of RFC 5322, keeping its time zone.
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
    use mail_builder::headers::Header as _;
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
