//! Returns a stored card in the form that a client has asked for (RFC 6352 §10.4).

use std::borrow::Cow;

use crate::card::{Card, is_named};
use crate::convert::Version;

/// A `CARDDAV:prop` element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedProperty {
    /// For example `TEL` or `item1.TEL`, in any case.
    pub name: String,
    /// Whether the value is left out (`novalue`).
    pub is_without_value: bool,
}

/// A `CARDDAV:address-data` element of a request, or the `Accept` field of a GET. The default is the whole card
/// in vCard 3.0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Retrieval {
    /// The version to return.
    pub version: Version,
    /// The properties to return besides `VERSION`; all if it is empty. The caller limits their number.
    pub properties: Vec<WantedProperty>,
}

impl Retrieval {
    /// Returns the wanted form. A whole card that has the wanted version is borrowed, octet for octet, and so are
    /// octets that are no card. Borrowed octets need not be UTF-8; see [`Self::text`].
    pub fn octets<'a>(&self, stored: &'a [u8]) -> Cow<'a, [u8]> {
        match Card::parse(stored) {
            Ok(card) if card.version() != Some(self.version) || !self.properties.is_empty() => {
                Cow::Owned(self.write(card).into_bytes())
            }
            _ => Cow::Borrowed(stored),
        }
    }

    /// Like [`Self::octets`], for an XML document. A card with Latin-1 or control characters is written anew.
    pub fn text<'a>(&self, stored: &'a [u8]) -> Cow<'a, str> {
        let is_refused = |c: char| {
            c.is_ascii_control() && !matches!(c, '\t' | '\r' | '\n') || matches!(c, '\u{fffe}' | '\u{ffff}')
        };
        let unchanged = str::from_utf8(stored).ok().filter(|text| !text.contains(is_refused));
        match (Card::parse(stored), unchanged) {
            (Ok(card), Some(text)) if card.version() == Some(self.version) && self.properties.is_empty() => {
                Cow::Borrowed(text)
            }
            (Ok(card), _) => Cow::Owned(self.write(card)),
            (Err(_), _) => Cow::Owned(String::from_utf8_lossy(stored).replace(is_refused, "")),
        }
    }

    fn write(&self, card: Card) -> String {
        let mut card = card.into_version(self.version);
        if !self.properties.is_empty() {
            card.tree.components.clear();
            card.tree.properties.retain_mut(|property| {
                let wanted = self.properties.iter().find(|wanted| is_named(property, &wanted.name));
                if wanted.is_some_and(|wanted| wanted.is_without_value) {
                    property.value.clear();
                }
                wanted.is_some() || property.is("VERSION")
            });
        }
        card.to_string()
    }
}
