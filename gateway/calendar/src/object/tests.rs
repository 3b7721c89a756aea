//! Tests of checks, occurrences, spans and views.

use proptest::prelude::*;

use super::*;
use crate::content::Component;
use crate::steps::TooComplex;
use crate::test_samples::{calendar, event, object, range, starts, time};
use crate::time::{DAY, Range};
use crate::zone::Zone;

const DAILY: &str = "DTSTART;TZID=Own:20270326T090000|DTEND;TZID=Own:20270326T100000|RRULE:FREQ=DAILY";

#[test]
fn each_refusal_names_its_precondition() {
    let part = |lines: &str| format!("BEGIN:VEVENT|UID:a|DTSTART:20270104T090000Z|{lines}|END:VEVENT");
    for (lines, precondition) in [
        ("BEGIN:VEVENT|UID:a|END:VEVENT".to_owned(), "valid-calendar-data"),
        ("BEGIN:VTODO|END:VTODO".to_owned(), "valid-calendar-data"),
        ("BEGIN:VFREEBUSY|UID:a|END:VFREEBUSY".to_owned(), "supported-calendar-component"),
        (part("RRULE:FREQ=OFTEN"), "valid-calendar-data"),
        (part("END:VEVENT|BEGIN:VEVENT|UID:b"), "valid-calendar-object-resource"),
        (part("END:VEVENT|BEGIN:VEVENT|UID:a"), "valid-calendar-object-resource"),
        (part("") + "|BEGIN:VTODO|UID:a|END:VTODO", "valid-calendar-object-resource"),
        (part("") + "|METHOD:REQUEST", "valid-calendar-object-resource"),
        (part(&"RRULE:FREQ=DAILY|".repeat(9)), "valid-calendar-data"),
        (
            part(&String::from_iter((0..65).map(|n| format!("X-A;TZID={n}:|")))),
            "valid-calendar-object-resource",
        ),
        (part("RRULE:FREQ=SECONDLY"), "max-instances"),
        (part(&"ATTENDEE:mailto:a@x|".repeat(10_000)), "max-attendees-per-instance"),
        (part(&"X".repeat(MAX_OBJECT_OCTETS)), "max-resource-size"),
    ] {
        assert_eq!(Object::accept(calendar(&lines).as_bytes()).unwrap_err().precondition(), precondition);
    }
    assert_eq!(Object::accept(b"BEGIN:VCARD\nEND:VCARD").unwrap_err(), Invalid::Format);
    assert!(Object::accept(calendar(&part("RRULE:FREQ=HOURLY")).as_bytes()).is_ok());
}

#[test]
fn series_repeats_in_local_time_for_ever() {
    assert_eq!(starts(&event(DAILY), "20270327/20270329"), "0327T0800 0328T0700");
    assert_eq!(starts(&event(DAILY), "90000701/90000702"), "0701T0700");
    assert_eq!(event(DAILY).span().unwrap().end, i64::MAX);
    let skipped = event("DTSTART;TZID=Europe/Berlin:20270328T013000|RRULE:FREQ=HOURLY;COUNT=4");
    assert_eq!(starts(&skipped, "20270101/"), "0328T0030 0328T0130 0328T0230");
}

#[test]
fn until_includes_its_time_in_any_form() {
    for until in ["20270328T070000Z", "20270328T090000", "20270328"] {
        let object = event(&format!("{DAILY};UNTIL={until}"));
        assert_eq!(starts(&object, "20270327/"), "0327T0800 0328T0700", "{until}");
    }
    assert_eq!(starts(&event(&format!("{DAILY};UNTIL=20270328T065959Z")), "20270327/"), "0327T0800");
}

#[test]
fn all_day_series_ends_on_day_of_its_writer() {
    let first_seconds = ["05T110000", "05T183000", "05T230000", "06T000000", "06T080000"];
    let last_seconds = ["06T105959", "06T225959", "06T235959", "07T075959", "06T235900"];
    for until in first_seconds.into_iter().chain(last_seconds) {
        let object = event(&format!("DTSTART;VALUE=DATE:20270104|RRULE:FREQ=DAILY;UNTIL=202701{until}Z"));
        assert_eq!(starts(&object, "20270105/"), "0105T0000 0106T0000", "{until}");
    }
}

