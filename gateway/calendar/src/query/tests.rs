//! Tests of filters and of what is returned.

use super::*;
use crate::object::{Context, Kind, Object};
use crate::steps::TooComplex;
use crate::test_samples::{event, object, range};

fn named(name: &str) -> ComponentFilter {
    ComponentFilter { name: name.into(), ..Default::default() }
}

fn around(name: &str, filter: ComponentFilter) -> ComponentFilter {
    ComponentFilter { components: vec![filter], ..named(name) }
}

fn during(name: &str, times: &str) -> ComponentFilter {
    ComponentFilter { range: Some(range(times)), ..named(name) }
}

fn property(name: &str) -> PropertyFilter {
    PropertyFilter { name: name.into(), ..Default::default() }
}

fn matches(object: &Object, filter: ComponentFilter) -> bool {
    let filter = around("VCALENDAR", filter);
    assert!(filter.is_valid());
    let is_match = filter.matches(object, &mut Context::default());
    if is_match && let Some(range) = filter.index_range() {
        assert!(object.span().unwrap().overlaps(range));
    }
    is_match
}

fn has(object: &Object, filter: PropertyFilter) -> bool {
    matches(object, ComponentFilter { properties: vec![filter], ..named("vevent") })
}

#[test]
fn time_ranges_follow_the_tables() {
    // The days 3 to 6 of one month, each as a range. A `+` marks those that match.
    for (name, lines, expected) in [
        ("VEVENT", "DTSTART:4|DTEND:6", "-++-"),
        ("VEVENT", "DTSTART:4|DURATION:P1D", "-+--"),
        ("VEVENT", "DTSTART:4|DURATION:PT0S", "-+--"),
        ("VEVENT", "DTSTART:4", "-+--"),
        ("VTODO", "DTSTART:4|DURATION:P1D", "-++-"),
        ("VTODO", "DTSTART:4|DUE:5", "-+--"),
        ("VTODO", "DTSTART:4|DUE:4", "++--"),
        ("VTODO", "DTSTART:4", "-+--"),
        ("VTODO", "DUE:5", "-+--"),
        ("VTODO", "DUE:4|RRULE:FREQ=DAILY;INTERVAL=2", "+-+-"),
        ("VTODO", "CREATED:4|COMPLETED:5", "+++-"),
        ("VTODO", "COMPLETED:5", "-++-"),
        ("VTODO", "CREATED:5", "--++"),
        ("VTODO", "SUMMARY:x", "++++"),
        ("VJOURNAL", "DTSTART;VALUE=DATE:4", "-+--"),
        ("VJOURNAL", "SUMMARY:x", "----"),
    ] {
        let full = (4..7)
            .fold(lines.to_owned(), |it, n| it.replace(&format!(":{n}"), &format!(":2027010{n}T000000Z")));
        let object = object(name, &full);
        let on = |day: u8| matches(&object, during(name, &format!("2027010{day}/2027010{}", day + 1)));
        assert_eq!(
            (3..7).map(|day| if on(day) { '+' } else { '-' }).collect::<String>(),
            expected,
            "{lines}"
        );
    }
}

#[test]
fn alarms_match_at_each_trigger() {
    for (trigger, hit, miss) in [
        ("TRIGGER:-PT15M", "20270328T064500/20270328T064501", "20270328T064501/20270329"),
        ("TRIGGER:-P1D", "20270327T080000/20270327T080001", "20270327/20270327T080000"),
        ("TRIGGER;RELATED=END:PT5M", "20270404T080500/20270405", "20270404/20270404T080500"),
        (
            "TRIGGER:PT0S|REPEAT:2|DURATION:PT1H",
            "20270328T083000/20270329",
            "20270328T080001/20270328T090000",
        ),
        ("TRIGGER:PT0S|REPEAT:2|DURATION:PT1H", "/20270321T080001", "20270328T090001/20270329"),
        ("TRIGGER;VALUE=DATE-TIME:20200101T000000Z", "20200101/20200102", "20200102/"),
    ] {
        let lines = "DTSTART;TZID=Own:20270321T090000|DURATION:PT1H|RRULE:FREQ=WEEKLY";
        let object = event(&format!("{lines}|BEGIN:VALARM|{trigger}|END:VALARM"));
        assert!(matches(&object, around("VEVENT", during("VALARM", hit))), "{trigger}");
        assert!(!matches(&object, around("VEVENT", during("VALARM", miss))), "{trigger}");
    }
}

