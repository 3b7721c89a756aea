//! The words of a search.

use sterna_gateway_message::collation::unicode_casemap;

/// Maximum words of a search. Further ones are ignored.
pub const SEARCHED_WORDS: usize = 32;

/// The words of a search, in which case does not matter.
pub(crate) struct Words(Vec<String>);

impl Words {
    pub(crate) fn new(text: &str) -> Self {
        Self(text.split_whitespace().take(SEARCHED_WORDS).map(unicode_casemap).collect())
    }

    /// Returns whether the text contains each word.
    pub(crate) fn are_in(&self, text: &str) -> bool {
        self.are_in_folded(&unicode_casemap(text))
    }

    /// Like [`Self::are_in`], for a result of [`unicode_casemap`].
    pub(crate) fn are_in_folded(&self, text: &str) -> bool {
        self.0.iter().all(|word| text.contains(word))
    }
}
