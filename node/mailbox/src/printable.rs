//! Makes text from outside safe to print. Control characters would let its author command the terminal, and
//! bidirectional controls would change the order in which the rest of the line is shown.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Escapes all such characters, including line ends, so that the text stays on one line.
pub fn line(text: &str) -> Cow<'_, str> {
    escape(text, is_unsafe)
}

/// Like [`line()`], but keeps line feeds and tabs. The escapes are those of JSON, so JSON keeps its meaning.
pub fn lines(text: &str) -> Cow<'_, str> {
    escape(text, |character| is_unsafe(character) && !matches!(character, '\n' | '\t'))
}

/// Returns whether this is a control character, a bidirectional control (Unicode's `Bidi_Control`), or the
/// separator of lines or paragraphs.
fn is_unsafe(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            _ if !is_escaped(character) => escaped.push(character),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            _ => write!(escaped, "\\u{:04x}", u32::from(character)).expect("writing to memory cannot fail"),
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn controls_are_escaped_and_letters_kept() {
        assert_eq!(line("a\u{1b}[2J\u{9b}\u{7f}\u{202e}\r\n\t"), r"a\u001b[2J\u009b\u007f\u202e\r\n\t");
        assert_eq!(lines("a\n\tb\r"), "a\n\tb\\r");
        assert_eq!(line("M\u{fc}ller \u{5e9}\u{200d}\\"), "M\u{fc}ller \u{5e9}\u{200d}\\");
    }

    proptest! {
        #[test]
        fn escaped_json_keeps_its_value(text in "[\\x00-\\xa0\\u{2020}-\\u{2070}]{0,20}") {
            let value = json!({ text.clone(): [text] });
            let printed = format!("{value:#}");
            let printed = lines(&printed);
            prop_assert!(!printed.replace('\n', "").contains(is_unsafe));
            prop_assert_eq!(serde_json::from_str::<Value>(&printed).expect("JSON"), value);
        }
    }
}
