//! Divides a text by script, so that much text in one script cannot displace the text in another.

use sterna_gateway_message::search::folded;

/// A script, or a group of scripts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Script {
    Latin,
    Greek,
    Cyrillic,
    /// Arabic, Hebrew and their neighbours in Unicode.
    RightToLeft,
    /// Chinese, Japanese and Korean.
    Wide,
    Other,
}

impl Script {
    /// All scripts, in the order of their numbers.
    pub(crate) const ALL: [Self; 6] =
        [Self::Latin, Self::Greek, Self::Cyrillic, Self::RightToLeft, Self::Wide, Self::Other];

    /// Returns `None` for digits, punctuation, emoji and other symbols.
    fn of(character: char) -> Option<Self> {
        match character {
            'a'..='z' | 'A'..='Z' | '\u{c0}'..='\u{24f}' | '\u{1e00}'..='\u{1eff}' => Some(Self::Latin),
            '\u{370}'..='\u{3ff}' | '\u{1f00}'..='\u{1fff}' => Some(Self::Greek),
            '\u{400}'..='\u{52f}' => Some(Self::Cyrillic),
            '\u{590}'..='\u{8ff}' => Some(Self::RightToLeft),
            '\u{2e80}'..='\u{d7ff}' | '\u{ff00}'..='\u{ffef}' => Some(Self::Wide),
            '\u{530}'..='\u{1dff}' => Some(Self::Other),
            _ => None,
        }
    }
}

/// Returns whether all scripts use a character: one of ASCII, a space, a dash or a quotation mark.
fn is_common(character: char) -> bool {
    character.is_ascii() || character.is_whitespace() || ('\u{2010}'..='\u{201f}').contains(&character)
}

/// Returns the number of characters that are not common to all scripts.
pub(crate) fn other_characters(text: &str) -> usize {
    if text.is_ascii() { 0 } else { text.chars().filter(|character| !is_common(*character)).count() }
}

/// Returns the text in each of [`Script::ALL`], with a space after each word. Digits and punctuation stay with the
/// letters before them. Symbols are left out.
pub(crate) fn by_script(text: &str) -> [String; Script::ALL.len()] {
    let mut texts: [String; Script::ALL.len()] = Default::default();
    let end_word = |text: &mut String| {
        if !text.is_empty() && !text.ends_with(' ') {
            text.push(' ');
        }
    };
    let mut current = Script::Latin;
    for word in text.split_whitespace() {
        if word.is_ascii() {
            current = word.chars().find_map(Script::of).unwrap_or(current);
            texts[current as usize].push_str(word);
        } else {
            let word = folded(word);
            current = word.chars().find_map(Script::of).unwrap_or(current);
            for character in word.chars() {
                let Some(script) = Script::of(character).or(is_common(character).then_some(current)) else {
                    end_word(&mut texts[current as usize]);
                    continue;
                };
                if script != current {
                    end_word(&mut texts[current as usize]);
                    current = script;
                }
                texts[current as usize].push(character);
            }
        }
        end_word(&mut texts[current as usize]);
    }
    texts
}

/// Returns whether a character is a letter that is neither Latin nor Chinese, Japanese or Korean.
pub(crate) fn is_of_other_alphabet(character: char) -> bool {
    !matches!(Script::of(character), None | Some(Script::Latin | Script::Wide))
}

/// Returns a text without the words in other alphabets, and those words.
pub(crate) fn split_alphabets(text: &str) -> [String; 2] {
    let mut kept = String::new();
    let mut removed = String::new();
    for word in text.split_inclusive(char::is_whitespace) {
        if !word.contains(is_of_other_alphabet) {
            kept.push_str(word);
            continue;
        }
        removed.push_str(word);
        let rest = word.replace(is_of_other_alphabet, "");
        if rest.contains(char::is_alphabetic) {
            kept.push_str(&rest);
        }
    }
    [kept, removed]
}

/// Returns the words of a text that are in ASCII, with a space after each.
pub(crate) fn ascii_words(text: &str) -> String {
    let [latin, ..] = by_script(text);
    latin.split_inclusive(' ').filter(|word| word.is_ascii()).collect()
}
