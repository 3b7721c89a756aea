//! Divides HTML into text and tags, piece by piece. It takes linear time, allocates nothing, and leaves only a
//! few octets of a piece unread. The usual crates do not fit: `html5ever` takes quadratic time for the
//! attributes of a tag, `lol_html` buffers whole tags, and `html5gum` pulls its input from a reader.

use std::borrow::Cow;

use super::entity;
use super::tag::{Tag, UNDISPLAYED};

/// Number of octets needed to recognize a tag, counted from `<`. It covers `</`, the longest name that
/// `Tag::stem_among` is asked for, and one more character.
const TAG_OCTETS: usize = 12;

/// A part of a document. Comments and declarations give no token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Token<'h> {
    /// Text without entities.
    Text(&'h str),
    /// One entity, such as `&uuml;`.
    Entity(&'h str),
    /// A tag, as far as it is in the current piece.
    Tag(Tag<'h>),
}

impl<'h> Token<'h> {
    /// Returns the text that the token adds to the document. That of a tag is a space, or empty.
    pub fn text(self) -> Cow<'h, str> {
        match self {
            Self::Text(text) => text.into(),
            Self::Entity(entity) => entity::decode(entity).into(),
            Self::Tag(tag) if tag.separates_words() => " ".into(),
            Self::Tag(_) => "".into(),
        }
    }
}

/// Returns the tokens of a whole document. Tags end where they end in a browser. The content of scripts and
/// styles is read as markup too, as it is within SVG, so that no link can hide there.
pub fn tokens(html: &str) -> impl Iterator<Item = Token<'_>> {
    Tokenizer::new(Syntax::Browser).whole(html)
}

/// How markup is recognized.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    /// See [`tokens`].
    Browser,
    /// Skips the content of `UNDISPLAYED` elements, and lets any `=` in a tag begin a value. A change needs a new
    /// [`crate::search::TEXT_VERSION`].
    Search,
    /// Only entities are recognized.
    Entities,
}

/// Remembers where in the markup the last piece has ended.
#[derive(Debug)]
pub(crate) struct Tokenizer {
    syntax: Syntax,
    state: State,
}

