//! Divides a text into words. A needle (the text searched for) is divided in the same way, and its words are
//! looked up among the words of the text. So the definition of a letter affects only the size of the index,
//! and never changes which messages match. Stored parts keep their words, so a change needs a new `TEXT_VERSION`.

use std::ops::Range;

/// Longest word, in characters. Longer ones are stored in pieces of this length.
const WORD_CHARACTERS: usize = 64;
/// Number of characters by which two neighbouring pieces overlap. Any substring of at most this length is
/// therefore fully contained in some piece.
pub(in crate::mailstore) const OVERLAP_CHARACTERS: usize = WORD_CHARACTERS / 2;

/// A run of characters of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::mailstore) struct WordRun {
    /// Whether the run's writing system puts no spaces between words. Such runs are stored as overlapping
    /// pairs of characters.
    pub(in crate::mailstore) is_unspaced: bool,
    pub(in crate::mailstore) range: Range<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Separator,
    Letter,
    Unspaced,
}

fn kind(character: char) -> Kind {
    match character {
        '0'..='9' | 'A'..='Z' | 'a'..='z' => Kind::Letter,
        '\0'..='\u{bf}' | '\u{2000}'..='\u{206f}' | '\u{3000}'..='\u{3004}' | '\u{3008}'..='\u{3020}' => {
            Kind::Separator
        }
        '\u{fe30}'..='\u{fe4f}' | '\u{ff00}'..='\u{ff0f}' | '\u{ff1a}'..='\u{ff20}' | '\u{fffd}' => {
            Kind::Separator
        }
        // Thai and Lao, Burmese, Khmer, Han and Kana.
        '\u{e00}'..='\u{eff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' => Kind::Unspaced,
        '\u{2e80}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}' => Kind::Unspaced,
        _ => Kind::Letter,
    }
}

/// Returns the runs of a text, without the separators between them.
pub(in crate::mailstore) fn runs(text: &str) -> impl Iterator<Item = WordRun> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].find(|character| kind(character) != Kind::Separator)?;
        let first = kind(text[start..].chars().next()?);
        // Most words are in ASCII, and need no decoding.
        let ascii = text[start..].bytes().take_while(u8::is_ascii_alphanumeric).count();
        let rest = &text[start + ascii..];
        end = start + ascii + rest.find(|character| kind(character) != first).unwrap_or(rest.len());
        Some(WordRun { is_unspaced: first == Kind::Unspaced, range: start..end })
    })
}

/// Passes each word of a text to `each`, including repeated words.
pub(in crate::mailstore) fn words<'t>(text: &'t str, mut each: impl FnMut(&'t str)) {
    for run in runs(text) {
        let word = &text[run.range];
        if run.is_unspaced {
            pairs(word).for_each(&mut each);
        } else if word.len() <= WORD_CHARACTERS {
            each(word);
        } else {
            pieces(word, &mut each);
        }
    }
}

/// Returns the overlapping pairs of characters. If the text has only one character, returns the text itself.
pub(in crate::mailstore) fn pairs(text: &str) -> impl Iterator<Item = &str> {
    let starts = text.char_indices().map(|(at, _)| at);
    let ends = text.char_indices().map(|(at, _)| at).skip(2).chain([text.len()]);
    starts.zip(ends).map(|(start, end)| &text[start..end])
}

fn pieces<'t>(word: &'t str, mut each: impl FnMut(&'t str)) {
    let mut rest = word;
    while let Some((end, _)) = rest.char_indices().nth(WORD_CHARACTERS) {
        each(&rest[..end]);
        let next = rest.char_indices().nth(OVERLAP_CHARACTERS).map_or(end, |(at, _)| at);
        rest = &rest[next..];
    }
    each(rest);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(text: &str) -> Vec<&str> {
        let mut found = Vec::new();
        words(text, |word| found.push(word));
        found
    }

    #[test]
    fn texts_have_words_and_pairs() {
        assert_eq!(all("to: first.user@x.org, grüße!"), ["to", "first", "user", "x", "org", "grüße"]);
        assert_eq!(all("pdf中文本 字"), ["pdf", "中文", "文本", "字"]);
        assert_eq!(all(" -> "), [""; 0]);
    }

    #[test]
    fn long_words_have_overlapping_pieces() {
        let word: String = (0..130).map(|at| char::from(b'a' + (at % 26) as u8)).collect();
        let pieces = [&word[..64], &word[32..96], &word[64..128], &word[96..]];
        assert_eq!(all(&word), pieces);
        assert_eq!(all(&word[..64]), [&word[..64]]);
    }
}
