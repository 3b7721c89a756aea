//! The words of a search.

use sterna_gateway_message::collation::unicode_casemap;

/// Maximum words of a search.
///
/// Past the limit: further words of a search in calendars or contacts are ignored.
/// No test: a comparison.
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

    /// Returns the first offset at which a word of a case-folded text begins with the first word, or the maximum.
    pub(crate) fn rank(&self, text: &str) -> usize {
        let mut offsets = self.0.iter().take(1).flat_map(|word| text.match_indices(word.as_str()));
        let start = offsets.find(|(offset, _)| !text[..*offset].ends_with(char::is_alphanumeric));
        start.map_or(usize::MAX, |(offset, _)| offset)
    }
}
