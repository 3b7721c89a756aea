//! Generates the reference page for limits from the doc comments of constants and settings:
//!
//! ```text
//! /// Maximum keywords of a mailbox. The keyword table is stored as a single value.
//! ///
//! /// Past the limit: `NO [LIMIT]`.
//! const KEYWORDS_PER_MAILBOX: usize = 1_000;
//! ```
//!
//! The page shows the first sentence, up to a colon or semicolon, and what happens past the limit.

use std::collections::BTreeMap;
use std::fs;

use regex::Regex;

use super::page::{code, compare, row, workspace};
use super::source::{Source, cell, comment_above, product};
use super::subject::Subject;
use super::value::{Value, evaluate, expression, shown};

const MARK: &str = "Past the limit: ";

const INTRODUCTION: &str = "# Limits\n\nThe limits that a client or an operator can reach, and what happens then. A \
    name in lower case is a [setting](settings.md), shown with its default. A name in capitals is a constant, beside \
    which the source gives the reason. Where a limit lists several [replies](replies.md), each protocol gets its own.\n\n\
    Memory and processor time are shared out by [the budget](../develop/architecture.md#the-budget).\n";

/// A constant or setting whose comment has the mark.
struct Limit {
    subject: Subject,
    name: String,
    value: String,
    /// The comment before the mark.
    description: String,
    consequence: String,
}

impl Limit {
    /// Reads the limit whose comment has the mark at `position`.
    fn read(source: &Source, position: usize, sources: &[Source]) -> Result<Self, &'static str> {
        let lines = source.text[position..].split_inclusive('\n');
        let above = lines.take_while(|line| ["///", "#["].iter().any(|start| line.trim().starts_with(start)));
        let start = position + above.map(str::len).sum::<usize>();
        let (before, declaration) =
            source.text[start..].split_at(source.text[start..].find(": ").ok_or("no name")?);
        let name = before.rsplit(' ').next().unwrap_or_default();
        let (subject, name, value) = if before.contains("const ") {
            let value = expression(declaration).and_then(|expression| evaluate(expression, sources));
            (Subject::of(&source.path), name.to_owned(), shown(name, value.ok_or("cannot evaluate it")?))
        } else {
            let section = section(&source.text[..start]).ok_or("neither a constant nor a setting")?;
            let value = default(&section, name).ok_or("not in sterna.example.toml")?;
            let name = format!("{section}.{name}");
            (Subject::of(&name), name, value)
        };
        let comment = comment_above(&source.text, start);
        let (description, consequence) = comment.split_once(MARK).ok_or("the mark is not in its comment")?;
        let [description, consequence] = [description, consequence].map(cell);
        Ok(Self { subject, name, value, description, consequence })
    }

    fn is_setting(&self) -> bool {
        self.name.contains('.')
    }
}

/// Returns the section of the configuration whose struct is the last in the text, such as `smtp` for `SmtpSection`.
fn section(text: &str) -> Option<String> {
    let name = text.rsplit_once("pub struct ")?.1.split(' ').next()?;
    Some(name.strip_suffix("Section").or(name.strip_suffix("Config"))?.to_ascii_lowercase())
}

/// Returns the default of a setting as the page shows it, or a link if the default is not one number.
fn default(section: &str, name: &str) -> Option<String> {
    let example = fs::read_to_string(workspace().join("node/sterna.example.toml")).expect("the example");
    let table = example.split_once(&format!("\n[{section}]\n"))?.1.split("\n[").next()?;
    let number = table.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(" = ")?.parse().ok());
    let link = || format!("see [settings](settings.md#{section})");
    Some(number.map_or_else(link, |number| shown(name, Value::Number(number))))
}

/// Returns all limits, in the order of the source.
fn limits() -> Vec<Limit> {
    let sources = product();
    let mark = format!("/// {MARK}");
    let mut found = Vec::new();
    for source in &sources {
        for (position, _) in source.text.match_indices(&mark) {
            found.push(Limit::read(source, position, &sources).unwrap_or_else(|fault| {
                let line = source.text[..position].lines().count();
                panic!("the limit at {}:{line}: {fault}", source.path)
            }));
        }
    }
    found
}

#[test]
fn reference_page_of_limits_is_current() {
    let reason = Regex::new(r"(\. |: |; ).*").expect("a valid pattern");
    let citation = Regex::new(r" \(RFC [^)]*\)").expect("a valid pattern");
    // The value has the unit.
    let unit = Regex::new(r",? in (?:octets|KiB|days)([,.]| \(|$)").expect("a valid pattern");
    let octet = Regex::new(r"\b(an )?octet(s?)\b").expect("a valid pattern");
    let in_bytes = |text: &str| {
        let byte =
            |found: &regex::Captures| format!("{}byte{}", found.get(1).map_or("", |_| "a "), &found[2]);
        octet.replace_all(text, byte).replace("Octets", "Bytes")
    };
    let mut limits = limits();
    limits.sort_by_key(|limit| !limit.is_setting());
    let mut sections = BTreeMap::<Subject, String>::new();
    for limit in &limits {
        let description = citation.replace_all(&limit.description, "");
        // The rest of a setting's comment explains special values, such as 0.
        let what = if limit.is_setting() { description.clone() } else { reason.replace(&description, "") };
        let what = in_bytes(&unit.replace(&what, "$1"));
        let cells = [&what, &limit.value, &in_bytes(&limit.consequence), &code(&limit.name)];
        *sections.entry(limit.subject).or_default() += &row(&cells.map(String::as_str));
    }
    let head = row(&["limit", "value", "past the limit", "name"]) + &row(&["---"; 4]);
    let mut page = INTRODUCTION.to_owned();
    for (subject, rows) in sections {
        page += &format!("\n## {}\n\n{head}{rows}", subject.heading());
    }
    compare("limits.md", &page);
}
