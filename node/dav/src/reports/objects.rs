//! The reports on the objects of a collection (RFC 4791 §7.8 to §7.10, RFC 6352 §8.6 and §8.7).

use std::collections::BTreeMap;

use sterna_gateway_calendar::content::Property;
use sterna_gateway_calendar::zone::Zone;
use sterna_gateway_calendar::{busy, new_calendar};
use sterna_node_groupware::{CollectionKind, Query, Scope, Select};
use sterna_storage_types::{Timestamp, boxed};

use crate::codec::element::{CALDAV, CARDDAV, DAV, Element, element};
use crate::codec::filters::{calendar_filter, card_filter, limit, range};
use crate::codec::refusal::{Refusal, Result};
use crate::codec::wanted::Wanted;
use crate::properties::response::{Responses, Step, absent};
use crate::reply::Reply;
use crate::request::Request;
use crate::resource::{Kind, Resource};

/// Returns whether a report on `resource` covers the object with this name.
fn covers(resource: &Resource, name: &str) -> bool {
    resource.path.segments.get(2).is_none_or(|only| only == name)
}

#[boxed]
pub(super) async fn query(
    request: &Request,
    resource: &Resource,
    root: &Element,
    reply: &mut Reply,
) -> Result<()> {
    let select = match root.is(CALDAV, "calendar-query") {
        true => Select::Calendar(Box::new(calendar_filter(root)?)),
        false => Select::Cards(card_filter(root)?),
    };
    let zone = match root.child(CALDAV, "timezone").map(|zone| zone.text.trim()) {
        Some(text) => {
            let _memory =
                request.reserve(sterna_gateway_calendar::content::memory_octets(text.as_bytes())).await?;
            let invalid =
                || Refusal::violates(element(CALDAV, "valid-calendar-data"), "the time zone is invalid");
            Some(Zone::parse(text).ok_or_else(invalid)?)
        }
        None => None,
    };
    let mut left = limit(root, CARDDAV)?.unwrap_or(usize::MAX);
    let mut step = |object: &Resource| match left {
        _ if !covers(resource, object.path.name()) => Step::Skip,
        0 => Step::Truncate,
        _ => {
            left -= 1;
            Step::Add
        }
    };
    let mut responses = Responses::begin(request, reply, Wanted::of(root)?);
    let query = Query { zone, ..responses.query(select) };
    responses.add_objects(resource, query, &mut step).await
}

/// Returns each object once, however often it is named.
#[boxed]
pub(super) async fn multiget(
    request: &Request,
    resource: &Resource,
    root: &Element,
    reply: &mut Reply,
) -> Result<()> {
    // The service and this function each keep two copies of a name.
    let _memory =
        request.reserve(3 * request.body.len() + root.children.len() * 4 * size_of::<String>()).await?;
    let mut responses = Responses::begin(request, reply, Wanted::of(root)?);
    let collection = resource.path.prefix(2);
    let mut targets = BTreeMap::new();
    for child in &root.children {
        let target = child.text.trim();
        match collection.resolve(target) {
            _ if !child.is(DAV, "href") => {}
            Some(path) if path == collection.join(path.name()) && covers(resource, path.name()) => {
                targets.entry(path.name().to_owned()).or_insert(target);
            }
            _ => responses.reply.element(&absent(target)).await?,
        }
    }
    let query = responses.query(Select::Names(targets.keys().cloned().collect()));
    let mut step = |object: &Resource| {
        targets.remove(object.path.name()).map_or(Step::Skip, |target| Step::AddAs(target.to_owned()))
    };
    responses.add_objects(resource, query, &mut step).await?;
    for target in targets.into_values() {
        responses.reply.element(&absent(target)).await?;
    }
    Ok(())
}

/// On a home, covers all calendars that are not transparent. Colleagues may ask for that.
#[boxed]
pub(super) async fn free_busy(
    request: &Request,
    resource: &Resource,
    root: &Element,
    reply: &mut Reply,
) -> Result<()> {
    let range = range(
        root.child(CALDAV, "time-range").ok_or_else(|| Refusal::invalid("the time range is missing"))?,
    )?;
    let scope = match &resource.kind {
        Kind::Collection(collection) => Scope::Collection(collection.key),
        Kind::Home(holder, _) => Scope::Account(holder.id, CollectionKind::Calendar),
        _ => return Err(Refusal::not_found()),
    };
    let periods = request.service().busy_periods(request.user.id, scope, range).await?;
    let _memory = request.reserve(periods.len() * 4 * size_of::<Property>()).await?;
    let now = Timestamp::now();
    let mut times = busy::to_component(range, periods, now.as_secs());
    times.push(Property::new("UID", format!("{:x}-{:x}", request.user.id.0, now.as_millis())));
    let mut calendar = new_calendar();
    calendar.components.push(times);
    reply.set("content-type", "text/calendar; charset=utf-8");
    reply.write(calendar.to_string().as_bytes()).await
}
