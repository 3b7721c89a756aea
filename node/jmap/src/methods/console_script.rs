//! The Sieve script that JMAP and the console write: the absence note, and the console's filter rules.
//!
//! The script's first line contains these settings as JSON. In the console, the note's period consists of whole days.
//! The exact times that a JMAP client sets are kept in separate JSON fields, which are lost when the console saves the
//! note.

use serde::{Deserialize, Serialize};
use sterna_gateway_message::search::displayed_text;
use sterna_gateway_sieve::string_literal::quote;
use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::Day;

use crate::protocol::dates;

/// Name of the Sieve script. The console uses the same name (see `console/assets/filter_script.js`).
pub(super) const CONSOLE_SCRIPT: &str = "Sterna console";
const HEAD: &str = "# sterna-console ";
/// Separates the text and the HTML of a note. The console uses the same boundary.
const BOUNDARY: &str = "=_sterna-note";
/// Text of a note for which the user has written none.
const DEFAULT_TEXT: &str = "I am away and will read your message later.";

/// What the first line of the script contains.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ConsoleScript {
    pub(super) note: Note,
    rules: Vec<Rule>,
    /// Name of another script that this script includes.
    pub(super) include: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Note {
    pub(super) active: bool,
    pub(super) subject: String,
    /// The plain text that is sent.
    text: String,
    /// Whether the user has written no plain text.
    #[serde(rename = "isTextGenerated", skip_serializing_if = "std::ops::Not::not")]
    is_text_generated: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) html: String,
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

impl ConsoleScript {
    /// Reads a script. Returns `None` if it was written by another program.
    pub(super) fn read(script: &str) -> Option<Self> {
        let first = script.strip_prefix(HEAD)?.lines().next()?;
        serde_json::from_str(first).ok()
    }

    /// Returns whether the script does nothing besides including another one.
    pub(super) fn is_idle(&self) -> bool {
        !self.note.active && self.rules.is_empty()
    }

    /// Writes the script.
    pub(super) fn write(&self) -> String {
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
            lines.push(format!("    vacation {subject}{};", self.note.reason()));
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
    pub(super) fn begins(&self) -> Option<Timestamp> {
        let exact =
            self.from_date.as_deref().and_then(dates::parse).filter(|time| day_text(*time) == self.from);
        exact.or_else(|| day(&self.from).map(Day::start))
    }

    /// Returns the end of the period in which the note is sent.
    pub(super) fn ends(&self) -> Option<Timestamp> {
        let last = |time: &Timestamp| day_text(Timestamp::from_secs(time.as_secs() - 1)) == self.until;
        let exact = self.to_date.as_deref().and_then(dates::parse).filter(last);
        exact.or_else(|| day(&self.until).map(|day| Day::from_epoch_days(day.to_epoch_days() + 1).start()))
    }

    pub(super) fn set_from(&mut self, time: Option<Timestamp>) {
        self.from = time.map(day_text).unwrap_or_default();
        self.from_date = time.map(dates::utc);
    }

    pub(super) fn set_to(&mut self, time: Option<Timestamp>) {
        self.until = time.map(|time| day_text(Timestamp::from_secs(time.as_secs() - 1))).unwrap_or_default();
        self.to_date = time.map(dates::utc);
    }

    /// Returns the text that the user has written, if there is one.
    pub(super) fn own_text(&self) -> &str {
        if self.is_text_generated { "" } else { &self.text }
    }

    /// Sets both bodies. An empty one is absent. Without a text, the note has that of the HTML, or a default.
    pub(super) fn set_bodies(&mut self, text: String, html: String) {
        self.is_text_generated = text.is_empty();
        self.text = if text.is_empty() { text_of_html(&html) } else { text };
        if self.text.is_empty() && self.active {
            DEFAULT_TEXT.clone_into(&mut self.text);
        }
        self.html = html;
    }

    /// Returns the last arguments of the command `vacation`.
    fn reason(&self) -> String {
        if self.html.is_empty() {
            return quote(&self.text);
        }
        let part = |kind: &str, body: &str| {
            format!(
                "--{BOUNDARY}\nContent-Type: text/{kind}; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n{body}\n"
            )
        };
        let parts = part("plain", &self.text) + &part("html", &self.html);
        let entity = format!(
            "Content-Type: multipart/alternative; boundary=\"{BOUNDARY}\"\n\n{parts}--{BOUNDARY}--\n"
        );
        format!(":mime {}", quote(&entity))
    }
}

/// Returns the text that HTML displays, with a line for each paragraph.
fn text_of_html(html: &str) -> String {
    const LINE_SEPARATOR: &str = "\u{2028}";
    let breaks = ["br", "p", "div", "li", "tr", "h1", "h2", "h3", "h4", "h5", "h6"];
    let mut marked = String::with_capacity(html.len());
    for (at, piece) in html.split('<').enumerate() {
        let name = piece.trim_start_matches('/').split(|one: char| !one.is_ascii_alphanumeric()).next();
        if at > 0 && breaks.iter().any(|known| name.is_some_and(|name| name.eq_ignore_ascii_case(known))) {
            marked.push_str(LINE_SEPARATOR);
        }
        marked.extend([if at > 0 { "<" } else { "" }, piece]);
    }
    let text = displayed_text(&marked);
    let lines = text.split(LINE_SEPARATOR).map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use sterna_gateway_sieve::Script;

    use super::*;

    #[test]
    fn text_of_html_keeps_paragraphs() {
        let html = "<style>p {}</style><P>Away <b>until</b>\n Monday &amp; later</P><p>Ann<br/>Sales</p>";
        assert_eq!(text_of_html(html), "Away until Monday & later\nAnn\nSales");
    }

    #[test]
    fn note_of_console_is_read_and_written() {
        let line = r#"{"note":{"active":true,"from":"2026-07-01","until":"2026-07-14","subject":"Away","text":"Back \"soon\""},"rules":[{"field":"from","contains":"a","folder":"b"}],"include":"other"}"#;
        let stored = ConsoleScript::read(&format!("{HEAD}{line}\r\nrequire [];\r\n")).expect("parses");
        assert_eq!(stored.note.begins(), dates::parse("2026-07-01T00:00:00Z"));
        assert_eq!(stored.note.ends(), dates::parse("2026-07-15T00:00:00Z"));
        let written = stored.write();
        Script::parse(&written).expect("valid");
        assert_eq!(ConsoleScript::read(&written), Some(stored));
        assert_eq!(ConsoleScript::read("keep;"), None);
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
