//! The text of HTML as displayed: without tags, comments, scripts and styles, and with entities decoded.
//! Works piece by piece; the result does not depend on how the input is split.

use crate::html_entity;

/// Elements with content that is not displayed.
const HIDDEN: [&str; 4] = ["style", "script", "title", "template"];
/// Elements that may occur within a word. All others separate words.
const INLINE: [&str; 30] = [
    "a", "abbr", "acronym", "b", "bdi", "bdo", "big", "cite", "code", "del", "dfn", "em", "font", "i", "ins",
    "kbd", "mark", "q", "s", "samp", "small", "span", "strike", "strong", "sub", "sup", "tt", "u", "var",
    "wbr",
];
/// Number of octets needed to recognize a tag, counted from `<`. It covers `</`, the longest name in `HIDDEN`
/// or `INLINE`, and one more character.
const TAG_OCTETS: usize = 12;

/// Returns the text of a whole HTML document.
pub fn displayed_text(html: &str) -> String {
    let mut text = String::new();
    HtmlText::default().push(html, true, |shown| text.push_str(shown));
    text
}

/// Reads HTML piece by piece.
#[derive(Debug, Default)]
pub(super) struct HtmlText {
    state: State,
    keeps_tags: bool,
    /// Input that cannot be interpreted until more input has arrived.
    rest: String,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum State {
    #[default]
    Text,
    Comment,
    /// Inside a tag, after its name. If the element is hidden, its content is skipped after the tag.
    Tag {
        quote: Option<char>,
        after_equals: bool,
        hidden: Option<&'static str>,
    },
    Hidden(&'static str),
}

const TAG: State = State::Tag { quote: None, after_equals: false, hidden: None };

impl HtmlText {
    /// Creates a reader that only decodes entities. It suits XML, whose attributes contain data.
    pub(super) fn keeping_tags() -> Self {
        Self { keeps_tags: true, ..Self::default() }
    }

    /// Reads the next piece, and passes the displayed text in it to `shown`.
    pub(super) fn push(&mut self, html: &str, is_last: bool, mut shown: impl FnMut(&str)) {
        let mut input = std::mem::take(&mut self.rest);
        let used = if input.is_empty() {
            self.read(html, is_last, &mut shown)
        } else {
            input.push_str(html);
            self.read(&input, is_last, &mut shown)
        };
        if input.is_empty() {
            self.rest = html[used..].to_owned();
        } else {
            input.drain(..used);
            self.rest = input;
        }
    }

    /// Returns how many octets were consumed. The caller must pass the rest again, together with the input
    /// that follows.
    fn read(&mut self, html: &str, is_last: bool, shown: &mut impl FnMut(&str)) -> usize {
        let mut at = 0;
        while at < html.len() {
            let rest = &html[at..];
            let read = match self.state {
                State::Text => self.text(rest, is_last, shown),
                State::Comment => self.comment(rest),
                State::Tag { quote, after_equals, hidden } => self.tag(rest, quote, after_equals, hidden),
                State::Hidden(name) => self.hidden(rest, name, is_last),
            };
            let Some(read) = read else { break };
            at += read;
        }
        at
    }

    fn text(&mut self, rest: &str, is_last: bool, shown: &mut impl FnMut(&str)) -> Option<usize> {
        let tag_start = if self.keeps_tags { b'&' } else { b'<' };
        let Some(at) = memchr::memchr2(tag_start, b'&', rest.as_bytes()) else {
            shown(rest);
            return Some(rest.len());
        };
        if at > 0 {
            shown(&rest[..at]);
            return Some(at);
        }
        let octets = rest.as_bytes();
        if octets[0] == b'&' {
            if !is_last && rest.len() < html_entity::OCTETS && !octets.contains(&b';') {
                return None;
            }
            let Some((text, after)) = html_entity::first(rest) else {
                shown("&");
                return Some(1);
            };
            shown(&text);
            return Some(rest.len() - after.len());
        }
        if !is_last && rest.len() < TAG_OCTETS && !octets.contains(&b'>') {
            return None;
        }
        Some(self.begin_tag(rest, shown))
    }

    /// Starts the tag or comment that `<` introduces. Returns the number of octets up to the end of the tag's
    /// name.
    fn begin_tag(&mut self, rest: &str, shown: &mut impl FnMut(&str)) -> usize {
        if rest.starts_with("<!--") {
            self.state = State::Comment;
            // Consume only `<!`, because the dashes may also be part of `-->`: `<!-->` is a whole comment.
            return 2;
        }
        let is_end = rest.starts_with("</");
        let from = if is_end { 2 } else { 1 };
        match rest.as_bytes().get(from) {
            Some(octet) if octet.is_ascii_alphabetic() => {}
            Some(b'!' | b'?') if !is_end => {
                self.state = TAG;
                return 2;
            }
            _ => {
                shown("<");
                return 1;
            }
        }
        let name = &rest[from..];
        let length = name.bytes().take(TAG_OCTETS - from).take_while(u8::is_ascii_alphanumeric).count();
        let name = &name[..length];
        let find = |names: &[&'static str]| names.iter().copied().find(|one| name.eq_ignore_ascii_case(one));
        if find(&INLINE).is_none() {
            shown(" ");
        }
        let hidden = if is_end { None } else { find(&HIDDEN) };
        self.state = State::Tag { quote: None, after_equals: false, hidden };
        from + length
    }

    fn tag(
        &mut self,
        rest: &str,
        mut quote: Option<char>,
        mut after_equals: bool,
        hidden: Option<&'static str>,
    ) -> Option<usize> {
        for (at, octet) in rest.bytes().enumerate() {
            let character = char::from(octet);
            match quote {
                Some(end) if character == end => quote = None,
                Some(_) => {}
                None if octet == b'>' => {
                    self.state = hidden.map_or(State::Text, State::Hidden);
                    return Some(at + 1);
                }
                // A quote begins a value only directly after `=`.
                None if after_equals && matches!(octet, b'"' | b'\'') => {
                    (quote, after_equals) = (Some(character), false);
                }
                None if octet.is_ascii_whitespace() => {}
                None => after_equals = octet == b'=',
            }
        }
        self.state = State::Tag { quote, after_equals, hidden };
        Some(rest.len())
    }

    /// Skips a comment up to its end.
    fn comment(&mut self, rest: &str) -> Option<usize> {
        const END: &str = "-->";
        if let Some(at) = rest.find(END) {
            self.state = State::Text;
            return Some(at + END.len());
        }
        // Keep the last octets, because they may be the start of `-->`.
        let read = rest.floor_char_boundary(rest.len().saturating_sub(END.len() - 1));
        (read > 0).then_some(read)
    }

    /// Skips the content of an element up to its closing tag.
    fn hidden(&mut self, rest: &str, name: &str, is_last: bool) -> Option<usize> {
        let Some(at) = rest.find("</") else {
            return Some(rest.len() - usize::from(rest.ends_with('<'))).filter(|read| *read > 0);
        };
        let after = &rest.as_bytes()[at + 2..];
        match after.get(..name.len()) {
            Some(start) if start.eq_ignore_ascii_case(name.as_bytes()) => {
                self.state = TAG;
                Some(at + 2 + name.len())
            }
            None if !is_last => Some(at).filter(|read| *read > 0),
            _ => Some(at + 2),
        }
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
