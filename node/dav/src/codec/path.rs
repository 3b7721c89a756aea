//! The paths of resources.

use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use sterna_storage_types::Address;

/// All but the unreserved characters of RFC 3986 §2.3 and `@`, which clients do not escape either.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'@');

/// The trees below `/dav/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tree {
    Principals,
    Calendars,
    Contacts,
}

impl Tree {
    pub(crate) const ALL: [Self; 3] = [Self::Principals, Self::Calendars, Self::Contacts];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Principals => "principals",
            Self::Calendars => "calendars",
            Self::Contacts => "contacts",
        }
    }
}

/// A path at or below `/dav/`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Path {
    /// `None` for `/dav/`.
    pub(crate) tree: Option<Tree>,
    /// The decoded segments below the tree: an address, a collection and an object.
    pub(crate) segments: Vec<String>,
}

impl Path {
    pub(crate) fn new(tree: Tree, segments: &[&str]) -> Self {
        Self { tree: Some(tree), segments: segments.iter().map(|&segment| segment.to_owned()).collect() }
    }

    /// Returns the path of an address in a tree: its principal, or one of its homes.
    pub(crate) fn of(tree: Tree, address: &Address) -> Self {
        Self::new(tree, &[&address.to_string()])
    }

    /// Parses a path or an absolute URL, and decodes each segment once. The host is ignored, because a reverse
    /// proxy may have changed it. A final slash makes no difference.
    pub(crate) fn parse(target: &str) -> Option<Self> {
        let target = target.trim().split(['?', '#']).next()?;
        let path = match target.strip_prefix('/') {
            Some(path) => path,
            None => target.split_once("://")?.1.split_once('/')?.1,
        };
        let mut segments = path.split('/').filter(|segment| !segment.is_empty());
        segments.next().filter(|first| *first == "dav")?;
        let Some(name) = segments.next() else { return Some(Self::default()) };
        let tree = Tree::ALL.into_iter().find(|tree| tree.name() == name)?;
        // A fourth segment names nothing, and neither do further ones.
        Some(Self { tree: Some(tree), segments: segments.take(4).map(decode).collect::<Option<_>>()? })
    }

    /// Like [`Self::parse`], but also accepts the bare name of a member of this collection.
    pub(crate) fn resolve(&self, reference: &str) -> Option<Self> {
        let reference = reference.trim();
        if reference.contains('/') { Self::parse(reference) } else { Some(self.join(&decode(reference)?)) }
    }

    /// Returns the path of a member.
    pub(crate) fn join(&self, name: &str) -> Self {
        let mut member = self.clone();
        member.segments.push(name.to_owned());
        member
    }

    /// Returns the last segment, or an empty text.
    pub(crate) fn name(&self) -> &str {
        self.segments.last().map_or("", String::as_str)
    }

    /// Returns the path with only its first `count` segments.
    pub(crate) fn prefix(&self, count: usize) -> Self {
        Self { tree: self.tree, segments: self.segments.iter().take(count).cloned().collect() }
    }
}

fn decode(segment: &str) -> Option<String> {
    let name = percent_decode_str(segment).decode_utf8().ok()?;
    (!matches!(&*name, "" | "." | "..") && !name.contains(char::is_control)).then(|| name.into_owned())
}

impl fmt::Display for Path {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("/dav")?;
        for segment in self.tree.map(Tree::name).into_iter().chain(self.segments.iter().map(String::as_str)) {
            write!(formatter, "/{}", utf8_percent_encode(segment, ESCAPED))?;
        }
        if self.segments.len() < 3 { formatter.write_str("/") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn segments_are_decoded_once() {
        let expected = Path::new(Tree::Calendars, &["ann@example.test", "a b", "x%2F/+.ics"]);
        for start in ["", "https://mail.example.test:8443"] {
            let target = format!("{start}/dav/calendars/ann%40example.test//a%20b/x%252F%2F+.ics?q");
            assert_eq!(Path::parse(&target).as_ref(), Some(&expected));
        }
        assert_eq!(expected.to_string(), "/dav/calendars/ann@example.test/a%20b/x%252F%2F%2B.ics");
        assert_eq!(expected.prefix(2).resolve("x%252F%2F+.ics"), Some(expected));
    }

    #[test]
    fn foreign_and_relative_paths_are_refused() {
        for target in [
            "",
            "/",
            "/davx/",
            "/dav/files/",
            "/dav/contacts/%2e%2e/",
            "/dav/contacts/%00",
            "/dav/contacts/%ff",
        ] {
            assert_eq!(Path::parse(target), None, "{target}");
        }
        assert_eq!(Path::parse("/dav").map(|path| path.to_string()).as_deref(), Some("/dav/"));
    }

    proptest! {
        #[test]
        fn any_name_survives_encoding(name in "[ -~]{0,8}\\PC{3}x") {
            let path = Path::new(Tree::Contacts, &["a@b", &name, &name]);
            prop_assert_eq!(Path::parse(&path.to_string()), Some(path));
        }
    }
}
