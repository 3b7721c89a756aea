//! The second step after `folding`: removes the differences that people do not type into a search. These are
//! accents, ligatures and widths (NFKC), the forms of quotes and hyphens, and the spaces that line breaks leave
//! in Chinese, Japanese and Thai. A change needs a new [`super::TEXT_VERSION`].

use icu_casemap::CaseMapper;
use icu_normalizer::DecomposingNormalizerBorrowed;
use icu_normalizer::properties::CanonicalCompositionBorrowed;

use super::folding::{folded, has_no_width};

/// Simplifies a folded text piece by piece. The result does not depend on the pieces.
#[derive(Debug, Default)]
pub struct Simplifier {
    text: String,
    /// Length of the start of `text` that the last call has returned.
    returned: usize,
}

impl Simplifier {
    /// Adds a piece, and returns the text that further input cannot change. After a line break, that is all.
    pub fn push(&mut self, folded: &str) -> &str {
        self.text.drain(..self.returned);
        push_simplified(folded, &mut self.text);
        self.returned = match self.text.ends_with('\n') {
            true => self.text.len(),
            false => self.text.char_indices().nth_back(1).map_or(0, |(at, _)| at),
        };
        &self.text[..self.returned]
    }
}

/// Returns a text in the form in which searches compare it.
pub fn comparable(text: &str) -> String {
    let folded = folded(text);
    if folded.is_ascii() {
        return folded;
    }
    let mut out = String::with_capacity(folded.len());
    push_simplified(&folded, &mut out);
    out
}

/// Like [`comparable`], for a search string: it also loses outer spaces that the text may have lost.
pub fn comparable_needle(text: &str) -> String {
    let text = comparable(text);
    let text = text.strip_prefix(' ').filter(|rest| rest.starts_with(is_unspaced)).unwrap_or(&text);
    text.strip_suffix(' ').filter(|rest| rest.ends_with(is_unspaced)).unwrap_or(text).to_owned()
}

/// Appends text, whose ASCII letters must be in lower case. May change the last character of `out`. The text
/// grows to at most four times its length.
pub fn push_simplified(mut text: &str, out: &mut String) {
    while let Some(first) = text.chars().next() {
        let mut length = first.len_utf8();
        if first.is_ascii() && first != ' ' {
            length = encoding_rs::Encoding::ascii_valid_up_to(text.as_bytes());
            out.push_str(&text[..length]);
        } else if is_simple(first) {
            push_spaced(first, out);
        } else {
            push_decomposed(first, out);
        }
        text = &text[length..];
    }
}

/// Returns whether the character stays as it is. These are the most frequent ones, Korean letters that stand
/// alone, and signs whose decomposition is a whole word or phrase.
fn is_simple(character: char) -> bool {
    matches!(character,
        ' ' | 'а'..='я' | '\u{3041}'..='\u{3096}' | '\u{30a1}'..='\u{30fc}' | '\u{4e00}'..='\u{9fff}'
        | '\u{ac00}'..='\u{d7a3}' | '\u{3131}'..='\u{318e}' | '\u{3300}'..='\u{3357}' | '\u{337f}'
        | '\u{fdfa}' | '\u{fdfb}')
}

fn push_decomposed(character: char, out: &mut String) {
    if let Some(text) = replacement(character) {
        return out.push_str(text);
    }
    for part in DecomposingNormalizerBorrowed::new_nfkd().normalize_iter(std::iter::once(character)) {
        let part = CaseMapper::new().simple_fold(part);
        let composed =
            out.chars().next_back().and_then(|last| CanonicalCompositionBorrowed::new().compose(last, part));
        match (composed, replacement(part)) {
            // These are letters of their own, which every keyboard for their languages has.
            (Some(composed @ ('й' | 'ї' | 'ў')), _) | (Some(composed), None) => {
                out.pop();
                out.push(composed);
            }
            (_, Some(text)) => out.push_str(text),
            (None, None) => push_spaced(part, out),
        }
    }
}

