//! Writes the properties of resources into a multistatus.

use std::sync::Arc;

use axum::http::StatusCode;
use sterna_gateway_calendar::query::{MAX_EXPANDED_OCTETS, Recurrence};
use sterna_gateway_calendar::{Context, Object, content};
use sterna_gateway_net::budget::Reservation;
use sterna_node_groupware::{Collection, CollectionKind, Item, Query, Scope, Select};
use sterna_storage_types::boxed;

use super::live::{all_names, ordinary_names};
use super::stored::Place;
use super::{collection, common, principal};
use crate::codec::element::{CALDAV, CARDDAV, DAV, Element, Name, dav, href};
use crate::codec::fields;
use crate::codec::refusal::{Refusal, Result, status_element};
use crate::codec::wanted::{Others, Wanted};
use crate::reply::{DAV_WAIT, Reply};
use crate::request::Request;
use crate::resource::{Kind, Resource};

/// Returns a property of a resource, unless it is the content of an object.
#[boxed]
pub(crate) async fn value(request: &Request, resource: &Resource, name: &Name) -> Result<Option<Element>> {
    let is_own = resource.owner() == Some(&request.user.address);
    let special = match (&resource.kind, name.parts()) {
        (
            Kind::Home(..) | Kind::Collection(_),
            (DAV, local @ ("quota-used-bytes" | "quota-available-bytes")),
        ) if is_own => collection::quota(request, local == "quota-available-bytes").await?,
        (Kind::Proxies(_, _, level), (DAV, "group-member-set")) if is_own => {
            principal::proxies(request, *level).await?
        }
        (Kind::Principal(entry), _) => principal::value(request, entry, name).await?,
        (Kind::Collection(found), _) => collection::value(request, resource, found, name).await?,
        _ => None,
    };
    let value = special
        .or_else(|| common::value(request, resource, name))
        .or_else(|| Place::of(resource)?.value(name));
    Ok(value.map(|value| Element { name: name.clone(), ..value }))
}

/// Returns `propstat`. `outcome` begins with its status.
pub(crate) fn propstat(properties: Vec<Element>, outcome: impl IntoIterator<Item = Element>) -> Element {
    dav("propstat").with([dav("prop").with(properties)]).with(outcome)
}

/// Returns `response` with the properties that a resource has, and those that it lacks.
pub(crate) fn response(target: impl ToString, found: Vec<Element>, missing: Vec<Element>) -> Element {
    let mut response = dav("response").with([href(target)]);
    if !found.is_empty() || missing.is_empty() {
        response.children.push(propstat(found, [status_element(StatusCode::OK)]));
    }
    if !missing.is_empty() {
        response.children.push(propstat(missing, [status_element(StatusCode::NOT_FOUND)]));
    }
    response
}

/// Returns `response` for a resource that does not exist.
pub(crate) fn absent(target: impl ToString) -> Element {
    dav("response").with([href(target), status_element(StatusCode::NOT_FOUND)])
}

/// A multistatus that is being written.
pub(crate) struct Responses<'a> {
    request: &'a Request,
    pub(crate) reply: &'a mut Reply,
    wanted: Wanted,
    is_minimal: bool,
    /// Limits the steps of all expansions together.
    context: Context,
    /// Covers the content of one object in the wanted form.
    memory: Reservation,
}

#[boxed]
impl<'a> Responses<'a> {
    pub(crate) fn begin(request: &'a Request, reply: &'a mut Reply, wanted: Wanted) -> Self {
        reply.begin_multistatus();
        let is_minimal = fields::is_minimal(&request.headers);
        let memory = request.context.services.budget.empty_reservation();
        Self { request, reply, wanted, is_minimal, context: Context::default(), memory }
    }

    pub(crate) fn needs_content(&self) -> bool {
        self.wanted.needs_content()
    }

    /// Returns a query that reads as much of its objects as the responses need.
    pub(crate) fn query(&self, select: Select) -> Query {
        Query { select, with_content: self.needs_content(), zone: None }
    }

    /// Adds the response for a resource.
    pub(crate) async fn add(&mut self, resource: &Resource) -> Result<()> {
        self.add_as(resource.path.to_string(), resource).await
    }

