//! Output of commands: the API's responses as JSON, or tables and text. Progress and warnings go to standard
//! error. Everything passes through [`printable`], because much of it was written by users or strangers.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;
use serde_json::{Map, Value};
use sterna_node_api::client::{Refusal, Temporary};
use sterna_node_console::manual;
use sterna_node_mailbox::printable;
use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::{DateTime, Day};

use super::table_layout::{self, TextColumn};
use sterna_node_api::byte_size::Octets;

/// Whether a JSON document was printed. A command prints at most one.
static HAS_PRINTED: AtomicBool = AtomicBool::new(false);
/// Whether a sentence was left out because JSON is asked for.
static HAS_OMITTED: AtomicBool = AtomicBool::new(false);

/// Prints an empty JSON object after a command whose only result was a sentence that `--json` has left out.
pub fn complete_json() -> io::Result<()> {
    match HAS_OMITTED.load(Ordering::Relaxed) && !HAS_PRINTED.load(Ordering::Relaxed) {
        true => write_json(&mut io::stdout(), &serde_json::json!({})),
        false => Ok(()),
    }
}

/// Prints an error with its causes to standard error. With `json`, also prints it to standard output in the
/// API's error format, unless the command has already printed its result.
pub fn print_error(error: &anyhow::Error, json: bool) {
    let message = format!("{error:#}");
    if json && !HAS_PRINTED.load(Ordering::Relaxed) {
        let kind = match error.downcast_ref::<Refusal>() {
            Some(refusal) => &refusal.kind,
            None if error.downcast_ref::<Temporary>().is_some() => "unavailable",
            None => "failed",
        };
        let document = serde_json::json!({ "error": { "kind": kind, "message": message } });
        let _ = write_json(&mut io::stdout(), &document);
    }
    // Further lines are indented, so that none of them can pass for a message of its own.
    let message = printable::lines(&manual::with_paths(&message)).replace('\n', "\n        ");
    // A write error is ignored, because there is nowhere else to report it.
    let _ = writeln!(io::stderr(), "sterna: {message}");
}

/// Returns whether the command failed only because its output was closed, for example by `head`.
pub fn is_closed_pipe(error: &anyhow::Error) -> bool {
    let is_closed = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    error.downcast_ref::<io::Error>().is_some_and(is_closed)
}

/// Makes a closed output a failure. For commands that print while they work, and so have not finished.
pub(super) fn must_finish(result: anyhow::Result<()>) -> anyhow::Result<()> {
    match result {
        Err(error) if is_closed_pipe(&error) => anyhow::bail!("stopped before the end: {error:#}"),
        result => result,
    }
}

fn write_json(out: &mut impl Write, value: &Value) -> io::Result<()> {
    writeln!(out, "{}", printable::lines(&format!("{value:#}")))
}

/// Writes one line. Only line feeds at its start are written as they are, as empty lines.
fn write_line(out: &mut impl Write, text: &str) -> io::Result<()> {
    let line = text.trim_start_matches('\n');
    writeln!(out, "{}{}", &text[..text.len() - line.len()], printable::line(line))
}

/// Standard output, as JSON or text.
pub(super) struct Output {
    pub(super) json: bool,
}

