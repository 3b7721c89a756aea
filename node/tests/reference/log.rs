//! Generates the reference page for log lines from the calls that write them, and from the comments above:
//!
//! ```text
//! // Meaning: the delivery will be retried.
//! // Remedy: see `error`.
//! tracing::warn!(%id, %error, "local delivery failed");
//! ```
//!
//! A warning or an error needs one of the two parts, or both; a line of the level `INFO` may have them. If
//! several calls have the same level and message, one of them has the comment.

use std::collections::BTreeMap;

use regex::Regex;

use super::page::{code, compare, row};
use super::source::{Source, cell, comment_above, product};
use super::subject::Subject;

/// The calls that write a line, each with its level and the fields that it adds to its arguments.
const CALLS: [(&str, Level, &[&str]); 8] = [
    ("error!(", Level::Error, &[]),
    ("warn!(", Level::Warn, &[]),
    ("info!(", Level::Info, &[]),
    ("FailureLog::Warn(", Level::Warn, &["error", "worker"]),
    ("FailureLog::WarnUnlessTemporary(", Level::Warn, &["error", "worker"]),
    (".warning_of_loss(", Level::Warn, &[]),
    ("anyhow!(", Level::Exit, &[]),
    ("bail!(", Level::Exit, &[]),
];

/// The file that logs the messages which workers have set with `FailureLog` and `warning_of_loss`.
const RUNNER: &str = "storage/kv/src/shards/runner.rs";

const INTRODUCTION: &str = "# Log lines\n\nAll lines of the levels `ERROR`, `WARN` and `INFO`. [Read the \
    log](../operate/monitoring.md#the-log) explains the format and the levels, and how to follow one message. The level \"exit\" \
    marks an error with which the server ends, and `…` a part of the message that varies.\n";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    /// An error that ends the server. Only those with a comment are listed.
    Exit,
    Error,
    Warn,
    Info,
}

/// A row of the page.
struct Line {
    path: String,
    level: Level,
    message: String,
    fields: Vec<String>,
    meaning: String,
    remedy: String,
}

impl Line {
    fn is_explained(&self) -> bool {
        !self.meaning.is_empty() || !self.remedy.is_empty()
    }

    /// Adds what another call with the same level and message says.
    fn merge(&mut self, other: Self) {
        if other.is_explained() {
            assert!(!self.is_explained(), "{} and {} both explain {:?}", self.path, other.path, self.message);
            (self.path, self.meaning, self.remedy) = (other.path, other.meaning, other.remedy);
        }
        for field in other.fields {
            if !self.fields.contains(&field) {
                self.fields.push(field);
            }
        }
    }
}

/// Returns the arguments of a call. The text begins after the opening bracket.
fn arguments(text: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let (mut start, mut depth, mut is_quoted) = (0, 0, false);
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => _ = characters.next(),
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            ',' | ')' if depth == 0 => {
                found.push(text[start..at].trim());
                start = at + 1;
                if character == ')' {
                    break;
                }
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    found
}

/// Returns the lines that a file writes. Their messages are still string literals.
fn lines(Source { path, text }: &Source) -> Vec<Line> {
    let mut found = Vec::new();
    for (call, level, added) in CALLS {
        for (position, _) in text.match_indices(call) {
            let before = text[..position].rsplit('\n').next().unwrap_or_default();
            if before.ends_with('_') || before.trim_start().starts_with("//") {
                continue;
            }
            let comment = comment_above(text, position);
            let (rest, remedy) = comment.split_once("Remedy: ").unwrap_or((&comment, ""));
            let meaning = rest.split_once("Meaning: ").unwrap_or_default().1;
            if level == Level::Exit && meaning.is_empty() && remedy.is_empty() {
                continue;
            }
            let arguments = arguments(&text[position + call.len()..]);
            let message = arguments.iter().position(|argument| argument.starts_with('"'));
            let message = message.unwrap_or_else(|| panic!("{path}: {call}{arguments:?} has no message"));
            let names = arguments[..message].iter().chain(added).filter_map(|field| field.split('=').next());
            found.push(Line {
                path: path.clone(),
                level,
                message: arguments[message].to_owned(),
                fields: names.map(|name| name.trim_matches([' ', '%', '?']).to_owned()).collect(),
                meaning: cell(meaning),
                remedy: cell(remedy),
            });
        }
    }
    for (mark, used) in [
        ("// Meaning: ", found.iter().filter(|line| !line.meaning.is_empty()).count()),
        ("// Remedy: ", found.iter().filter(|line| !line.remedy.is_empty()).count()),
    ] {
        assert_eq!(text.matches(mark).count(), used, "{path}: a `{mark}` is not directly above its call");
    }
    found
}

/// Returns the lines of the whole server, ordered by level and message.
fn all_lines() -> Vec<Line> {
    let [variable, line_break] =
        [r"\{[^}]*\}", r"\\\n *"].map(|text| Regex::new(text).expect("a valid pattern"));
    let mut merged = BTreeMap::<_, Line>::new();
    for mut line in product().iter().filter(|source| source.path != RUNNER).flat_map(lines) {
        let literal =
            line_break.replace_all(&line.message[1..line.message.len() - 1], "").replace("\\\"", "\"");
        line.message = variable.replace_all(&literal, "…").into_owned();
        let key = (line.level, line.message.to_lowercase(), literal);
        match merged.get_mut(&key) {
            Some(known) => known.merge(line),
            None => _ = merged.insert(key, line),
        }
    }
    merged.into_values().collect()
}

#[test]
fn reference_page_of_log_lines_is_current() {
    let mut sections = BTreeMap::<Subject, String>::new();
    for line in all_lines() {
        let Line { path, level, message, fields, meaning, remedy } = &line;
        assert!(
            *level == Level::Info || line.is_explained(),
            "{path}: {message:?} needs a comment with `Meaning:` or `Remedy:`"
        );
        let level = match level {
            Level::Exit => "exit",
            Level::Error => "`ERROR`",
            Level::Warn => "`WARN`",
            Level::Info => "`INFO`",
        };
        let message = if message.contains('`') { format!("`` {message} ``") } else { code(message) };
        let fields: Vec<String> = fields.iter().map(|field| code(field)).collect();
        *sections.entry(Subject::of(path)).or_default() +=
            &row(&[level, &message, &fields.join(", "), meaning, remedy]);
    }
    let head = row(&["level", "message", "fields", "meaning", "what to do"]) + &row(&["---"; 5]);
    let mut page = INTRODUCTION.to_owned();
    for (subject, rows) in sections {
        page += &format!("\n## {}\n\n{head}{rows}", subject.heading());
    }
    compare("log.md", &page);
}
