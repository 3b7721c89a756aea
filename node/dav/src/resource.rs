//! What a path names for a user. What the user may not see does not exist.

use std::sync::Arc;

use axum::http::StatusCode;
use sterna_node_groupware::{Collection, CollectionKind, Item, Level};
use sterna_storage_directory::{EntryKind, ListingEntry};
use sterna_storage_mail::mailstore::Grantee;
use sterna_storage_types::{AccountId, Address, boxed};

use crate::codec::element::{CALDAV, CARDDAV};
use crate::codec::path::{Path, Tree};
use crate::codec::refusal::{Refusal, Result, optional};
use crate::request::Request;

pub(crate) const INBOX: &str = "inbox";
pub(crate) const OUTBOX: &str = "outbox";
/// The groups below each account's principal, with the level of their members (Apple's calendar-proxy).
pub(crate) const PROXY_GROUPS: [(&str, Level); 2] =
    [("calendar-proxy-read", Level::Read), ("calendar-proxy-write", Level::Delegate)];

/// A resource.
#[derive(Debug, Clone)]
pub(crate) struct Resource {
    pub(crate) path: Path,
    pub(crate) kind: Kind,
}

/// The kinds of resources.
#[derive(Debug, Clone)]
pub(crate) enum Kind {
    /// `/dav/`, or a tree below it.
    Root,
    Principal(Arc<ListingEntry>),
    /// The proxies of an account, with the name of their group and their level.
    Proxies(Holder, &'static str, Level),
    /// The user's own homes come with its scheduling inbox, which stores their dead properties.
    Home(Holder, Option<Arc<Collection>>),
    Outbox(Holder),
    /// A calendar, an address book or a scheduling inbox.
    Collection(Arc<Collection>),
    Object(Arc<Collection>, Box<Item>),
}

/// The account that a path names.
#[derive(Debug, Clone)]
pub(crate) struct Holder {
    pub(crate) id: AccountId,
    pub(crate) address: Address,
}

impl Holder {
    /// Returns `None` for a group.
    pub(crate) fn of(entry: &ListingEntry) -> Option<Self> {
        match grantee_of(entry) {
            Grantee::Account(id) => Some(Self { id, address: entry.address.clone() }),
            _ => None,
        }
    }
}

pub(crate) fn grantee_of(entry: &ListingEntry) -> Grantee {
    match entry.kind {
        EntryKind::Person(id) | EntryKind::Shared(id) | EntryKind::Room(id) => Grantee::Account(id),
        EntryKind::Group(id) => Grantee::Group(id),
    }
}

/// Returns the namespace of the protocol that a path belongs to.
pub(crate) fn namespace_of(path: &Path) -> &'static str {
    if path.tree == Some(Tree::Contacts) { CARDDAV } else { CALDAV }
}

/// Returns the kind of the collections in a home.
pub(crate) fn kind_of(path: &Path) -> CollectionKind {
    if path.tree == Some(Tree::Contacts) { CollectionKind::AddressBook } else { CollectionKind::Calendar }
}

/// Returns the content type of a collection's objects.
pub(crate) fn content_type(collection: &Collection) -> &'static str {
    match collection.kind {
        CollectionKind::AddressBook => "text/vcard; charset=utf-8",
        CollectionKind::Calendar | CollectionKind::Inbox => "text/calendar; charset=utf-8",
    }
}

impl Resource {
    pub(crate) fn principal(entry: ListingEntry) -> Self {
        Self { path: Path::of(Tree::Principals, &entry.address), kind: Kind::Principal(Arc::new(entry)) }
    }

    /// Returns the collection that this is, or that contains this object.
    pub(crate) fn collection(&self) -> Option<&Arc<Collection>> {
        match &self.kind {
            Kind::Collection(collection) | Kind::Object(collection, _) => Some(collection),
            _ => None,
        }
    }

    /// Returns an object of [`Self::collection`].
    pub(crate) fn object(&self, collection: &Arc<Collection>, item: Item) -> Self {
        Self {
            path: self.path.prefix(2).join(&item.name),
            kind: Kind::Object(collection.clone(), Box::new(item)),
        }
    }

    /// Returns the address of the account that has the resource.
    pub(crate) fn owner(&self) -> Option<&Address> {
        match &self.kind {
            Kind::Root => None,
            Kind::Principal(entry) => Some(&entry.address),
            Kind::Proxies(holder, ..) | Kind::Home(holder, _) | Kind::Outbox(holder) => Some(&holder.address),
            Kind::Collection(collection) | Kind::Object(collection, _) => Some(&collection.owner.address),
        }
    }

