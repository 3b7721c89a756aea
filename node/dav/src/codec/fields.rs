//! Parses the header fields of requests.

use axum::http::HeaderMap;
use sterna_node_driver::http_login::field;
use sterna_node_groupware::{Conditions, Tags};

/// How far below its resource a request reaches (RFC 4918 §10.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    Zero,
    One,
    Infinity,
}

/// Returns the field `Depth`, or `default` without it. Returns `None` if it is invalid.
pub(crate) fn depth(headers: &HeaderMap, default: Depth) -> Option<Depth> {
    match field(headers, "depth").map(str::trim) {
        None => Some(default),
        Some("0") => Some(Depth::Zero),
        Some("1") => Some(Depth::One),
        Some(other) => other.eq_ignore_ascii_case("infinity").then_some(Depth::Infinity),
    }
}

/// Returns the items of all fields with this name, in lower case and without quotes and spaces.
fn items(headers: &HeaderMap, name: &str) -> Vec<String> {
    let values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
    values
        .flat_map(|value| value.split(','))
        .map(|item| item.replace([' ', '\t', '"'], "").to_ascii_lowercase())
        .collect()
}

/// Returns whether the client states this preference (RFC 8144).
pub(crate) fn prefers(headers: &HeaderMap, preference: &str) -> bool {
    items(headers, "prefer").iter().any(|item| item.split(';').any(|part| part == preference))
}

/// Returns whether the client wants no word of properties that do not exist.
pub(crate) fn is_minimal(headers: &HeaderMap) -> bool {
    prefers(headers, "return=minimal") || items(headers, "brief") == ["t"]
}

/// Returns the content type without its parameters, in lower case, or an empty text.
pub(crate) fn media_type(headers: &HeaderMap) -> String {
    let items = items(headers, "content-type");
    items.first().and_then(|item| item.split(';').next()).unwrap_or_default().to_owned()
}

/// Returns whether `Accept` ranks vCard 4 at least as high as any other vCard (RFC 6352 §5.1.1).
pub(crate) fn accepts_vcard_4(headers: &HeaderMap) -> bool {
    let items = items(headers, "accept");
    let best = |is_4: bool| {
        let cards =
            items.iter().filter(|item| item.starts_with("text/vcard") && item.contains(";version=4") == is_4);
        let quality = |item: &String| item.split(';').find_map(|part| part.strip_prefix("q=")?.parse().ok());
        cards.map(|item| quality(item).unwrap_or(1.0)).fold(0.0, f32::max)
    };
    best(true) > 0.0 && best(true) >= best(false)
}

/// Reads the fields with conditions, except `If`.
pub(crate) fn conditions(headers: &HeaderMap) -> Conditions {
    let tags = |name: &str| {
        let values: Vec<_> =
            headers.get_all(name).iter().map(|value| value.to_str().unwrap_or_default()).collect();
        match values.as_slice() {
            [] => None,
            [one] if one.trim() == "*" => Some(Tags::Any),
            all => Some(Tags::Of(all.iter().flat_map(|value| value.split(',')).map(unquoted).collect())),
        }
    };
    Conditions {
        if_match: tags("if-match"),
        if_none_match: tags("if-none-match"),
        if_schedule_tag: field(headers, "if-schedule-tag-match").map(unquoted),
    }
}

/// Returns whether a field such as `Overwrite` has the value `F`.
pub(crate) fn is_false(headers: &HeaderMap, name: &str) -> bool {
    items(headers, name) == ["f"]
}

/// Returns an entity tag or a schedule tag without its quotes. A weak tag counts as a strong one: this server
/// issues none, but a proxy that compresses responses marks its tags as weak.
fn unquoted(tag: &str) -> String {
    tag.trim().trim_start_matches("W/").trim_matches('"').to_owned()
}

/// A list in the field `If` (RFC 4918 §10.4). It holds if all its conditions do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct IfList<'a> {
    /// The URL of the resource; `None` for that of the request.
    pub(crate) resource: Option<&'a str>,
    /// Each state, with whether the resource must have it or must not.
    pub(crate) conditions: Vec<(bool, State<'a>)>,
}

/// A state that a resource can have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum State<'a> {
    /// A sync token (RFC 6578 §5). There are no locks.
    Token(&'a str),
    /// An entity tag without its quotes.
    Tag(String),
}

/// Parses the field `If`, which holds if one of its lists does.
pub(crate) fn if_lists(value: &str) -> Option<Vec<IfList<'_>>> {
    let mut lists = Vec::new();
    let mut resource = None;
    let mut rest = value.trim();
    while !rest.is_empty() {
        if let Some(tagged) = rest.strip_prefix('<') {
            let (url, after) = tagged.split_once('>')?;
            resource = Some(url);
            rest = after.trim_start();
        }
        rest = rest.strip_prefix('(')?.trim_start();
        let mut conditions = Vec::new();
        while !rest.starts_with(')') {
            let is_negated = rest.get(..3).is_some_and(|word| word.eq_ignore_ascii_case("not"));
            rest = if is_negated { rest[3..].trim_start() } else { rest };
            let (state, after) = match rest.strip_prefix('<') {
                Some(token) => token.split_once('>').map(|(token, after)| (State::Token(token), after))?,
                None => rest
                    .strip_prefix('[')?
                    .split_once(']')
                    .map(|(tag, after)| (State::Tag(unquoted(tag)), after))?,
            };
            conditions.push((!is_negated, state));
            rest = after.trim_start();
        }
        rest = rest[1..].trim_start();
        lists.push((!conditions.is_empty()).then_some(IfList { resource, conditions })?);
    }
    (!lists.is_empty()).then_some(lists)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(name: &'static str, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(name.parse().expect("a name"), value.parse().expect("a value"))])
    }

    #[test]
    fn vcard_4_must_be_preferred() {
        let accepts = |value| accepts_vcard_4(&headers("accept", value));
        assert!(accepts("text/vcard; version=\"4.0\""));
        assert!(accepts("text/vcard;version=4.0, text/vcard;q=0.8;charset=utf-8"));
        assert!(!accepts("text/vcard;version=4.0;q=0.5, text/vcard"));
        assert!(!accepts("*/*"));
    }

    #[test]
    fn entity_tags_lose_their_quotes() {
        let tags = |value| conditions(&headers("if-match", value)).if_match;
        assert_eq!(tags("\"a\", W/\"b\""), Some(Tags::Of(vec!["a".into(), "b".into()])));
        assert_eq!(tags("*"), Some(Tags::Any));
    }

    #[test]
    fn if_field_has_tagged_lists() {
        let lists = if_lists("</a/> (<urn:t> Not [\"x\"]) ([\"y\"])").expect("valid");
        assert_eq!(lists[0].conditions, [(true, State::Token("urn:t")), (false, State::Tag("x".into()))]);
        assert_eq!(lists[1].resource, Some("/a/"));
        for invalid in ["", "()", "(", "(Not", "</a/>", "(<a>) b"] {
            assert_eq!(if_lists(invalid), None, "{invalid}");
        }
    }
}
