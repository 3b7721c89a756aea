//! When the owner of a calendar is busy (RFC 4791 §7.10).

use crate::content::{Component, Property};
use crate::object::{Context, Kind, Object, Walk};
use crate::time::{Range, Time};

/// `FBTYPE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// `BUSY`.
    Busy,
    /// `BUSY-TENTATIVE`: the event is tentative, or the owner has not accepted it yet.
    Tentative,
}

/// A period in which the owner is not free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// How firm it is.
    pub status: Status,
    /// In UTC.
    pub range: Range,
}

/// Returns the merged periods of an event, cut to `range`. `is_owner` recognizes the value of the owner's
/// `ATTENDEE`. If they are too costly to compute, all time from its first start counts as tentative.
pub fn periods(
    object: &Object,
    range: Range,
    is_owner: &dyn Fn(&str) -> bool,
    context: &mut Context,
) -> Vec<Period> {
    let mut periods = Vec::new();
    if object.kind() != Kind::Event {
        return periods;
    }
    let is_complete = context.run(|floating, steps| {
        object.items.values().all(|item| {
            let Some(status) = status(object.component(item), is_owner) else { return true };
            let found = Walk { object, floating, steps }.any_of(item, range, &mut |occurrence| {
                periods.push(Period { status, range: occurrence.range.within(range) });
                false
            });
            found.is_ok()
        })
    });
    if !is_complete {
        let first = object.items.values().filter_map(|item| item.start.as_ref());
        let first = first.map(|start| object.zones().to_utc(start, &context.floating)).min();
        let range = range.within(Range { start: first.unwrap_or(i64::MIN), ..Range::ALL });
        periods = vec![Period { status: Status::Tentative, range }];
    }
    merge(&mut periods);
    periods
}

/// Returns how an event occupies the owner's time, or `None` if it does not.
pub fn status(event: &Component, is_owner: &dyn Fn(&str) -> bool) -> Option<Status> {
    let own = event.all("ATTENDEE").find(|attendee| is_owner(attendee.value.trim()));
    // Organizers often list themselves without an answer.
    let is_organizer = event.value("ORGANIZER").is_none_or(is_owner);
    let default = if is_organizer { "ACCEPTED" } else { "NEEDS-ACTION" };
    let answer = own.map_or("ACCEPTED", |own| own.parameter("PARTSTAT").unwrap_or(default));
    match answer.to_ascii_uppercase().as_str() {
        _ if event.has_value("TRANSP", "TRANSPARENT") || event.has_value("STATUS", "CANCELLED") => None,
        "DECLINED" | "DELEGATED" => None,
        "ACCEPTED" if !event.has_value("STATUS", "TENTATIVE") => Some(Status::Busy),
        _ => Some(Status::Tentative),
    }
}

/// Returns one tentative period that covers all of these.
pub fn covering(periods: &[Period]) -> Option<Period> {
    let start = periods.iter().map(|period| period.range.start).min()?;
    let end = periods.iter().map(|period| period.range.end).max()?;
    Some(Period { status: Status::Tentative, range: Range { start, end } })
}

/// Joins periods of one status that touch, drops empty ones, and sorts all by their start.
pub fn merge(periods: &mut Vec<Period>) {
    periods.retain(|period| period.range.start < period.range.end);
    periods.sort_unstable();
    periods.dedup_by(|next, kept| {
        let touches = next.status == kept.status && next.range.start <= kept.range.end;
        if touches {
            kept.range.end = kept.range.end.max(next.range.end);
        }
        touches
    });
    periods.sort_by_key(|period| period.range);
}

/// Returns a `VFREEBUSY` for `range`, with the periods merged. The caller adds a UID and, in a reply, the
/// organizer and the attendee. `now` is in seconds since 1970.
pub fn to_component(range: Range, mut periods: Vec<Period>, now: i64) -> Component {
    merge(&mut periods);
    let mut component = Component::new("VFREEBUSY");
    for (name, time) in [("DTSTAMP", now), ("DTSTART", range.start), ("DTEND", range.end)] {
        component.push(Time::utc(time).to_property(name));
    }
    for Period { status, range } in periods {
        let value = format!("{}/{}", Time::utc(range.start), Time::utc(range.end));
        let name = if status == Status::Busy { "BUSY" } else { "BUSY-TENTATIVE" };
        component.push(Property::new("FREEBUSY", value).with_parameter("FBTYPE", name));
    }
    component
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_samples::{event, range};

    fn lines(event_lines: &str) -> Vec<String> {
        let days = range("20270104T093000/20270106");
        let object = event(&format!("DTSTART:20270104T090000Z|{event_lines}"));
        let periods = periods(&object, days, &|address| address == "mailto:me@x", &mut Context::default());
        let component = to_component(days, periods, 0);
        component.all("FREEBUSY").map(|it| format!("{} {}", it.parameters[0].values[0], it.value)).collect()
    }

    #[test]
    fn periods_are_cut_and_merged() {
        let expected = ["BUSY 20270104T093000Z/20270104T110000Z", "BUSY 20270105T090000Z/20270105T110000Z"];
        assert_eq!(lines("DURATION:PT1H|RRULE:FREQ=DAILY;BYHOUR=9,10"), expected);
    }

    #[test]
    fn status_and_own_answer_decide() {
        for free in ["TRANSP:TRANSPARENT", "STATUS:CANCELLED", "ATTENDEE;PARTSTAT=DECLINED:mailto:me@x"] {
            assert_eq!(lines(&format!("DURATION:PT1H|{free}")), [""; 0]);
        }
        for (more, status) in [
            ("STATUS:TENTATIVE", "BUSY-TENTATIVE "),
            ("ORGANIZER:mailto:you@x|ATTENDEE:mailto:me@x", "BUSY-TENTATIVE "),
            ("ORGANIZER:mailto:me@x|ATTENDEE:mailto:me@x|ATTENDEE;PARTSTAT=DECLINED:mailto:you@x", "BUSY "),
        ] {
            assert!(lines(&format!("DURATION:PT1H|{more}"))[0].starts_with(status), "{more}");
        }
    }

    #[test]
    fn costly_event_is_never_shown_as_free() {
        let expected = ["BUSY-TENTATIVE 20270104T093000Z/20270106T000000Z"];
        assert_eq!(lines("DURATION:PT1S|RRULE:FREQ=SECONDLY;INTERVAL=2"), expected);
    }
}
