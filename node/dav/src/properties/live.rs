//! The names of the properties that the server knows, and the forms of their values.

use sterna_node_groupware::Components;

use crate::codec::element::{APPLE, CALDAV, CARDDAV, DAV, Element, Name, SERVER, href};

/// The live properties that `allprop` returns (RFC 4918 §9.1).
const ORDINARY: &str = "resourcetype displayname getetag getcontenttype getcontentlength getlastmodified";

/// The other live properties, by namespace.
const OTHERS: [(&str, &str); 5] = [
    (
        DAV,
        "current-user-principal principal-collection-set owner current-user-privilege-set acl supported-report-set \
         sync-token quota-used-bytes quota-available-bytes principal-URL alternate-URI-set group-member-set \
         group-membership group supported-privilege-set acl-restrictions inherited-acl-set",
    ),
    (
        CALDAV,
        "calendar-home-set calendar-user-address-set calendar-user-type schedule-inbox-URL schedule-outbox-URL \
         calendar-description calendar-timezone schedule-calendar-transp supported-calendar-component-set \
         supported-calendar-data supported-collation-set max-resource-size max-attendees-per-instance \
         schedule-default-calendar-URL schedule-tag calendar-data",
    ),
    (
        CARDDAV,
        "addressbook-home-set directory-gateway addressbook-description supported-address-data \
         supported-collation-set max-resource-size address-data",
    ),
    (
        SERVER,
        "getctag email-address-set record-type calendar-proxy-read-for calendar-proxy-write-for invite \
         allowed-sharing-modes shared-url",
    ),
    (APPLE, "calendar-color calendar-order"),
];

/// The kinds of objects in calendars, with their names.
pub(crate) const COMPONENTS: [(Components, &str); 3] =
    [(Components::EVENT, "VEVENT"), (Components::TODO, "VTODO"), (Components::JOURNAL, "VJOURNAL")];

pub(super) fn ordinary_names() -> impl Iterator<Item = Name> {
    ORDINARY.split(' ').map(|local| Name::new(DAV, local))
}

pub(super) fn all_names() -> impl Iterator<Item = Name> {
    let of_namespace =
        |(namespace, list): (_, &'static str)| list.split(' ').map(move |local| Name::new(namespace, local));
    ordinary_names().chain(OTHERS.into_iter().flat_map(of_namespace))
}

/// Returns a value that is a text. Like the two below, it gets its name in the response.
pub(super) fn text(value: impl ToString) -> Option<Element> {
    Some(Element::default().with_text(value.to_string()))
}

pub(super) fn list(children: impl IntoIterator<Item = Element>) -> Option<Element> {
    Some(Element::default().with(children))
}

pub(super) fn link(target: impl ToString) -> Option<Element> {
    list([href(target)])
}
