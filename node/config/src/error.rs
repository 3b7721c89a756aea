//! Configuration errors, with file, line and setting.

use std::fmt;
use std::ops::Range;
use std::path::Path;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Path of an invalid setting, and the problem with its value.
pub(super) type InvalidSetting = (&'static str, String);

/// One error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError {
    /// Line in the file, starting at 1; `None` if the error has no line.
    pub line: Option<usize>,
    /// Path of the setting, for example `smtp.recipients`; empty if the error is not about a setting.
    pub key: String,
    /// Description of the problem.
    pub message: String,
}

/// All errors of a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigErrors {
    file: Option<String>,
    /// The errors; never empty.
    pub errors: Vec<ConfigError>,
}

impl ConfigErrors {
    pub(super) fn of_file(path: &Path, message: String) -> Self {
        let errors = vec![ConfigError { line: None, key: String::new(), message }];
        Self { file: None, errors }.within(path)
    }

    pub(super) fn of_key(key: &str, message: &str) -> Self {
        let errors = vec![ConfigError { line: None, key: key.to_owned(), message: message.to_owned() }];
        Self { file: None, errors }
    }

    /// Removes the lines, for a text that nobody has written.
    pub(super) fn without_lines(mut self) -> Self {
        self.errors.iter_mut().for_each(|error| error.line = None);
        self
    }

    /// Converts an error of the TOML parser: syntax, types, unknown settings.
    pub(super) fn of_toml(text: &str, error: &toml::de::Error) -> Self {
        let span = error.span().unwrap_or(0..0);
        let line = Some(line_of(text, span.start));
        if error.message() == "duplicate key"
            && let Some(error) = repetition(text, line_of(text, span.start))
        {
            return Self { file: None, errors: vec![error] };
        }
        let key = DeTable::parse(text).ok().and_then(|table| key_at(table.get_ref(), &span));
        let error = ConfigError { line, key: key.unwrap_or_default(), message: error.message().to_owned() };
        Self { file: None, errors: vec![error] }
    }

    /// Converts invalid settings found by our own checks.
    pub(super) fn of_keys(text: &str, wrong: Vec<InvalidSetting>) -> Self {
        let table = DeTable::parse(text).ok();
        let locate = |key: &str| table.as_ref().and_then(|table| place_of(table.get_ref(), key));
        let error = |(key, message): InvalidSetting| ConfigError {
            line: locate(key).map(|at| line_of(text, at)),
            key: key.to_owned(),
            message,
        };
        Self { file: None, errors: wrong.into_iter().map(error).collect() }
    }

    pub(super) fn within(self, path: &Path) -> Self {
        Self { file: Some(path.display().to_string()), ..self }
    }
}

impl std::error::Error for ConfigErrors {}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, error) in self.errors.iter().enumerate() {
            if index > 0 {
                writeln!(f)?;
            }
            match &self.file {
                Some(file) => write!(f, "{file}")?,
                None => write!(f, "configuration")?,
            }
            if let Some(line) = error.line {
                write!(f, ":{line}")?;
            }
            if !error.key.is_empty() {
                write!(f, ": {}", error.key)?;
            }
            write!(f, ": {}", error.message.trim_end())?;
        }
        Ok(())
    }
}

/// Describes the section or setting in `line`, which an earlier line has too.
fn repetition(text: &str, line: usize) -> Option<ConfigError> {
    let name_in = |line: &str| {
        line.split(['=', '#']).next().unwrap_or_default().replace([' ', '\t', '"', '\'', '\u{feff}'], "")
    };
    let mut names: Vec<String> = text.lines().take(line).map(name_in).collect();
    let key = names.pop()?;
    let first = 1 + names.iter().rposition(|name| *name == key)?;
    let message = match key.starts_with('[') {
        true => format!("this section already begins in line {first}: move its settings there"),
        false => format!("is already set in line {first}: keep one of the two"),
    };
    Some(ConfigError { line: Some(line), key, message })
}

fn line_of(text: &str, at: usize) -> usize {
    1 + text.as_bytes()[..at.min(text.len())].iter().filter(|octet| **octet == b'\n').count()
}

/// Returns the position of the setting `path`. If the setting is absent, returns the position of the nearest
/// table that would contain it.
fn place_of(table: &DeTable<'_>, path: &str) -> Option<usize> {
    let (first, rest) = path.split_once('.').unwrap_or((path, ""));
    let (key, value) = table.iter().find(|(key, _)| key.get_ref() == first)?;
    let inner = match value.get_ref() {
        DeValue::Table(table) if !rest.is_empty() => place_of(table, rest),
        _ => None,
    };
    Some(inner.unwrap_or(key.span().start))
}

/// Returns the path of the innermost setting whose name or value contains the span.
fn key_at(table: &DeTable<'_>, span: &Range<usize>) -> Option<String> {
    let holds = |outer: Range<usize>| outer.start <= span.start && span.end <= outer.end;
    for (key, value) in table.iter() {
        let name = key.get_ref();
        if holds(key.span()) {
            return Some(name.to_string());
        }
        if let Some(inner) = within_value(value, span) {
            return Some(format!("{name}.{inner}"));
        }
        if holds(value.span()) {
            return Some(name.to_string());
        }
    }
    None
}

/// Searches the settings of a table, or of an array of tables, for `span`. The value's own span is not
/// checked first, because the span of a section covers only its header.
fn within_value(value: &Spanned<DeValue<'_>>, span: &Range<usize>) -> Option<String> {
    match value.get_ref() {
        DeValue::Table(table) => key_at(table, span),
        DeValue::Array(values) => values.iter().find_map(|value| within_value(value, span)),
        _ => None,
    }
}
