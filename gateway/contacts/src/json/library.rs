//! The two calls of `calcard`, with their panics caught.

use std::panic::{AssertUnwindSafe, catch_unwind};

use calcard::jscontact::JSContact;
use calcard::vcard::{VCard, VCardVersion};
use serde_json::{Map, Value};
use sterna_gateway_calendar::content::{self, Component, Property};

use super::check::{self, Error};
use crate::card::composed_name;

fn guarded<T>(work: impl FnOnce() -> Option<T>) -> Result<T, Error> {
    catch_unwind(AssertUnwindSafe(work)).ok().flatten().ok_or(Error::Unconvertible)
}

/// Converts a card of version 4.0. The property `vCard` of the result has what JSContact cannot express.
pub(super) fn to_json(tree: &Component) -> Result<Map<String, Value>, Error> {
    check::lines(tree)?;
    guarded(|| {
        let card = VCard::parse(tree.to_string()).ok()?.into_jscontact::<String, String>();
        match serde_json::to_value(&card.0).ok()? {
            Value::Object(object) => Some(object),
            _ => None,
        }
    })
}

/// Returns the lines of version 4.0 for a Card, without `VERSION` and `UID`.
pub(super) fn to_lines(card: &Map<String, Value>) -> Result<Vec<Property>, Error> {
    check::size(card)?;
    let mut lines = guarded(|| {
        let json = serde_json::to_string(card).ok()?;
        let mut text = String::new();
        let card = JSContact::<String, String>::parse(&json).ok()?.into_vcard()?;
        card.write_to(&mut text, VCardVersion::V4_0).ok()?;
        Some(content::parse(text.as_bytes()).ok()?.properties)
    })?;
    lines.retain(|line| !line.is("VERSION") && !line.is("UID"));
    let composed = lines.iter().find(|line| line.is("N")).map(composed_name).unwrap_or_default();
    lines.iter_mut().for_each(|line| correct(line, card, &composed));
    Ok(lines)
}

/// Corrects what the library writes in a way that clients misread.
fn correct(line: &mut Property, card: &Map<String, Value>, composed_name: &str) {
    let is_ordered = |object: Option<&Value>| object.is_some_and(|object| object["isOrdered"] == true);
    let address = || card.get("addresses")?.get(line.parameter("PROP-ID")?);
    match line.name.as_str() {
        "KIND" => line.value.make_ascii_lowercase(),
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => line.value = line.value.replacen(";base64\\,", ";base64,", 1),
        // The library takes the order of all components for intended.
        "ADR" if !is_ordered(address()) => _ = line.remove_parameter("JSCOMPS"),
        "N" if !is_ordered(card.get("name")) => _ = line.remove_parameter("JSCOMPS"),
        "FN" if !is_ordered(card.get("name")) && line.has_parameter("DERIVED", "TRUE") => {
            line.set_text(composed_name);
        }
        _ => {}
    }
}
