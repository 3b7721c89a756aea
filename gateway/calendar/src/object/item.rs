//! The times of one component: of the series, or of an exception.

use super::invalid::Invalid;
use crate::content::Component;
use crate::time::{DAY, Duration, Range, Time};
use crate::zone::{Zone, Zones};

/// What a calendar object is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    /// `VEVENT`.
    Event,
    /// `VTODO`.
    Task,
    /// `VJOURNAL`.
    Journal,
}

impl Kind {
    /// Returns the name of the component.
    pub fn name(self) -> &'static str {
        match self {
            Self::Event => "VEVENT",
            Self::Task => "VTODO",
            Self::Journal => "VJOURNAL",
        }
    }

    /// Returns the kind with this name of a component, in any case.
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Event, Self::Task, Self::Journal]
            .into_iter()
            .find(|kind| kind.name().eq_ignore_ascii_case(name))
    }

    /// Returns the name of the property that has the end.
    pub fn end_property(self) -> &'static str {
        if self == Self::Task { "DUE" } else { "DTEND" }
    }
}

/// How long an occurrence is: first seconds on the wall's clock, then exact ones (RFC 5545 §3.8.5.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Length {
    pub(super) local: i64,
    pub(super) exact: i64,
}

impl Length {
    pub(super) fn between(start: &Time, end: &Time, zones: &Zones) -> Self {
        match zones.zone(start) {
            Some(zone) => {
                Self { local: 0, exact: (zones.to_utc(end, &zone) - zone.to_utc(start.local)).max(0) }
            }
            None => Self { local: (end.local - start.local).max(0), exact: 0 },
        }
    }

    pub(super) fn of(duration: Duration) -> Self {
        Self { local: duration.days.max(0) * DAY, exact: duration.seconds.max(0) }
    }
}

/// Which row of the tables in RFC 4791 §9.9 applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Row {
    /// An event, a journal entry, or a task with only a start.
    Plain,
    TaskWithDuration,
    TaskWithStartAndDue,
    TaskWithDue,
    /// Without a start, it matches the ranges that overlap this one.
    Undated(Option<Range>),
}

#[derive(Clone, Debug)]
pub(crate) struct Item {
    /// The place among the calendar's components.
    pub(crate) index: usize,
    /// `DTSTART`. Programs let a task without one repeat from its `DUE`.
    pub(crate) start: Option<Time>,
    /// `RECURRENCE-ID`, in the form of the series' start.
    pub(crate) id: Option<Time>,
    /// The keys of the series' occurrences that this component describes, if it is the series or has
    /// `RANGE=THISANDFUTURE`.
    pub(super) keys: Option<Range>,
    pub(super) length: Length,
    pub(super) row: Row,
}

impl Item {
    pub(super) fn read(
        component: &Component,
        index: usize,
        kind: Kind,
        zones: &Zones,
    ) -> Result<Self, Invalid> {
        let given = |name| component.property(name).filter(|property| !property.value.trim().is_empty());
        let time =
            |name| given(name).map(|property| Time::of(property).ok_or(Invalid::Value(name))).transpose();
        let id = time("RECURRENCE-ID")?;
        let end = time(kind.end_property())?.filter(|_| kind != Kind::Journal);
        let duration = given("DURATION").filter(|_| end.is_none() && kind != Kind::Journal);
        let duration = duration.map(|it| Duration::parse(&it.value).ok_or(Invalid::Value("DURATION")));
        let duration = duration.transpose()?;
        let (start, row) = match (kind, time("DTSTART")?, &end) {
            (Kind::Task, None, Some(due)) => (Some(due.clone()), Row::TaskWithDue),
            (Kind::Task, start @ Some(_), Some(_)) => (start, Row::TaskWithStartAndDue),
            (Kind::Task, start @ Some(_), None) if duration.is_some() => (start, Row::TaskWithDuration),
            (_, None, _) if id.is_some() => (id.clone(), Row::Plain),
            (Kind::Task, None, _) => (None, Row::Undated(Some(undated_task(component, zones)))),
            (_, None, _) => (None, Row::Undated(None)),
            (_, start, _) => (start, Row::Plain),
        };
        let mut length = match (&start, &end) {
            (Some(start), Some(end)) => Length::between(start, end, zones),
            _ => duration.map(Length::of).unwrap_or_default(),
        };
        // Also if the end equals the start, which is a common mistake.
        if kind != Kind::Task && start.as_ref().is_some_and(Time::is_date) && length == Length::default() {
            length.local = DAY;
        }
        let has_range = given("RECURRENCE-ID").is_none_or(|id| id.has_parameter("RANGE", "THISANDFUTURE"));
        Ok(Self { index, start, id, keys: has_range.then_some(Range::ALL), length, row })
    }

    /// Returns whether the start is the value of `DTSTART`, and not that of `DUE`.
    pub(crate) fn has_start(&self) -> bool {
        !matches!(self.row, Row::TaskWithDue | Row::Undated(_))
    }

    /// Returns whether the component has an end, or implies one.
    pub(crate) fn has_end(&self, kind: Kind) -> bool {
        !matches!((self.row, kind), (Row::Undated(_), _) | (Row::Plain, Kind::Task | Kind::Journal))
    }
}

impl Row {
    /// Returns the range that a `time-range` must overlap to match an occurrence from `start` to `end`.
    pub(super) fn reach(self, Range { start, end }: Range) -> Option<Range> {
        Some(match self {
            Self::Plain => Range { start, end: end.max(start + 1) },
            Self::TaskWithDuration => Range { start: start.min(end - 1), end: end + 1 },
            Self::TaskWithStartAndDue => Range { start: start.min(end - 1), end: end.max(start + 1) },
            Self::TaskWithDue => Range { start: end - 1, end },
            Self::Undated(reach) => reach?,
        })
    }
}

fn undated_task(task: &Component, zones: &Zones) -> Range {
    let time = |name| Some(zones.to_utc(&Time::of(task.property(name)?)?, &Zone::UTC));
    match (time("CREATED"), time("COMPLETED")) {
        (created, Some(completed)) => {
            let created = created.unwrap_or(completed);
            Range { start: created.min(completed), end: created.max(completed) }.widened(1)
        }
        (Some(created), None) => Range { start: created, ..Range::ALL },
        (None, None) => Range::ALL,
    }
}