/// A table column: its title, and a function that formats its cell.
pub(super) type Column<T> = (&'static str, fn(&T) -> String);

/// Declares the columns of a table. `"TITLE": outer.field` shows a field as [`format_value`] does, and
/// `"TITLE" => function` shows what the function returns.
macro_rules! columns {
    ($($title:literal $(: $($field:ident).+)? $(=> $cell:expr)?),+ $(,)?) => {
        &[$((
            $title,
            $(|item| {
                let [.., name] = [$(stringify!($field)),+];
                $crate::cli::output::format_value(name, &serde_json::json!(item.$($field).+))
            })?
            $($cell)?
        )),+]
    };
}
pub(super) use columns;

impl Output {
    /// Prints a line of text. Prints nothing with `--json`.
    pub(super) fn say(&self, text: impl AsRef<str>) -> io::Result<()> {
        HAS_OMITTED.fetch_or(self.json, Ordering::Relaxed);
        if self.json { Ok(()) } else { write_line(&mut io::stdout(), &manual::with_paths(text.as_ref())) }
    }

    /// Prints the content of a file, such as a script. It is exact unless it goes to a terminal.
    pub(super) fn file(&self, text: &str) -> io::Result<()> {
        let mut out = io::stdout().lock();
        match out.is_terminal() {
            true => out.write_all(printable::lines(&text.replace("\r\n", "\n")).as_bytes()),
            false => out.write_all(text.as_bytes()),
        }
    }

    /// Prints a warning to standard error.
    pub(super) fn warn(&self, text: impl AsRef<str>) -> io::Result<()> {
        write_line(&mut io::stderr(), &manual::with_paths(text.as_ref()))
    }

    /// Prints a value as JSON, or as one line per field.
    pub(super) fn value(&self, value: &impl Serialize) -> io::Result<()> {
        self.json_value(&serde_json::to_value(value)?)
    }

    /// Prints a value with `--json`, and nothing otherwise. It is the counterpart of [`Self::say`].
    pub(super) fn document(&self, value: &impl Serialize) -> io::Result<()> {
        if self.json { self.value(value) } else { Ok(()) }
    }

    fn json_value(&self, value: &Value) -> io::Result<()> {
        HAS_PRINTED.store(self.json, Ordering::Relaxed);
        let mut out = io::stdout().lock();
        match (self.json, value) {
            (false, Value::Object(fields)) => {
                field_lines(fields, true).iter().try_for_each(|line| write_line(&mut out, line))
            }
            _ => write_json(&mut out, value),
        }
    }

    /// Prints a list as a JSON array, or as a table.
    pub(super) fn table<T: Serialize>(&self, items: &[T], columns: &[Column<T>]) -> io::Result<()> {
        if self.json {
            return self.value(&items);
        }
        let titles: Vec<&'static str> = columns.iter().map(|column| column.0).collect();
        print_table(&titles, items.len(), &|row, column| (columns[column].1)(&items[row]))
    }

    /// Shows the progress of a long operation, on a terminal only. Overwrites the previous line.
    pub(super) fn progress(&self, what: &str, done: u64) -> io::Result<()> {
        let mut out = io::stderr();
        if out.is_terminal() { write!(out, "\r{done} {}", printable::line(what)) } else { Ok(()) }
    }

    /// Ends the progress line.
    pub(super) fn progress_ends(&self) -> io::Result<()> {
        let mut out = io::stderr();
        if out.is_terminal() { writeln!(out) } else { Ok(()) }
    }
}

/// Returns a line for each field. The fields of a nested object are indented below its name. Only the outermost
/// object is known to be local, and gets Unicode domains.
fn field_lines(fields: &Map<String, Value>, is_outermost: bool) -> Vec<String> {
    let width = fields.keys().map(String::len).max().unwrap_or(0);
    let mut lines = Vec::new();
    for (name, value) in fields {
        match value {
            Value::Object(inner) if !inner.is_empty() => {
                lines.push(name.clone());
                lines.extend(field_lines(inner, false).iter().map(|line| format!("  {line}")));
            }
            Value::Array(items) if !items.is_empty() && items.iter().all(Value::is_object) => {
                lines.push(name.clone());
                for inner in items.iter().filter_map(Value::as_object) {
                    let marks = std::iter::once('-').chain(std::iter::repeat(' '));
                    lines.extend(
                        marks.zip(field_lines(inner, false)).map(|(mark, line)| format!("  {mark} {line}")),
                    );
                }
            }
            _ => {
                let text = format_value(name, value);
                let shown = if is_outermost { with_unicode_domains(name, text) } else { text };
                lines.push(format!("{name:width$}  {shown}"));
            }
        }
    }
    lines
}

/// Prints a table. `cell` takes the numbers of a row and a column.
fn print_table(
    titles: &[&'static str],
    rows: usize,
    cell: &dyn Fn(usize, usize) -> String,
) -> io::Result<()> {
    HAS_PRINTED.store(false, Ordering::Relaxed);
    let column = |(column, &title): (usize, &&'static str)| {
        let shown = |row| printable::line(&with_unicode_domains(title, cell(row, column))).into_owned();
        TextColumn { title, cells: (0..rows).map(shown).collect() }
    };
    let lines = table_layout::lines(titles.iter().enumerate().map(column).collect(), terminal_width());
    let mut out = io::stdout().lock();
    lines.iter().try_for_each(|line| writeln!(out, "{line}"))
}

/// Returns the width of the terminal, or `None` if standard output is a file or a pipe.
fn terminal_width() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(io::stdout()).ok()?;
    (size.ws_col > 0).then_some(size.ws_col.into())
}

/// Writes the domain names in a column or field as people do: `bücher.example` for `xn--bcher-kva.example`.
/// Senders and targets keep their A-labels, so that a foreign name cannot pass for a local one.
fn with_unicode_domains(title: &str, text: String) -> String {
    const LOCAL: [&str; 7] = ["account", "address", "alias", "domain", "domains", "group", "name"];
    if !text.contains("xn--") || !LOCAL.iter().any(|local| local.eq_ignore_ascii_case(title)) {
        return text;
    }
    text.split(", ").map(sterna_node_api::unicode_name).collect::<Vec<_>>().join(", ")
}

/// Formats a value as text. The field's name determines whether the value is shown as a size or a time.
pub(super) fn format_value(name: &str, value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::Bool(true) => "yes".into(),
        Value::Bool(false) => "no".into(),
        Value::String(text) if text.is_empty() => "-".into(),
        Value::String(text) => text.clone(),
        Value::Number(number) => match number.as_u64() {
            Some(octets) if name.ends_with("octets") => Octets(octets).to_string(),
            Some(millis) if is_time(name) => time(Timestamp::from_millis(millis as i64)),
            _ => number.to_string(),
        },
        Value::Array(items) if items.is_empty() => "-".into(),
        Value::Array(items) => {
            items.iter().map(|item| format_value(name, item)).collect::<Vec<_>>().join(", ")
        }
        Value::Object(fields) if fields.is_empty() => "-".into(),
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| format!("{name}={}", format_value(name, value));
            fields.iter().map(field).collect::<Vec<_>>().join(" ")
        }
    }
}

