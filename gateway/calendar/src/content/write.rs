//! Writes the tree as folded lines. No name or value can end its line or its component, whatever it contains.

use std::fmt::{self, Display, Formatter, Write};

use super::tree::{Component, Property};

/// Octets in a line, without its end (RFC 5545 §3.1).
const LINE_OCTETS: usize = 75;

/// Writes the component with CRLF after each line.
impl Display for Component {
    fn fmt(&self, output: &mut Formatter<'_>) -> fmt::Result {
        let name = name(&self.name);
        fold(&format!("BEGIN:{name}"), output)?;
        self.properties.iter().try_for_each(|property| property.fmt(output))?;
        self.components.iter().try_for_each(|component| component.fmt(output))?;
        fold(&format!("END:{name}"), output)
    }
}

/// Writes the folded line and CRLF, without control characters.
impl Display for Property {
    fn fmt(&self, output: &mut Formatter<'_>) -> fmt::Result {
        let mut line = name(&self.name);
        if line == "BEGIN" || line == "END" {
            line.insert_str(0, "X-");
        }
        if let Some(group) = &self.group {
            let group: String = group.chars().filter(|c| is_in_name(*c) || *c == '.').collect();
            line = format!("{group}.{line}");
        }
        for parameter in &self.parameters {
            write!(line, ";{}", name(&parameter.name))?;
            for (index, value) in parameter.values.iter().enumerate() {
                line.push(if index == 0 { '=' } else { ',' });
                push_parameter_value(&mut line, value);
            }
        }
        line.push(':');
        for character in self.value.chars() {
            match character {
                '\n' => line.push_str("\\n"),
                _ if is_allowed(character) => line.push(character),
                _ => {}
            }
        }
        fold(&line, output)
    }
}

/// The grammar has no underscore, but programs use it.
pub(super) fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '-' | '_')
}

/// Returns whether both a content line and XML can contain the character.
pub(crate) fn is_allowed(character: char) -> bool {
    character == '\t' || !(character.is_ascii_control() || matches!(character, '\u{fffe}' | '\u{ffff}'))
}

fn name(name: &str) -> String {
    let name: String = name.chars().filter(|c| is_in_name(*c)).map(|c| c.to_ascii_uppercase()).collect();
    if name.is_empty() { "X-UNNAMED".to_owned() } else { name }
}

fn push_parameter_value(line: &mut String, value: &str) {
    let quote = if value.contains([':', ';', ',']) { "\"" } else { "" };
    line.push_str(quote);
    let mut characters = value.chars().filter(|c| *c == '\n' || is_allowed(*c)).peekable();
    while let Some(character) = characters.next() {
        match character {
            '\n' => line.push_str("^n"),
            '"' => line.push_str("^'"),
            // Any other caret stands for itself, also for programs that do not know RFC 6868.
            '^' if matches!(characters.peek(), Some('n' | '^' | '\'' | '"' | '\n')) => line.push_str("^^"),
            _ => line.push(character),
        }
    }
    line.push_str(quote);
}

fn fold(mut line: &str, output: &mut Formatter<'_>) -> fmt::Result {
    let mut room = LINE_OCTETS;
    while line.len() > room {
        let (first, rest) = line.split_at(line.floor_char_boundary(room));
        write!(output, "{first}\r\n ")?;
        line = rest;
        room = LINE_OCTETS - 1;
    }
    write!(output, "{line}\r\n")
}
