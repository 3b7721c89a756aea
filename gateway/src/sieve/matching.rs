//! Compares strings: comparators (RFC 4790), match types (RFC 5228 §2.7, RFC 5231) and regular expressions.

use std::cmp::Ordering;

use regex::{Regex, RegexBuilder};

use crate::limits::SIEVE_REGEX_OCTETS;
use crate::message::collation::ascii_numeric;

/// A comparator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparator {
    Octet,
    AsciiCasemap,
    AsciiNumeric,
}

/// An operator of `:value` and `:count`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Relation {
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
    Equal,
    NotEqual,
}

/// How a value is compared with a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MatchType {
    Is,
    Contains,
    Matches,
    Regex,
    /// The keys are names of address lists (RFC 6134).
    List,
    Value(Relation),
    Count(Relation),
}

impl Relation {
    pub(super) fn parse(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "gt" => Self::Greater,
            "ge" => Self::GreaterOrEqual,
            "lt" => Self::Less,
            "le" => Self::LessOrEqual,
            "eq" => Self::Equal,
            "ne" => Self::NotEqual,
            _ => return None,
        })
    }

    pub(super) fn holds(self, order: Ordering) -> bool {
        match self {
            Self::Greater => order.is_gt(),
            Self::GreaterOrEqual => order.is_ge(),
            Self::Less => order.is_lt(),
            Self::LessOrEqual => order.is_le(),
            Self::Equal => order.is_eq(),
            Self::NotEqual => order.is_ne(),
        }
    }
}

impl Comparator {
    /// Compares two strings by this comparator.
    pub(super) fn compare(self, left: &str, right: &str) -> Ordering {
        match self {
            Self::Octet => left.cmp(right),
            Self::AsciiCasemap => self.fold(left).cmp(&self.fold(right)),
            Self::AsciiNumeric => ascii_numeric(left).cmp(&ascii_numeric(right)),
        }
    }

    /// Normalizes the text for comparison: equivalent characters get the same octets. Case is also ignored
    /// for non-ASCII characters, because a rule for `müller` is meant for `MÜLLER` as well.
    pub(super) fn fold(self, text: &str) -> String {
        match self {
            Self::Octet => text.into(),
            Self::AsciiCasemap | Self::AsciiNumeric if text.is_ascii() => text.to_ascii_lowercase(),
            Self::AsciiCasemap | Self::AsciiNumeric => text.to_lowercase(),
        }
    }
}

/// Compiles a regular expression of limited size. Its search takes linear time.
pub(super) fn compile(pattern: &str, comparator: Comparator) -> Result<Regex, String> {
    let compiled = RegexBuilder::new(pattern)
        .case_insensitive(comparator != Comparator::Octet)
        .size_limit(SIEVE_REGEX_OCTETS)
        .dfa_size_limit(SIEVE_REGEX_OCTETS)
        .nest_limit(50)
        .build();
    compiled.map_err(|error| {
        let text = error.to_string();
        let reason = text.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned();
        format!("invalid regular expression: {reason}")
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Element {
    Character(char),
    /// `?`
    One,
    /// `*`
    Any,
}

fn elements(pattern: &str) -> Vec<Element> {
    let mut elements = Vec::with_capacity(pattern.len());
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        elements.push(match character {
            '*' => Element::Any,
            '?' => Element::One,
            '\\' => Element::Character(characters.next().unwrap_or('\\')),
            other => Element::Character(other),
        });
    }
    elements
}

/// Matches a whole value against a pattern with `*` and `?`. Returns the value, followed by the text that
/// each wildcard has matched. Each `*` matches as little as possible (RFC 5229 §3.2).
pub(super) fn wildcards(value: &str, pattern: &str, comparator: Comparator) -> Option<Vec<String>> {
    let elements = elements(pattern);
    let text: Vec<char> = value.chars().collect();
    let is_same = |left: char, right: char| match comparator {
        _ if left == right => true,
        Comparator::Octet => false,
        _ if left.is_ascii() && right.is_ascii() => left.eq_ignore_ascii_case(&right),
        _ => left.to_lowercase().eq(right.to_lowercase()),
    };
    // The start and end in `text` of each wildcard so far.
    let mut found: Vec<(usize, usize)> = Vec::new();
    // The last `*` so far: its index in `elements` and its index in `found`. After a mismatch, that `*` takes
    // one more character.
    let mut last_star: Option<(usize, usize)> = None;
    let (mut at, mut element) = (0, 0);
    loop {
        match elements.get(element) {
            Some(Element::Any) => {
                last_star = Some((element, found.len()));
                found.push((at, at));
                element += 1;
                continue;
            }
            Some(Element::One) if at < text.len() => {
                found.push((at, at + 1));
                (at, element) = (at + 1, element + 1);
                continue;
            }
            Some(Element::Character(wanted)) if at < text.len() && is_same(text[at], *wanted) => {
                (at, element) = (at + 1, element + 1);
                continue;
            }
            None if at == text.len() => break,
            _ => {}
        }
        let (star, count) = last_star?;
        found.truncate(count + 1);
        let end = &mut found[count].1;
        if *end == text.len() {
            return None;
        }
        *end += 1;
        (at, element) = (*end, star + 1);
    }
    let piece = |(start, end): (usize, usize)| text[start..end].iter().collect();
    Some(std::iter::once(value.to_owned()).chain(found.into_iter().map(piece)).collect())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matched(value: &str, pattern: &str) -> Option<Vec<String>> {
        wildcards(value, pattern, Comparator::AsciiCasemap).map(|mut found| found.split_off(1))
    }

    #[test]
    fn wildcards_take_as_little_as_possible() {
        let list = |texts: &[&str]| Some(texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>());
        assert_eq!(
            matched("[acme-users] [fwd] version 1.0 is out", "[*] *"),
            list(&["acme-users", "[fwd] version 1.0 is out"])
        );
        assert_eq!(matched("coyote@ACME.Example.COM", "coyote@**.com"), list(&["", "ACME.Example"]));
        assert_eq!(matched("abc", "?b?"), list(&["a", "c"]));
        assert_eq!(matched("a*c", "a\\*c"), list(&[]));
        assert_eq!(matched("abc", "a\\*c"), None);
        assert_eq!(matched("", "*"), list(&[""]));
        assert_eq!(matched("", "?"), None);
        assert_eq!(matched("GRÜN", "gr?n"), list(&["Ü"]));
    }

    #[test]
    fn numbers_without_digits_are_infinite() {
        let compare = |left, right| Comparator::AsciiNumeric.compare(left, right);
        assert_eq!(compare("-3.2", "5"), Ordering::Greater);
        assert_eq!(compare("007x", "7"), Ordering::Equal);
        assert_eq!(compare("10", "9"), Ordering::Greater);
        assert_eq!(compare("x", ""), Ordering::Equal);
    }

    #[test]
    fn regular_expressions_are_bounded() {
        assert!(compile("^\\[t-[0-9]+\\]", Comparator::Octet).is_ok());
        assert!(compile("(", Comparator::Octet).is_err());
        assert!(compile("((a{100}){100}){100}", Comparator::Octet).is_err());
    }

    proptest! {
        #[test]
        fn pattern_of_quoted_text_matches_only_itself(text in "[a-c*?\\\\]{0,8}", other in "[a-c*?\\\\]{0,8}") {
            let quoted: String = text.chars().flat_map(|one| ['\\', one]).collect();
            prop_assert!(wildcards(&text, &quoted, Comparator::Octet).is_some());
            prop_assert_eq!(wildcards(&other, &quoted, Comparator::Octet).is_some(), text == other);
        }
    }
}
