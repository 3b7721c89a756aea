//! The two calls of `calcard`, with their panics caught. It gets typed values, never text to parse.

use std::panic::{AssertUnwindSafe, catch_unwind};

use calcard::jscontact::JSContact;
use calcard::vcard::{VCard, VCardVersion};
use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_gateway_calendar::content::Property;
use sterna_gateway_calendar::library::cost;
use sterna_gateway_calendar::library::extension::Extension;

use super::check::{self, Error, KEY_OCTETS};
use super::typed;
use crate::card::composed_name;

fn guarded<T>(work: impl FnOnce() -> Option<T>) -> Result<T, Error> {
    catch_unwind(AssertUnwindSafe(work)).ok().flatten().ok_or(Error::Unconvertible)
}

/// Converts a card of version 4.0. The property `vCard` of the result has what JSContact cannot express.
pub(super) fn to_json(lines: Vec<Property>) -> Result<Map<String, Value>, Error> {
    guarded(|| {
        let mut entries = Vec::new();
        let mut extensions = Vec::new();
        for line in lines {
            match Extension::read(&line).filter(|it| it.property() != "vCard") {
                Some(extension) => extensions.push(extension),
                None => entries.push(typed::entry(&line)),
            }
        }
        let mut card = serde_json::to_value(VCard { entries }.into_jscontact::<String, String>().0).ok()?;
        extensions.into_iter().for_each(|extension| extension.apply(&mut card));
        card.as_object_mut().map(std::mem::take)
    })
}

/// Returns the lines of version 4.0 for a Card, without `VERSION` and `UID`.
pub(super) fn to_lines(card: &Map<String, Value>) -> Result<Vec<Property>, Error> {
    let octets = check::given_octets(card)?;
    let mut json = Value::Object(card.clone());
    // Without a full name, the library would compose one, and repeat a separator of any length for each part.
    let is_derived = !json["name"]["full"].is_string();
    if is_derived {
        if !json["name"].is_object() {
            json["name"] = Value::Null;
        }
        json["name"]["full"] = "".into();
    }
    let mut lines = guarded(|| {
        let mut text = String::new();
        let card = JSContact::<String, String>(Deserialize::deserialize(json).ok()?).into_vcard()?;
        card.write_to(&mut text, VCardVersion::V4_0).ok()?;
        drop(card);
        Some(cost::read_written(&text, octets)?.properties)
    })?;
    lines.retain(|line| !line.is("VERSION") && !line.is("UID"));
    if is_derived {
        let name = match card.get("name").filter(|name| name["isOrdered"] == true) {
            Some(name) => ordered_name(name)?,
            None => lines.iter().find(|line| line.is("N")).map(composed_name).unwrap_or_default(),
        };
        if let Some(line) = lines.iter_mut().find(|line| line.is("FN") && line.value.is_empty()) {
            line.set_parameter("DERIVED", "TRUE");
            line.set_text(&name);
        }
    }
    lines.iter_mut().for_each(|line| correct(line, card));
    Ok(lines)
}

/// Joins the components of a name in their order (RFC 9553 §2.2.1.1).
fn ordered_name(name: &Value) -> Result<String, Error> {
    let separator = name["defaultSeparator"].as_str().filter(|it| !it.is_empty()).unwrap_or(" ");
    if separator.len() > KEY_OCTETS {
        return Err(Error::TooLarge);
    }
    let mut full = String::new();
    let mut follows_part = false;
    for component in name["components"].as_array().into_iter().flatten() {
        let Some(value) = component["value"].as_str() else { continue };
        let is_part = component["kind"] != "separator";
        full.extend([if is_part && follows_part { separator } else { "" }, value]);
        follows_part = is_part;
    }
    Ok(full)
}

/// Corrects what the library writes in a way that clients misread.
fn correct(line: &mut Property, card: &Map<String, Value>) {
    let is_ordered = |object: Option<&Value>| object.is_some_and(|object| object["isOrdered"] == true);
    let address = || card.get("addresses")?.get(line.parameter("PROP-ID")?);
    match line.name.as_str() {
        "KIND" => line.value.make_ascii_lowercase(),
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => line.value = line.value.replacen(";base64\\,", ";base64,", 1),
        // The library takes the order of all components for intended.
        "ADR" if !is_ordered(address()) => _ = line.remove_parameter("JSCOMPS"),
        "N" if !is_ordered(card.get("name")) => _ = line.remove_parameter("JSCOMPS"),
        _ => {}
    }
}
