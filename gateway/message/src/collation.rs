//! Sort keys of collations. IMAP compares texts in SORT and THREAD by `i;unicode-casemap` (RFC 5051,
//! RFC 5256 §7). JMAP and Sieve also offer `i;ascii-numeric` (RFC 4790).

use icu_casemap::CaseMapper;
use icu_normalizer::DecomposingNormalizerBorrowed;

/// Converts the text to title case and decomposes it. The collation compares the octets of this form.
pub fn unicode_casemap(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_uppercase();
    }
    let mapper = CaseMapper::new();
    let title: String = text.chars().map(|character| mapper.simple_titlecase(character)).collect();
    DecomposingNormalizerBorrowed::new_nfkd().normalize(&title).into_owned()
}

/// Returns the sort key for the number at the start of the text. Comparing the octets of two keys compares
/// their numbers. A text that does not start with a digit counts as infinity (RFC 4790 §9.1.1).
pub fn ascii_numeric(text: &str) -> String {
    let end = text.bytes().take_while(u8::is_ascii_digit).count();
    if end == 0 {
        // Letters sort after digits.
        return "infinity".to_owned();
    }
    let digits = text[..end].trim_start_matches('0');
    // The length comes first, because a number with more digits is greater.
    format!("{:010}{digits}", digits.len())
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
