//! The properties that clients set on collections and homes. Those that JMAP shares are stored as plain text. A dead
//! property is stored as XML, under the key `{namespace}name`.

use axum::http::StatusCode;
use sterna_gateway_calendar::{new_calendar, zone};
use sterna_node_groupware::{Collection, Error, property};
use sterna_storage_groupware::PROPERTIES_OCTETS;

use super::live::{all_names, list, text};
use crate::codec::element::{APPLE, CALDAV, CARDDAV, DAV, Element, Name, dav, element};
use crate::codec::parse::parse;
use crate::codec::path::Tree;
use crate::codec::refusal::{Refusal, Result};
use crate::resource::{Kind, Resource};

/// Where the properties of a resource are stored.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    pub(crate) collection: &'a Collection,
    /// Precedes the keys of a home's properties; empty for those of the collection itself.
    pub(crate) prefix: &'static str,
}

/// Returns the key of a property that all protocols share.
fn shared_key(name: &Name) -> Option<&'static str> {
    match name.parts() {
        (DAV, "displayname") => Some(property::NAME),
        (CALDAV, "calendar-description") | (CARDDAV, "addressbook-description") => {
            Some(property::DESCRIPTION)
        }
        (APPLE, "calendar-color") => Some(property::COLOR),
        (APPLE, "calendar-order") => Some(property::ORDER),
        (CALDAV, "calendar-timezone") => Some(property::TIME_ZONE),
        (CALDAV, "schedule-calendar-transp") => Some(property::TRANSPARENT),
        _ => None,
    }
}

fn dead_key(prefix: &str, name: &Name) -> String {
    format!("{prefix}{{{}}}{}", name.namespace, name.local)
}

impl<'a> Place<'a> {
    pub(crate) fn of(resource: &'a Resource) -> Option<Self> {
        match &resource.kind {
            Kind::Collection(collection) => Some(Self { collection, prefix: "" }),
            Kind::Home(_, Some(collection)) => {
                Some(Self { collection, prefix: resource.path.tree.map(Tree::name)? })
            }
            _ => None,
        }
    }

    pub(super) fn value(self, name: &Name) -> Option<Element> {
        let Some(key) = shared_key(name).filter(|_| self.prefix.is_empty()) else {
            return parse(self.collection.property(&dead_key(self.prefix, name))?.as_bytes()).ok();
        };
        match (key, self.collection.property(key)) {
            (property::NAME, _) => text(self.collection.title()),
            (property::TRANSPARENT, _) if self.collection.components == Default::default() => None,
            (property::TRANSPARENT, Some(_)) => list([element(CALDAV, "transparent")]),
            (property::TRANSPARENT, None) => list([element(CALDAV, "opaque")]),
            // JMAP stores the name of a zone.
            (property::TIME_ZONE, Some(name)) if !name.contains('\n') => {
                let mut calendar = new_calendar();
                calendar.components.push(zone::definition(name, 0)?);
                text(calendar)
            }
            (_, value) => text(value?),
        }
    }

    pub(super) fn dead_names(self) -> Vec<Name> {
        let name = |key: &String| {
            let (namespace, local) = key.strip_prefix(self.prefix)?.strip_prefix('{')?.rsplit_once('}')?;
            crate::codec::parse::name(namespace, local).ok()
        };
        self.collection.properties.keys().filter_map(name).collect()
    }
}

/// One property that a request sets or removes.
#[derive(Clone, Copy)]
pub(crate) struct Instruction<'a> {
    pub(crate) property: &'a Element,
    pub(crate) is_removal: bool,
}

impl Instruction<'_> {
    /// Returns the key and the value to store.
    pub(crate) fn change(self, prefix: &str) -> Result<(String, Option<String>)> {
        let Self { property: given, is_removal } = self;
        let (key, value) = match shared_key(&given.name).filter(|_| prefix.is_empty()) {
            Some(key @ property::TRANSPARENT) => {
                (key.to_owned(), given.child(CALDAV, "transparent").map(|_| String::new()))
            }
            Some(key @ property::TIME_ZONE) => {
                (key.to_owned(), Some(given.text.trim().to_owned()).filter(|zone| !zone.is_empty()))
            }
            Some(key) => (key.to_owned(), Some(given.text.clone())),
            None if given.name.namespace == DAV || all_names().any(|live| live == given.name) => {
                return Err(protected());
            }
            None if is_removal => (dead_key(prefix, &given.name), None),
            None => (dead_key(prefix, &given.name), Some(dead_value(given)?)),
        };
        Ok((key, value.filter(|_| !is_removal)))
    }

    /// Returns the refusal of this instruction if it has caused the error of the service.
    pub(crate) fn blame(self, error: &Error) -> Option<Refusal> {
        match error {
            _ if self.is_removal => None,
            Error::InvalidProperty(key) if shared_key(&self.property.name) != Some(*key) => None,
            Error::InvalidProperty(property::TIME_ZONE) => {
                Some(Refusal::violates(element(CALDAV, "valid-calendar-data"), error.to_string()))
            }
            Error::InvalidProperty(_) => Some(Refusal::new(StatusCode::CONFLICT, error.to_string())),
            Error::Storage(sterna_storage_types::Error::TooLarge(_)) => Some(error.clone().into()),
            _ => None,
        }
    }
}

/// Returns the XML that is stored for a dead property. Its escapes and namespace declarations can exceed a limit of the
/// parser that the request has kept. Such a property could not be read again, so it is refused.
fn dead_value(given: &Element) -> Result<String> {
    let document = given.to_document();
    // The store refuses a longer one.
    if document.len() <= PROPERTIES_OCTETS {
        parse(document.as_bytes()).map_err(|reason| Refusal::new(StatusCode::CONFLICT, reason))?;
    }
    Ok(document)
}

pub(crate) fn protected() -> Refusal {
    Refusal::violates(dav("cannot-modify-protected-property"), "the property cannot be changed")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(document: &str, is_removal: bool) -> Result<(String, Option<String>)> {
        Instruction { property: &parse(document.as_bytes()).expect("valid"), is_removal }.change("")
    }

    #[test]
    fn dead_property_is_stored_only_if_it_can_be_read() {
        let with_quotes = |count| format!("<a xmlns='urn:{}'/>", "\"".repeat(count));
        let with_attributes = |count| {
            let attributes: String = (0..count).map(|index| format!(" o:a{index}=''")).collect();
            format!("<a xmlns='urn:a' xmlns:o='urn:o'{attributes}/>")
        };
        for document in [with_quotes(10), with_attributes(10)] {
            let stored = change(&document, false).expect("accepted").1.expect("a value");
            assert_eq!(parse(stored.as_bytes()), parse(document.as_bytes()));
        }
        for document in [with_quotes(100), with_attributes(40)] {
            assert_eq!(change(&document, false).expect_err(&document).status, StatusCode::CONFLICT);
            assert_eq!(change(&document, true).expect("removed").1, None);
        }
    }
}
