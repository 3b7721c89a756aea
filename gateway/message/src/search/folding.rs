//! Folds text for comparison; searches then `simplify` it. Characters are converted to lower case and composed
//! (NFC), each run of white space becomes one space, and zero-width characters are removed. The result does
//! not depend on how the text is divided into pieces.

use icu_normalizer::ComposingNormalizerBorrowed;

/// Maximum length of a combining sequence, in characters. A longer sequence is split. Real text has at most a
/// few combining characters in a row.
const COMBINED_MAX: usize = 1_000;

/// Folds a text piece by piece.
#[derive(Debug, Default)]
pub(super) struct Folding {
    /// Text that is in lower case but not yet composed. Its last character may still combine with the next
    /// character of the input.
    pending: String,
    /// Number of characters in the current combining sequence.
    combined: usize,
    after_space: bool,
}

/// Returns the text in its folded form.
pub fn folded(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    fold_into(text, &mut out);
    out
}

/// Appends the text in its folded form.
pub(super) fn fold_into(text: &str, out: &mut String) {
    let mut folding = Folding::default();
    folding.push(text, out);
    folding.finish(out);
}

impl Folding {
    /// Adds a piece of text. Folded text is appended to `out` as soon as further input cannot change it.
    pub(super) fn push(&mut self, text: &str, out: &mut String) {
        if text.is_ascii() {
            self.push_ascii(text);
        } else {
            for character in text.chars() {
                self.push_character(character, out);
            }
        }
        let is_start = |(_, character): &(usize, char)| starts_combination(*character);
        if let Some((start, _)) = self.pending.char_indices().rev().find(is_start) {
            self.compose(start, out);
        }
    }

    /// Appends the pending text to `out`, and resets the state for a new text.
    pub(super) fn finish(&mut self, out: &mut String) {
        self.compose(self.pending.len(), out);
        *self = Self::default();
    }

    /// The loop has no branch, since the processor cannot predict where a word ends.
    fn push_ascii(&mut self, text: &str) {
        let mut kept = [0; 128];
        for piece in text.as_bytes().chunks(kept.len()) {
            let mut length = 0;
            let mut after_space = self.after_space;
            for octet in piece {
                let is_space = !octet.is_ascii_graphic();
                kept[length] = if is_space { b' ' } else { octet.to_ascii_lowercase() };
                length += usize::from(!(is_space & after_space));
                after_space = is_space;
            }
            self.after_space = after_space;
            if length > 0 {
                self.pending.push_str(str::from_utf8(&kept[..length]).expect("the text is ASCII"));
                self.combined = 0;
            }
        }
    }

    fn push_space(&mut self) {
        if !std::mem::replace(&mut self.after_space, true) {
            self.pending.push(' ');
            self.combined = 0;
        }
    }

    fn push_character(&mut self, character: char, out: &mut String) {
        if character.is_whitespace() || character.is_control() {
            return self.push_space();
        }
        if has_no_width(character) {
            return;
        }
        self.after_space = false;
        if starts_combination(character) {
            self.combined = 0;
        } else if self.combined == COMBINED_MAX {
            self.compose(self.pending.len(), out);
            self.combined = 0;
        } else {
            self.combined += 1;
        }
        // Greek has a separate lower-case sigma for the end of a word. Treat it as the ordinary sigma.
        match character {
            'ς' => self.pending.push('σ'),
            _ => self.pending.extend(character.to_lowercase()),
        }
    }

    /// Composes the first `octets` of the pending text and moves them to `out`.
    fn compose(&mut self, octets: usize, out: &mut String) {
        let text = &self.pending[..octets];
        if text.is_ascii() {
            out.push_str(text);
        } else {
            out.push_str(&ComposingNormalizerBorrowed::new_nfc().normalize(text));
        }
        self.pending.drain(..octets);
    }
}

/// Returns whether the character is known to start a new combining sequence, which means that it never
/// combines with the preceding character. The ranges below need not cover all such characters. They only mark
/// the places where pending text can be flushed, so it is enough that every ordinary text contains a few
/// characters from these ranges.
fn starts_combination(character: char) -> bool {
    character.is_ascii()
        || matches!(character,
            '\u{c0}'..='\u{24f}' | '\u{391}'..='\u{3c9}' | '\u{410}'..='\u{44f}' | '\u{5d0}'..='\u{5ea}'
            | '\u{620}'..='\u{64a}' | '\u{e01}'..='\u{e2e}' | '\u{3041}'..='\u{3096}'
            | '\u{30a1}'..='\u{30fa}' | '\u{4e00}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}')
}

/// Returns whether the character is invisible, such as a soft hyphen. Newsletters pad their preview with such
/// characters. A change to this function needs a new [`super::TEXT_VERSION`].
pub(crate) fn has_no_width(character: char) -> bool {
    matches!(character, '\u{ad}' | '\u{34f}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn folded_text_ignores_case_spacing_and_composition() {
        assert_eq!(folded("Grüße  aus\r\n\tKo\u{308}ln"), "grüße aus köln");
        assert_eq!(folded("ΠΡΟΣ προς"), "προσ προσ");
        assert_eq!(folded("soft\u{ad}hyphen\u{a0}\0x"), "softhyphen x");
        assert_eq!(folded(" a "), " a ");
        assert_eq!(folded("\u{1100}\u{1161}\u{11a8}"), "각");
        assert_eq!(folded("İ"), folded("i\u{307}"));
    }

    proptest! {
        #[test]
        fn ascii_is_folded_like_other_text(text in "[\\x00-\\x7f ]{0,300}") {
            prop_assert_eq!(folded(&text) + "ä", folded(&(text + "ä")));
        }

        #[test]
        fn folding_does_not_depend_on_pieces(
            text in "[a-cÄö \t\u{300}-\u{304}\u{308}\u{ad}가\u{1100}\u{1161}中が\u{3099}]{0,30}", cut in 0..30usize,
        ) {
            let (first, rest) = text.split_at(text.floor_char_boundary(cut.min(text.len())));
            let mut folding = Folding::default();
            let mut out = String::new();
            folding.push(first, &mut out);
            folding.push(rest, &mut out);
            folding.finish(&mut out);
            prop_assert_eq!(&out, &folded(&text));
            prop_assert_eq!(folded(&out), out);
        }
    }
}
