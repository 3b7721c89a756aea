//! Conversions and edits of events in the shapes that other programs write.

use serde_json::{Value, json};

use super::*;
use crate::time::{Range, Time};
use crate::zone::Zone;
use crate::{Context, Invalid, Object};

const NOW: i64 = 1_798_761_600;

const OUTLOOK: &str = "BEGIN:VTIMEZONE
TZID:Customized Time Zone
BEGIN:STANDARD
DTSTART:16010101T030000
TZOFFSETFROM:+0200
TZOFFSETTO:+0100
RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=10
END:STANDARD
BEGIN:DAYLIGHT
DTSTART:16010101T020000
TZOFFSETFROM:+0100
TZOFFSETTO:+0200
RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=3
END:DAYLIGHT
END:VTIMEZONE
BEGIN:VEVENT
ORGANIZER;CN=\"Berg, Ann\":MAILTO:Ann@example.test
ATTENDEE;ROLE=REQ-PARTICIPANT;PARTSTAT=NEEDS-ACTION;RSVP=TRUE;CN=Bob;X-SEAT=4:MAILTO:Bob@example.test
DESCRIPTION;LANGUAGE=en-US:Figures\\n
X-ALT-DESC;FMTTYPE=text/html:<p>Figures</p>
RRULE:FREQ=WEEKLY;UNTIL=20270628T070000Z;INTERVAL=1;BYDAY=MO;WKST=SU
EXDATE;TZID=Customized Time Zone:20270111T090000,20270118T090000
UID:040000008200E0
SUMMARY;LANGUAGE=en-US:Budget
DTSTART;TZID=Customized Time Zone:20270104T090000
DTEND;TZID=Customized Time Zone:20270104T100000
CLASS:PUBLIC
DTSTAMP:20261201T080000Z
SEQUENCE:2
LOCATION;LANGUAGE=en-US:
X-MICROSOFT-CDO-BUSYSTATUS:TENTATIVE
END:VEVENT";

const GOOGLE: &str = "BEGIN:VEVENT
DTSTART;TZID=America/New_York:20270105T100000
DTEND;TZID=America/New_York:20270105T103000
RRULE:FREQ=WEEKLY;BYDAY=TU
DTSTAMP:20261201T080000Z
ORGANIZER;CN=Ann:mailto:ann@example.test
UID:7kq@google.example
ATTENDEE;CUTYPE=INDIVIDUAL;ROLE=REQ-PARTICIPANT;PARTSTAT=ACCEPTED;CN=Ann;X-NUM-GUESTS=0:mailto:ann@example.test
ATTENDEE;CUTYPE=INDIVIDUAL;PARTSTAT=ACCEPTED;CN=Bob;X-NUM-GUESTS=0:mailto:bob@example.test
X-GOOGLE-CONFERENCE:https://meet.example/abc
SUMMARY:Standup
END:VEVENT
BEGIN:VEVENT
DTSTART;TZID=America/New_York:20270112T110000
DTEND;TZID=America/New_York:20270112T113000
RECURRENCE-ID:20270112T150000Z
DTSTAMP:20261202T080000Z
ORGANIZER;CN=Ann:mailto:ann@example.test
UID:7kq@google.example
ATTENDEE;CUTYPE=INDIVIDUAL;ROLE=REQ-PARTICIPANT;PARTSTAT=ACCEPTED;CN=Ann;X-NUM-GUESTS=0:mailto:ann@example.test
ATTENDEE;CUTYPE=INDIVIDUAL;PARTSTAT=DECLINED;CN=Bob;X-NUM-GUESTS=0:mailto:bob@example.test
X-GOOGLE-CONFERENCE:https://meet.example/abc
SUMMARY:Standup
END:VEVENT";

