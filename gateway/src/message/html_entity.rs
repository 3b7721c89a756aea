//! Decodes entities of HTML text, such as `&uuml;`.

/// Maximum length of an entity, with `&` and `;`.
pub(super) const OCTETS: usize = 34;

/// Returns the text of the entity at the start of `html`, and the rest of `html`. Returns `None` if the first
/// [`OCTETS`] octets contain no `;`.
pub(super) fn first(html: &str) -> Option<(String, &str)> {
    let end = html.bytes().take(OCTETS).position(|octet| octet == b';')?;
    let mut text = String::new();
    mail_parser::decoders::html::add_html_token(&mut text, &html.as_bytes()[..=end], false);
    Some((text, &html[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entities_become_text() {
        for (html, text) in [("&uuml;ber", "ü"), ("&#223;e", "ß"), ("&#xfc;", "ü"), ("&amp;", "&")] {
            assert_eq!(first(html).expect(html).0, text);
        }
        assert_eq!(first("& b"), None);
    }
}