    /// Returns the sync token, as the URI that RFC 6578 §3.2 demands.
    pub(crate) fn sync_token(&self) -> Option<String> {
        let Kind::Collection(collection) = &self.kind else { return None };
        Some(format!("{TOKEN_PREFIX}{}", collection.token))
    }
}

pub(crate) const TOKEN_PREFIX: &str = "data:,";

/// Returns the resource at a path; an object without its content.
#[boxed]
pub(crate) async fn find(request: &Request, path: &Path) -> Result<Resource> {
    let found = |kind| Ok(Resource { path: path.clone(), kind });
    let Some((address, rest)) = path.segments.split_first() else { return found(Kind::Root) };
    let service = request.service();
    let user = request.user.id;
    let entry = match address.parse::<Address>() {
        Ok(address) if address == request.user.address => Some(ListingEntry::from(&*request.user)),
        Ok(address) => service.principal_at(user, &address).await?,
        Err(_) => None,
    };
    let entry = entry.ok_or_else(Refusal::not_found)?;
    let is_principal = path.tree == Some(Tree::Principals);
    if is_principal && rest.is_empty() {
        return found(Kind::Principal(Arc::new(entry)));
    }
    let holder = Holder::of(&entry).ok_or_else(Refusal::not_found)?;
    let kind = match (kind_of(path), rest) {
        (_, [name]) if is_principal => {
            let group =
                PROXY_GROUPS.into_iter().find(|(group, _)| group == name).ok_or_else(Refusal::not_found)?;
            return found(Kind::Proxies(holder, group.0, group.1));
        }
        _ if is_principal || rest.len() > 2 => return Err(Refusal::not_found()),
        (_, []) if holder.id == user => {
            let inbox = service.collections(user, user, CollectionKind::Inbox).await?.pop();
            return found(Kind::Home(holder, inbox.map(Arc::new)));
        }
        (_, []) => return found(Kind::Home(holder, None)),
        (CollectionKind::Calendar, [name]) if name == OUTBOX => return found(Kind::Outbox(holder)),
        (CollectionKind::Calendar, [name, ..]) if name == INBOX => CollectionKind::Inbox,
        (kind, _) => kind,
    };
    let collection = Arc::new(service.collection_named(user, holder.id, kind, &rest[0]).await?);
    let Some(name) = rest.get(1) else { return found(Kind::Collection(collection)) };
    let item = service.item(user, collection.key, name, false).await?;
    found(Kind::Object(collection, Box::new(item)))
}

/// Returns the resource that would contain a new one at this path.
pub(crate) async fn find_parent(request: &Request, path: &Path) -> Result<Resource> {
    let parent = optional(find(request, &path.prefix(path.segments.len().saturating_sub(1))).await)?;
    parent.ok_or_else(|| Refusal::new(StatusCode::CONFLICT, "the parent collection does not exist"))
}

/// Returns the members of a resource that are no objects. The trees show only the user's own; searches find others.
#[boxed]
pub(crate) async fn members(request: &Request, parent: &Resource) -> Result<Vec<Resource>> {
    let service = request.service();
    let user = request.user.id;
    let member = |name: &str, kind| Resource { path: parent.path.join(name), kind };
    Ok(match (&parent.kind, parent.path.tree) {
        (Kind::Root, None) => {
            Tree::ALL.map(|tree| Resource { path: Path::new(tree, &[]), kind: Kind::Root }).into()
        }
        (Kind::Root, Some(tree)) => vec![find(request, &Path::of(tree, &request.user.address)).await?],
        (Kind::Principal(entry), _) => {
            let group = |(name, level)| Some(member(name, Kind::Proxies(Holder::of(entry)?, name, level)));
            PROXY_GROUPS.into_iter().filter_map(group).collect()
        }
        (Kind::Home(holder, _), _) => {
            let kind = kind_of(&parent.path);
            let mut collections = match holder.id == user {
                true => service.home(user, kind).await?,
                false => service.collections(user, holder.id, kind).await?,
            };
            let mut outbox = None;
            if kind == CollectionKind::Calendar {
                let inbox = service.collections(user, holder.id, CollectionKind::Inbox).await?;
                outbox = (!inbox.is_empty()).then(|| member(OUTBOX, Kind::Outbox(holder.clone())));
                collections.extend(inbox);
            }
            let of_collection = |one: Collection| {
                let name = if holder.id == user { one.home_name.clone() } else { one.name.clone() };
                member(&name, Kind::Collection(Arc::new(one)))
            };
            collections.into_iter().map(of_collection).chain(outbox).collect()
        }
        _ => Vec::new(),
    })
}
