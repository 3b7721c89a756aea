//! Hides the special characters of parameters and URIs from calcard. It does not know RFC 6868, and it escapes a URI
//! like a text, which breaks links in other programs. Each such character passes as one for private use.

use serde_json::Value;

use super::patch::{Json, entries_mut};
use crate::content::{Component, Property};

const SPECIAL: [char; 7] = [':', '"', '\\', '\n', '^', ',', ';'];

/// What is added to the code of a special character.
const OFFSET: u32 = 0x10_ff00;

const URI_LINES: [&str; 5] = ["ATTACH", "CONFERENCE", "IMAGE", "LINK", "URL"];

const PARAMETERS: [&str; 5] = ["CN", "EMAIL", "FILENAME", "FMTTYPE", "LABEL"];

/// The members that become parameters or URIs, by the maps in which they are.
const MEMBERS: [(&str, &[&str]); 3] = [
    ("participants", &["name", "email"]),
    ("links", &["href", "title", "contentType"]),
    ("virtualLocations", &["uri", "name"]),
];

fn masked(text: &str) -> String {
    let mask = |it: char| char::from_u32(OFFSET + u32::from(it)).filter(|_| SPECIAL.contains(&it));
    text.chars().map(|it| mask(it).unwrap_or(it)).collect()
}

fn unmasked(text: &str) -> String {
    let unmask =
        |it: char| char::from_u32(u32::from(it).checked_sub(OFFSET)?).filter(|it| SPECIAL.contains(it));
    text.chars().map(|it| unmask(it).unwrap_or(it)).collect()
}

/// Masks a line that calcard is to read. An inline attachment becomes a `data:` URI.
pub(super) fn mask_line(line: &mut Property) {
    if URI_LINES.contains(&line.name.as_str()) {
        if line.remove_parameter("ENCODING") {
            let media_type = line.parameter("FMTTYPE").unwrap_or("application/octet-stream");
            line.value = format!("data:{media_type};base64,{}", line.value);
        }
        line.remove_parameter("VALUE");
        line.value = masked(line.text().trim());
    }
    let named = line.parameters.iter_mut().filter(|it| PARAMETERS.contains(&it.name.as_str()));
    named.flat_map(|parameter| &mut parameter.values).for_each(|value| *value = masked(value));
}

/// Unmasks the lines that calcard has written.
pub(super) fn unmask_lines(component: &mut Component) {
    for line in &mut component.properties {
        if URI_LINES.contains(&line.name.as_str()) {
            line.value = unmasked(&line.value);
        } else if line.is("SUMMARY") {
            line.set_text(&unmasked(&line.text()));
        }
        line.parameters.iter_mut().flat_map(|it| &mut it.values).for_each(|value| *value = unmasked(value));
    }
    component.components.iter_mut().for_each(unmask_lines);
}

pub(super) fn mask_json(event: &mut Json) {
    change_members(event, masked);
}

pub(super) fn unmask_json(event: &mut Json) {
    change_members(event, unmasked);
}

fn change_members(event: &mut Json, change: fn(&str) -> String) {
    for (map, names) in MEMBERS {
        for (name, value) in entries_mut(event, map).flatten() {
            match value {
                Value::String(text) if names.contains(&name.as_str()) => *text = change(text),
                _ => {}
            }
        }
    }
}