const APPLE: &str = "BEGIN:VEVENT
UID:5B1C
DTSTAMP:20261201T080000Z
DTSTART;VALUE=DATE:20270301
DTEND;VALUE=DATE:20270303
RRULE:FREQ=YEARLY
SUMMARY:Fair
LOCATION:Hall 3\\nMain Street 1
X-APPLE-STRUCTURED-LOCATION;VALUE=URI;X-TITLE=Hall 3:geo:52.5,13.4
URL;VALUE=URI:https://fair.example/?a=1,2;b
ATTACH;FMTTYPE=text/plain;ENCODING=BASE64;VALUE=BINARY:aGVsbG8=
BEGIN:VALARM
TRIGGER;VALUE=DATE-TIME:19760401T005545Z
ACTION:NONE
END:VALARM
BEGIN:VALARM
X-WR-ALARMUID:A1
TRIGGER:-PT15H
ATTACH;VALUE=URI:Chord
ACTION:AUDIO
END:VALARM
BEGIN:VALARM
TRIGGER:-P1D
ACTION:DISPLAY
DESCRIPTION:Pack
END:VALARM
END:VEVENT
BEGIN:VEVENT
UID:5B1C
DTSTAMP:20261201T080000Z
RECURRENCE-ID;VALUE=DATE:20280301
DTSTART;VALUE=DATE:20280306
DTEND;VALUE=DATE:20280308
SUMMARY:Late fair
END:VEVENT";

const THUNDERBIRD: &str = "BEGIN:VEVENT
UID:c0ffee
DTSTAMP:20261201T080000Z
SUMMARY:Backup, weekly
CATEGORIES:Work
CATEGORIES:Night
DTSTART;TZID=/mozilla.org/20050126_1/Europe/Berlin:20271031T023000
DURATION:PT1H
RDATE;VALUE=PERIOD:20271105T100000Z/PT2H
DESCRIPTION;ALTREP=\"data:text/html,%3Cb%3ETapes%3C%2Fb%3E\":Tapes
X-MOZ-GENERATION:3
END:VEVENT";

fn object(components: &str) -> Object {
    let text = format!("BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:test\n{components}\nEND:VCALENDAR\n");
    let mut calendar = Object::accept(text.as_bytes()).expect("valid").into_calendar();
    crate::zone::add_definitions(&mut calendar);
    Object::new(calendar).expect("valid")
}

fn map(value: Value) -> Json {
    serde_json::from_value(value).expect("an object")
}

fn shown(object: &Object) -> Value {
    View::of(object).event().into()
}