    /// Adds a response for each object of a query for which `target` returns an href.
    pub(crate) async fn add_objects(
        &mut self,
        parent: &Resource,
        query: Query,
        target: &mut (dyn FnMut(&Resource) -> Step + Send),
    ) -> Result<()> {
        let Some(collection) = parent.collection() else { return Ok(()) };
        let mut items = self
            .request
            .service()
            .select(self.request.user.id, Scope::Collection(collection.key), query)
            .await?;
        while let Some(item) = items.next().await? {
            self.context.floating = items.zone(&item);
            let object = parent.object(collection, item);
            match target(&object) {
                Step::Add => self.add(&object).await?,
                Step::AddAs(target) => self.add_as(target, &object).await?,
                Step::Skip => {}
                Step::Truncate => return self.truncate(parent).await,
            }
        }
        Ok(())
    }

    /// States that there are more results (RFC 6578 §3.6, RFC 6352 §8.6.2).
    pub(crate) async fn truncate(&mut self, resource: &Resource) -> Result<()> {
        self.reply
            .element(&dav("response").with([href(&resource.path)]).with(too_many().into_elements()))
            .await
    }

    #[boxed]
    async fn add_as(&mut self, target: String, resource: &Resource) -> Result<()> {
        let mut found = Vec::new();
        let mut missing = Vec::new();
        let mut content = match &resource.kind {
            Kind::Object(collection, item) => self.content(collection, item).await?,
            _ => None,
        };
        for name in &self.wanted.names {
            match content.take_if(|content| content.name == *name) {
                Some(content) => found.push(content),
                None => match value(self.request, resource, name).await? {
                    Some(value) => found.push(value),
                    None if self.is_minimal => {}
                    None => missing.push(Element::named(name.clone())),
                },
            }
        }
        let mut others: Vec<_> = match self.wanted.others {
            Others::None => Vec::new(),
            Others::Values => ordinary_names().collect(),
            Others::Names => all_names().collect(),
        };
        others.extend(
            Place::of(resource).filter(|_| !others.is_empty()).map(Place::dead_names).unwrap_or_default(),
        );
        others.retain(|name| !self.wanted.names.contains(name));
        for name in others {
            let value = value(self.request, resource, &name).await?;
            found.extend(if self.wanted.others == Others::Names {
                value.map(|_| Element::named(name))
            } else {
                value
            });
        }
        self.reply.element(&response(target, found, missing)).await?;
        // The next object may need all the memory that a request can have.
        self.memory.shrink_to(0);
        Ok(())
    }

    /// Returns `calendar-data` or `address-data`, if it is wanted.
    #[boxed]
    async fn content(&mut self, collection: &Arc<Collection>, item: &Item) -> Result<Option<Element>> {
        let Some(octets) = &item.content else { return Ok(None) };
        let copy_octets = 3 * octets.len();
        let (name, text) = match (collection.kind, &self.wanted.card, &self.wanted.calendar) {
            (CollectionKind::AddressBook, Some(retrieval), _) => {
                self.memory.grow_to(copy_octets, DAV_WAIT).await?;
                (Name::new(CARDDAV, "address-data"), retrieval.text(octets).into_owned())
            }
            (CollectionKind::Calendar | CollectionKind::Inbox, _, Some(retrieval)) => {
                let is_unchanged = retrieval.is_whole() && str::from_utf8(octets).is_ok();
                let tree_octets = match retrieval.recurrence {
                    _ if is_unchanged => 0,
                    Recurrence::Expand(_) => 2 * MAX_EXPANDED_OCTETS,
                    _ => content::memory_octets(octets),
                };
                // An object that is too costly to expand is returned whole, which leaves the work to the client.
                let fits = copy_octets + tree_octets <= self.memory.max_octets();
                self.memory.grow_to(copy_octets + if fits { tree_octets } else { 0 }, DAV_WAIT).await?;
                let object = (fits && !is_unchanged).then(|| Object::parse(octets).ok()).flatten();
                let parts = object.and_then(|object| retrieval.apply(&object, &mut self.context).ok());
                let text = parts
                    .map_or_else(|| String::from_utf8_lossy(octets).into_owned(), |parts| parts.to_string());
                (Name::new(CALDAV, "calendar-data"), text)
            }
            _ => return Ok(None),
        };
        Ok(Some(Element::named(name).with_text(text)))
    }
}

/// What to do with an object of a query.
pub(crate) enum Step {
    Add,
    /// Adds it under the href that the client has used.
    AddAs(String),
    Skip,
    /// Ends the list, and states that it is incomplete.
    Truncate,
}

pub(crate) fn too_many() -> Refusal {
    let refusal =
        Refusal::violates(dav("number-of-matches-within-limits"), "there are more results than the limit");
    refusal.with_status(StatusCode::INSUFFICIENT_STORAGE)
}