#[test]
fn dates_and_floating_times_follow_the_calendar() {
    let mut context = Context::new(Zone::named("Europe/Berlin").unwrap());
    let days = event("DTSTART;VALUE=DATE:20270327|RRULE:FREQ=DAILY|EXDATE:20270326T230000Z");
    let found = days.occurrences(range("20270101/20270328T120000"), &mut context).unwrap();
    assert_eq!(
        found.iter().map(|it| it.range).collect::<Vec<_>>(),
        [range("20270327T230000/20270328T220000")]
    );
    assert_eq!(days.instance(&found[0]).value("DTSTART"), Some("20270328"));
    assert!(
        event("DTSTART:20270104T090000").overlaps(range("20270104T080000/20270104T080001"), &mut context)
    );
}

#[test]
fn dates_are_added_excluded_and_replaced() {
    let object = event(&format!(
        "{DAILY};COUNT=5|EXDATE:20270326T080000Z,x|EXDATE;VALUE=DATE:20270328|\
         RDATE;VALUE=PERIOD:20270401T120000Z/P2D|RDATE;TZID=Own:20270330T090000||\
         RECURRENCE-ID;TZID=Asia/Tokyo:20270329T160000|DTSTART:20270501T100000Z"
    ));
    assert_eq!(starts(&object, "20270101/"), "0327T0800 0330T0700 0401T1200 0501T1000");
    assert_eq!(starts(&object, "20270403/20270404"), "0401T1200");
    assert_eq!(object.span(), Some(range("20270326T080000/20270501T100001").widened(DAY)));
    let alone = event("RECURRENCE-ID:20270329T070000Z|DTSTART:20270501T100000Z");
    assert_eq!((alone.check(), starts(&alone, "20270101/").as_str()), (Ok(()), "0501T1000"));
}

#[test]
fn this_and_future_moves_later_occurrences() {
    let object = event(&format!(
        "{DAILY};COUNT=5||RECURRENCE-ID;RANGE=THISANDFUTURE:20270327T080000Z|\
         DTSTART;TZID=Own:20270427T110000|DURATION:PT2H|SUMMARY:later||\
         RECURRENCE-ID:20270329T070000Z|DTSTART:20270329T050000Z"
    ));
    assert_eq!(starts(&object, "20270101/"), "0326T0800 0329T0500 0427T0900 0428T0900 0430T0900");
    assert_eq!(starts(&object, "20270430T103000/"), "0430T0900");
    let exception = object.exception(&time("20270330T070000Z"), &mut Context::default()).unwrap().unwrap();
    let expected = "BEGIN:VEVENT|UID:a|RECURRENCE-ID;TZID=Own:20270330T090000|\
                    DTSTART;TZID=Own:20270430T110000|DURATION:PT2H|SUMMARY:later|END:VEVENT|";
    assert_eq!(exception.to_string().replace("\r\n", "|"), expected);
}

#[test]
fn exception_is_made_only_for_an_occurrence() {
    let exception = |object: &Object, id| object.exception(&time(id), &mut Context::default()).unwrap();
    let series = event(&format!("{DAILY}|EXDATE:20270329T070000Z|X-KEPT:1"));
    let expected = "BEGIN:VEVENT|UID:a|DTSTART;TZID=Own:20270328T090000|DTEND;TZID=Own:20270328T100000|\
                    X-KEPT:1|RECURRENCE-ID;TZID=Own:20270328T090000|END:VEVENT|";
    assert_eq!(exception(&series, "20270328T070000Z").unwrap().to_string().replace("\r\n", "|"), expected);
    for id in ["20270328T080000Z", "20270329T070000Z", "20270325T080000Z"] {
        assert_eq!(exception(&series, id), None, "{id}");
    }
    let only = exception(&event("DTSTART:20270104"), "20270104").unwrap();
    assert_eq!(only.value("RECURRENCE-ID"), Some("20270104"));
    let task = exception(&object("VTODO", "DUE;VALUE=DATE:20270104|RRULE:FREQ=WEEKLY"), "20270111").unwrap();
    assert_eq!((task.value("DUE"), task.value("DTSTART")), (Some("20270111"), None));
}

