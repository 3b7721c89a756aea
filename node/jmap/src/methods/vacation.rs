//! `VacationResponse/get` and `/set` (RFC 8621 §8): the out-of-office note, which is also shown on the
//! account's page in the console.
//!
//! JMAP and the console write the same Sieve script. The script's first line contains JSON with the note and
//! with the filter rules that were set in the console. In the console, the note's period consists of whole
//! days. The exact times that a JMAP client sets are kept in separate JSON fields, which are lost when the
//! console saves the note.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sterna_gateway_delivery::scripts::parse_within_budget;
use sterna_gateway_sieve::string_literal::quote;
use sterna_gateway_sieve::{SIEVE_SCRIPT_OCTETS, Script};
use sterna_storage_stores::directory::FilterScript;
use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::Day;

use crate::objects::{GetArguments, SetArguments, SetResults};
use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::{dates, ids};
use crate::request::{Request, arguments};
use crate::store::state;

/// Name of the Sieve script. The console uses the same name (see `console/assets/filter_script.js`).
const SCRIPT: &str = "Sterna console";
const HEAD: &str = "# sterna-console ";
const ID: &str = "singleton";
const PROPERTIES: [&str; 7] = ["id", "isEnabled", "fromDate", "toDate", "subject", "textBody", "htmlBody"];

