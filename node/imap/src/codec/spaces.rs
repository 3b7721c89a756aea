//! Removes the spaces that the grammar forbids, but that some clients send: more than one between arguments,
//! and any after `(`, before `)` and at the end of a command.

use std::borrow::Cow;

use super::cursor::Cursor;

/// Returns `text` without surplus spaces. Quoted strings and literals stay as they are. `has_literal` says
/// whether a literal follows the text, so that a space at its end is a separator.
pub(super) fn without_surplus(text: &[u8], has_literal: bool) -> Cow<'_, [u8]> {
    let mut kept = Vec::new();
    let mut copied = 0;
    let mut cursor = Cursor::new(text);
    while let Some(octet) = cursor.peek() {
        let at = text.len() - cursor.rest().len();
        match octet {
            // Both calls always advance. The parser reports their errors.
            b'"' => _ = cursor.string(),
            b'{' => _ = cursor.any_literal(),
            b'(' | b' ' => {
                cursor.take(octet);
                let end = at + 1 + cursor.take_while(|next| next == b' ').len();
                let is_needed = octet == b'(' || cursor.peek().map_or(has_literal, |next| next != b')');
                let surplus = at + usize::from(is_needed);
                if surplus < end {
                    kept.extend_from_slice(&text[copied..surplus]);
                    copied = end;
                }
            }
            _ => _ = cursor.take(octet),
        }
    }
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    kept.extend_from_slice(&text[copied..]);
    Cow::Owned(kept)
}
