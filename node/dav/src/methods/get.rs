//! GET and HEAD: an object, or a whole collection as one file.

use std::borrow::Cow;

use axum::http::StatusCode;
use sterna_gateway_calendar::content;
use sterna_gateway_calendar::file::Joiner;
use sterna_gateway_contacts::{Retrieval, Version, file};
use sterna_node_groupware::{Collection, CollectionKind, Conditions, Item, Query, Scope, Select};
use sterna_storage_types::boxed;

use crate::codec::fields;
use crate::codec::refusal::{Refusal, Result};
use crate::reply::{DAV_WAIT, Reply};
use crate::request::Request;
use crate::resource::{Kind, Resource, content_type};

/// Sets the fields `ETag` and `Schedule-Tag`.
pub(super) fn set_tags(reply: &mut Reply, item: &Item, has_etag: bool) {
    if has_etag {
        reply.set("etag", &format!("\"{}\"", item.etag));
    }
    if let Some(tag) = &item.schedule_tag {
        reply.set("schedule-tag", &format!("\"{tag}\""));
    }
}

#[boxed]
pub(crate) async fn get(
    request: &Request,
    resource: &Resource,
    conditions: &Conditions,
    reply: &mut Reply,
) -> Result<()> {
    let Some(collection) = resource.collection() else {
        reply.set("content-type", "text/plain; charset=utf-8");
        return reply.write(b"Open this address with a program for calendars or contacts.\n").await;
    };
    let version = if fields::accepts_vcard_4(&request.headers) { Version::V4 } else { Version::V3 };
    let is_book = collection.kind == CollectionKind::AddressBook;
    let retrieval = is_book.then(|| Retrieval { version, properties: Vec::new() });
    reply.set("content-type", content_type(collection));
    reply.set("cache-control", "private, no-cache");
    reply.set("vary", "Accept");
    let Kind::Object(_, item) = &resource.kind else {
        let name = resource.path.name().replace(|character: char| !character.is_ascii_alphanumeric(), "-");
        reply.set(
            "content-disposition",
            &format!("attachment; filename={name}.{}", if is_book { "vcf" } else { "ics" }),
        );
        return whole(request, collection, retrieval, reply).await;
    };
    let query = Query::with_content(Select::Names(vec![item.name.clone()]));
    let mut items =
        request.service().select(request.user.id, Scope::Collection(collection.key), query).await?;
    let item = items.next().await?.ok_or_else(Refusal::not_found)?;
    set_tags(reply, &item, true);
    if conditions.if_match.as_ref().is_some_and(|tags| !tags.matches(item.etag)) {
        return Err(Refusal::changed());
    } else if conditions.if_none_match.as_ref().is_some_and(|tags| tags.matches(item.etag)) {
        reply.status = StatusCode::NOT_MODIFIED;
        return Ok(());
    }
    let stored = item.content.unwrap_or_default();
    let _memory = request.reserve(if is_book { 3 * stored.len() } else { 0 }).await?;
    let octets = retrieval.map_or(Cow::Borrowed(&stored[..]), |retrieval| retrieval.octets(&stored));
    reply.set("content-disposition", "attachment");
    reply.set("content-length", &octets.len().to_string());
    reply.write(&octets).await
}

/// Sends all objects. `cards` is present for an address book.
#[boxed]
async fn whole(
    request: &Request,
    collection: &Collection,
    cards: Option<Retrieval>,
    reply: &mut Reply,
) -> Result<()> {
    let query = Query::with_content(Select::All);
    let mut items =
        request.service().select(request.user.id, Scope::Collection(collection.key), query).await?;
    let mut joiner = Joiner::default();
    let mut zones = request.reserve(0).await?;
    if cards.is_none() {
        reply.write(joiner.begin(Some(collection.title())).as_bytes()).await?;
    }
    while let Some(item) = items.next().await? {
        let stored = item.content.unwrap_or_default();
        let _memory = request.reserve(6 * stored.len()).await?;
        let mut part = Vec::new();
        match &cards {
            Some(retrieval) => file::append(&mut part, &retrieval.octets(&stored)),
            None => {
                part = content::parse(&stored)
                    .map(|calendar| joiner.add(calendar))
                    .unwrap_or_default()
                    .into_bytes()
            }
        }
        if part.starts_with(b"BEGIN:VTIMEZONE") {
            // The joiner keeps three copies of each new zone's name.
            zones.grow_to(zones.octets() + 3 * part.len(), DAV_WAIT).await?;
        }
        reply.write(&part).await?;
    }
    if cards.is_none() { reply.write(joiner.end().as_bytes()).await } else { Ok(()) }
}
