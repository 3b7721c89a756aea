//! Builds calcard's values from the lines of an event, in place of calcard's parser.

use calcard::common::{IanaParse, PartialDateTime};
use calcard::icalendar::{
    ICalendarEntry, ICalendarParameter, ICalendarParameterName, ICalendarParameterValue, ICalendarProperty,
    ICalendarValue,
};

use crate::content::{Property, split, unescape};
use crate::library::text::{decoded, printable};

fn parsed<T: IanaParse>(text: &str) -> Option<T> {
    T::parse(text.trim().as_bytes())
}

/// Returns `None` for a line that calcard does not know.
pub(super) fn entry(line: &Property) -> Option<ICalendarEntry> {
    let name: ICalendarProperty = parsed(&line.name)?;
    let mut params = Vec::new();
    for parameter in &line.parameters {
        let Some(name) = ICalendarParameterName::try_parse(parameter.name.as_bytes()) else { continue };
        for text in &parameter.values {
            params.push(ICalendarParameter {
                name: name.clone(),
                value: parameter_value(&parameter.name, text),
            });
        }
    }
    let item = |text: &str| value(&line.name, printable(unescape(text.trim())));
    let values = match line.name.as_str() {
        "GEO" => split(&line.value, ';').take(2).map(item).collect(),
        "LOCATION-TYPE" => split(&line.value, ',').map(item).collect(),
        name => vec![value(name, decoded(line).unwrap_or_else(|| printable(line.text())))],
    };
    Some(ICalendarEntry { name, params, values })
}

fn value(name: &str, text: String) -> ICalendarValue {
    let time = || {
        let mut time = PartialDateTime::default();
        let is_valid = time.parse_timestamp(&mut text.as_bytes().iter().peekable(), false);
        is_valid.then(|| ICalendarValue::PartialDateTime(Box::new(time)))
    };
    let typed = match name {
        "ACKNOWLEDGED" | "CREATED" => time(),
        "ACTION" => parsed(&text).map(ICalendarValue::Action),
        "CLASS" => parsed(&text).map(ICalendarValue::Classification),
        "GEO" => text.parse().ok().map(ICalendarValue::Float),
        "PRIORITY" => text.parse().ok().map(ICalendarValue::Integer),
        "STATUS" => parsed(&text).map(ICalendarValue::Status),
        "TRANSP" => parsed(&text).map(ICalendarValue::Transparency),
        "TRIGGER" => time().or_else(|| parsed(&text).map(ICalendarValue::Duration)),
        _ => None,
    };
    typed.unwrap_or(ICalendarValue::Text(text))
}

fn parameter_value(name: &str, text: &str) -> ICalendarParameterValue {
    let text = text.trim();
    let typed = match name {
        "CUTYPE" => parsed(text).map(ICalendarParameterValue::Cutype),
        "DERIVED" | "RSVP" => text.to_ascii_lowercase().parse().ok().map(ICalendarParameterValue::Bool),
        "DISPLAY" => parsed(text).map(ICalendarParameterValue::Display),
        "FEATURE" => parsed(text).map(ICalendarParameterValue::Feature),
        "LINKREL" => parsed(text).map(ICalendarParameterValue::Linkrel),
        "PARTSTAT" => parsed(text).map(ICalendarParameterValue::Partstat),
        "RELATED" => parsed(text).map(ICalendarParameterValue::Related),
        "RELTYPE" => parsed(text).map(ICalendarParameterValue::Reltype),
        "ROLE" => parsed(text).map(ICalendarParameterValue::Role),
        "SIZE" => text.parse().ok().map(ICalendarParameterValue::Integer),
        _ => None,
    };
    typed.unwrap_or_else(|| ICalendarParameterValue::Text(unescape(text)))
}
