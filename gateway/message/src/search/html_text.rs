//! The text of HTML as displayed: without tags, comments, scripts and styles, and with entities decoded.
//! Works piece by piece; the result does not depend on how the input is split.

use crate::html::{Syntax, Tokenizer};

/// Returns the text of a whole HTML document.
pub fn displayed_text(html: &str) -> String {
    let mut text = String::new();
    Tokenizer::new(Syntax::Search).whole(html).for_each(|token| text.push_str(&token.text()));
    text
}

/// Reads HTML piece by piece.
#[derive(Debug)]
pub(super) struct HtmlText {
    tokenizer: Tokenizer,
    /// Input that cannot be interpreted until more input has arrived.
    rest: String,
}

impl Default for HtmlText {
    fn default() -> Self {
        Self { tokenizer: Tokenizer::new(Syntax::Search), rest: String::new() }
    }
}

impl HtmlText {
    /// Creates a reader that only decodes entities. It suits XML, whose attributes contain data.
    pub(super) fn keeping_tags() -> Self {
        Self { tokenizer: Tokenizer::new(Syntax::Entities), rest: String::new() }
    }

    /// Reads the next piece, and passes the displayed text in it to `shown`.
    pub(super) fn push(&mut self, html: &str, is_last: bool, mut shown: impl FnMut(&str)) {
        let mut joined = std::mem::take(&mut self.rest);
        let mut piece = html;
        if !joined.is_empty() {
            joined.push_str(html);
            piece = &joined;
        }
        while let Some(token) = self.tokenizer.next_token(&mut piece, is_last) {
            let text = token.text();
            if !text.is_empty() {
                shown(&text);
            }
        }
        self.rest = piece.to_owned();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn shown(pieces: &[&str]) -> String {
        let mut html = HtmlText::default();
        let mut text = String::new();
        for piece in pieces {
            html.push(piece, false, |shown| text.push_str(shown));
        }
        html.push("", true, |shown| text.push_str(shown));
        text
    }

    #[test]
    fn html_is_read_as_displayed() {
        for (html, text) in [
            ("<p>Gr&uuml;&szlig;e &amp; K&#252;sse</p>", " Grüße & Küsse "),
            ("in<b>vis</b>ible<br>line", "invisible line"),
            ("<style>p{color:red}</style>x<script>if(a</b>c)</SCRIPT >y", " x y"),
            ("<a href='x>y' title=it's>link</a>", "link"),
            ("a<!-- no > --> b <!--> c", "a b  c"),
            ("1 < 2 && 3 <4 &nothing", "1 < 2 && 3 <4 &nothing"),
            ("<!doctype html><?xml?>z", "z"),
            ("x<b", "x"),
            ("x&lt", "x&lt"),
            ("Tom & J&uuml;rgen", "Tom & Jürgen"),
            ("AT&T<b style='a:b;'>!</b>", "AT&T!"),
            // The stored index has these texts, although a browser shows others.
            ("a<b id=x='>b'>c</ d>", "ac</ d>"),
            ("a<i:x>b<style-x>c</styles>d", "ab d"),
            ("<p hidden>a", " a"),
        ] {
            assert_eq!(shown(&[html]), text, "{html}");
        }
    }

    proptest! {
        #[test]
        fn html_text_does_not_depend_on_pieces(
            parts in proptest::collection::vec(
                prop::sample::select(vec![
                    "<", ">", "<!--", "-->", "-", "<style>", "</style", "</", "<b", "<p ", "=\"", "\"", "'", "&", "&amp;",
                    "&uuml", ";", "ä", "text", " ", "<script>",
                ]),
                0..16,
            ),
            cut in 0..80usize,
        ) {
            let html = parts.concat();
            let (first, rest) = html.split_at(html.floor_char_boundary(cut.min(html.len())));
            prop_assert_eq!(shown(&[first, rest]), shown(&[&html]));
        }
    }
}
