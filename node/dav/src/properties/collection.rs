//! The live properties of calendars, address books and scheduling inboxes.

use sterna_gateway_calendar::MAX_ATTENDEES;
use sterna_gateway_contacts::Version;
use sterna_gateway_contacts::filter::Collation;
use sterna_node_groupware::{Action, Collection, CollectionKind, Components, Level, OBJECT_OCTETS, Share};
use sterna_storage_directory::ListingEntry;

use super::common::{is_received, resource_types};
use super::live::{COMPONENTS, link, list, text};
use super::principal::display_name;
use crate::codec::element::{CALDAV, CARDDAV, DAV, Element, Name, SERVER, element, href};
use crate::codec::path::{Path, Tree};
use crate::codec::refusal::Result;
use crate::request::Request;
use crate::resource::{Resource, namespace_of};

pub(super) async fn value(
    request: &Request,
    resource: &Resource,
    collection: &Collection,
    name: &Name,
) -> Result<Option<Element>> {
    let own = namespace_of(&resource.path);
    let is_calendar = collection.kind == CollectionKind::Calendar;
    let may_share = is_calendar && collection.access.may(Action::Share);
    Ok(match name.parts() {
        (DAV, "resourcetype") if is_calendar && collection.access.may(Action::Manage) => {
            let is_shared = !shares(request, collection).await?.is_empty();
            list(
                resource_types(request, resource)
                    .into_iter()
                    .chain(is_shared.then(|| element(SERVER, "shared-owner"))),
            )
        }
        (DAV, "sync-token") | (SERVER, "getctag") => resource.sync_token().and_then(text),
        (SERVER, "allowed-sharing-modes") if may_share => list([element(SERVER, "can-be-shared")]),
        (SERVER, "invite") if is_calendar => invite(request, collection).await?,
        (SERVER, "shared-url") if is_received(request, resource, collection) => {
            link(Path::of(Tree::Calendars, &collection.owner.address).join(&collection.name))
        }
        (namespace, _) if namespace != own => None,
        (_, "max-resource-size") => text(OBJECT_OCTETS),
        (_, "supported-collation-set") => list(
            Collation::ALL.map(|collation| element(own, "supported-collation").with_text(collation.name())),
        ),
        (CALDAV, "max-attendees-per-instance") => text(MAX_ATTENDEES),
        (CALDAV, "supported-calendar-component-set") => {
            let accepted = COMPONENTS.into_iter().filter(|(kind, _)| collection.components.contains(*kind));
            list(accepted.map(|(_, name)| element(CALDAV, "comp").with_attribute("name", name)))
        }
        (CALDAV, "supported-calendar-data") => {
            list([data_type(element(CALDAV, "calendar-data"), "text/calendar", "2.0")])
        }
        (CARDDAV, "supported-address-data") => {
            let of_version = |version: Version| {
                data_type(element(CARDDAV, "address-data-type"), "text/vcard", version.name())
            };
            list([Version::V3, Version::V4].map(of_version))
        }
        (CALDAV, "schedule-default-calendar-URL") if !is_calendar => {
            let all = request
                .service()
                .collections(request.user.id, collection.key.owner, CollectionKind::Calendar)
                .await?;
            let default = all.iter().find(|one| one.is_default && one.components.contains(Components::EVENT));
            default.and_then(|default| link(resource.path.prefix(1).join(&default.name)))
        }
        _ => None,
    })
}

fn data_type(empty: Element, media_type: &str, version: &str) -> Element {
    empty.with_attribute("content-type", media_type).with_attribute("version", version)
}

/// Returns the shares that let their grantees read.
async fn shares(request: &Request, collection: &Collection) -> Result<Vec<Share>> {
    let mut shares = request.service().shares(request.user.id, collection.key).await?;
    shares.retain(|share| Level::of(share.rights) >= Some(Level::Read));
    Ok(shares)
}

/// Returns the sharer and the sharees. A user that may not share sees only itself.
async fn invite(request: &Request, collection: &Collection) -> Result<Option<Element>> {
    let person = |local, entry: &ListingEntry| {
        let name = element(SERVER, "common-name").with_text(display_name(entry));
        element(SERVER, local).with([href(format!("mailto:{}", entry.address)), name])
    };
    let sharee = |entry: &ListingEntry, rights| {
        let access =
            element(SERVER, if Level::of(rights) >= Some(Level::Write) { "read-write" } else { "read" });
        person("user", entry)
            .with([element(SERVER, "invite-accepted"), element(SERVER, "access").with([access])])
    };
    let mut people = Vec::new();
    if collection.key.owner != request.user.id {
        people.push(person("organizer", &ListingEntry::from(&*collection.owner)));
    }
    if !collection.access.may(Action::Share) {
        people.push(sharee(&ListingEntry::from(&*request.user), collection.access.rights));
        return Ok(list(people));
    }
    for share in shares(request, collection).await? {
        let entry = request.service().principal(collection.key.owner, share.grantee).await?;
        people.extend(entry.map(|entry| sharee(&entry, share.rights)));
    }
    Ok(list(people))
}

/// Returns `quota-used-bytes` or `quota-available-bytes` of the user's account (RFC 4331).
pub(super) async fn quota(request: &Request, is_available: bool) -> Result<Option<Element>> {
    let used = request.context.services.store.mail().usage(request.user.id).await?.octets;
    let octets = if is_available {
        request.user.quota_octets.map(|limit| limit.saturating_sub(used))
    } else {
        Some(used)
    };
    Ok(octets.and_then(text))
}
