//! Edits one component: what it is about, its times, and the stamps that scheduling compares.

use super::clocks::{Clocks, parse_utc};
use super::convert::{self, address};
use super::error::Error;
use super::patch::{self, Json, text};
use super::read::sequence_of;
use super::schema::{self, TIMES, group_of};
use super::{merge, times};
use crate::content::{Component, Property};
use crate::time::Time;

/// A change of these leaves `SEQUENCE` alone. JMAP would raise it for participants too, but then each attendee
/// would be asked again whenever another is added (RFC 5546 §2.1.4).
const MINOR: [&str; 9] = [
    "keywords",
    "color",
    "freeBusyStatus",
    "alerts",
    "privacy",
    "participants",
    "updated",
    "created",
    "sequence",
];

/// The account in which an event is stored, and the time of the edit.
#[derive(Clone, Copy, Debug)]
pub struct Author<'a> {
    /// The calendar addresses of the account: `mailto:` URIs in lower case, the main one first.
    pub addresses: &'a [String],
    /// In seconds since 1970.
    pub now: i64,
}

impl Author<'_> {
    /// Returns whether this is an address of the account.
    pub fn has_address(&self, uri: &str) -> bool {
        self.addresses.contains(&address(uri))
    }

    /// Returns whether the account is the source of the event, and has not got it by an invitation.
    pub fn is_origin(&self, event: &Json) -> bool {
        text(event, "organizerCalendarAddress").is_none_or(|organizer| self.has_address(organizer))
    }
}

/// What the edits of all components of one object share.
pub(super) struct Editor<'a> {
    pub(super) clocks: &'a Clocks,
    pub(super) now: i64,
    pub(super) is_origin: bool,
    /// Whether the object is new.
    pub(super) is_new: bool,
}

impl Editor<'_> {
    /// Changes the lines of a component that is shown as `old`, so that it is shown as `new`, except for its
    /// recurrence and stamps.
    pub(super) fn edit(&self, component: &mut Component, old: &Json, new: &Json) -> Result<(), Error> {
        schema::check_count(new)?;
        let changed: Vec<&str> = patch::changed(old, new).collect();
        if changed.iter().any(|name| TIMES.contains(name)) {
            times::write(component, new, self.clocks)?;
        }
        let mut names = Vec::new();
        for name in changed.into_iter().filter(|name| !schema::is_own(name)) {
            new.get(name).map_or(Ok(()), |value| schema::check(name, value))?;
            names.extend_from_slice(group_of(name).unwrap_or(&[name]));
        }
        if names.is_empty() {
            return Ok(());
        }
        let lines = |event: &Json| {
            let named = event.iter().filter(|(name, _)| names.contains(&name.as_str()));
            convert::to_lines(named.map(|(name, value)| (name.clone(), value.clone())).collect())
        };
        let before = lines(old)?;
        let after = lines(new)?;
        if let Some((_, name)) = after.wrong.iter().find(|(line, _)| !before.wrong.contains_key(line)) {
            return Err(Error::invalid(name));
        }
        if names.contains(&"alerts") {
            convert::name_alarms(component);
        }
        merge::carry(component, &before.component, &after.component);
        Ok(())
    }

    /// Sets `DTSTAMP` and `SEQUENCE` of an edited component. `is_rescheduled` says that its recurrence has changed.
    pub(super) fn stamp(
        &self,
        component: &mut Component,
        old: &Json,
        new: &Json,
        is_rescheduled: bool,
    ) -> Result<(), Error> {
        let given =
            new.get("sequence").map_or(Some(0), |it| it.as_u64().and_then(|it| i32::try_from(it).ok()));
        let given = given.ok_or_else(|| Error::invalid("sequence"))?.unsigned_abs();
        let is_major = |name: &str| !MINOR.contains(&name) && !name.starts_with("recurrence");
        let rises =
            self.is_origin && !self.is_new && (is_rescheduled || patch::changed(old, new).any(is_major));
        let current = sequence_of(component);
        let sequence = given.max(current.saturating_add(rises.into()));
        if sequence != current || self.is_new {
            component.set(Property::new("SEQUENCE", sequence.to_string()));
        }
        // An attendee's copy keeps the organizer's stamp, by which later messages are ordered.
        let stamp = match text(new, "updated").filter(|_| old.get("updated") != new.get("updated")) {
            _ if self.is_origin => Some(self.now),
            Some(given) => Some(parse_utc(given).ok_or_else(|| Error::invalid("updated"))?),
            None => component.property("DTSTAMP").is_none().then_some(self.now),
        };
        if let Some(stamp) = stamp {
            component.set(Time::utc(stamp).to_property("DTSTAMP"));
            component.set(Time::utc(stamp).to_property("LAST-MODIFIED"));
        }
        Ok(())
    }
}
