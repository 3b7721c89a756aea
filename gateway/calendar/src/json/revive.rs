//! Gives the exceptions that an update brings back their former lines, which JSON has only in part.

use std::collections::{BTreeMap, BTreeSet};

use super::dates::{is_excluded, override_of};
use super::error::Error;
use super::patch::Json;
use super::read::View;
use super::times::time_of;
use crate::Object;
use crate::content::Component;
use crate::time::Time;
use crate::zone::add_definitions;

impl View<'_> {
    /// Returns `edited`, the result of [`Self::update`] with `new`, in which each override that has had no component
    /// gets that of `former`. If the series has moved, the keys mean other occurrences, and nothing is taken.
    pub fn revive(&self, edited: Object, new: &Json, former: &Object) -> Result<Object, Error> {
        let former = View::of(former);
        let anchor = self.anchor();
        if edited.series().is_none() || former.anchor() != anchor || View::of(&edited).anchor() != anchor {
            return Ok(edited);
        }
        let Some(anchor) = &anchor else { return Ok(edited) };
        let present: BTreeSet<String> =
            self.object.components().filter_map(|it| self.key_of(it, anchor)).collect();
        let is_back = |key: &String| {
            let patch = override_of(new, key);
            patch.is_object() && !is_excluded(patch) && !present.contains(key)
        };
        let exceptions = former.object.components();
        let revived: BTreeMap<String, &Component> =
            exceptions.filter_map(|it| Some((former.key_of(it, anchor).filter(is_back)?, it))).collect();
        if revived.is_empty() {
            return Ok(edited);
        }
        let mut calendar = edited.into_calendar();
        calendar
            .components
            .retain(|it| self.key_of(it, anchor).is_none_or(|key| !revived.contains_key(&key)));
        calendar.components.extend(revived.into_values().cloned());
        add_definitions(&mut calendar);
        Ok(Object::new(calendar)?)
    }

    /// Returns the key of an exception's override.
    fn key_of(&self, component: &Component, anchor: &Time) -> Option<String> {
        Some(self.clocks.key(&time_of(component, "RECURRENCE-ID")?, anchor))
    }
}
