//! The properties that all resources have, and those of objects. None of them needs a read.

use std::time::{Duration, UNIX_EPOCH};

use sterna_node_groupware::{Action, COMPANY_BOOK, Collection, CollectionKind, Item};

use super::live::{link, list, text};
use super::privileges::supported;
use crate::codec::element::{CALDAV, CARDDAV, DAV, Element, Name, SERVER, dav, element, href};
use crate::codec::path::{Path, Tree};
use crate::request::Request;
use crate::resource::{Kind, Resource, content_type, kind_of};

/// The reports that each resource supports.
const REPORTS: [(&str, &str); 6] = [
    (DAV, "acl-principal-prop-set"),
    (DAV, "expand-property"),
    (DAV, "principal-match"),
    (DAV, "principal-property-search"),
    (DAV, "principal-search-property-set"),
    (SERVER, "calendarserver-principal-search"),
];

fn reports(resource: &Resource) -> Vec<Name> {
    let mut reports = REPORTS.to_vec();
    match resource.collection().map(|collection| collection.kind) {
        Some(CollectionKind::AddressBook) => {
            reports.extend([(CARDDAV, "addressbook-query"), (CARDDAV, "addressbook-multiget")]);
        }
        Some(_) => reports.extend([(CALDAV, "calendar-query"), (CALDAV, "calendar-multiget")]),
        None => {}
    }
    let has_events = match &resource.kind {
        Kind::Collection(collection) => {
            reports.push((DAV, "sync-collection"));
            collection.kind == CollectionKind::Calendar
        }
        Kind::Home(..) => kind_of(&resource.path) == CollectionKind::Calendar,
        _ => false,
    };
    reports.extend(has_events.then_some((CALDAV, "free-busy-query")));
    reports.into_iter().map(|(namespace, local)| Name::new(namespace, local)).collect()
}

pub(crate) fn supports_report(resource: &Resource, name: &Name) -> bool {
    reports(resource).contains(name)
}

fn has_caldav(resource: &Resource) -> bool {
    resource.path.tree == Some(Tree::Calendars)
}

/// Returns the user's privileges (RFC 3744 §3, RFC 6638 §6).
fn privileges(request: &Request, resource: &Resource) -> Vec<Element> {
    const WRITE: [&str; 5] = ["write", "write-content", "write-properties", "bind", "unbind"];
    let is_own = resource.owner() == Some(&request.user.address);
    let mut webdav = vec!["read", "read-current-user-privilege-set", "read-acl"];
    let mut caldav = Vec::from_iter(has_caldav(resource).then_some("read-free-busy"));
    match (&resource.kind, resource.collection()) {
        (Kind::Object(_, item), _) if item.is_masked => {}
        (_, Some(inbox)) if inbox.kind == CollectionKind::Inbox => {
            webdav.extend(["write-properties", "unbind"]);
            caldav.extend([
                "schedule-deliver",
                "schedule-deliver-invite",
                "schedule-deliver-reply",
                "schedule-query-freebusy",
            ]);
        }
        (_, Some(collection)) => {
            let [changes, adds, removes] =
                [Action::Change, Action::Add, Action::Remove].map(|one| collection.access.may(one));
            // Each reader has its own properties, but Thunderbird takes that privilege for a writable address book.
            let is_calendar = collection.kind == CollectionKind::Calendar;
            let granted = [changes && adds && removes, changes, changes || is_calendar, adds, removes];
            webdav.extend(
                WRITE.into_iter().zip(granted).filter_map(|(name, is_granted)| is_granted.then_some(name)),
            );
        }
        (Kind::Home(..) | Kind::Proxies(..), _) if is_own => webdav.extend(WRITE),
        (Kind::Outbox(_), _) if is_own => {
            caldav.extend([
                "schedule-send",
                "schedule-send-invite",
                "schedule-send-reply",
                "schedule-send-freebusy",
            ]);
        }
        _ => {}
    }
    let all = webdav.into_iter().map(dav).chain(caldav.into_iter().map(|local| element(CALDAV, local)));
    all.map(|privilege| dav("privilege").with([privilege])).collect()
}

/// Returns the children of `resourcetype`, without `shared-owner`.
pub(super) fn resource_types(request: &Request, resource: &Resource) -> Vec<Element> {
    let mut types = match &resource.kind {
        Kind::Object(..) => return Vec::new(),
        Kind::Root | Kind::Home(..) => Vec::new(),
        Kind::Principal(_) => vec![dav("principal")],
        Kind::Proxies(_, name, _) => vec![dav("principal"), element(SERVER, name)],
        Kind::Outbox(_) => vec![element(CALDAV, "schedule-outbox")],
        Kind::Collection(collection) => {
            let main = match collection.kind {
                CollectionKind::Calendar => element(CALDAV, "calendar"),
                CollectionKind::AddressBook => element(CARDDAV, "addressbook"),
                CollectionKind::Inbox => element(CALDAV, "schedule-inbox"),
            };
            let directory = (collection.key.id == COMPANY_BOOK).then(|| element(CARDDAV, "directory"));
            let shared = is_received(request, resource, collection).then(|| element(SERVER, "shared"));
            [Some(main), directory, shared].into_iter().flatten().collect()
        }
    };
    types.insert(0, dav("collection"));
    types
}

/// Returns whether this is another account's calendar, at its place in the user's home.
pub(super) fn is_received(request: &Request, resource: &Resource, collection: &Collection) -> bool {
    collection.kind == CollectionKind::Calendar
        && collection.key.owner != request.user.id
        && resource.path.name() == collection.home_name
}

pub(super) fn value(request: &Request, resource: &Resource, name: &Name) -> Option<Element> {
    match name.parts() {
        (DAV, "resourcetype") => list(resource_types(request, resource)),
        (DAV, "current-user-principal") => link(request.principal()),
        (DAV, "principal-collection-set") => link(Path::new(Tree::Principals, &[])),
        (DAV, "owner") => link(Path::of(Tree::Principals, resource.owner()?)),
        (DAV, "current-user-privilege-set") => list(privileges(request, resource)),
        (DAV, "supported-privilege-set") => list([supported(has_caldav(resource))]),
        (DAV, "acl-restrictions") => list([dav("grant-only"), dav("no-invert")]),
        (DAV, "group" | "inherited-acl-set") => list([]),
        (DAV, "acl") => {
            let principal = dav("principal").with([href(request.principal())]);
            list([dav("ace").with([
                principal,
                dav("grant").with(privileges(request, resource)),
                dav("protected"),
            ])])
        }
        (DAV, "supported-report-set") => {
            let report = |name| dav("supported-report").with([dav("report").with([Element::named(name)])]);
            list(reports(resource).into_iter().map(report))
        }
        _ => match &resource.kind {
            Kind::Object(collection, item) => of_object(collection, item, name),
            _ => None,
        },
    }
}

fn of_object(collection: &Collection, item: &Item, name: &Name) -> Option<Element> {
    match name.parts() {
        (DAV, "getetag") => text(format!("\"{}\"", item.etag)),
        (DAV, "getcontenttype") => text(content_type(collection)),
        (DAV, "getcontentlength") => text(item.size_octets),
        (DAV, "getlastmodified") => {
            let seconds = u32::try_from(item.modified?.as_secs()).ok()?;
            text(httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds.into())))
        }
        (CALDAV, "schedule-tag") => text(format!("\"{}\"", item.schedule_tag.as_ref()?)),
        _ => None,
    }
}
