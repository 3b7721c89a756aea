//! The id and the object of a CalendarEvent. The id of an occurrence is that of its event, `_`, and its
//! `RECURRENCE-ID`.

use std::collections::HashMap;

use serde_json::{Value, json};
use sterna_gateway_calendar::itip::address_of;
use sterna_gateway_calendar::json::{Author, Json, View, zone_named};
use sterna_gateway_calendar::time::Time;
use sterna_gateway_calendar::zone::Zone;
use sterna_gateway_calendar::{Context, Kind, Object, Occurrence, content};
use sterna_node_groupware::{Item, ObjectId};

use crate::collections::undelete::{Ending, Undelete};
use crate::collections::{ids, items};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::request_budget::Held;
use crate::request::Request;

pub(super) const CALENDAR_IDS: &str = "calendarIds";
/// A member of a participant that only the server sets (RFC 8984 §4.4.6).
pub(super) const SCHEDULE_STATUS: &str = "scheduleStatus";

/// Names an event, or one of its occurrences.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EventId {
    pub(super) object: ObjectId,
    pub(super) occurrence: Option<Time>,
}

impl EventId {
    /// Reads an id or a creation id.
    pub(super) fn parse(request: &Request<'_>, text: &str) -> Option<Self> {
        let Some((object, time)) = request.resolve(text)?.split_once('_') else {
            return Some(Self { object: ids::parse_object(request, text)?, occurrence: None });
        };
        let time = Time::parse(time).filter(|parsed| parsed.to_string() == time)?;
        Some(Self { object: ids::parse_object(request, object)?, occurrence: Some(time) })
    }

    pub(super) fn of(id: ObjectId, object: &Object, occurrence: &Occurrence<'_>) -> Self {
        // The id has no room for a zone.
        let plain =
            |time: &Time| object.zones().zone(time).map_or(time.clone(), |_| Time::utc(object.key(time)));
        Self { object: id, occurrence: occurrence.recurrence_id.as_ref().map(plain) }
    }

    pub(super) fn text(&self) -> String {
        let object = ids::object(self.object);
        self.occurrence.as_ref().map_or_else(|| object.clone(), |time| format!("{object}_{time}"))
    }
}

/// What an id names in a stored object.
pub(super) struct Event<'o> {
    pub(super) view: &'o View<'o>,
    pub(super) occurrence: Option<Occurrence<'o>>,
}

impl<'o> Event<'o> {
    /// Returns `None` if the object has no such occurrence.
    pub(super) fn find(
        object: &'o Object,
        view: &'o View<'o>,
        id: &EventId,
        context: &mut Context,
    ) -> MethodResult<Option<Self>> {
        let Some(time) = &id.occurrence else { return Ok(Some(Self { view, occurrence: None })) };
        let found = object.occurrence(time, context).map_err(|_| too_complex())?;
        Ok(found.filter(|it| it.recurrence_id.is_some()).map(|found| Self { view, occurrence: Some(found) }))
    }

    /// Returns it as JSCalendar.
    pub(super) fn json(&self, with_overrides: bool) -> Json {
        match &self.occurrence {
            Some(occurrence) => self.view.occurrence(occurrence),
            None if with_overrides => self.view.event(),
            None => self.view.without_overrides(),
        }
    }

    /// Adds to the participants in the result of [`Self::json`] what has become of the last message to each.
    pub(super) fn add_statuses(&self, object: &Object, event: &mut Json) {
        if !event.contains_key("participants") {
            return;
        }
        let component =
            self.occurrence.as_ref().map(|it| it.component).or_else(|| object.components().next());
        let mut statuses = HashMap::new();
        for attendee in component.into_iter().flat_map(|it| it.all("ATTENDEE")) {
            if let Some(status) = attendee.parameter("SCHEDULE-STATUS").filter(|it| it.len() <= 8) {
                statuses.insert(format!("mailto:{}", address_of(attendee)), status);
            }
        }
        for participant in participants_mut(event) {
            let address = participant.get("calendarAddress").and_then(Value::as_str);
            if let Some(status) = address.and_then(|address| statuses.get(address)) {
                participant.insert(SCHEDULE_STATUS.to_owned(), json!([status]));
            }
        }
    }
}

pub(super) fn participants_mut(event: &mut Json) -> impl Iterator<Item = &mut Json> {
    let participants = event.get_mut("participants").and_then(Value::as_object_mut);
    participants.into_iter().flat_map(|all| all.values_mut()).filter_map(Value::as_object_mut)
}

/// Adds the properties that JMAP has besides those of JSCalendar.
pub(super) fn with_metadata(mut event: Json, id: &EventId, item: &Item, author: Author<'_>) -> Json {
    if item.is_masked {
        event.remove("title");
    }
    let values = [
        ("id", id.text().into()),
        (CALENDAR_IDS, json!({ids::collection(item.collection): true})),
        ("isOrigin", author.is_origin(&event).into()),
        ("isDraft", Value::Bool(false)),
        ("useDefaultAlerts", Value::Bool(false)),
    ];
    let base = id.occurrence.as_ref().map(|_| ("baseEventId", ids::object(id.object).into()));
    event.extend(values.into_iter().chain(base).map(|(name, value)| (name.to_owned(), value)));
    event
}

/// Reads a stored object, for which its query has reserved the memory. Returns `None` for a task or a journal entry.
pub(super) fn parse_item(item: &Item) -> Option<Object> {
    parse_event(item.content.as_deref()?)
}

fn parse_event(octets: &[u8]) -> Option<Object> {
    Object::parse(octets).ok().filter(|object| object.kind() == Kind::Event)
}

/// Charges the memory for the JSON of an object. If that can never fit, the view has only its title and times.
pub(super) async fn view_of<'o>(object: &'o Object, held: &mut Held) -> MethodResult<View<'o>> {
    let view = View::of(object);
    if !items::hold_if_possible(held, view.memory_octets()).await? {
        view.make_brief();
        held.add(view.memory_octets()).await?;
    }
    Ok(view)
}

/// Returns an event as it was before it was destroyed or updated, if [`Undelete::content`] finds it.
pub(super) async fn former(
    request: &Request<'_>,
    undelete: &Undelete,
    uid: &str,
    ending: Ending,
    held: &mut Held,
) -> MethodResult<Option<Object>> {
    let Some(octets) = undelete.content(request, uid, ending, held).await? else { return Ok(None) };
    // An update copies components out of it.
    let copies = if ending == Ending::Updated { 2 } else { 1 };
    held.add(copies * content::memory_octets(&octets)).await?;
    Ok(parse_event(&octets))
}

/// Reads the argument `timeZone`.
pub(super) fn zone_argument(name: Option<&str>) -> MethodResult<Zone> {
    name.map_or(Some(Zone::UTC), zone_named).ok_or_else(|| MethodError::invalid("timeZone is no IANA zone"))
}

fn too_complex() -> MethodError {
    MethodError::described(
        ErrorType::CannotCalculateOccurrences,
        "the occurrences are too many, or too costly",
    )
}
