//! Makes a component for one occurrence.

use super::context::Context;
use super::occurrences::Occurrence;
use super::read::Object;
use crate::content::{Component, Property};
use crate::steps::TooComplex;
use crate::time::{DAY, Duration, Time};

impl Object {
    /// Returns the exception for the occurrence `id`: a copy of the one that exists, or a new one that changes
    /// nothing. Returns `None` if there is no such occurrence.
    pub fn exception(&self, id: &Time, context: &mut Context) -> Result<Option<Component>, TooComplex> {
        if let Some(item) = self.items.get(&Some(self.key(id))) {
            return Ok(Some(self.component(item).clone()));
        }
        let Some(mut occurrence) = self.occurrence(id, context)? else { return Ok(None) };
        // Without it, the result would be a second series of an object that does not repeat.
        occurrence.recurrence_id.get_or_insert_with(|| self.in_series_form(id));
        Ok(Some(self.instance(&occurrence)))
    }

    /// If `occurrence` is the first of an exception with `RANGE=THISANDFUTURE`, returns that exception as it would be
    /// if it began with its second one.
    pub(crate) fn rest_of_range(
        &self,
        occurrence: &Occurrence<'_>,
        context: &mut Context,
    ) -> Result<Option<Component>, TooComplex> {
        let item = occurrence.item;
        if item.id.is_none() || item.id != occurrence.recurrence_id {
            return Ok(None);
        }
        Ok(self.first_repetition(item, context)?.map(|next| {
            let mut rest = self.instance(&next);
            rest.all_mut("RECURRENCE-ID").for_each(|id| id.set_parameter("RANGE", "THISANDFUTURE"));
            rest
        }))
    }

    /// Returns a component that describes this occurrence alone: with its times, and without rules.
    pub fn instance(&self, occurrence: &Occurrence<'_>) -> Component {
        let mut instance = occurrence.component.clone();
        for name in ["RRULE", "RDATE", "EXDATE", "EXRULE"] {
            instance.remove(name);
        }
        let name = self.kind().end_property();
        // Some programs write both, which RFC 5545 §3.6.1 forbids. The end counts.
        if instance.property(name).and_then(Time::of).is_some() {
            instance.remove("DURATION");
        }
        let (Some(id), Some(start)) = (&occurrence.recurrence_id, &occurrence.start) else { return instance };
        instance.set(id.to_property("RECURRENCE-ID"));
        if occurrence.item.has_start() {
            instance.set(start.to_property("DTSTART"));
        }
        let length = occurrence.length;
        if let Some(old) = instance.property(name).and_then(Time::of) {
            let end = match self.zones().zone(start) {
                Some(_) => {
                    // A flight ends in another zone than it starts in.
                    let like = if self.zones().zone(&old).is_some() { &old } else { start };
                    self.zones().convert(&Time::utc(occurrence.range.end), like)
                }
                None => start.at(start.local + length.local + length.exact),
            };
            instance.set(end.to_property(name));
        } else if length != occurrence.item.length {
            let duration = Duration { days: length.local / DAY, seconds: length.local % DAY + length.exact };
            instance.set(Property::new("DURATION", duration.to_string()));
        }
        instance
    }
}
