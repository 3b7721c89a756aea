//! Finds the links of an HTML text, with the text that a reader sees of each. Reads the input once.

use sterna_gateway_message::search::displayed_text;

/// Maximum length of a link's text that is kept, in octets. A longer text is no host name.
const LINK_TEXT_OCTETS: usize = 2_000;
/// Elements without an end tag.
const VOID: [&str; 5] = ["br", "hr", "img", "input", "wbr"];
/// Declarations that hide an element, without spaces.
const HIDING: [&str; 3] = ["display:none", "visibility:hidden", "mso-hide:all"];
/// Properties that hide an element if they are zero.
const HIDING_AT_ZERO: [&str; 2] = ["font-size", "opacity"];

/// A link of an HTML text.
pub(super) struct Anchor {
    pub(super) target: String,
    /// The text without hidden elements.
    pub(super) text: String,
}

/// A start or end tag.
#[derive(Default)]
struct Tag<'a> {
    name: &'a str,
    is_end: bool,
    href: Option<&'a str>,
    is_hidden: bool,
}

/// Calls `found` for each link, in order.
pub(super) fn each_anchor(mut html: &str, mut found: impl FnMut(Anchor)) {
    let mut open: Option<Anchor> = None;
    // The name of the hidden element within the link, and how many such elements are open.
    let mut hidden: Option<(&str, usize)> = None;
    while !html.is_empty() {
        let (text, rest) = html.split_at(html.find('<').unwrap_or(html.len()));
        if let Some(anchor) =
            open.as_mut().filter(|one| hidden.is_none() && one.text.len() < LINK_TEXT_OCTETS)
        {
            anchor.text.push_str(&displayed_text(text));
        }
        if let Some(comment) = rest.strip_prefix("<!--") {
            html = comment.split_once("-->").map_or("", |(_, after)| after);
            continue;
        }
        let (tag, rest) = read_tag(rest.get(1..).unwrap_or_default());
        html = rest;
        if tag.name.eq_ignore_ascii_case("a") {
            open.take().into_iter().for_each(&mut found);
            open = tag.href.map(|href| Anchor { target: displayed_text(href), text: String::new() });
            hidden = None;
        } else if let Some((name, depth)) = hidden.filter(|(name, _)| name.eq_ignore_ascii_case(tag.name)) {
            hidden =
                Some((name, if tag.is_end { depth - 1 } else { depth + 1 })).filter(|(_, depth)| *depth > 0);
        } else if hidden.is_none()
            && tag.is_hidden
            && !VOID.iter().any(|void| void.eq_ignore_ascii_case(tag.name))
        {
            hidden = Some((tag.name, 1));
        }
    }
    open.into_iter().for_each(found);
}

/// Reads a tag after its `<`, and returns the text after it. A `<` that begins no tag gives an empty name.
fn read_tag(html: &str) -> (Tag<'_>, &str) {
    let start = html.strip_prefix('/').unwrap_or(html);
    if !start.starts_with(|first: char| first.is_ascii_alphabetic()) {
        return (Tag::default(), html);
    }
    let is_gap = |one: char| one.is_ascii_whitespace() || one == '/';
    let (name, mut rest) = split_before(start, |one| is_gap(one) || one == '>');
    let is_end = start.len() < html.len();
    let is_hidden = !is_end && ["style", "script"].iter().any(|one| one.eq_ignore_ascii_case(name));
    let mut tag = Tag { name, is_end, href: None, is_hidden };
    loop {
        rest = rest.trim_start_matches(is_gap);
        if rest.is_empty() || rest.starts_with('>') {
            return (tag, rest.get(1..).unwrap_or_default());
        }
        let (attribute, after) = split_before(rest, |one| is_gap(one) || matches!(one, '=' | '>'));
        let (value, after) = after.trim_ascii_start().strip_prefix('=').map_or(("", after), read_value);
        rest = after;
        if is_end {
            continue;
        }
        if attribute.eq_ignore_ascii_case("href") {
            // Browsers use the first.
            tag.href.get_or_insert(value);
        } else if attribute.eq_ignore_ascii_case("style") {
            tag.is_hidden |= hides(value);
        } else {
            tag.is_hidden |= attribute.eq_ignore_ascii_case("hidden");
        }
    }
}

fn read_value(html: &str) -> (&str, &str) {
    let html = html.trim_ascii_start();
    match html.chars().next() {
        Some(quote @ ('"' | '\'')) => html[1..].split_once(quote).unwrap_or((&html[1..], "")),
        _ => split_before(html, |one| one.is_ascii_whitespace() || one == '>'),
    }
}

fn split_before(text: &str, is_end: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(is_end).unwrap_or(text.len()))
}

fn hides(style: &str) -> bool {
    let style = style.to_ascii_lowercase().replace(|one: char| one.is_ascii_whitespace(), "");
    let is_zero = |value: &str| {
        split_before(value, |one| !one.is_ascii_digit() && one != '.')
            .0
            .parse::<f32>()
            .is_ok_and(|size| size <= 0.0)
    };
    style.split(';').any(|declaration| {
        HIDING.iter().any(|hiding| declaration.starts_with(hiding))
            || declaration
                .split_once(':')
                .is_some_and(|(name, value)| HIDING_AT_ZERO.contains(&name) && is_zero(value))
    })
}