/// What the first line of the script contains.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Stored {
    note: Note,
    rules: Vec<Rule>,
    /// Name of another script that this script includes.
    include: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Note {
    active: bool,
    subject: String,
    text: String,
    /// First day, such as `2026-07-01`. If empty, the note applies at once.
    from: String,
    /// Last day. If empty, the note has no end date.
    until: String,
    /// The exact start and end times, if a JMAP client has set them.
    #[serde(rename = "fromDate", skip_serializing_if = "Option::is_none")]
    from_date: Option<String>,
    #[serde(rename = "toDate", skip_serializing_if = "Option::is_none")]
    to_date: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Rule {
    field: String,
    contains: String,
    folder: String,
}

impl Stored {
    /// Reads a script. Returns `None` if it was written by another program.
    fn read(script: &str) -> Option<Self> {
        let first = script.strip_prefix(HEAD)?.lines().next()?;
        serde_json::from_str(first).ok()
    }

    /// Writes the script.
    fn write(&self) -> String {
        let head = serde_json::to_string(self).expect("strings and booleans always serialize");
        let mut lines = vec![
            format!("{HEAD}{head}"),
            r#"require ["fileinto", "mailbox", "vacation", "date", "relational", "include"];"#.to_owned(),
        ];
        if self.note.active {
            let mut tests = vec!["true".to_owned()];
            tests.extend(self.note.begins().map(|time| since(time, false)));
            tests.extend(self.note.ends().map(|time| since(time, true)));
            let subject = match self.note.subject.as_str() {
                "" => String::new(),
                subject => format!(":subject {} ", quote(subject)),
            };
            lines.push(format!("if allof ({}) {{", tests.join(", ")));
            lines.push(format!("    vacation {subject}{};", quote(&self.note.text)));
            lines.push("}".to_owned());
        }
        for Rule { field, contains, folder } in &self.rules {
            let field = field.as_str();
            let contains = quote(contains);
            lines.push(match field {
                "subject" => format!("if header :contains \"subject\" {contains} {{"),
                _ => format!("if address :contains {} {contains} {{", quote(field)),
            });
            lines.push(format!("    fileinto :create {};", quote(folder)));
            lines.push("    stop;".to_owned());
            lines.push("}".to_owned());
        }
        lines.extend(self.include.as_ref().map(|name| format!("include :personal {};", quote(name))));
        lines.join("\r\n") + "\r\n"
    }
}

/// Returns a Sieve test on the current time. The test is true until `time` if `is_end` is set, and from
/// `time` on otherwise.
fn since(time: Timestamp, is_end: bool) -> String {
    let text = dates::utc(time);
    let (day, clock) = text.trim_end_matches('Z').split_once('T').unwrap_or_default();
    let test = |relation, part, value| {
        format!("currentdate :zone \"+0000\" :value \"{relation}\" \"{part}\" \"{value}\"")
    };
    let begun = format!(
        "anyof ({}, allof ({}, {}))",
        test("gt", "date", day),
        test("eq", "date", day),
        test("ge", "time", clock)
    );
    if is_end { format!("not {begun}") } else { begun }
}

fn day(text: &str) -> Option<Day> {
    dates::parse(&format!("{text}T00:00:00Z")).map(Day::from_timestamp)
}

fn day_text(time: Timestamp) -> String {
    dates::utc(time)[..10].to_owned()
}

impl Note {
    /// Returns the start of the period in which the note is sent.
    fn begins(&self) -> Option<Timestamp> {
        let exact =
            self.from_date.as_deref().and_then(dates::parse).filter(|time| day_text(*time) == self.from);
        exact.or_else(|| day(&self.from).map(Day::start))
    }

    /// Returns the end of the period in which the note is sent.
    fn ends(&self) -> Option<Timestamp> {
        let last = |time: &Timestamp| day_text(Timestamp::from_secs(time.as_secs() - 1)) == self.until;
        let exact = self.to_date.as_deref().and_then(dates::parse).filter(last);
        exact.or_else(|| day(&self.until).map(|day| Day::from_epoch_days(day.to_epoch_days() + 1).start()))
    }

    fn set_from(&mut self, time: Option<Timestamp>) {
        self.from = time.map(day_text).unwrap_or_default();
        self.from_date = time.map(dates::utc);
    }

    fn set_to(&mut self, time: Option<Timestamp>) {
        self.until = time.map(|time| day_text(Timestamp::from_secs(time.as_secs() - 1))).unwrap_or_default();
        self.to_date = time.map(dates::utc);
    }

    fn object(&self, is_active: bool) -> Map<String, Value> {
        let text = |text: &str| if text.is_empty() { Value::Null } else { text.into() };
        let values = [
            ID.into(),
            (self.active && is_active).into(),
            self.begins().map(dates::utc).into(),
            self.ends().map(dates::utc).into(),
            text(&self.subject),
            text(&self.text),
            Value::Null,
        ];
        PROPERTIES.iter().map(|name| (*name).to_owned()).zip(values).collect()
    }
}

/// Returns the settings that are stored in the script, and whether the script is active.
async fn load(request: &Request<'_>) -> MethodResult<(Stored, bool)> {
    let directory = &request.context.services.directory;
    let scripts = directory.scripts(request.id()).await?;
    let other = scripts.iter().find(|script| script.is_active && script.name != SCRIPT);
    let is_active = scripts.iter().any(|script| script.is_active && script.name == SCRIPT);
    let text = directory.script(request.id(), SCRIPT).await?;
    let mut stored = text.as_deref().and_then(Stored::read).unwrap_or_default();
    // Saving the note activates the note's script. If another script is active now, the note's script
    // includes it, so that the other script keeps working. The console does the same when it saves the note.
    stored.include = other.map(|script| script.name.clone()).or(stored.include);
    Ok((stored, is_active))
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let (stored, is_active) = load(request).await?;
    let object = stored.note.object(is_active);
    let state = state::of_content(&object);
    Ok(given.select(&ids::account(request.id()), &state, vec![object]))
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let (stored, is_active) = load(request).await?;
    let old = state::of_content(&stored.note.object(is_active));
    given.check(&old)?;
    let mut results = SetResults::default();
    let singleton = || SetError::new(ErrorType::Singleton, "there is always exactly one VacationResponse");
    for (key, _) in given.create.unwrap_or_default() {
        results.not_created.insert(key, singleton().into_value());
    }
    for (id, patch) in given.update.unwrap_or_default() {
        let result = match (&*id, patch) {
            (ID, Value::Object(patch)) => update(request, patch).await,
            (ID, _) => Err(SetError::new(ErrorType::InvalidPatch, "not an object")),
            _ => Err(SetError::not_found()),
        };
        results.update(id, result);
    }
    given.destroy.unwrap_or_default().into_iter().for_each(|id| results.destroy(id, Err(singleton())));
    let (stored, is_active) = load(request).await?;
    let new = state::of_content(&stored.note.object(is_active));
    Ok(results.into_value(&ids::account(request.id()), &old, &new))
}

async fn update(request: &Request<'_>, patch: Map<String, Value>) -> Result<Value, SetError> {
    let (mut stored, is_active) = load(request).await?;
    let note = &mut stored.note;
    note.active &= is_active;
    let mut changed = Value::Null;
    for (property, value) in patch {
        let invalid = || SetError::invalid([property.as_str()], "the value is not valid");
        let text = || match &value {
            Value::Null => Ok(String::new()),
            Value::String(text) if text.len() <= SIEVE_SCRIPT_OCTETS => Ok(text.clone()),
            _ => Err(invalid()),
        };
        let time = || match &value {
            Value::Null => Ok(None),
            value => value.as_str().and_then(dates::parse).map(Some).ok_or_else(invalid),
        };
        match &*property {
            "id" if value == ID => {}
            "isEnabled" => note.active = value.as_bool().ok_or_else(invalid)?,
            "fromDate" => note.set_from(time()?),
            "toDate" => note.set_to(time()?),
            "subject" => note.subject = text()?,
            "textBody" => note.text = text()?,
            // Automatic replies are plain text. An HTML body is ignored, and the response reports null.
            "htmlBody" if value.is_null() => {}
            "htmlBody" => changed = serde_json::json!({"htmlBody": null}),
            _ => return Err(invalid()),
        }
    }
    if note.active && note.text.is_empty() {
        note.text = "I am away and will read your message later.".to_owned();
        changed["textBody"] = note.text.clone().into();
    }
    let text = stored.write();
    let parsed = parse_within_budget(&text, || Script::parse(&text).map(drop)).await?;
    parsed.map_err(|error| SetError::invalid(["textBody"], error.to_string()))?;
    let directory = &request.context.services.directory;
    directory.put_script(request.id(), &FilterScript { name: SCRIPT.to_owned(), text }).await?;
    directory.activate_script(request.id(), Some(SCRIPT)).await?;
    tracing::info!(account = %request.account.address, active = stored.note.active, "absence note changed");
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn note_of_console_is_read_and_written() {
        let line = r#"{"note":{"active":true,"from":"2026-07-01","until":"2026-07-14","subject":"Away","text":"Back \"soon\""},"rules":[{"field":"from","contains":"a","folder":"b"}],"include":"other"}"#;
        let stored = Stored::read(&format!("{HEAD}{line}\r\nrequire [];\r\n")).expect("parses");
        let object = stored.note.object(true);
        assert_eq!(object["fromDate"], "2026-07-01T00:00:00Z");
        assert_eq!(object["toDate"], "2026-07-15T00:00:00Z");
        let written = stored.write();
        Script::parse(&written).expect("valid");
        assert_eq!(Stored::read(&written), Some(stored));
        assert_eq!(Stored::read("keep;"), None);
    }

    #[test]
    fn times_of_day_last_until_console_changes_days() {
        let mut note = Note::default();
        let from = Timestamp::from_secs(1_782_900_000);
        let to = Timestamp::from_secs(1_784_000_000);
        note.set_from(Some(from));
        note.set_to(Some(to));
        assert_eq!((note.begins(), note.ends()), (Some(from), Some(to)));
        note.from = "2026-01-01".to_owned();
        assert_eq!(note.begins().map(dates::utc).as_deref(), Some("2026-01-01T00:00:00Z"));
    }
}
