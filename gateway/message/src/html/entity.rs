//! Decodes entities of HTML text, such as `&uuml;`.

/// Maximum length of an entity, with `&` and `;`.
pub(super) const OCTETS: usize = 34;

/// Returns the entity at the start of `html`. Returns `None` if the `&` at the start is not followed by a name
/// or number and `;`, within [`OCTETS`] octets.
pub(super) fn first(html: &str) -> Option<&str> {
    let is_in_name = |octet: &u8| octet.is_ascii_alphanumeric() || *octet == b'#';
    let end = 1 + html.bytes().take(OCTETS - 1).skip(1).take_while(is_in_name).count();
    (html.as_bytes().get(end) == Some(&b';')).then(|| &html[..=end])
}

/// Returns the text of an entity.
pub(super) fn decode(entity: &str) -> String {
    let mut text = String::new();
    mail_parser::decoders::html::add_html_token(&mut text, entity.as_bytes(), false);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entities_become_text() {
        for (html, text) in [("&uuml;ber", "ü"), ("&#223;e", "ß"), ("&#xfc;", "ü"), ("&amp;", "&")] {
            assert_eq!(decode(first(html).expect(html)), text);
        }
        for html in ["&", "& b", "& b;", "&T<br>&nbsp;", "&a&amp;"] {
            assert_eq!(first(html), None, "{html}");
        }
    }
}
