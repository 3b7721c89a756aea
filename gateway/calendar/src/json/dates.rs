//! Edits the lines that say when a series repeats: `RRULE`, `RDATE` and `EXDATE`.

use std::collections::BTreeSet;

use serde_json::Value;

use super::clocks::Clocks;
use super::error::Error;
use super::patch::Json;
use super::rule;
use super::times::start_of;
use crate::content::{Component, Property};
use crate::time::Time;
use crate::{Context, Invalid, MAX_YEARLY_OCCURRENCES, Object, new_calendar};

pub(super) fn is_excluded(patch: &Value) -> bool {
    patch["excluded"] == true
}

/// Returns the override with this key, or `Null`.
pub(super) fn override_of<'j>(event: &'j Json, key: &str) -> &'j Value {
    event.get("recurrenceOverrides").map_or(&Value::Null, |overrides| &overrides[key])
}

/// An edit of a series that already has its new start.
pub(super) struct Recurrence<'a> {
    pub(super) old: &'a Json,
    pub(super) new: &'a Json,
    pub(super) clocks: &'a Clocks,
    /// The stored start before the edit; `None` for a new event.
    pub(super) old_start: Option<&'a Time>,
    /// The `VTIMEZONE` components of the object.
    pub(super) definitions: Vec<Component>,
}

impl Recurrence<'_> {
    /// Returns whether a line has changed.
    pub(super) fn write(self, series: &mut Component) -> Result<bool, Error> {
        let start = start_of(series).ok_or_else(|| Error::invalid("start"))?;
        let lines = |series: &Component| {
            ["RRULE", "RDATE", "EXDATE"].map(|name| series.all(name).cloned().collect::<Vec<_>>())
        };
        let before = lines(series);
        let has_new_form = self.old_start.is_none_or(|old| old.form != start.form);
        let rule = self.new.get("recurrenceRule");
        let has_new_rule = self.old.get("recurrenceRule") != rule;
        match rule {
            Some(rule) if has_new_rule || has_new_form && !rule["until"].is_null() => {
                let text =
                    rule::write(rule, &start, self.clocks).ok_or_else(|| Error::invalid("recurrenceRule"))?;
                series.set(Property::new("RRULE", text));
            }
            None if has_new_rule => drop(series.remove("RRULE")),
            _ => {}
        }
        if has_new_form {
            series.remove("RDATE");
            series.remove("EXDATE");
        }
        self.remove_dates(series, &start);
        let has_moved = has_new_rule || self.old_start != Some(&start);
        self.add_dates(series, &start, has_moved)?;
        Ok(lines(series) != before)
    }

    fn remove_dates(&self, series: &mut Component, start: &Time) {
        series.properties.retain_mut(|line| {
            if !line.is("RDATE") && !line.is("EXDATE") {
                return true;
            }
            let read = Time::reader(line);
            let stays = |value: &&str| {
                let Some(id) = value.split('/').next().and_then(&read) else { return true };
                let key = self.clocks.key(&id, start);
                let new = override_of(self.new, &key);
                let is_alike =
                    new.is_object() && is_excluded(new) == line.is("EXDATE") && !value.contains('/');
                is_alike || new == override_of(self.old, &key)
            };
            line.value = line.value.split(',').filter(stays).collect::<Vec<_>>().join(",");
            !line.value.is_empty()
        });
    }

    /// Adds an `EXDATE` for each new exclusion, and an `RDATE` for each new override that the rule does not produce.
    fn add_dates(&self, series: &mut Component, start: &Time, has_moved: bool) -> Result<(), Error> {
        let listed = |name: &str| -> BTreeSet<String> {
            let starts = series.all(name).flat_map(|line| {
                let read = Time::reader(line);
                line.value.split(',').filter_map(move |value| read(value.split('/').next()?))
            });
            starts.map(|id| self.clocks.key(&id, start)).collect()
        };
        let excluded = listed("EXDATE");
        let added = listed("RDATE");
        let mut bare =
            Component::new("VEVENT").with(Property::new("UID", "rule")).with(start.to_property("DTSTART"));
        bare.properties.extend(series.all("RRULE").cloned());
        let mut calendar = new_calendar();
        calendar.components = [self.definitions.clone(), vec![bare]].concat();
        let rule = Object::new(calendar).map_err(|_| Error::invalid("recurrenceRule"))?;
        let mut context = Context::default();
        for (key, patch) in super::patch::members(self.new, "recurrenceOverrides") {
            let id = self.clocks.id(key, start).ok_or_else(|| Error::invalid("recurrenceOverrides"))?;
            if is_excluded(patch) {
                series.properties.extend((!excluded.contains(key)).then(|| id.to_property("EXDATE")));
            } else if !added.contains(key) && (has_moved || patch != override_of(self.old, key)) {
                let found = rule.occurrence(&id, &mut context);
                let found = found.map_err(|_| Invalid::TooManyOccurrences(MAX_YEARLY_OCCURRENCES))?;
                series.properties.extend(found.is_none().then(|| id.to_property("RDATE")));
            }
        }
        Ok(())
    }
}
