//! `RRULE` and `recurrenceRule` (JSCalendar §3.3.3). The ranges of the values are checked with the whole object.

use serde_json::{Value, json};

use super::clocks::{Clocks, local_text};
use super::patch::Json;
use crate::time::{DAY, Form, Time, end_of_days};
use crate::zone::Zone;

/// Items of a list that are shown. Only a list with repetitions has more.
pub(super) const LIST_ITEMS: usize = 750;

#[derive(Clone, Copy)]
enum Shape {
    Word,
    Number,
    Numbers,
    Months,
    Days,
    Until,
}

/// RFC 5545 wants `FREQ` first.
const PARTS: [(&str, &str, Shape); 16] = [
    ("FREQ", "frequency", Shape::Word),
    ("RSCALE", "rscale", Shape::Word),
    ("SKIP", "skip", Shape::Word),
    ("INTERVAL", "interval", Shape::Number),
    ("COUNT", "count", Shape::Number),
    ("UNTIL", "until", Shape::Until),
    ("BYMONTH", "byMonth", Shape::Months),
    ("BYWEEKNO", "byWeekNo", Shape::Numbers),
    ("BYYEARDAY", "byYearDay", Shape::Numbers),
    ("BYMONTHDAY", "byMonthDay", Shape::Numbers),
    ("BYDAY", "byDay", Shape::Days),
    ("BYHOUR", "byHour", Shape::Numbers),
    ("BYMINUTE", "byMinute", Shape::Numbers),
    ("BYSECOND", "bySecond", Shape::Numbers),
    ("BYSETPOS", "bySetPosition", Shape::Numbers),
    ("WKST", "firstDayOfWeek", Shape::Word),
];

/// Converts the rule of a series that has the stored `start`.
pub(super) fn read(rule: &str, start: &Time, clocks: &Clocks) -> Value {
    let mut object = Json::from_iter([("@type".to_owned(), "RecurrenceRule".into())]);
    for (part, value) in rule.split(';').filter_map(|part| part.split_once('=')) {
        let Some((_, name, shape)) = PARTS.iter().find(|(name, ..)| name.eq_ignore_ascii_case(part.trim()))
        else {
            continue;
        };
        let items = value.split(',').take(LIST_ITEMS).map(str::trim);
        let value: Option<Value> = match shape {
            Shape::Word => Some(value.trim().to_ascii_lowercase().into()),
            Shape::Number => value.trim().parse::<u64>().ok().map(Value::from),
            Shape::Numbers => Some(items.filter_map(|item| item.parse::<i64>().ok()).collect()),
            Shape::Months => Some(items.map(|item| item.trim_start_matches('0')).collect()),
            Shape::Days => Some(items.filter_map(read_day).collect()),
            Shape::Until => Time::parse(value).map(|until| match (until.is_date(), start.is_date()) {
                (true, false) => local_text(until.local + DAY - 1).into(),
                (false, true) if until.form == Form::Utc => {
                    local_text(start.at(end_of_days(until.local) - 1).local).into()
                }
                (false, true) => local_text(start.at(until.local).local).into(),
                _ => clocks.key(&until, start).into(),
            }),
        };
        object.extend(value.map(|value| ((*name).to_owned(), value)));
    }
    object.into()
}

fn read_day(text: &str) -> Option<Value> {
    let (number, day) = text.split_at_checked(text.len().checked_sub(2)?)?;
    let mut day = json!({"@type": "NDay", "day": day.to_ascii_lowercase()});
    if let Ok(number) = number.parse::<i64>() {
        day["nthOfPeriod"] = number.into();
    }
    Some(day)
}

/// Returns the value of `RRULE`, or `None` if a member has a wrong type.
pub(super) fn write(rule: &Value, start: &Time, clocks: &Clocks) -> Option<String> {
    if !rule["frequency"].is_string() || !rule["count"].is_null() && !rule["until"].is_null() {
        return None;
    }
    let mut parts = Vec::new();
    for (part, name, shape) in PARTS {
        let value = &rule[name];
        // The defaults. Programs that do not know RFC 7529 refuse a rule with its parts.
        let is_default = name == "skip" && value == "omit"
            || name == "rscale"
                && value == "gregorian"
                && rule["skip"].as_str().is_none_or(|it| it == "omit");
        if value.is_null() || is_default || value.as_array().is_some_and(Vec::is_empty) {
            continue;
        }
        let list = |item: fn(&Value) -> Option<String>| {
            Some(value.as_array()?.iter().map(item).collect::<Option<Vec<_>>>()?.join(","))
        };
        let text = match shape {
            Shape::Word => word(value),
            Shape::Number => value.as_u64().filter(|number| *number > 0).map(|number| number.to_string()),
            Shape::Numbers => list(|item| Some(item.as_i64()?.to_string())),
            Shape::Months => list(word),
            Shape::Days => list(write_day),
            Shape::Until => value.as_str().and_then(|until| {
                let until = clocks.id(until, start)?;
                let utc =
                    clocks.zones.zone(&until).map(|_| Time::utc(clocks.zones.to_utc(&until, &Zone::UTC)));
                Some(utc.unwrap_or(until).to_string())
            }),
        };
        parts.push(format!("{part}={}", text?));
    }
    if parts.iter().any(|part| part.starts_with("SKIP=")) && rule["rscale"].is_null() {
        parts.push("RSCALE=GREGORIAN".into());
    }
    Some(parts.join(";"))
}

fn word(value: &Value) -> Option<String> {
    value
        .as_str()
        .filter(|text| text.bytes().all(|it| it.is_ascii_alphanumeric()))
        .map(str::to_ascii_uppercase)
}

fn write_day(day: &Value) -> Option<String> {
    match &day["nthOfPeriod"] {
        Value::Null => word(&day["day"]),
        number => Some(format!("{}{}", number.as_i64()?, word(&day["day"])?)),
    }
}
