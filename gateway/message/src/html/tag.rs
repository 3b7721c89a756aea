//! A tag of HTML, with its name and attributes.

/// Elements with content that is not displayed.
pub(super) const UNDISPLAYED: [&str; 4] = ["style", "script", "title", "template"];
/// Elements that may occur within a word. All others separate words.
const INLINE: [&str; 30] = [
    "a", "abbr", "acronym", "b", "bdi", "bdo", "big", "cite", "code", "del", "dfn", "em", "font", "i", "ins",
    "kbd", "mark", "q", "s", "samp", "small", "span", "strike", "strong", "sub", "sup", "tt", "u", "var",
    "wbr",
];

/// A start or end tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tag<'h> {
    /// The name and the attributes as they are written, without `<`, `</` and `>`.
    pub source: &'h str,
    /// Whether the tag ends its element.
    pub is_end: bool,
}

fn is_gap(octet: u8) -> bool {
    octet.is_ascii_whitespace() || octet == b'/'
}

/// Splits a text before the first ASCII character from `start` on for which `is_end` holds.
fn split_before(text: &str, start: usize, is_end: fn(u8) -> bool) -> (&str, &str) {
    text.split_at(text.bytes().skip(start).position(is_end).map_or(text.len(), |at| start + at))
}

impl<'h> Tag<'h> {
    /// Returns the element's name, in the case in which it is written.
    pub fn name(self) -> &'h str {
        split_before(self.source, 0, is_gap).0
    }

    /// Returns whether the element has this name.
    pub fn is(self, name: &str) -> bool {
        self.name().eq_ignore_ascii_case(name)
    }

    /// Returns whether the texts before and after the tag are separate words.
    pub fn separates_words(self) -> bool {
        self.stem_among(&INLINE).is_none()
    }

    /// Compares the letters and digits with which the name begins. The search index depends on this: `<a:b>`
    /// counts as `<a>`.
    pub(super) fn stem_among(self, names: &[&'static str]) -> Option<&'static str> {
        let stem = &self.source[..self.source.bytes().take_while(u8::is_ascii_alphanumeric).count()];
        names.iter().copied().find(|name| stem.eq_ignore_ascii_case(name))
    }

    /// Returns the names and values of the attributes. Entities in values are not decoded.
    pub fn attributes(self) -> impl Iterator<Item = (&'h str, &'h str)> {
        let mut rest = &self.source[self.name().len()..];
        std::iter::from_fn(move || {
            let start = rest.bytes().position(|octet| !is_gap(octet))?;
            // A name may begin with `=`.
            let (name, after) = split_before(&rest[start..], 1, |octet| is_gap(octet) || octet == b'=');
            let (value, after) = after.trim_ascii_start().strip_prefix('=').map_or(("", after), split_value);
            rest = after;
            Some((name, value))
        })
    }
}

fn split_value(text: &str) -> (&str, &str) {
    let text = text.trim_ascii_start();
    match text.chars().next() {
        Some(quote @ ('"' | '\'')) => text[1..].split_once(quote).unwrap_or((&text[1..], "")),
        _ => split_before(text, 0, |octet| octet.is_ascii_whitespace()),
    }
}
