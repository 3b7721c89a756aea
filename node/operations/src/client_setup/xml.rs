//! Text within XML documents.

/// Escapes a text for use in an element or attribute. Characters that XML does not allow become U+FFFD.
pub(super) fn escape(text: &str) -> String {
    let is_allowed =
        |character: char| !character.is_control() && !matches!(character, '\u{FFFE}' | '\u{FFFF}');
    let allowed: String = text
        .chars()
        .map(|character| if is_allowed(character) { character } else { char::REPLACEMENT_CHARACTER })
        .collect();
    quick_xml::escape::escape(allowed).into_owned()
}