#[test]
fn costly_objects_do_not_spoil_ordinary_ones() {
    let mut context = Context::default();
    let dense = event("DTSTART:20270104T090000Z|RRULE:FREQ=SECONDLY");
    assert_eq!(dense.occurrences(Range::ALL, &mut context).unwrap_err(), TooComplex);
    assert_eq!(dense.occurrences(range("90000101/90000101T000100"), &mut context).unwrap().len(), 60);
    let never = event("DTSTART:20270104T090000Z|RRULE:FREQ=SECONDLY;INTERVAL=2;BYSECOND=1");
    for _ in 0..30 {
        assert!(never.overlaps(range("20270105/"), &mut context));
    }
    assert_eq!(context.steps_used(), MAX_REQUEST_STEPS);
    assert!(!event(DAILY).overlaps(range("20300101/20300101T080000"), &mut context));
}

#[test]
fn private_view_has_only_times() {
    let object = event(&format!(
        "{DAILY}|CLASS:X-OURS|SUMMARY:secret|ATTENDEE;CN=Ann:MAILTO:secret@x|STATUS;X-A=secret:CONFIRMED|a secret|\
         BEGIN:VALARM|DESCRIPTION:secret|END:VALARM||RECURRENCE-ID:20270327T080000Z|LOCATION:secret"
    ));
    assert!(object.is_private() && !event(&format!("{DAILY}|CLASS:public")).is_private());
    assert_eq!(object.searchable_text(), "Ann\nsecret\nsecret@x");
    let view = object.private_view().unwrap();
    assert!(!view.to_string().contains("secret"));
    assert_eq!(starts(&view, "20270101/20270401"), starts(&object, "20270101/20270401"));
}

proptest! {
    #[test]
    fn any_range_finds_what_the_whole_list_has(
        name in "VEVENT|VTODO",
        lines in "DTSTART(;TZID=Own|;TZID=Pacific/Auckland|;VALUE=DATE)?:2027032[5-8]T0[0-3]0000\
            (\\|DURATION:P(T1H|1D|T50H))?\\|RRULE:FREQ=DAILY(;BYHOUR=1,2,3)?;(COUNT=12|UNTIL=20270405T010000Z)\
            (\\|\\|RECURRENCE-ID;RANGE=THISANDFUTURE:20270329T0[01]0000Z\
            \\|DTSTART(;TZID=Own|;VALUE=DATE)?:20270(320|404)T020000(\\|DURATION:P1D)?)?",
        hours in proptest::collection::vec((0..600_i64, 1..30_i64), 20),
    ) {
        let object = object(&name, &lines);
        let mut context = Context::new(Zone::named("America/New_York").unwrap());
        let all = object.occurrences(Range::ALL, &mut context).unwrap();
        for (hour, length) in hours {
            let start = time("20270319").local + hour * 3600;
            let range = Range { start, end: start + length * 3600 };
            let expected: Vec<Range> = all.iter().filter(|it| it.overlaps(range)).map(|it| it.range).collect();
            let found = object.occurrences(range, &mut context).unwrap();
            prop_assert_eq!(&found.iter().map(|it| it.range).collect::<Vec<_>>(), &expected);
            prop_assert!(expected.is_empty() || object.span().unwrap().overlaps(range));
        }
        // An exception that is made for an occurrence changes nothing.
        let id = all[all.len() / 2].recurrence_id.clone().unwrap();
        let mut edited: Component = object.calendar().clone();
        edited.components.extend(object.exception(&id, &mut context).unwrap());
        let edited = Object::new(edited).unwrap();
        let after = edited.occurrences(Range::ALL, &mut context).unwrap();
        prop_assert!(after.iter().map(|it| it.range).eq(all.iter().map(|it| it.range)));
    }
}
