//! XML elements with resolved namespaces, and their encoding.

use std::borrow::Cow;

pub(crate) const DAV: &str = "DAV:";
pub(crate) const CALDAV: &str = "urn:ietf:params:xml:ns:caldav";
pub(crate) const CARDDAV: &str = "urn:ietf:params:xml:ns:carddav";
/// The extensions of Apple's Calendar Server.
pub(crate) const SERVER: &str = "http://calendarserver.org/ns/";
/// Colour and order of calendars.
pub(crate) const APPLE: &str = "http://apple.com/ns/ical/";
/// The namespace of `xml:lang`. Its prefix is never declared.
const XML: &str = "http://www.w3.org/XML/1998/namespace";

/// The namespaces that the root of each document declares, with their prefixes.
pub(super) const PREFIXES: [(&str, &str); 5] =
    [(DAV, "d"), (CALDAV, "cal"), (CARDDAV, "card"), (SERVER, "cs"), (APPLE, "ical")];

/// The name of an element or an attribute.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Name {
    /// Empty for a name without a namespace.
    pub(crate) namespace: Cow<'static, str>,
    /// Always an NCName (Namespaces in XML §3).
    pub(crate) local: Cow<'static, str>,
}

impl Name {
    pub(crate) const fn new(namespace: &'static str, local: &'static str) -> Self {
        Self { namespace: Cow::Borrowed(namespace), local: Cow::Borrowed(local) }
    }

    /// Returns both parts, for a `match`.
    pub(crate) fn parts(&self) -> (&str, &str) {
        (&self.namespace, &self.local)
    }
}

/// An element.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Element {
    pub(crate) name: Name,
    pub(crate) attributes: Vec<(Name, String)>,
    /// The text before the first child.
    pub(crate) text: String,
    pub(crate) children: Vec<Element>,
    /// The text between the end of this element and the next tag.
    pub(crate) tail: String,
}

/// Returns an empty element.
pub(crate) fn element(namespace: &'static str, local: &'static str) -> Element {
    Element::named(Name::new(namespace, local))
}

/// Returns an empty element of WebDAV.
pub(crate) fn dav(local: &'static str) -> Element {
    element(DAV, local)
}

/// Returns `DAV:href` with this text.
pub(crate) fn href(target: impl ToString) -> Element {
    dav("href").with_text(target.to_string())
}

impl Element {
    pub(crate) fn named(name: Name) -> Self {
        Self { name, ..Self::default() }
    }

    pub(crate) fn with_text(self, text: impl Into<String>) -> Self {
        Self { text: text.into(), ..self }
    }

    pub(crate) fn with(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    pub(crate) fn with_attribute(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.attributes.push((Name::new("", name), value.into()));
        self
    }

    pub(crate) fn is(&self, namespace: &str, local: &str) -> bool {
        self.name.parts() == (namespace, local)
    }

    /// Returns the children with this name.
    pub(crate) fn all<'a>(&'a self, namespace: &'a str, local: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.is(namespace, local))
    }

    /// Returns the first child with this name.
    pub(crate) fn child(&self, namespace: &str, local: &str) -> Option<&Self> {
        self.children.iter().find(|child| child.is(namespace, local))
    }

    /// Returns the value of an attribute without a namespace.
    pub(crate) fn attribute(&self, local: &str) -> Option<&str> {
        self.attributes.iter().find(|(name, _)| name.parts() == ("", local)).map(|(_, value)| value.as_str())
    }

    /// Returns the element as a document of its own, without a declaration and without its tail.
    pub(crate) fn to_document(&self) -> String {
        let mut document = String::new();
        self.encode_with(&[], &mut |piece| document.push_str(piece));
        document
    }

    /// Returns the XML declaration and the start tag of a document with this root, and its end tag.
    pub(crate) fn root_tags(&self) -> (String, String) {
        let (prefix, _) = prefix_of(&self.name, &PREFIXES);
        let name = format!("{prefix}:{}", self.name.local);
        let declarations =
            PREFIXES.map(|(namespace, prefix)| format!(" xmlns:{prefix}=\"{namespace}\"")).concat();
        (
            format!("<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<{name}{declarations}>"),
            format!("</{name}>\n"),
        )
    }

    /// Encodes the element for a place below [`Self::root_tags`]. The result is always well-formed.
    pub(crate) fn encode(&self, output: &mut dyn FnMut(&str)) {
        self.encode_with(&PREFIXES, output);
    }

    /// Returns the length of what [`Self::encode`] writes.
    pub(crate) fn encoded_octets(&self) -> usize {
        let mut octets = 0;
        self.encode(&mut |piece| octets += piece.len());
        octets
    }

    fn encode_with(&self, declared: &[(&str, &'static str)], output: &mut dyn FnMut(&str)) {
        let (prefix, is_declared) = prefix_of(&self.name, declared);
        output("<");
        encode_name(prefix, &self.name, output);
        if !is_declared {
            declare(prefix, &self.name, output);
        }
        for (index, (name, value)) in self.attributes.iter().enumerate() {
            let (prefix, is_declared) = prefix_of(name, declared);
            let prefix = if is_declared { prefix.to_owned() } else { format!("{prefix}{index}") };
            if !is_declared {
                declare(&prefix, name, output);
            }
            output(" ");
            encode_name(&prefix, name, output);
            encode_value(value, output);
        }
        if self.text.is_empty() && self.children.is_empty() {
            return output("/>");
        }
        output(">");
        escape(&self.text, false, output);
        for child in &self.children {
            child.encode_with(declared, output);
            escape(&child.tail, false, output);
        }
        output("</");
        encode_name(prefix, &self.name, output);
        output(">");
    }
}

/// Returns the prefix for a name, and whether it is declared already.
fn prefix_of(name: &Name, declared: &[(&str, &'static str)]) -> (&'static str, bool) {
    match &*name.namespace {
        "" => ("", true),
        XML => ("xml", true),
        other => {
            declared.iter().find(|(known, _)| *known == other).map_or(("x", false), |found| (found.1, true))
        }
    }
}

fn encode_name(prefix: &str, name: &Name, output: &mut dyn FnMut(&str)) {
    if !prefix.is_empty() {
        output(prefix);
        output(":");
    }
    output(&name.local);
}

fn declare(prefix: &str, name: &Name, output: &mut dyn FnMut(&str)) {
    output(" xmlns:");
    output(prefix);
    encode_value(&name.namespace, output);
}

fn encode_value(value: &str, output: &mut dyn FnMut(&str)) {
    output("=\"");
    escape(value, true, output);
    output("\"");
}

/// Returns whether XML 1.0 (§2.2) can express the character.
pub(super) fn is_allowed(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

/// Escapes text. A CR becomes a reference, because parsers drop it otherwise. Characters that XML cannot
/// express become U+FFFD.
fn escape(text: &str, is_attribute: bool, output: &mut dyn FnMut(&str)) {
    let mut start = 0;
    for (at, character) in text.char_indices() {
        let replacement = match character {
            '&' => "&amp;",
            '<' => "&lt;",
            '>' => "&gt;",
            '\r' => "&#13;",
            '"' if is_attribute => "&quot;",
            '\n' if is_attribute => "&#10;",
            '\t' if is_attribute => "&#9;",
            _ if !is_allowed(character) => "\u{fffd}",
            _ => continue,
        };
        output(&text[start..at]);
        output(replacement);
        start = at + character.len_utf8();
    }
    output(&text[start..]);
}
