//! Compares strings: comparators (RFC 4790) and match types (RFC 5228 §2.7, RFC 5231).

use std::cmp::Ordering;
use std::ops::Range;

use sterna_gateway_message::collation::ascii_numeric;

use super::meter::{Exceeded, Meter};

/// Octets of a value that [`Comparator::contains`] normalizes at once.
const PIECE_OCTETS: usize = 64 * 1024;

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
            Self::AsciiCasemap => self.fold(start(left, right)).cmp(&self.fold(right)),
            Self::AsciiNumeric => {
                // Keep one zero, since a text without digits counts as infinity.
                let zeros = left.bytes().take_while(|octet| *octet == b'0').count();
                ascii_numeric(start(&left[zeros.saturating_sub(1)..], right)).cmp(&ascii_numeric(right))
            }
        }
    }

    /// Returns whether the value contains one of `folded`, which are results of [`Self::fold`].
    pub(super) fn contains(self, mut value: &str, folded: &[String]) -> bool {
        let has_any = |text: &str| folded.iter().any(|key| text.contains(key.as_str()));
        if self == Self::Octet {
            return has_any(value);
        }
        let longest = folded.iter().map(String::len).max().unwrap_or(0);
        let mut window = String::new();
        loop {
            let (piece, rest) = value.split_at(value.floor_char_boundary(PIECE_OCTETS));
            window.push_str(&self.fold(piece));
            if has_any(&window) {
                return true;
            }
            if rest.is_empty() {
                return false;
            }
            // A match may begin in this piece and end in the next.
            window.drain(..window.floor_char_boundary(window.len().saturating_sub(longest)));
            value = rest;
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

/// Returns as much of `value` as decides its order relative to `key`. Normalizing shrinks a text at most to a
/// third, and extends it at most by half.
fn start<'v>(value: &'v str, key: &str) -> &'v str {
    &value[..value.floor_char_boundary(5 * key.len() + 16)]
}

/// Returns the most memory that comparing a value with a key takes, in octets, for any match type but
/// `:regex`.
pub(super) fn comparison_octets(match_type: MatchType, value: &str, key: &str) -> usize {
    match match_type {
        MatchType::Contains => 8 * (value.len().min(PIECE_OCTETS) + key.len()),
        MatchType::Matches => {
            4 * key.len() + 48 * (4 + memchr::memchr2_iter(b'*', b'?', key.as_bytes()).count())
        }
        _ => 64 + 3 * (start(value, key).len() + key.len()),
    }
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

/// Matches a whole value against a pattern with `*` and `?`. Returns the range of the value, followed by
/// the range that each wildcard has matched. Each `*` matches as little as possible (RFC 5229 §3.2).
pub(super) fn wildcards(
    value: &str,
    pattern: &str,
    comparator: Comparator,
    meter: &Meter,
) -> Result<Option<Vec<Range<usize>>>, Exceeded> {
    let elements = elements(pattern);
    let character = |at: usize| value[at..].chars().next();
    let is_same = |left: char, right: char| match comparator {
        _ if left == right => true,
        Comparator::Octet => false,
        _ if left.is_ascii() && right.is_ascii() => left.eq_ignore_ascii_case(&right),
        _ => left.to_lowercase().eq(right.to_lowercase()),
    };
    // The whole value, and each wildcard so far.
    let mut found: Vec<Range<usize>> = std::iter::once(0..value.len()).collect();
    // The last `*` so far: its index in `elements` and its index in `found`. After a mismatch, that `*` takes
    // one more character.
    let mut last_star: Option<(usize, usize)> = None;
    let mut at = 0;
    let mut element = 0;
    loop {
        let next = character(at);
        meter.work(2 * next.map_or(1, char::len_utf8))?;
        match (elements.get(element), next) {
            (Some(Element::Any), _) => {
                last_star = Some((element, found.len()));
                found.push(at..at);
                element += 1;
                continue;
            }
            (Some(Element::One), Some(next)) => {
                found.push(at..at + next.len_utf8());
                (at, element) = (at + next.len_utf8(), element + 1);
                continue;
            }
            (Some(Element::Character(wanted)), Some(next)) if is_same(next, *wanted) => {
                (at, element) = (at + next.len_utf8(), element + 1);
                continue;
            }
            (None, None) => return Ok(Some(found)),
            _ => {}
        }
        let Some((star, count)) = last_star else { return Ok(None) };
        found.truncate(count + 1);
        let end = &mut found[count].end;
        let Some(taken) = character(*end) else { return Ok(None) };
        *end += taken.len_utf8();
        let skipped = distance_to(elements.get(star + 1), &value.as_bytes()[*end..]);
        meter.work(skipped / 16)?;
        *end += skipped;
        (at, element) = (*end, star + 1);
    }
}

/// Returns a number of octets at the start of the text in which the element cannot match. `None` stands for
/// the end of the pattern.
fn distance_to(element: Option<&Element>, text: &[u8]) -> usize {
    let found = match element {
        None => None,
        // The Kelvin sign is the only other character whose lower case is in ASCII.
        Some(Element::Character('k' | 'K')) => memchr::memchr3(b'k', b'K', "\u{212a}".as_bytes()[0], text),
        Some(Element::Character(one)) if one.is_ascii() => {
            memchr::memchr2(one.to_ascii_lowercase() as u8, one.to_ascii_uppercase() as u8, text)
        }
        Some(_) => Some(0),
    };
    found.unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn wildcards(value: &str, pattern: &str, comparator: Comparator) -> Option<Vec<Range<usize>>> {
        super::wildcards(value, pattern, comparator, &Meter::new(0)).expect("little work")
    }

    #[test]
    fn backtracking_is_charged() {
        let meter = Meter::new(0);
        let pattern = format!("*{}b", "a".repeat(100));
        assert_eq!(super::wildcards(&"a".repeat(1100), &pattern, Comparator::Octet, &meter), Ok(None));
        assert!(meter.work_done() > 100 * 1000);
    }

    fn matched(value: &str, pattern: &str) -> Option<Vec<String>> {
        let found = wildcards(value, pattern, Comparator::AsciiCasemap)?;
        Some(found.into_iter().skip(1).map(|range| value[range].to_owned()).collect())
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
    fn long_values_are_compared_in_pieces() {
        for before in PIECE_OCTETS - 8..PIECE_OCTETS + 2 {
            let value = format!("{}MÜLLER{}", "x".repeat(before), "x".repeat(PIECE_OCTETS));
            assert!(Comparator::AsciiCasemap.contains(&value, &["y".into(), "müller".into()]), "{before}");
            assert!(!Comparator::AsciiCasemap.contains(&value, &["müllers".into()]), "{before}");
        }
        assert_eq!(Comparator::AsciiCasemap.compare(&"A".repeat(100), "a"), Ordering::Greater);
        assert_eq!(Comparator::AsciiNumeric.compare(&format!("{}7", "0".repeat(100)), "7"), Ordering::Equal);
        assert_eq!(Comparator::AsciiNumeric.compare(&"1".repeat(100), "9"), Ordering::Greater);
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
