//! Tag lists such as `v=DKIM1; p=…` (RFC 6376 §3.2), used by DKIM, ARC and DMARC.

use std::borrow::Cow;

/// Maximum number of tags in a signature or a policy record. In practice there are fewer than twenty.
const TAGS: usize = 64;

/// Tags with their values, in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct TagList(Vec<(String, String)>);

impl TagList {
    /// Parses a list, and skips elements without `=`. Returns `None` if there are more than `TAGS`
    /// tags, or if a tag is repeated. A repeated tag makes the list invalid.
    pub(super) fn parse(text: &[u8]) -> Option<Self> {
        // `from_utf8` is several times faster for valid text.
        let text = str::from_utf8(text).map_or_else(|_| String::from_utf8_lossy(text), Cow::Borrowed);
        let mut tags: Vec<(String, String)> = Vec::with_capacity(16);
        for (name, value) in text.split(';').filter_map(|tag| tag.split_once('=')) {
            let name = name.trim();
            if tags.len() == TAGS || tags.iter().any(|(known, _)| known == name) {
                return None;
            }
            tags.push((name.to_owned(), value.trim().to_owned()));
        }
        Some(Self(tags))
    }

    /// Parses a DMARC or TLSRPT record, in which a fault spoils only its own tag (RFC 9989 §4.8). Names are
    /// converted to lower case, and repeated tags are kept.
    pub(super) fn parse_tolerantly(text: &[u8]) -> Self {
        let text = String::from_utf8_lossy(text);
        let tags = text.split(';').filter_map(|tag| tag.split_once('=')).take(TAGS);
        Self(tags.map(|(name, value)| (name.trim().to_ascii_lowercase(), value.trim().to_owned())).collect())
    }

    /// Returns the values of all tags with this name.
    pub(super) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Returns the first value of a tag; names are case-sensitive.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Returns the value with all white space removed. White space may occur anywhere in lists of names and
    /// in Base64.
    pub(super) fn compact(&self, name: &str) -> Option<String> {
        let value = self.get(name)?;
        let mut compact = String::with_capacity(value.len());
        compact.extend(value.split_ascii_whitespace());
        Some(compact)
    }

    /// Returns the first tag with its value.
    pub(super) fn first(&self) -> Option<(&str, &str)> {
        self.0.first().map(|(name, value)| (name.as_str(), value.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_with_too_many_tags_are_invalid() {
        let list = |count: usize| (0..count).map(|number| format!("t{number}=x;")).collect::<String>();
        assert!(TagList::parse(list(TAGS).as_bytes()).is_some());
        assert_eq!(TagList::parse(list(TAGS + 1).as_bytes()), None);
        assert_eq!(TagList::parse(b"a=1; b=2; a=3"), None);
    }
}
