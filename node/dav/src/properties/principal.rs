//! The properties of principals (RFC 3744 §4, RFC 6638 §2.4) and of Apple's proxy groups.

use sterna_node_groupware::{COMPANY_BOOK, CollectionKey, Level};
use sterna_storage_directory::{EntryKind, ListingEntry};

use super::live::{link, list, text};
use crate::codec::element::{CALDAV, CARDDAV, DAV, Element, Name, SERVER, element, href};
use crate::codec::path::{Path, Tree};
use crate::codec::refusal::{Refusal, Result, optional};
use crate::request::Request;
use crate::resource::{Holder, INBOX, OUTBOX, PROXY_GROUPS};

pub(crate) fn display_name(entry: &ListingEntry) -> String {
    if entry.name.is_empty() { entry.address.to_string() } else { entry.name.clone() }
}

/// Returns `calendar-user-type`, and Apple's `record-type`.
pub(crate) fn user_type(entry: &ListingEntry) -> (&'static str, &'static str) {
    match entry.kind {
        EntryKind::Person(_) | EntryKind::Shared(_) => ("INDIVIDUAL", "users"),
        EntryKind::Room(_) => ("ROOM", "locations"),
        EntryKind::Group(_) => ("GROUP", "groups"),
    }
}

pub(super) async fn value(request: &Request, entry: &ListingEntry, name: &Name) -> Result<Option<Element>> {
    let path = |tree| Path::of(tree, &entry.address);
    let holder = Holder::of(entry);
    let user = request.user.id;
    let is_own = holder.as_ref().is_some_and(|holder| holder.id == user);
    Ok(match name.parts() {
        (DAV, "displayname") => text(display_name(entry)),
        (DAV, "principal-URL") => link(path(Tree::Principals)),
        (DAV, "alternate-URI-set") => link(format!("mailto:{}", entry.address)),
        (CALDAV, "calendar-user-type") => text(user_type(entry).0),
        (SERVER, "record-type") => text(user_type(entry).1),
        (SERVER, "email-address-set") => {
            list([element(SERVER, "email-address").with_text(entry.address.to_string())])
        }
        (CALDAV, "calendar-user-address-set") => {
            let mut addresses = vec![entry.address.clone()];
            if is_own {
                addresses = request.service().calendar_addresses(&request.user).await?;
            }
            let of_address = |(index, address)| match (index, href(format!("mailto:{address}"))) {
                // Apple's clients otherwise send invitations from the first address in alphabetical order.
                (0, first) => first.with_attribute("preferred", "1"),
                (_, other) => other,
            };
            list(addresses.iter().enumerate().map(of_address))
        }
        (DAV, "group-membership") if !is_own => list([]),
        _ if holder.is_none() => None,
        (CALDAV, "calendar-home-set") => link(path(Tree::Calendars)),
        (CALDAV, "schedule-inbox-URL") => link(path(Tree::Calendars).join(INBOX)),
        (CALDAV, "schedule-outbox-URL") => link(path(Tree::Calendars).join(OUTBOX)),
        (CARDDAV, "addressbook-home-set") => link(path(Tree::Contacts)),
        _ if !is_own => None,
        (CARDDAV, "directory-gateway") => {
            let book =
                request.service().collection(user, CollectionKey { owner: user, id: COMPANY_BOOK }).await;
            optional(book.map_err(Refusal::from))?
                .and_then(|book| link(path(Tree::Contacts).join(&book.name)))
        }
        (DAV, "group-membership") | (SERVER, "calendar-proxy-read-for" | "calendar-proxy-write-for") => {
            let accounts = request.service().proxy_for(user).await?;
            list(accounts.iter().filter_map(|(account, level)| {
                let (group, _) = PROXY_GROUPS.into_iter().find(|(_, of_group)| of_group == level)?;
                let principal = Path::of(Tree::Principals, &account.address);
                match name.local.strip_suffix("-for") {
                    Some(wanted) => (wanted == group).then(|| href(principal)),
                    None => Some(href(principal.join(group))),
                }
            }))
        }
        _ => None,
    })
}

/// Returns `group-member-set` of one of the user's own proxy groups.
pub(super) async fn proxies(request: &Request, level: Level) -> Result<Option<Element>> {
    let mut members = Vec::new();
    for share in request.service().proxies(request.user.id).await? {
        if Level::of(share.rights) == Some(level) {
            let entry = request.service().principal(request.user.id, share.grantee).await?;
            members.extend(entry.map(|entry| href(Path::of(Tree::Principals, &entry.address))));
        }
    }
    Ok(list(members))
}
