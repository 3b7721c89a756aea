//! Builds calcard's values from the lines of a card in version 4.0, in place of calcard's parser.

use calcard::common::{Data, IanaParse, PartialDateTime};
use calcard::vcard::{
    Jscomp, VCardEntry, VCardParameter, VCardParameterName, VCardParameterValue, VCardProperty, VCardValue,
};
use sterna_gateway_calendar::content::{Property, split};
use sterna_gateway_calendar::library::text::{decoded, unescaped};

use super::check::is_id;

fn parsed<T: IanaParse>(text: &str) -> Option<T> {
    T::parse(text.as_bytes())
}

/// A `JSPROP` becomes an unknown line, which calcard keeps without reading it.
pub(super) fn entry(line: &Property) -> VCardEntry {
    let name = parsed::<VCardProperty>(&line.name).filter(|name| *name != VCardProperty::Jsprop);
    let mut params = Vec::new();
    for parameter in line.parameters.iter().filter(|it| !it.is("ENCODING")) {
        let name = VCardParameterName::try_parse(parameter.name.as_bytes())
            .unwrap_or_else(|| VCardParameterName::Other(parameter.name.clone()));
        if let Some(text) = with_quotation_marks(&parameter.values).filter(|_| !parameter.is("PROP-ID")) {
            params.push(VCardParameter { name, value: VCardParameterValue::Text(text) });
            continue;
        }
        // Each translation gets a copy of the id.
        for text in parameter.values.iter().filter(|it| !parameter.is("PROP-ID") || is_id(it)) {
            params.push(VCardParameter { name: name.clone(), value: parameter_value(&parameter.name, text) });
        }
    }
    let name = name.unwrap_or_else(|| VCardProperty::Other(line.name.clone()));
    VCardEntry { group: line.group.clone(), name, params, values: values(line) }
}

/// Returns the one text of a parameter that has its quotation marks escaped with backslashes, as calcard writes
/// them. The reader has kept the enclosing marks, and has split the text at its commas.
fn with_quotation_marks(values: &[String]) -> Option<String> {
    let text = values.iter().any(|value| value.contains("\\\"")).then(|| values.join(","))?;
    Some(unescaped(text.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(&text)))
}

fn values(line: &Property) -> Vec<VCardValue> {
    if let Some(text) = decoded(line) {
        return vec![value(line, text)];
    }
    let text = |text: &str| VCardValue::Text(unescaped(text));
    let list = |part: &str| match split(part, ',').nth(1) {
        Some(_) => VCardValue::Component(split(part, ',').map(unescaped).collect()),
        None => text(part),
    };
    match line.name.as_str() {
        "N" | "ADR" => split(&line.value, ';').map(list).collect(),
        "NICKNAME" | "CATEGORIES" => split(&line.value, ',').map(str::trim).map(text).collect(),
        "ORG" | "GENDER" | "CLIENTPIDMAP" => split(&line.value, ';').map(text).collect(),
        _ => vec![value(line, unescaped(&line.value))],
    }
}

fn value(line: &Property, text: String) -> VCardValue {
    let typed = match line.name.as_str() {
        "KIND" => parsed(&text).map(VCardValue::Kind),
        "GRAMGENDER" => parsed(&text).map(VCardValue::GramGender),
        _ if line.has_parameter("VALUE", "text") || line.has_parameter("VALUE", "time") => None,
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => Data::try_parse(text.as_bytes()).map(VCardValue::Binary),
        "BDAY" | "ANNIVERSARY" | "DEATHDATE" => date(&text).map(VCardValue::PartialDateTime),
        "CREATED" | "REV" => timestamp(&text).map(VCardValue::PartialDateTime),
        "TZ" => offset(&text).map(VCardValue::PartialDateTime),
        _ => None,
    };
    typed.unwrap_or(VCardValue::Text(text))
}

fn date(text: &str) -> Option<PartialDateTime> {
    let mut date = PartialDateTime::default();
    date.parse_vcard_date_and_or_time(&mut text.as_bytes().iter().peekable());
    (!date.is_null()).then_some(date)
}

fn timestamp(text: &str) -> Option<PartialDateTime> {
    let mut time = PartialDateTime::default();
    time.parse_timestamp(&mut text.as_bytes().iter().peekable(), true).then_some(time)
}

/// Reads `Z`, `-05`, `-0500` or `-05:00`.
fn offset(text: &str) -> Option<PartialDateTime> {
    let digits = if text == "Z" { "00" } else { text.strip_prefix(['+', '-'])? };
    let (hours, minutes) = digits.split_once(':').or(digits.split_at_checked(2)).unwrap_or((digits, ""));
    Some(PartialDateTime {
        tz_hour: Some(hours.parse().ok()?),
        tz_minute: minutes.parse().ok(),
        tz_minus: text.starts_with('-'),
        ..PartialDateTime::default()
    })
}

fn parameter_value(name: &str, text: &str) -> VCardParameterValue {
    let word = text.trim();
    let typed = match name {
        "CALSCALE" => parsed(word).map(VCardParameterValue::Calscale),
        "CREATED" => timestamp(word).and_then(|it| it.to_timestamp()).map(VCardParameterValue::Timestamp),
        "DERIVED" => word.to_ascii_lowercase().parse().ok().map(VCardParameterValue::Bool),
        "INDEX" | "PREF" => word.parse().ok().map(VCardParameterValue::Integer),
        "JSCOMPS" => Some(VCardParameterValue::Jscomps(order(text))),
        "LEVEL" => parsed(word).map(VCardParameterValue::Level),
        "PHONETIC" => parsed(word).map(VCardParameterValue::Phonetic),
        "TYPE" => parsed(word).map(VCardParameterValue::Type),
        "VALUE" => parsed(word).map(VCardParameterValue::ValueType),
        _ => None,
    };
    typed.unwrap_or_else(|| VCardParameterValue::Text(unescaped(word)))
}

/// Reads `JSCOMPS` (RFC 9555 §3.3.1). Its first item is the default separator.
fn order(text: &str) -> Vec<Jscomp> {
    let item = |(index, item): (usize, &str)| match item.strip_prefix("s,") {
        Some(separator) => Some(Jscomp::Separator(unescaped(separator))),
        None if index == 0 => Some(Jscomp::Separator(item.to_owned())),
        None => {
            let (position, value) = item.split_once(',').unwrap_or((item, ""));
            Some(Jscomp::Entry { position: position.parse().ok()?, value: value.parse().unwrap_or(0) })
        }
    };
    split(text, ';').enumerate().filter_map(item).collect()
}