/// Appends a character, so that no space follows another or stands between two unspaced characters.
fn push_spaced(character: char, out: &mut String) {
    if let Some(before) = out.strip_suffix(' ')
        && (character == ' ' || is_unspaced(character) && before.ends_with(is_unspaced))
    {
        out.pop();
    }
    out.push(character);
}

/// Returns what is typed for a character, as far as Unicode has no decomposition that says so.
fn replacement(character: char) -> Option<&'static str> {
    Some(match character {
        'ı' => "i",
        'ß' => "ss",
        'æ' => "ae",
        'œ' => "oe",
        'ø' => "o",
        'ł' => "l",
        'đ' | 'ð' => "d",
        'ħ' => "h",
        'þ' => "th",
        'ی' | 'ى' => "ي",
        'ک' => "ك",
        '´' | '\u{2b9}' | '\u{2bb}' | '\u{2bc}' | '\u{5f3}' | '\u{2018}'..='\u{201b}' | '′' | '‹' | '›' => {
            "'"
        }
        '«' | '»' | '\u{5f4}' | '\u{201c}'..='\u{201f}' | '″' => "\"",
        '\u{5be}' | '\u{2010}'..='\u{2015}' | '\u{2043}' | '\u{2212}' => "-",
        '\u{2044}' | '\u{2215}' => "/",
        '\u{301c}' => "~",
        // Accents, and the optional vowel signs of Hebrew and Arabic. The marks of other scripts tell words apart.
        '\u{300}'..='\u{36f}' | '\u{1ab0}'..='\u{1aff}' | '\u{1dc0}'..='\u{1dff}' => "",
        '\u{591}'..='\u{5bd}' | '\u{5bf}' | '\u{5c1}' | '\u{5c2}' | '\u{5c7}' => "",
        '\u{640}' | '\u{64b}'..='\u{65f}' | '\u{670}' => "",
        // Marks of direction, and variation selectors.
        '\u{61c}' | '\u{202a}'..='\u{202e}' | '\u{2061}'..='\u{2069}' => "",
        '\u{fe00}'..='\u{fe0f}' | '\u{e0100}'..='\u{e01ef}' => "",
        _ if has_no_width(character) => "",
        _ => return None,
    })
}

/// Returns whether the character's script puts no spaces between words: Thai, Lao, Burmese, Khmer, Han and Kana.
fn is_unspaced(character: char) -> bool {
    matches!(character,
        '\u{e00}'..='\u{eff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' | '\u{2e80}'..='\u{312f}'
        | '\u{31f0}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn different_letters_stay_different() {
        for (text, absent) in [("мой", "мои"), ("ガス", "カ"), ("각", "가"), ("한 글", "한글"), ("कुल", "कल")]
        {
            assert!(!comparable(text).contains(&comparable_needle(absent)), "{text}");
        }
    }

    #[test]
    fn all_characters_equal_their_upper_case() {
        for character in '\0'..='\u{1ffff}' {
            let text = character.to_string();
            let simple = comparable(&text);
            assert!(simple.len() <= 4 * text.len(), "{character:?}");
            // The iota below a letter of ancient Greek counts as an accent, but is a letter in upper case.
            if character.is_lowercase() && !matches!(character, '\u{345}' | '\u{1f80}'..='\u{1ff7}') {
                assert_eq!(comparable(&text.to_uppercase()), simple, "{character:?}");
            }
        }
    }

    proptest! {
        #[test]
        fn simplified_text_does_not_depend_on_pieces(text in "[aİßﬁи \n¨\u{306}\u{202a}ｶﾞ会가\u{11a8}]{0,20}") {
            let mut simplifier = Simplifier::default();
            let mut out = String::new();
            for character in folded(&text).chars().chain(['\n']) {
                out.push_str(simplifier.push(&character.to_string()));
            }
            prop_assert_eq!(out, comparable(&text) + "\n");
        }
    }
}
