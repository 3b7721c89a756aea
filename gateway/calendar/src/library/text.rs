//! The texts that calcard gets for the values of a line.

use calcard::common::Data;

use crate::content::{Property, is_allowed};

/// Removes the control characters, except for line ends.
pub fn printable(mut text: String) -> String {
    text.retain(|character| matches!(character, '\n' | '\r') || is_allowed(character));
    text
}

/// Reverses the escaping of calcard's writer, which also escapes parameters and carriage returns.
pub fn unescaped(value: &str) -> String {
    let mut text = String::with_capacity(value.len());
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        text.extend(match character {
            '\\' => characters.next().map(|escaped| match escaped {
                'n' | 'N' => '\n',
                'r' | 'R' => '\r',
                _ => escaped,
            }),
            _ => Some(character),
        });
    }
    printable(text)
}

/// Returns the text of a line that is in base64.
pub fn decoded(line: &Property) -> Option<String> {
    if !line.has_parameter("ENCODING", "BASE64") && !line.has_parameter("ENCODING", "b") {
        return None;
    }
    let data = Data::try_parse(format!("data:;base64,{}", line.value).as_bytes())?;
    String::from_utf8(data.data).ok().map(printable)
}
