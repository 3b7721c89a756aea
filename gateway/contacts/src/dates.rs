//! Dates: vCard 3.0 writes them with separators, and 4.0 without (RFC 6350 §4.3).

use sterna_gateway_calendar::content::Property;

/// vCard 3.0 has no date without a year. Apple's programs write this leap year, and name it in [`OMIT_YEAR`].
const NO_YEAR: &str = "1604";
const OMIT_YEAR: &str = "X-APPLE-OMIT-YEAR";

/// A date with a month and a day.
struct Date {
    year: Option<String>,
    /// Four digits.
    month_and_day: String,
    /// What follows the `T`, without colons.
    time: Option<String>,
}

impl Date {
    /// Reads either form. Returns `None` for any other value, which conversions leave as it is.
    fn read(property: &Property) -> Option<Self> {
        let value = Some(property.value.trim()).filter(|value| value.is_ascii())?;
        let (date, time) = value.split_once('T').map_or((value, None), |(date, time)| (date, Some(time)));
        let digits = date.replace('-', "");
        if property.has_parameter("VALUE", "text") || !digits.bytes().all(|octet| octet.is_ascii_digit()) {
            return None;
        }
        let (year, month_and_day) = match digits.len() {
            8 => digits.split_at(4),
            4 if date.starts_with("--") => ("", digits.as_str()),
            _ => return None,
        };
        let has_year = !["", "0000", NO_YEAR].contains(&year) && !property.has_parameter(OMIT_YEAR, year);
        // vCard 4.0 has no fractions of seconds.
        let without_fraction = |time: &str| match time.split_once('.') {
            Some((whole, rest)) => [whole, rest.trim_start_matches(|c: char| c.is_ascii_digit())].concat(),
            None => time.to_owned(),
        };
        Some(Self {
            year: has_year.then(|| year.to_owned()),
            month_and_day: month_and_day.to_owned(),
            time: time.map(|time| without_fraction(time).replace(':', "")),
        })
    }

    fn with_separators(&self) -> String {
        let (month, day) = self.month_and_day.split_at(2);
        let mut text = format!("{}-{month}-{day}", self.year.as_deref().unwrap_or(NO_YEAR));
        let Some(time) = &self.time else { return text };
        text.push('T');
        let mut digits = 0;
        for character in time.chars() {
            digits = if character.is_ascii_digit() { digits + 1 } else { 0 };
            if digits > 1 && digits % 2 == 1 {
                text.push(':');
            }
            text.push(character);
        }
        text
    }
}

pub(crate) fn to_version_4(property: &mut Property) {
    let Some(Date { year, month_and_day, time }) = Date::read(property) else { return };
    let time = time.map(|time| format!("T{time}")).unwrap_or_default();
    property.value = format!("{}{month_and_day}{time}", year.as_deref().unwrap_or("--"));
    property.remove_parameter(OMIT_YEAR);
    property.remove_parameter("VALUE");
}

pub(crate) fn to_version_3(property: &mut Property) {
    let Some(date) = Date::read(property) else { return };
    property.value = date.with_separators();
    property.remove_parameter("VALUE");
    if date.year.is_none() {
        property.set_parameter(OMIT_YEAR, NO_YEAR);
    }
}

/// Returns a date with separators. With a time and a zone, that is the form of RFC 3339.
pub(crate) fn with_separators(property: &Property) -> Option<String> {
    Date::read(property).map(|date| date.with_separators())
}
