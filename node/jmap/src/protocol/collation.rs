//! The collations by which a query can sort texts (RFC 8620 §5.5).

use sterna_gateway_message::collation::{ascii_numeric, unicode_casemap};

/// A collation (RFC 4790 §9, RFC 5051).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Collation {
    AsciiNumeric,
    AsciiCasemap,
    #[default]
    UnicodeCasemap,
}

impl Collation {
    /// All collations, in the order of their declaration.
    pub(crate) const ALL: [Self; 3] = [Self::AsciiNumeric, Self::AsciiCasemap, Self::UnicodeCasemap];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::AsciiNumeric => "i;ascii-numeric",
            Self::AsciiCasemap => "i;ascii-casemap",
            Self::UnicodeCasemap => "i;unicode-casemap",
        }
    }

    /// Returns the collation with this name, or the default if no name is given. Returns `None` for an
    /// unknown name.
    pub(crate) fn named(name: Option<&str>) -> Option<Self> {
        let Some(name) = name else { return Some(Self::default()) };
        Self::ALL.into_iter().find(|collation| collation.name() == name)
    }

    /// Returns the sort key of a text. Keys are compared by their octets.
    pub(crate) fn key(self, text: &str) -> String {
        match self {
            Self::AsciiNumeric => ascii_numeric(text),
            Self::AsciiCasemap => text.to_ascii_uppercase(),
            Self::UnicodeCasemap => unicode_casemap(text),
        }
    }
}