fn by<T>(user: &str, work: impl FnOnce(Author<'_>) -> T) -> T {
    work(Author { addresses: &[format!("mailto:{user}@example.test")], now: NOW })
}

fn patched(object: &Object, user: &str, changes: Value) -> Result<Object, Error> {
    let view = View::of(object);
    let old = view.event();
    let mut new = old.clone();
    assert_eq!(patch::apply(&mut new, &map(changes)), [""; 0]);
    by(user, |author| view.update(&old, new, author))
}

/// Returns the lines that an edit has removed and added, without the stamps.
fn difference(old: &Object, new: &Object) -> Vec<String> {
    let lines = |object: &Object| -> Vec<String> {
        let text: String = object.components().map(ToString::to_string).collect();
        let is_stamp = |line: &&str| line.starts_with("DTSTAMP") || line.starts_with("LAST-MODIFIED");
        text.replace("\r\n ", "").lines().filter(|line| !is_stamp(line)).map(str::to_owned).collect()
    };
    let mut added = lines(new);
    let mut removed = lines(old);
    removed.retain(|line| added.iter().position(|it| it == line).map(|place| added.remove(place)).is_none());
    removed.iter().map(|line| format!("-{line}")).chain(added.iter().map(|line| format!("+{line}"))).collect()
}

fn edit(components: &str, user: &str, changes: Value) -> Vec<String> {
    let old = object(components);
    difference(&old, &patched(&old, user, changes).expect("valid"))
}

fn id_of(event: &Value, map: &str, member: &str, value: &str) -> String {
    let mut entries = event[map].as_object().into_iter().flatten();
    entries
        .find(|(_, entry)| entry[member] == value)
        .unwrap_or_else(|| panic!("{value} in {event:#}"))
        .0
        .clone()
}

fn bob(components: &str) -> String {
    id_of(&shown(&object(components)), "participants", "calendarAddress", "mailto:bob@example.test")
}

#[test]
fn outlook_zone_is_shown_as_equal_one() {
    let event = shown(&object(OUTLOOK));
    assert_eq!(
        [&event["start"], &event["timeZone"], &event["duration"]],
        ["2027-01-04T09:00:00", "Europe/Berlin", "PT1H"]
    );
    assert_eq!(event["recurrenceRule"]["until"], "2027-06-28T09:00:00");
    assert_eq!(event["recurrenceOverrides"]["2027-01-18T09:00:00"], json!({"excluded": true}));
    assert_eq!(event["organizerCalendarAddress"], "mailto:ann@example.test");
    assert_eq!(
        event["participants"][id_of(&event, "participants", "name", "Berg, Ann")]["roles"]["owner"],
        true
    );
    assert!(event["locations"].is_null() && event["iCalendar"].is_null(), "{event:#}");
}

#[test]
fn zone_without_equal_is_shown_as_utc() {
    let odd = OUTLOOK.replace("+0100", "+0107").replace("+0200", "+0207");
    let event = shown(&object(&odd));
    assert_eq!([&event["start"], &event["timeZone"]], ["2027-01-04T07:53:00", "Etc/UTC"]);
    let changes = edit(&odd, "ann", json!({"recurrenceOverrides/2027-01-25T07:53:00": {"excluded": true}}));
    assert!(changes.contains(&"+EXDATE;TZID=Customized Time Zone:20270125T090000".to_owned()), "{changes:?}");
}

#[test]
fn exceptions_are_shown_as_patches() {
    let status = format!("participants/{}/participationStatus", bob(GOOGLE));
    let expected = json!({"2027-01-12T10:00:00": {"start": "2027-01-12T11:00:00", status: "declined"}});
    assert_eq!(shown(&object(GOOGLE))["recurrenceOverrides"], expected);
    let fair = shown(&object(APPLE));
    assert_eq!(
        [&fair["duration"], &fair["showWithoutTime"], &fair["timeZone"]],
        [&json!("P2D"), &json!(true), &Value::Null]
    );
    assert_eq!(fair["recurrenceOverrides"]["2028-03-01T00:00:00"]["title"], "Late fair");
    assert_eq!(fair["alerts"].as_object().map(Json::len), Some(2));
    let backup = shown(&object(THUNDERBIRD));
    assert_eq!([&backup["title"], &backup["start"]], ["Backup, weekly", "2027-10-31T02:30:00"]);
    assert_eq!(backup["keywords"], json!({"Work": true, "Night": true}));
    assert_eq!(backup["recurrenceOverrides"], json!({"2027-11-05T11:00:00": {"duration": "PT2H"}}));
}

#[test]
fn unchanged_event_keeps_every_line() {
    for components in [OUTLOOK, GOOGLE, APPLE, THUNDERBIRD] {
        let old = object(components);
        assert_eq!(patched(&old, "ann", shown(&old)).expect("valid").to_string(), old.to_string());
        let changes = edit(components, "ann", json!({"color": "red"}));
        assert!(!changes.is_empty() && changes.iter().all(|line| line == "+COLOR:red"), "{changes:?}");
    }
}

#[test]
fn answer_changes_one_parameter() {
    let old = object(OUTLOOK);
    let status = format!("participants/{}/participationStatus", bob(OUTLOOK));
    let new = patched(&old, "bob", json!({status: "accepted"})).expect("valid");
    assert_eq!(new.calendar(), object(&OUTLOOK.replace("NEEDS-ACTION", "ACCEPTED")).calendar());
}

#[test]
fn move_keeps_own_zone() {
    let expected = [
        "-DTSTART;TZID=Customized Time Zone:20270104T090000",
        "-DTEND;TZID=Customized Time Zone:20270104T100000",
        "-SEQUENCE:2",
        "+DTSTART;TZID=Customized Time Zone:20270201T090000",
        "+DTEND;TZID=Customized Time Zone:20270201T100000",
        "+SEQUENCE:3",
    ];
    assert_eq!(edit(OUTLOOK, "ann", json!({"start": "2027-02-01T09:00:00"})), expected);
    assert_eq!(
        edit(THUNDERBIRD, "ann", json!({"duration": "PT2H"})),
        ["-DURATION:PT1H", "+DURATION:PT2H", "+SEQUENCE:1"]
    );
}

#[test]
fn new_zone_rewrites_dates_of_series() {
    let old = object(GOOGLE);
    let new = patched(&old, "ann", json!({"timeZone": "Asia/Tokyo"})).expect("valid");
    assert_eq!(shown(&new)["recurrenceOverrides"], shown(&old)["recurrenceOverrides"]);
    let text = new.to_string();
    assert!(
        text.contains("TZID:Asia/Tokyo") && text.contains("RECURRENCE-ID;TZID=Asia/Tokyo:20270112T100000")
    );
    assert!(!text.contains("RDATE;TZID"), "{text}");
}

#[test]
fn series_passes_changes_to_inheriting_exceptions() {
    let changes = edit(GOOGLE, "ann", json!({"title": "Daily"}));
    assert_eq!(changes.iter().filter(|line| *line == "+SUMMARY:Daily").count(), 2);
    assert_eq!(
        edit(APPLE, "ann", json!({"title": "Show"})),
        ["-SUMMARY:Fair", "+SUMMARY:Show", "+SEQUENCE:1"]
    );
    let removed = edit(GOOGLE, "ann", json!({format!("participants/{}", bob(GOOGLE)): null}));
    assert!(removed.len() == 2 && removed.iter().all(|line| line.starts_with("-ATTENDEE")), "{removed:?}");
}

#[test]
fn new_text_removes_its_outdated_copies() {
    let changes = edit(OUTLOOK, "ann", json!({"description": "Plan", "locations/a": {"name": "Roof"}}));
    for line in [
        "-X-ALT-DESC;FMTTYPE=text/html:<p>Figures</p>",
        "+DESCRIPTION;LANGUAGE=en-US:Plan",
        "+LOCATION;LANGUAGE=en-US;JSID=a:Roof",
    ] {
        assert!(changes.contains(&line.to_owned()), "{changes:?}");
    }
    assert!(
        edit(THUNDERBIRD, "ann", json!({"description": "Disks"})).contains(&"+DESCRIPTION:Disks".to_owned())
    );
    let keywords = edit(THUNDERBIRD, "ann", json!({"keywords/Work": null}));
    assert_eq!(keywords, ["-CATEGORIES:Work"]);
}

#[test]
fn alerts_and_links_are_edited_singly() {
    let old = object(APPLE);
    let new =
        patched(&old, "ann", json!({"alerts/k2/trigger/offset": "-PT1H", "alerts/k3": null})).expect("valid");
    assert_eq!(
        shown(&new)["alerts"],
        json!({"k2": {"@type": "Alert", "trigger": {"@type": "OffsetTrigger", "offset": "-PT1H"}}})
    );
    assert!(
        ["X-WR-ALARMUID:A1", "ACTION:AUDIO", "ACTION:NONE"].iter().all(|line| new.to_string().contains(line))
    );
    for (rel, line) in [("enclosure", "-ATTACH;FMTTYPE"), ("describedby", "-URL")] {
        let link = id_of(&shown(&old), "links", "rel", rel);
        let changes = edit(APPLE, "ann", json!({format!("links/{link}"): null}));
        assert!(changes.len() == 2 && changes[0].starts_with(line), "{changes:?} in {}", shown(&old));
    }
}

#[test]
fn lines_of_other_programs_survive_copy() {
    let lines = "X-MICROSOFT-SKYPETEAMSMEETINGURL:https://teams.example/l/1
ATTACH;ENCODING=BASE64;VALUE=BINARY;X-FILENAME=Agenda.txt:aGVsbG8=
COMMENT:Bring a badge
COMMENT:Gate 2\\, left
END:VEVENT";
    let event = shown(&object(&OUTLOOK.replace("END:VEVENT", lines)));
    let copy = shown(&by("bob", |author| create(map(event.clone()), author)).expect("valid"));
    for one in [event, copy] {
        assert_eq!(one["htmlDescription"], "<p>Figures</p>");
        assert_eq!(one["comment"], "Bring a badge\nGate 2, left");
        assert_eq!(one["links"][id_of(&one, "links", "rel", "enclosure")]["title"], "Agenda.txt");
        assert!(!id_of(&one, "virtualLocations", "uri", "https://teams.example/l/1").is_empty());
    }
    assert_eq!(shown(&object(THUNDERBIRD))["htmlDescription"], "<b>Tapes</b>");
}

#[test]
fn removed_call_removes_line_of_google() {
    let changes = edit(GOOGLE, "bob", json!({"virtualLocations": null}));
    assert_eq!(changes, ["-X-GOOGLE-CONFERENCE:https://meet.example/abc"; 2]);
}

#[test]
fn long_html_leaves_plain_description() {
    let event = shown(&object(&OUTLOOK.replace("<p>Figures</p>", &"x".repeat((256 << 10) + 1))));
    assert!(event["htmlDescription"].is_null() && event["description"].is_string());
}

#[test]
fn occurrence_is_moved_and_removed_alone() {
    let old = object(OUTLOOK);
    let view = View::of(&old);
    let id = Time::parse("20270405T070000Z").expect("a time");
    let occurrence = old.occurrence(&id, &mut Context::default()).expect("simple").expect("a Monday");
    let mut event = view.occurrence(&occurrence);
    assert_eq!([&event["start"], &event["recurrenceId"]], ["2027-04-05T09:00:00"; 2]);
    assert_eq!(range(&event, &Zone::UTC), Some(occurrence.range));
    event.insert("start".into(), "2027-04-06T14:00:00".into());
    let new = by("ann", |author| view.update_occurrence(&occurrence, event, author)).expect("valid");
    assert_eq!(new.series(), old.series());
    let patch = json!({"start": "2027-04-06T14:00:00", "sequence": 3});
    assert_eq!(shown(&new)["recurrenceOverrides"]["2027-04-05T09:00:00"], patch);
    assert_eq!(new.to_string().matches("X-MICROSOFT-CDO-BUSYSTATUS").count(), 2);
    let removed =
        by("bob", |author| view.remove_occurrence(&occurrence, author)).expect("valid").expect("a series");
    assert_eq!(difference(&old, &removed), ["+EXDATE;TZID=Customized Time Zone:20270405T090000"]);
    let restored = edit(OUTLOOK, "bob", json!({"recurrenceOverrides/2027-01-11T09:00:00": null}));
    assert_eq!(restored[1], "+EXDATE;TZID=Customized Time Zone:20270118T090000");
}

#[test]
fn range_outlives_its_first_occurrence() {
    let mut object = crate::test_samples::event(
        "DTSTART:20270101T090000Z|RRULE:FREQ=DAILY;COUNT=5|RDATE:20270110T090000Z||\
         RECURRENCE-ID;RANGE=THISANDFUTURE:20270102T090000Z|DTSTART:20270102T110000Z||\
         RECURRENCE-ID:20270103T090000Z|DTSTART:20270103T150000Z",
    );
    for (day, later) in [
        ("02", " 0104T1100 0105T1100 0110T1100"),
        ("05", " 0104T1100 0110T1100"),
        ("04", " 0110T1100"),
        ("10", ""),
    ] {
        let id = Time::parse(&format!("202701{day}T090000Z")).expect("a time");
        let occurrence = object.occurrence(&id, &mut Context::default()).expect("simple").expect("found");
        let removed = by("ann", |author| View::of(&object).remove_occurrence(&occurrence, author));
        object = removed.expect("valid").expect("a series");
        let starts = crate::test_samples::starts(&object, "20270101/20280101");
        assert_eq!(starts, format!("0101T0900 0103T1500{later}"));
    }
}

#[test]
fn first_occurrence_of_range_is_edited_alone() {
    let old = crate::test_samples::event(
        "DTSTART:20270101T090000Z|RRULE:FREQ=DAILY;COUNT=4||\
         RECURRENCE-ID;RANGE=THISANDFUTURE:20270102T090000Z|DTSTART:20270102T110000Z",
    );
    let view = View::of(&old);
    let id = Time::parse("20270102T090000Z").expect("a time");
    let occurrence = old.occurrence(&id, &mut Context::default()).expect("simple").expect("found");
    let mut event = view.occurrence(&occurrence);
    event.insert("start".into(), "2027-01-02T15:00:00".into());
    let new = by("ann", |author| view.update_occurrence(&occurrence, event, author)).expect("valid");
    let starts = crate::test_samples::starts(&new, "20270101/20280101");
    assert_eq!(starts, "0101T0900 0102T1500 0103T1100 0104T1100");
    assert_eq!(new.to_string().matches("THISANDFUTURE").count(), 1);
}

#[test]
fn range_cannot_change_while_its_series_moves() {
    let old = crate::test_samples::event(
        "DTSTART:20270101T090000Z|RRULE:FREQ=DAILY;COUNT=4||\
         RECURRENCE-ID;RANGE=THISANDFUTURE:20270102T090000Z|DTSTART:20270102T110000Z",
    );
    let changed = json!({"2027-01-02T09:00:00": {"start": "2027-01-02T15:00:00"}});
    let with_new_key = json!({"2027-01-02T10:00:00": {"start": "2027-01-02T11:00:00"}});
    for changes in [
        json!({"start": "2026-12-31T09:00:00", "recurrenceOverrides": changed}),
        json!({"timeZone": "Europe/Berlin", "recurrenceOverrides": changed}),
        json!({"start": "2027-01-01T10:00:00", "recurrenceOverrides": with_new_key}),
    ] {
        let error = patched(&old, "ann", changes).err();
        assert!(
            matches!(&error, Some(Error::Property(name, _)) if name == "recurrenceOverrides"),
            "{error:?}"
        );
    }
    let new = patched(&old, "ann", json!({"start": "2026-12-31T09:00:00"})).expect("valid");
    assert_eq!(new.to_string().matches("THISANDFUTURE").count(), 1);
}

#[test]
fn removed_override_of_range_resets_one_date() {
    let old = crate::test_samples::event(
        "DTSTART:20270101T090000Z|RRULE:FREQ=DAILY;COUNT=4||\
         RECURRENCE-ID;RANGE=THISANDFUTURE:20270102T090000Z|DTSTART:20270102T110000Z",
    );
    let first = "recurrenceOverrides/2027-01-02T09:00:00";
    for (changes, expected) in [
        (json!({first: null}), "0101T0900 0102T0900 0103T1100 0104T1100"),
        (json!({first: null, "recurrenceRule/count": 1}), "0101T0900"),
        (json!({"recurrenceOverrides": null}), "0101T0900 0102T0900 0103T0900 0104T0900"),
    ] {
        let new = patched(&old, "ann", changes).expect("valid");
        assert_eq!(crate::test_samples::starts(&new, "20270101/20280101"), expected);
    }
}

#[test]
fn patched_override_of_range_moves_one_date() {
    let old = crate::test_samples::event(
        "DTSTART:20270101T090000Z|RRULE:FREQ=DAILY;COUNT=4||\
         RECURRENCE-ID;RANGE=THISANDFUTURE:20270102T090000Z|DTSTART:20270102T110000Z",
    );
    let view = View::of(&old);
    let mut event = view.event();
    for (day, patch, expected) in [
        ("02", json!({"start": "2027-01-02T15:00:00"}), "0101T0900 0102T1500 0103T1100 0104T1100"),
        ("03", json!({"excluded": true}), "0101T0900 0102T1500 0104T1100"),
    ] {
        event["recurrenceOverrides"][format!("2027-01-{day}T09:00:00")] = patch;
        let new = by("ann", |author| view.update(&view.event(), event.clone(), author)).expect("valid");
        assert_eq!(crate::test_samples::starts(&new, "20270101/20280101"), expected);
    }
}

#[test]
fn occurrences_without_series_are_one_event() {
    let (_, one) = GOOGLE.split_once("END:VEVENT\n").expect("two components");
    assert_eq!(shown(&object(one))["recurrenceId"], "2027-01-12T15:00:00");
    let two = format!("{one}\n{}", one.replace("0112T", "0119T"));
    assert_eq!(shown(&object(&two))["recurrenceOverrides"].as_object().map(Json::len), Some(2));
    let status = format!("participants/{}/participationStatus", bob(one));
    assert_eq!(edit(one, "bob", json!({&status: "accepted"})).len(), 2);
    assert_eq!(edit(&two, "bob", json!({&status: "accepted"})).len(), 4);
}

#[test]
fn created_event_reads_back() {
    let given = json!({
        "@type": "Event", "uid": "new", "title": "A; b,\nEND:VEVENT", "description": "c\\d", "privacy": "private",
        "start": "2027-03-28T02:30:00", "timeZone": "Europe/Berlin", "duration": "PT9H", "endTimeZone": "Asia/Tokyo",
        "recurrenceRule": {"@type": "RecurrenceRule", "frequency": "monthly", "until": "2028-01-01T00:00:00",
            "byDay": [{"@type": "NDay", "day": "su", "nthOfPeriod": -1}]},
        "recurrenceOverrides": {"2027-04-25T02:30:00": {"title": "x"}, "2027-05-01T08:00:00": {},
            "2027-05-30T02:30:00": {"excluded": true}},
        "participants": {
            "a": {"@type": "Participant", "calendarAddress": "mailto:ann@example.test", "name": "Berg, \"Ann\"",
                "roles": {"owner": true, "chair": true}, "participationStatus": "accepted"},
            "b": {"@type": "Participant", "calendarAddress": "mailto:room@example.test", "kind": "location",
                "expectReply": true, "delegatedTo": {"mailto:hall@example.test": true}, "example.test:seat": 4}},
        "locations": {"l": {"@type": "Location", "name": "Roof"}},
        "virtualLocations": {"v": {"@type": "VirtualLocation", "uri": "https://meet.example/a,b;c", "name": "Call"}},
        "alerts": {"x": {"@type": "Alert", "action": "display", "trigger": {"@type": "OffsetTrigger", "offset": "-PT5M"}}},
        "keywords": {"a,b": true, "title": true}, "freeBusyStatus": "free", "example.test:x": {"y": [1, "z;"]},
    });
    let created = by("ann", |author| create(map(given.clone()), author)).expect("valid");
    let text = created.to_string();
    let event = shown(&Object::accept(text.as_bytes()).expect("valid"));
    map(given).iter().for_each(|(name, value)| assert_eq!(&event[name], value, "{name} in {text}"));
    assert_eq!(
        [&event["organizerCalendarAddress"], &event["created"]],
        ["mailto:ann@example.test", "2027-01-01T00:00:00Z"]
    );
    for line in [
        "TZID:Europe/Berlin",
        "TZID:Asia/Tokyo",
        ":https://meet.example/a,b;c",
        "UNTIL=20271231T230000Z",
        "RDATE;TZID=Europe/Berlin:20270501T080000",
    ] {
        assert!(text.contains(line), "{line} in {text}");
    }
}

#[test]
fn wrong_values_name_their_property() {
    let old = object(GOOGLE);
    let many: Json = (0..10_000)
        .map(|n| (n.to_string(), json!({"calendarAddress": format!("mailto:{n}@a.test")})))
        .collect();
    let cases = [
        ("title", json!(5)),
        ("start", json!("2027-02-30T00:00:00")),
        ("timeZone", json!("Mars/Olympus")),
        ("duration", json!("-PT1H")),
        ("uid", json!("other")),
        ("privacy", json!("odd")),
        ("participants", json!({"a": {"name": "No address"}})),
        ("participants", json!({"a": {"calendarAddress": "mailto:a@a.test", "participationStatus": 1}})),
        ("participants", json!({"convertedProperties": {"calendarAddress": "mailto:a@a.test"}})),
        ("locations", json!({"a": {"name": "Hall", "links": {"display": {"href": "https://a.test"}}}})),
        ("relatedTo", json!({"roles": {"relation": {"next": true}}})),
        ("participants", many.into()),
        ("alerts", json!({"a": {"trigger": {"offset": "soon"}}})),
        ("recurrenceRule", json!({"frequency": "daily;COUNT=1"})),
        ("recurrenceRule", json!({"frequency": "daily", "byHour": [99]})),
        ("recurrenceRules", json!([{"frequency": "daily"}])),
        ("recurrenceOverrides", json!({"2027-01-19T10:00:00": {"uid": "other"}})),
    ];
    for (name, value) in cases {
        let error = patched(&old, "ann", json!({name: value})).err();
        assert!(matches!(&error, Some(Error::Property(found, _)) if found == name), "{name}: {error:?}");
    }
    let endless = patched(&old, "ann", json!({"recurrenceRule": {"frequency": "secondly"}}));
    assert!(matches!(endless, Err(Error::Object(Invalid::TooManyOccurrences(_)))));
}

#[test]
fn many_copies_of_large_series_are_refused() {
    let overrides: Json =
        (0..500).map(|day| (local_text(NOW + day * 86_400), json!({"title": "x"}))).collect();
    let old = object(&GOOGLE.replacen("SUMMARY", &format!("X-LARGE:{}\nSUMMARY", "x".repeat(1 << 20)), 1));
    let refused = patched(&old, "ann", json!({"recurrenceOverrides": overrides}));
    assert!(matches!(refused, Err(Error::Object(Invalid::TooLarge(_)))));
}

#[test]
fn occurrences_share_no_times_or_exceptions() {
    let series = object(GOOGLE);
    let view = View::of(&series);
    let weeks = series.occurrences(Range { start: NOW, end: NOW + 21 * 86_400 }, &mut Context::default());
    let shown = |occurrence| {
        let event = view.occurrence(occurrence);
        json!([event["start"], event["participants"][bob(GOOGLE)]["participationStatus"]])
    };
    let expected = json!([
        ["2027-01-05T10:00:00", "accepted"],
        ["2027-01-12T11:00:00", "declined"],
        ["2027-01-19T10:00:00", "accepted"]
    ]);
    assert_eq!(Value::from_iter(weeks.expect("simple").iter().map(shown)), expected);
}

#[test]
fn unknown_properties_do_not_multiply_with_exceptions() {
    let unknown: String = (0..100).map(|n| format!("JSPROP;JSPTR=unknown{n}:1\n")).collect();
    let series = format!("BEGIN:VEVENT\nUID:a\nDTSTART:20270101\nRRULE:FREQ=DAILY\n{unknown}END:VEVENT");
    let exception =
        |day| format!("\nBEGIN:VEVENT\nUID:a\nRECURRENCE-ID:202701{day}\nDTSTART:202701{day}\nEND:VEVENT");
    for (last, removals) in [(11, 100), (31, 0)] {
        let event = shown(&object(&(series.clone() + &String::from_iter((11..=last).map(exception)))));
        let patch = event["recurrenceOverrides"]["2027-01-11T00:00:00"].as_object();
        assert_eq!(patch.map(Json::len), Some(removals));
    }
}

#[test]
fn invitation_cannot_set_standard_properties_as_json() {
    let lines = "JSPROP;JSPTR=title:\"Other\"\nJSPROP;JSPTR=alerts:5\nJSPROP;JSPTR=id:\"x\"\nSUMMARY";
    assert_eq!(shown(&object(&GOOGLE.replacen("SUMMARY", lines, 1))), shown(&object(GOOGLE)));
}

#[test]
fn extensions_share_one_limit_on_depth() {
    let value = format!("{}0{}", "{\"a:b\":".repeat(15), "}".repeat(15));
    let line = |n: usize| format!("JSPROP;JSPTR=\"a{}\":{value}\n", "/a:b".repeat(15 * n));
    let hidden =
        "JSPROP;JSPTR=b:{\"$serde_json::private::RawValue\":\"[1]\"}\nJSPROP;JSPTR=ti\\tle:1\nSUMMARY";
    let event =
        shown(&object(&THUNDERBIRD.replace("SUMMARY", &(String::from_iter((0..4).map(line)) + hidden))));
    assert_eq!(event["a"].to_string().matches('{').count(), 30);
    assert_eq!([&event["b"], &event["title"]], [&Value::Null, &json!("Backup, weekly")]);
}

#[test]
fn extension_of_alert_reads_back() {
    let trigger = json!({"@type": "AbsoluteTrigger", "when": "2027-01-01T08:00:00Z"});
    let alerts =
        json!({"x": {"@type": "Alert", "action": "display", "trigger": trigger, "a.test:b": ["\"\\\n"]}});
    let new = patched(&object(THUNDERBIRD), "ann", json!({"alerts": alerts})).expect("valid");
    assert_eq!(shown(&new)["alerts"], alerts);
}

#[test]
fn times_in_utc_become_local() {
    let mut event = map(json!({"utcStart": "2027-07-01T10:00:00.000Z", "utcEnd": "2027-07-01T11:30:00Z"}));
    resolve_utc(&mut event, "Europe/Berlin").expect("valid");
    assert_eq!(
        event,
        map(json!({"start": "2027-07-01T12:00:00", "timeZone": "Europe/Berlin", "duration": "PT1H30M"}))
    );
    let start = parse_utc("2027-07-01T10:00:00Z").expect("a time");
    assert_eq!(range(&event, &Zone::UTC), Some(Range { start, end: start + 5400 }));
}
