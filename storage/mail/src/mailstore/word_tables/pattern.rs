//! Turns a needle (the text searched for) into terms that must occur in the words of a message. For phrases,
//! the text of the message must be checked as well.
//!
//! A needle with a single word occurs in a message if and only if one of the message's words contains the
//! needle. If a needle has several words, its first word must be a suffix of a word in the message, and its
//! last word must be a prefix of one. The words between them must match whole words.

use super::words::{OVERLAP_CHARACTERS, pairs, runs};

/// A text to look up, in its folded form: normalized in case, white space and Unicode composition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchPattern {
    pub(in crate::mailstore) text: String,
    /// Each term is a substring of a word. A line break in a term marks the beginning or the end of the word.
    pub(in crate::mailstore) terms: Vec<String>,
    /// Whether every message that contains all terms is a match. If false, the text of each such message must
    /// be checked.
    pub(in crate::mailstore) is_exact: bool,
}

impl SearchPattern {
    /// Creates the pattern of a needle. The needle must be folded like the indexed text, and contain no line
    /// break.
    pub fn new(folded: &str) -> Self {
        let mut terms = Vec::new();
        let mut is_exact = folded.is_empty();
        for run in runs(folded) {
            let word = &folded[run.range.clone()];
            let is_whole = run.range == (0..folded.len());
            let before = if run.range.start > 0 { "\n" } else { "" };
            let after = if run.range.end < folded.len() { "\n" } else { "" };
            let characters = word.chars().count();
            if run.is_unspaced {
                is_exact |= is_whole && characters <= 2;
                match characters {
                    1 => terms.push(word.to_owned()),
                    _ => terms.extend(pairs(word).take(characters - 1).map(|pair| format!("\n{pair}\n"))),
                }
            } else if characters <= OVERLAP_CHARACTERS {
                is_exact |= is_whole;
                terms.push(format!("{before}{word}{after}"));
            } else {
                let at = |character| word.char_indices().nth(character).map_or(word.len(), |(at, _)| at);
                terms.push(format!("{before}{}", &word[..at(OVERLAP_CHARACTERS)]));
                terms.push(format!("{}{after}", &word[at(characters - OVERLAP_CHARACTERS)..]));
            }
        }
        terms.sort_unstable();
        terms.dedup();
        Self { text: folded.to_owned(), terms, is_exact }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phrases_need_terms_and_a_check() {
        let pattern = |text| {
            let SearchPattern { terms, is_exact, .. } = SearchPattern::new(text);
            (terms.join("|"), is_exact)
        };
        assert_eq!(pattern("user"), ("user".into(), true));
        assert_eq!(pattern("first.user"), ("\nuser|first\n".into(), false));
        assert_eq!(pattern(" a b"), ("\na\n|\nb".into(), false));
        assert_eq!(pattern("->"), (String::new(), false));
        assert_eq!(pattern(""), (String::new(), true));
        assert_eq!(pattern("中"), ("中".into(), true));
        assert_eq!(pattern("中文"), ("\n中文\n".into(), true));
        assert_eq!(pattern("中文本"), ("\n中文\n|\n文本\n".into(), false));
    }
}
