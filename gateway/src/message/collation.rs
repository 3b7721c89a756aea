//! The collation `i;unicode-casemap` (RFC 5051), by which IMAP compares texts in SORT and THREAD (RFC 5256 §7).

use icu_casemap::CaseMapper;
use icu_normalizer::DecomposingNormalizerBorrowed;

/// Returns the text in title case and decomposed. The collation compares the octets of this form.
pub fn unicode_casemap(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_uppercase();
    }
    let mapper = CaseMapper::new();
    let title: String = text.chars().map(|character| mapper.simple_titlecase(character)).collect();
    DecomposingNormalizerBorrowed::new_nfkd().normalize(&title).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rfc_5051_mapping_ignores_case_and_composition() {
        assert_eq!(unicode_casemap("\u{1c4}"), "Dz\u{30c}", "the example of RFC 5051 §2");
        assert_eq!(unicode_casemap("Straße é"), unicode_casemap("sTRAßE E\u{301}"));
        assert_eq!(unicode_casemap("ﬁn ＡＢ"), "fiN AB", "a ligature has no title case of its own");
        assert!(unicode_casemap("apfel") < unicode_casemap("Äpfel"));
        assert!(unicode_casemap("Äpfel") < unicode_casemap("banane"));
    }
}