#[test]
fn conditions_apply_to_one_component_and_property() {
    let object = event(
        "DTSTART:20270104T090000Z|DURATION:PT1H|RRULE:FREQ=DAILY|SUMMARY:Tea\\, Öl|CREATED:20260101T000000Z|\
         ATTENDEE;PARTSTAT=ACCEPTED:mailto:a@x|ATTENDEE:mailto:b@x||RECURRENCE-ID:20270105T090000Z|SUMMARY:Cake",
    );
    let text = |text| Some(TextMatch::new(text, Collation::AsciiCasemap, false));
    let summary = |text| PropertyFilter { text, ..property("summary") };
    assert!(has(&object, summary(text("TEA, Ö"))) && !has(&object, summary(text("öl"))));
    assert!(has(&object, summary(Some(TextMatch::new("öl", Collation::Mapped(str::to_uppercase), false)))));
    assert!(!has(&object, summary(Some(TextMatch::new("tea", Collation::Octet, false)))));
    assert!(!has(&object, summary(Some(TextMatch::new("a", Collation::Octet, true)))));
    let cake = |times| ComponentFilter { properties: vec![summary(text("cake"))], ..during("VEVENT", times) };
    assert!(matches(&object, cake("20270105/20270106")) && !matches(&object, cake("20270106/")));
    let accepted = |address, is_not_defined| PropertyFilter {
        text: text(address),
        parameters: vec![ParameterFilter { name: "PARTSTAT".into(), is_not_defined, text: text("accepted") }],
        ..property("ATTENDEE")
    };
    assert!(has(&object, accepted("a@x", false)) && !has(&object, accepted("b@x", false)));
    assert!(has(&object, accepted("b@x", true)) && !has(&object, accepted("a@x", true)));
    let at = |name, times| has(&object, PropertyFilter { range: Some(range(times)), ..property(name) });
    assert!(at("DTEND", "20270201T100000/20270202") && !at("DTSTART", "20270201T090001/20270202"));
    assert!(at("CREATED", "20260101/") && !at("CREATED", "/20260101") && !at("DUE", "20260101/"));
    assert!(!has(&object, PropertyFilter { is_not_defined: true, ..property("SUMMARY") }));
    assert!(matches(&object, ComponentFilter { is_not_defined: true, ..named("VTODO") }));
}

#[test]
fn misplaced_filters_are_invalid() {
    assert!(!named("VEVENT").is_valid() && !during("VCALENDAR", "20270101/").is_valid());
    assert!(!around("VCALENDAR", around("VTODO", named("VEVENT"))).is_valid());
    let properties = vec![PropertyFilter { range: Some(range("20270101/")), ..property("SUMMARY") }];
    assert!(!around("VCALENDAR", ComponentFilter { properties, ..named("VEVENT") }).is_valid());
    assert_eq!(around("VCALENDAR", named("vtodo")).kind(), Some(Kind::Task));
}

fn retrieve(object: &Object, recurrence: Recurrence, selection: Selection) -> Result<String, TooComplex> {
    let calendar = Retrieval { selection, recurrence }.apply(object, &mut Context::default())?;
    Ok(calendar.to_string().replace("\r\n", "|"))
}

#[test]
fn expansion_has_neither_rules_nor_zones() {
    let object = event(
        "DTSTART;TZID=Own:20270326T090000|DURATION:P1D|RRULE:FREQ=DAILY||\
         RECURRENCE-ID;TZID=Own:20270328T090000|DTSTART;VALUE=DATE:20270328",
    );
    let expected = "BEGIN:VCALENDAR|VERSION:2.0|\
        BEGIN:VEVENT|UID:a|DTSTART:20270327T080000Z|DURATION:PT23H|RECURRENCE-ID:20270327T080000Z|END:VEVENT|\
        BEGIN:VEVENT|UID:a|RECURRENCE-ID:20270328T070000Z|DTSTART;VALUE=DATE:20270328|END:VEVENT|END:VCALENDAR|";
    let days = Recurrence::Expand(range("20270328/20270329"));
    assert_eq!(retrieve(&object, days, Selection::default()).unwrap(), expected);
    let large = event(&format!("DTSTART:20270326|RRULE:FREQ=DAILY|X-A:{}", "a".repeat(100_000)));
    let year = Recurrence::Expand(range("20270101/20280101"));
    assert_eq!(retrieve(&large, year, Selection::default()), Err(TooComplex));
}

#[test]
fn expansion_has_only_one_end() {
    let object = event("DTSTART:20270326T090000Z|DTEND:20270326T100000Z|DURATION:PT0S");
    let text =
        retrieve(&object, Recurrence::Expand(range("20270326/20270327")), Selection::default()).unwrap();
    assert!(text.contains("DTEND:20270326T100000Z") && !text.contains("DURATION"), "{text}");
}

#[test]
fn limit_keeps_exceptions_that_affect_the_range() {
    let object = event(
        "DTSTART:20270101T090000Z|RRULE:FREQ=DAILY;COUNT=20|SUMMARY:series||\
         RECURRENCE-ID:20270102T090000Z|DTSTART:20270202T090000Z|SUMMARY:one||\
         RECURRENCE-ID;RANGE=THISANDFUTURE:20270110T090000Z|DTSTART:20270310T090000Z|SUMMARY:rest",
    );
    for (times, expected) in [
        ("20270102/20270103", "series one"),
        ("20270202/20270203", "series one"),
        ("20270103/20270110", "series"),
        ("20270115/20270116", "series rest"),
        ("20270315/20270316", "series rest"),
    ] {
        let text = retrieve(&object, Recurrence::Limit(range(times)), Selection::default()).unwrap();
        assert_eq!(
            Vec::from_iter(text.split('|').filter_map(|it| it.strip_prefix("SUMMARY:"))).join(" "),
            expected
        );
    }
}

#[test]
fn selection_returns_only_what_it_names() {
    let properties = Some([("UID".into(), false), ("ATTENDEE".into(), true)].into());
    let components = Some([("VEVENT".into(), Selection { properties, components: Some([].into()) })].into());
    let object = event("DTSTART:20270101|ATTENDEE;CN=A:mailto:a@x|BEGIN:VALARM|END:VALARM");
    let text = retrieve(&object, Recurrence::Keep, Selection { properties: None, components }).unwrap();
    assert_eq!(
        text,
        "BEGIN:VCALENDAR|VERSION:2.0|BEGIN:VEVENT|UID:a|ATTENDEE;CN=A:|END:VEVENT|END:VCALENDAR|"
    );
}
