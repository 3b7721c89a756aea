//! Finds substrings in individual header fields. Encoded words are decoded first. Texts are compared
//! in the same form as in bodies.

use memchr::memmem;

use super::header_text::RawCharset;
use super::simplify::{comparable, comparable_needle};
use crate::address::HeaderAddress;
use crate::{encoded_word, header};

/// The text to find.
#[derive(Debug, Clone)]
pub struct Needle {
    folded: String,
    finder: memmem::Finder<'static>,
    /// Index in `folded` of the octet that is least common in typical text. The search looks for this octet
    /// first.
    rarest: usize,
}

/// The most common octets in typical text, most common first.
const COMMON: &[u8] = b" etaoinsrhldcumfpgwyb.,\n\r-v01k2345678x9\"'=/:jqz";

/// If a needle is longer than this many octets, the search runs on a lower-case copy of the text. Comparing
/// without a copy would cost up to the needle's length at every partial match.
const LONG_OCTETS: usize = 64;

impl Needle {
    /// Creates a needle from the text of a search key, already decoded from the command's charset.
    pub fn new(text: &str) -> Self {
        let folded = comparable_needle(text);
        let finder = memmem::Finder::new(folded.as_bytes()).into_owned();
        let rarity = |octet: u8| COMMON.iter().position(|common| *common == octet).unwrap_or(COMMON.len());
        let rarest = folded.bytes().enumerate().max_by_key(|(_, octet)| rarity(*octet));
        Self { rarest: rarest.map_or(0, |(at, _)| at), folded, finder }
    }

    /// Returns whether the text contains the needle. Every text contains an empty needle.
    pub fn is_in(&self, text: &str) -> bool {
        let octets = text.as_bytes();
        // Folding such a text would change only its case.
        if octets.iter().all(|octet| (b' '..=b'~').contains(octet)) && !text.contains("  ") {
            return self.is_in_octets(octets);
        }
        self.finder.find(comparable(text).as_bytes()).is_some()
    }

    /// Returns whether the needle has syntax of an address field that [`push_address`] does not write.
    pub fn has_address_syntax(&self) -> bool {
        self.folded.contains(['"', '(', ')', ';'])
            || self.folded.contains(',') && self.folded.contains(['@', '>'])
    }

    /// Like [`Self::is_in`], for octets and ignoring ASCII case.
    fn is_in_octets(&self, octets: &[u8]) -> bool {
        let needle = self.folded.as_bytes();
        let Some(rarest) = needle.get(self.rarest) else { return true };
        let Some(last_start) = octets.len().checked_sub(needle.len()) else { return false };
        if needle.len() > LONG_OCTETS {
            return self.finder.find(&octets.to_ascii_lowercase()).is_some();
        }
        let where_it_may_be = &octets[self.rarest..=self.rarest + last_start];
        memchr::memchr2_iter(*rarest, rarest.to_ascii_uppercase(), where_it_may_be)
            .any(|at| octets[at..at + needle.len()].eq_ignore_ascii_case(needle))
    }

    /// Returns whether an unfolded header value contains the needle, after decoding encoded words.
    pub fn is_in_value(&self, value: &[u8]) -> bool {
        self.is_in(&encoded_word::decode(value))
    }

    /// Returns whether any field with that name contains the needle in its value. With an empty needle it is
    /// enough that the field exists.
    pub fn is_in_field(&self, section: &[u8], name: &str, charset: RawCharset) -> bool {
        header::fields(section)
            .filter(|field| field.is(name))
            .any(|field| self.is_in_value(&charset.recode(&field.text())))
    }
}

/// Appends an address in the form in which it is searched: `name <mailbox@host>`.
pub fn push_address(line: &mut Vec<u8>, entry: &HeaderAddress<'_>) {
    line.extend_from_slice(entry.name.as_deref().unwrap_or_default());
    line.extend_from_slice(b" <");
    line.extend_from_slice(entry.mailbox.as_deref().unwrap_or_default());
    line.push(b'@');
    line.extend_from_slice(entry.host.as_deref().unwrap_or_default());
    line.push(b'>');
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Summary;

    #[test]
    fn header_search_decodes_and_ignores_case() {
        let section = "Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?= aus\r\n K\u{f6}ln\r\nX-A:\r\n\r\n".as_bytes();
        for needle in ["grüße", "GRÜSSE".to_lowercase().replace("ss", "ß").as_str(), "aus köln", "AUS", ""]
        {
            assert!(Needle::new(needle).is_in_field(section, "subject", RawCharset::default()), "{needle}");
        }
        assert!(Needle::new("").is_in_field(section, "x-a", RawCharset::default()));
        assert!(!Needle::new("").is_in_field(section, "x-b", RawCharset::default()));
        let envelope =
            Summary::from_message(b"From: =?utf-8?q?J=C3=BCrgen?= <j@x.org>\r\n\r\n").envelope.from;
        let mut line = Vec::new();
        push_address(&mut line, &envelope[0]);
        assert!(Needle::new("JÜRGEN").is_in_value(&line));
        assert!(Needle::new("j@X.org").is_in_value(&line));
        assert!(!Needle::new("y.org").is_in_value(&line));
    }

    #[test]
    fn search_matches_both_greek_sigma_forms() {
        let section = "Subject: ΠΡΟΣΦΟΡΑ ΜΑΣ\r\n\r\n".as_bytes();
        for needle in ["ΠΡΟΣ", "προσ", "προς", "μασ", "μας"] {
            assert!(Needle::new(needle).is_in_field(section, "subject", RawCharset::default()), "{needle}");
        }
    }

    /// If every partial match cost the needle's length, this would take minutes.
    #[test]
    fn repeated_partial_matches_search_in_linear_time() {
        let section = [b"X-A: ", &b"!".repeat(1_000_000)[..], b"a\r\n\r\n"].concat();
        let needle = |end: &str| Needle::new(&("!".repeat(31_999) + end));
        assert!(!needle("b").is_in_field(&section, "x-a", RawCharset::default()));
        assert!(needle("A").is_in_field(&section, "x-a", RawCharset::default()));
    }

    proptest! {
        #[test]
        fn octet_search_agrees_with_text_search(text in "[aAbB.e ]{0,40}", needle in "[abe. ]{0,5}") {
            let found = Needle::new(&needle).is_in(&text);
            prop_assert_eq!(found, comparable(&text).contains(&comparable(&needle)));
        }
    }
}
