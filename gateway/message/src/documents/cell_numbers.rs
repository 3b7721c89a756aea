//! The numbers in an xlsx file, which stores binary fractions and leaves their display to the reader.

use std::collections::HashMap;
use std::io::BufRead;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use sterna_storage_types::calendar::Day;

/// The number that stands for 1970-01-01, if days are counted from 1900.
const UNIX_EPOCH_DAY: i64 = 25_569;
/// The number that stands for 1970-01-01, if days are counted from 1904.
const UNIX_EPOCH_DAY_1904: i64 = 24_107;

/// Returns the value of an attribute.
pub(super) fn attribute(element: &BytesStart<'_>, name: &str) -> Option<String> {
    Some(element.try_get_attribute(name).ok()??.value.into_owned())
}

/// The number formats of a workbook.
#[derive(Default)]
pub(super) struct NumberFormats {
    /// The format code of each cell style, without its literal text.
    codes: Vec<String>,
    counts_from_1904: bool,
}

impl NumberFormats {
    /// Reads `xl/styles.xml` or `xl/workbook.xml`, as far as the file is well-formed.
    pub(super) fn read(&mut self, xml: impl BufRead) {
        let mut reader = Reader::from_reader(xml);
        let mut buffer = Vec::new();
        let mut custom = HashMap::new();
        let mut is_in_cell_styles = false;
        loop {
            buffer.clear();
            let element = match reader.read_event_into(&mut buffer) {
                Ok(Event::Start(element) | Event::Empty(element)) => element,
                Ok(Event::Eof) | Err(_) => return,
                Ok(_) => continue,
            };
            let id = attribute(&element, "numFmtId").unwrap_or_default();
            match element.local_name().as_ref() {
                "numFmt" => {
                    custom.extend(attribute(&element, "formatCode").map(|code| (id, without_literals(&code))))
                }
                "cellXfs" => is_in_cell_styles = true,
                "xf" if is_in_cell_styles => {
                    self.codes.push(custom.get(&id).cloned().unwrap_or_else(|| built_in(&id).into()))
                }
                "workbookPr" => {
                    self.counts_from_1904 =
                        matches!(attribute(&element, "date1904").as_deref(), Some("1" | "true"))
                }
                _ => {}
            }
        }
    }

    /// Returns a stored number as it was typed. If the cell's style shows it differently, that form follows.
    pub(super) fn shown(&self, stored: &str, style: usize) -> String {
        let Ok(number) = stored.parse().map(rounded) else { return stored.to_owned() };
        let is_plain = !stored.contains(['.', 'e', 'E']) || !(1e-20..1e21).contains(&number.abs());
        let typed = if is_plain { stored.to_owned() } else { number.to_string() };
        match self.codes.get(style).and_then(|code| self.formatted(number, code)) {
            Some(formatted) if formatted.contains(&typed) => formatted,
            Some(formatted) => format!("{typed} {formatted}"),
            None => typed,
        }
    }

    /// Formats a number. Separators and the order of dates depend on the reader's country, so dates are
    /// written as in ISO 8601, and numbers as in English.
    fn formatted(&self, number: f64, code: &str) -> Option<String> {
        if code.contains(['d', 'y']) && (0.0..1e6).contains(&number) {
            let epoch = if self.counts_from_1904 { UNIX_EPOCH_DAY_1904 } else { UNIX_EPOCH_DAY };
            let Day { year, month, day } = Day::from_epoch_days(number as i64 - epoch);
            return Some(format!("{year}-{month:02}-{day:02}"));
        }
        if !code.contains('0') || code.contains(['e', ':']) || number.abs() >= 1e15 {
            return None;
        }
        let (whole, fraction) = code.split_once('.').unwrap_or((code, ""));
        let decimals = fraction.matches('0').count().min(15);
        let width = whole.matches('0').count().min(30);
        let (factor, unit) = if code.contains('%') { (100.0, "%") } else { (1.0, "") };
        let scale = 10_f64.powi(decimals as i32);
        let number = rounded(number * factor * scale).round() / scale;
        let plain = format!("{number:0width$.decimals$}{unit}");
        if !whole.contains(',') || number.abs() < 1000.0 {
            return Some(plain);
        }
        let mut grouped = plain.clone();
        let digits = usize::from(number < 0.0) + 1..=plain.find(['.', '%']).unwrap_or(plain.len());
        digits.rev().step_by(3).skip(1).for_each(|at| grouped.insert(at, ','));
        Some(format!("{plain} {grouped}"))
    }
}

/// Rounds to the 15 digits that spreadsheets show.
fn rounded(number: f64) -> f64 {
    format!("{number:.14e}").parse().unwrap_or(number)
}

/// Returns a code that stands for a predefined format.
fn built_in(id: &str) -> &'static str {
    match id.parse().unwrap_or(0) {
        1 => "0",
        2 => "0.00",
        3 | 5 | 6 | 37 | 38 | 41 | 42 => "#,##0",
        4 | 7 | 8 | 39 | 40 | 43 | 44 => "#,##0.00",
        9 => "0%",
        10 => "0.00%",
        14..=17 | 22 => "d",
        _ => "",
    }
}

/// Returns the code for positive numbers in lower case, without text in quotes or brackets.
fn without_literals(code: &str) -> String {
    let code = code.to_ascii_lowercase().replace("&quot;", "\"");
    code.split(';').next().unwrap_or_default().split(['"', '[', ']']).step_by(2).collect()
}