#[derive(Debug, Clone, Copy)]
enum State {
    Text,
    Comment,
    /// Within a tag. If the name of an element is given, its content is skipped after the tag.
    Tag(InTag, Option<&'static str>),
    /// Within the element of this name.
    Skipped(&'static str),
}

/// A place within a tag.
#[derive(Debug, Clone, Copy)]
enum InTag {
    Name,
    BeforeAttribute,
    /// Within an attribute's name, or in the white space after it.
    Attribute,
    BeforeValue,
    Unquoted,
    Quoted(u8),
    /// Within `<!doctype>` or similar markup without attributes.
    Declaration,
}

impl InTag {
    /// Returns the place after an octet that is outside of quotes.
    fn after(self, octet: u8, syntax: Syntax) -> Self {
        let is_space = octet.is_ascii_whitespace();
        match (self, octet) {
            (_, b'=') if syntax == Syntax::Search => Self::BeforeValue,
            (Self::Declaration, _) => self,
            (Self::Attribute | Self::BeforeValue, _) if is_space => self,
            _ if is_space => Self::BeforeAttribute,
            (Self::BeforeValue, b'"' | b'\'') => Self::Quoted(octet),
            (Self::BeforeValue | Self::Unquoted, _) => Self::Unquoted,
            (Self::Attribute, b'=') => Self::BeforeValue,
            (_, b'/') => Self::BeforeAttribute,
            (Self::Name, _) => self,
            _ => Self::Attribute,
        }
    }
}

impl Tokenizer {
    pub(crate) fn new(syntax: Syntax) -> Self {
        Self { syntax, state: State::Text }
    }

    /// Returns the tokens of a whole document.
    pub(crate) fn whole(mut self, mut html: &str) -> impl Iterator<Item = Token<'_>> {
        std::iter::from_fn(move || self.next_token(&mut html, true))
    }

    /// Takes the next token from the start of `piece`. Returns `None` if more input is needed. The caller must
    /// then pass the rest of `piece` again, together with the input that follows.
    pub(crate) fn next_token<'h>(&mut self, piece: &mut &'h str, is_last: bool) -> Option<Token<'h>> {
        while !piece.is_empty() {
            let rest: &'h str = piece;
            let (length, token) = match self.state {
                State::Text => self.text(rest, is_last)?,
                State::Comment => (self.comment(rest)?, None),
                State::Tag(place, skipped) => (self.rest_of_tag(rest.as_bytes(), place, skipped), None),
                State::Skipped(name) => (self.skipped(rest, name, is_last)?, None),
            };
            *piece = &rest[length..];
            if token.is_some() {
                return token;
            }
        }
        None
    }

    /// Returns the number of octets read, and their token.
    fn text<'h>(&mut self, rest: &'h str, is_last: bool) -> Option<(usize, Option<Token<'h>>)> {
        let octets = rest.as_bytes();
        let tag_start = if self.syntax == Syntax::Entities { b'&' } else { b'<' };
        let length = memchr::memchr2(tag_start, b'&', octets).unwrap_or(rest.len());
        if length > 0 {
            return Some((length, Some(Token::Text(&rest[..length]))));
        }
        let is_entity = octets[0] == b'&';
        let (needed, end) = if is_entity { (entity::OCTETS, b';') } else { (TAG_OCTETS, b'>') };
        if !is_last && rest.len() < needed && !octets.contains(&end) {
            return None;
        }
        let markup = match is_entity {
            true => entity::first(rest).map(|entity| (entity.len(), Some(Token::Entity(entity)))),
            false => self.markup(rest),
        };
        markup.or(Some((1, Some(Token::Text(&rest[..1])))))
    }

    /// Reads what `<` introduces. Returns `None` if it is text.
    fn markup<'h>(&mut self, rest: &'h str) -> Option<(usize, Option<Token<'h>>)> {
        let is_end = rest.starts_with("</");
        let from = if is_end { 2 } else { 1 };
        if rest.as_bytes().get(from)?.is_ascii_alphabetic() {
            let mut tag = Tag { source: &rest[from..], is_end };
            let may_skip = self.syntax == Syntax::Search && !is_end;
            let skipped = if may_skip { tag.stem_among(&UNDISPLAYED) } else { None };
            let length = self.rest_of_tag(tag.source.as_bytes(), InTag::Name, skipped);
            let is_closed = !matches!(self.state, State::Tag(..));
            tag.source = &tag.source[..length - usize::from(is_closed)];
            return Some((from + length, Some(Token::Tag(tag))));
        }
        self.state = match rest.as_bytes()[1] {
            b'!' if rest.starts_with("<!--") => State::Comment,
            b'!' | b'?' => State::Tag(InTag::Declaration, None),
            b'/' if self.syntax == Syntax::Browser => State::Tag(InTag::Declaration, None),
            _ => return None,
        };
        // The dashes of a comment stay unread, because they may also be part of `-->`: `<!-->` is a whole comment.
        Some((2, None))
    }

    /// Returns the number of octets up to and including the tag's `>`, or all if the tag goes on.
    fn rest_of_tag(&mut self, rest: &[u8], mut place: InTag, skipped: Option<&'static str>) -> usize {
        let mut at = 0;
        while let Some(&octet) = rest.get(at) {
            if let InTag::Quoted(quote) = place {
                let Some(length) = memchr::memchr(quote, &rest[at..]) else { break };
                at += length;
                place = InTag::BeforeAttribute;
            } else if octet == b'>' {
                self.state = skipped.map_or(State::Text, State::Skipped);
                return at + 1;
            } else {
                place = place.after(octet, self.syntax);
            }
            at += 1;
        }
        self.state = State::Tag(place, skipped);
        rest.len()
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
    fn skipped(&mut self, rest: &str, name: &str, is_last: bool) -> Option<usize> {
        let Some(at) = rest.find("</") else {
            return Some(rest.len() - usize::from(rest.ends_with('<'))).filter(|read| *read > 0);
        };
        let after = &rest.as_bytes()[at + 2..];
        match after.get(..name.len()) {
            Some(start) if start.eq_ignore_ascii_case(name.as_bytes()) => {
                self.state = State::Tag(InTag::Name, None);
                Some(at + 2 + name.len())
            }
            None if !is_last => Some(at).filter(|read| *read > 0),
            _ => Some(at + 2),
        }
    }
}
