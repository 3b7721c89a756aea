//! Finds the links of an HTML text, with the text that a reader sees of each. Reads the input at most twice.

use std::cell::LazyCell;

use sterna_gateway_message::html::{self, Appearance, Tag, Token, Visibility};
use sterna_gateway_message::search::displayed_text;

/// Maximum length of a link's text that is kept, in octets. A longer text is no host name.
const LINK_TEXT_OCTETS: usize = 2_000;
/// A longer address in `base` is ignored, as in the webmail. Each relative link gets a copy.
const BASE_OCTETS: usize = 2_000;

/// A link of an HTML text.
#[derive(Default)]
pub(super) struct Anchor {
    /// For a relative link, the address in `base`, which has its host.
    pub(super) target: String,
    /// The text without hidden elements.
    shown: String,
    /// The same, with the text in the background's color.
    with_camouflaged: String,
}

impl Anchor {
    /// Returns the texts that a reader may see. There can be two, because a style sheet may set another
    /// background.
    pub(super) fn texts(&self) -> impl Iterator<Item = &String> {
        let other = Some(&self.with_camouflaged).filter(|text| **text != self.shown);
        std::iter::once(&self.shown).chain(other)
    }

    fn push(&mut self, text: &str, appearance: Appearance) {
        if appearance == Appearance::Shown && self.shown.len() < LINK_TEXT_OCTETS {
            self.shown.push_str(text);
        }
        let is_rendered = matches!(appearance, Appearance::Shown | Appearance::Camouflaged);
        if is_rendered && self.with_camouflaged.len() < LINK_TEXT_OCTETS {
            self.with_camouflaged.push_str(text);
        }
    }
}

/// Returns whether a tag is a field for a password.
pub(super) fn is_password_field(tag: Tag<'_>) -> bool {
    let is_password = |(name, value): (&str, &str)| {
        name.eq_ignore_ascii_case("type") && value.eq_ignore_ascii_case("password")
    };
    tag.is("input") && tag.attributes().any(is_password)
}

/// Calls `found` for each link, in order. Returns whether the document has a field for a password.
pub(super) fn each_anchor(document: &str, mut found: impl FnMut(Anchor)) -> bool {
    let mut asks_password = false;
    let base = LazyCell::new(|| base_of(document));
    let mut visibility = Visibility::default();
    let mut open: Option<Anchor> = None;
    for token in html::tokens(document) {
        let Token::Tag(tag) = token else {
            if let Some(anchor) = &mut open {
                anchor.push(&token.text(), visibility.appearance());
            }
            continue;
        };
        visibility.follow(tag);
        if !tag.is("a") {
            asks_password |= is_password_field(tag);
            continue;
        }
        open.take().into_iter().for_each(&mut found);
        // Browsers use the first.
        let href = tag.attributes().find(|(name, _)| name.eq_ignore_ascii_case("href"));
        if let Some((_, href)) = href.filter(|_| !tag.is_end) {
            let given = displayed_text(href);
            let target = if is_relative(&given) { String::clone(&base) } else { given };
            open = Some(Anchor { target, ..Anchor::default() });
            // A style sheet may show a link that is hidden as a whole, so only the markup within it counts.
            visibility.reveal();
        }
    }
    open.into_iter().for_each(found);
    asks_password
}

/// Returns the address in the first `base` that has one, wherever it stands, or else the empty text.
fn base_of(document: &str) -> String {
    let found = html::tokens(document).find_map(|token| {
        let Token::Tag(tag) = token else { return None };
        if !tag.is("base") || tag.is_end {
            return None;
        }
        let (_, href) = tag.attributes().find(|(name, _)| name.eq_ignore_ascii_case("href"))?;
        Some(displayed_text(href))
    });
    found.filter(|address| address.len() <= BASE_OCTETS).unwrap_or_default()
}

/// Returns whether a link has neither a scheme nor a host, and leaves the message.
fn is_relative(target: &str) -> bool {
    let target = target.trim();
    let has_scheme = target.split(['/', '?', '#']).next().is_some_and(|first| first.contains(':'));
    let is_other = ["#", "//", "www."].iter().any(|start| target.starts_with(*start));
    !(target.is_empty() || has_scheme || is_other)
}
