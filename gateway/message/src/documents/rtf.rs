//! Extracts the text of an RTF document, skipping font tables, style sheets and pictures.

use super::output::{DocumentError, TextOutput};
use crate::rtf::{Token, Tokens};

/// The control words that end a line.
const BREAKS: [&str; 10] =
    ["par", "line", "sect", "page", "cell", "row", "nestcell", "column", "footnote", "shptxt"];

/// Writes the text of a document.
pub(super) fn write_text(document: &[u8], out: &mut TextOutput<'_>) -> Result<(), DocumentError> {
    let mut is_hidden = false;
    let mut around = Vec::new();
    for token in Tokens::new(document) {
        is_hidden |= token.hides_group();
        match token {
            Token::Open => around.push(is_hidden),
            Token::Close => is_hidden = around.pop().unwrap_or(is_hidden),
            _ if is_hidden => {}
            Token::Text(text) => out.push(&text)?,
            Token::Word("tab", _) => out.push(" ")?,
            Token::Word(word, _) if BREAKS.contains(&word) => out.push("\n")?,
            Token::Word(..) | Token::Optional(_) => {}
        }
        if out.is_full() {
            break;
        }
    }
    Ok(())
}
