//! Decides whether a room is free for a meeting.

use std::collections::BTreeSet;

use sterna_gateway_calendar::busy::Period;
use sterna_gateway_calendar::time::{DAY, Range, Time};
use sterna_gateway_calendar::zone::Zone;
use sterna_gateway_calendar::{Context, Kind, Object as CalendarObject, Occurrence};
use sterna_gateway_net::budget::compute;
use sterna_storage_directory::Account;
use sterna_storage_groupware::CollectionKind;
use sterna_storage_types::{Error as StorageError, Timestamp, boxed};

use crate::error::{Error, Result};
use crate::model::Scope;
use crate::rights::Action;
use crate::service::Groupware;

/// How far a room checks an endless series, in days. Later bookings are checked against all of it.
///
/// Past the limit: a room does not check later occurrences of an endless series.
/// Test: `room_checks_each_occurrence_and_move`.
const ROOM_HORIZON_DAYS: i64 = 730;

/// A part of a meeting: its series, or the exception with this key.
type Part = Option<i64>;

#[boxed]
impl Groupware {
    /// Returns whether a user may book a room: any colleague, but for a hidden room only those that it is shared with.
    pub(super) async fn may_book(&self, user: Option<&Account>, room: &Account) -> Result<bool> {
        let Some(user) = user.filter(|user| user.domain == room.domain && room.enabled) else {
            return Ok(false);
        };
        if !room.hidden {
            return Ok(true);
        }
        let (_, grants) = self.open(&mut self.store.begin(), user.id, room.id).await?;
        let may_read = !grants.permitted(CollectionKind::Calendar, Action::Read).is_empty();
        Ok(may_read || !grants.as_member().is_empty())
    }

    /// Returns the parts of a meeting that the room must decline. The result holds until the room's calendars change.
    pub(super) async fn conflicts(
        &self,
        room: &Account,
        meeting: &CalendarObject,
        zone: Zone,
    ) -> Result<BTreeSet<Part>> {
        let all = || {
            meeting
                .components()
                .map(|component| part_of(meeting, component.property("RECURRENCE-ID").and_then(Time::of)))
        };
        let now = Timestamp::now().as_secs();
        let Some(wanted) = compute(|| wanted(meeting, now, &mut Context::new(zone))).await else {
            return Ok(all().collect());
        };
        let ranges = || wanted.iter().map(|(_, range)| range);
        let Some((start, end)) = ranges().map(|one| one.start).min().zip(ranges().map(|one| one.end).max())
        else {
            return Ok(BTreeSet::new());
        };
        let scope = Scope::Account(room.id, CollectionKind::Calendar);
        match self.busy_periods_without(room.id, scope, Range { start, end }, Some(meeting.uid())).await {
            Ok(busy) => Ok(colliding(&wanted, &busy)),
            Err(Error::Storage(StorageError::TooLarge(_))) => Ok(all().collect()),
            Err(error) => Err(error),
        }
    }
}

fn part_of(meeting: &CalendarObject, id: Option<Time>) -> Part {
    id.map(|id| meeting.key(&id))
}

/// Returns the times that a meeting needs, or `None` if they are too many to check.
fn wanted(meeting: &CalendarObject, now: i64, context: &mut Context) -> Option<Vec<(Part, Range)>> {
    let span = meeting.span().filter(|_| meeting.kind() == Kind::Event)?;
    let is_endless = span.end == i64::MAX;
    let end = if is_endless { span.start.max(now) + ROOM_HORIZON_DAYS * DAY } else { span.end };
    // A conflict in the past must not keep a running series out of the room.
    let start = if meeting.is_recurring() && now < end { span.start.max(now) } else { span.start };
    let mut occurrences = meeting.occurrences(Range { start, end }, context).ok()?;
    let exceptions =
        meeting.components().filter_map(|component| Time::of(component.property("RECURRENCE-ID")?));
    for id in exceptions.filter(|_| is_endless) {
        occurrences.extend(meeting.occurrence(&id, context).ok()?.filter(|late| late.range.start >= end));
    }
    occurrences.retain(|occurrence| !occurrence.component.has_value("STATUS", "CANCELLED"));
    let with_part = |occurrence: &Occurrence<'_>| {
        (
            part_of(meeting, occurrence.component.property("RECURRENCE-ID").and_then(Time::of)),
            occurrence.range,
        )
    };
    Some(occurrences.iter().map(with_part).collect())
}

/// Returns the parts with a time that overlaps a busy period. These are sorted by their start.
fn colliding(wanted: &[(Part, Range)], busy: &[Period]) -> BTreeSet<Part> {
    let mut latest = i64::MIN;
    let latest_end = |period: &Period| {
        latest = latest.max(period.range.end);
        latest
    };
    let ends: Vec<i64> = busy.iter().map(latest_end).collect();
    let is_taken = |range: Range| {
        let earlier = busy.partition_point(|period| period.range.start < range.end);
        ends[..earlier].last().is_some_and(|end| *end > range.start)
    };
    wanted.iter().filter(|(_, range)| is_taken(*range)).map(|(part, _)| *part).collect()
}