fn is_time(name: &str) -> bool {
    matches!(
        name,
        "created"
            | "last_used"
            | "last_success"
            | "last_failure"
            | "last_login"
            | "due"
            | "oldest"
            | "next_attempt"
            | "at"
            | "joined"
            | "released"
            | "certified_until"
            | "expires"
            | "temporary_password_expires"
    )
}

/// Formats a time as `2026-11-22 03:04:05Z`.
pub(super) fn time(at: Timestamp) -> String {
    let DateTime { day: Day { year, month, day }, hour, minute, second } = DateTime::from_timestamp(at);
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}Z")
}

/// Formats the recipients of a message for a table: the first few, and the number of the others. The message
/// has `omitted` more than `names`.
pub(super) fn first_of(names: &[String], omitted: usize) -> String {
    const NAMED: usize = 3;
    let shown = &names[..names.len().min(NAMED)];
    match names.len() - shown.len() + omitted {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Formats a value that is neither a size nor a time.
pub(super) fn shown(value: &impl Serialize) -> String {
    format_value("", &serde_json::json!(value))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn output_values_are_human_readable() {
        assert_eq!(format_value("quota_octets", &json!(2_000_000)), "2.0 MB");
        assert_eq!(format_value("quota_octets", &Value::Null), "-");
        assert_eq!(format_value("forward", &json!(["a@b.c", "d@e.f"])), "a@b.c, d@e.f");
        assert_eq!(format_value("created", &json!(0)), "1970-01-01 00:00:00Z");
        assert_eq!(format_value("created", &json!(951_868_799_000u64)), "2000-02-29 23:59:59Z");
        assert_eq!(format_value("created", &json!(1_795_316_645_000u64)), "2026-11-22 03:04:05Z");
    }

    #[test]
    fn nested_values_have_labels() {
        let recipient = json!({ "address": "a@xn--bcher-kva.example", "failure": { "at": 0 } });
        let value = json!({ "name": "xn--bcher-kva.example", "none": [], "to": [recipient, { "n": 2 }] });
        let expected = [
            "name  bücher.example",
            "none  -",
            "to",
            "  - address  a@xn--bcher-kva.example",
            "    failure",
            "      at  1970-01-01 00:00:00Z",
            "  - n  2",
        ];
        assert_eq!(field_lines(value.as_object().expect("an object"), true), expected);
        assert_eq!(shown(&json!({ "days": 3, "on": true })), "days=3 on=yes");
    }
}
