//! Meetings between users, with their calendars in memory.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::content::{Component, parse};

const NOW_MS: i64 = 1_798_761_600_000;
const WEEKLY: &str = "RRULE:FREQ=WEEKLY;COUNT=10\n";
const BOB: &str = "ATTENDEE:mailto:bob@a.test\n";
const EVE: &str = "ATTENDEE:mailto:eve@b.test\n";
const SECOND: &str = "RECURRENCE-ID:20270111T080000Z\n";

fn calendar(parts: &[&str]) -> Component {
    let part = |lines: &&str| {
        let times = match (lines.contains("DTSTART"), lines.contains("RECURRENCE-ID")) {
            (true, _) => "",
            (_, true) => "DTSTART:20270111T080000Z\nDURATION:PT1H\n",
            _ => "DTSTART;TZID=Europe/Berlin:20270104T090000\nDURATION:PT1H\n",
        };
        format!("BEGIN:VEVENT\nUID:m\nORGANIZER:mailto:ann@a.test\nSUMMARY:Plan\n{times}{lines}END:VEVENT\n")
    };
    let parts: String = parts.iter().map(part).collect();
    parse(format!("BEGIN:VCALENDAR\nVERSION:2.0\n{parts}END:VCALENDAR\n").as_bytes()).unwrap()
}

fn text(calendar: &Component) -> String {
    calendar.to_string().replace("\r\n ", "").replace('\r', "")
}

fn edited(calendar: &Component, from: &str, to: &str) -> Component {
    assert!(text(calendar).contains(from), "{from} is not in {calendar}");
    parse(text(calendar).replace(from, to).as_bytes()).unwrap()
}

fn message(method: &str, parts: &[&str]) -> Component {
    edited(&calendar(parts), "VERSION:2.0", &format!("METHOD:{method}"))
}

fn address(name: &str) -> String {
    format!("{name}@{}.test", if name == "eve" { "b" } else { "a" })
}

/// Ann organizes. Eve is outside, and gets mail; all others are colleagues.
#[derive(Default)]
struct World {
    copies: BTreeMap<String, Component>,
    merges_answers: bool,
    /// The messages of the last write.
    sent: Vec<(Notice, Component)>,
    refreshes: usize,
    clock_error_ms: i64,
}

impl World {
    fn with(parts: &[&str]) -> Self {
        let mut world = Self::default();
        world.put("ann", Some(calendar(parts))).unwrap();
        world
    }

    /// Returns the methods and recipients of the messages.
    fn put(&mut self, name: &str, new: Option<Component>) -> Result<String, Forbidden> {
        let write = Write {
            old: self.copies.get(name),
            new: new.as_ref(),
            owner: &Addresses::new([address(name)]),
            sent_by: None,
            merges_answers: self.merges_answers,
            sends_reply: true,
            now_ms: NOW_MS + self.clock_error_ms,
        };
        let planned = plan_under(&write, Terms::default())?;
        match planned.rewritten.or(new) {
            Some(copy) => self.copies.insert(name.to_owned(), copy),
            None => self.copies.remove(name),
        };
        self.sent.clear();
        if let Some(dispatch) = planned.dispatch {
            self.deliver(name, &dispatch);
        }
        let line =
            |(notice, _): &(Notice, _)| format!("{} {}", notice.method.name(), notice.recipients.join(" "));
        Ok(self
            .sent
            .iter()
            .map(line)
            .collect::<Vec<_>>()
            .join(", ")
            .replace("@a.test", "")
            .replace("@b.test", ""))
    }

    fn deliver(&mut self, from: &str, dispatch: &Dispatch) {
        let messages = dispatch.messages();
        for notice in &dispatch.notices {
            let mail = messages.of_notice(notice).unwrap();
            for to in &notice.recipients {
                let name = to.split('@').next().unwrap();
                let _ = match name == "eve" || from == "eve" {
                    true => self.receive(from, name, &mail, Origin::Mail),
                    false => {
                        let whole = messages.whole_request(std::slice::from_ref(to));
                        self.receive(from, name, whole.as_ref().unwrap_or(&mail), Origin::Colleague)
                    }
                };
            }
            self.sent.push((notice.clone(), mail));
        }
        self.refreshes += usize::from(dispatch.refreshes);
        for to in messages.invited().filter(|to| dispatch.refreshes && to.starts_with("bob")) {
            let _ = self.receive(
                from,
                "bob",
                &messages.whole_request(&[to.to_owned()]).unwrap(),
                Origin::Refresh,
            );
        }
    }

    fn receive(&mut self, from: &str, to: &str, message: &Component, origin: Origin) -> Result<(), Refusal> {
        let received = Received {
            stored: self.copies.get(to),
            message,
            sender: &Addresses::new([address(from)]),
            recipient: &Addresses::new([address(to)]),
            via: (from == "mem" || to == "mem").then_some("team@a.test"),
            origin,
            now_ms: NOW_MS + self.clock_error_ms,
        };
        let applied = receive_with(&received, Trust::Stranger)?;
        crate::Object::accept(applied.object.to_string().as_bytes()).unwrap();
        self.copies.insert(to.to_owned(), applied.object);
        if let Some(dispatch) = applied.dispatch {
            assert!(dispatch.notices.is_empty());
            self.deliver(to, &dispatch);
        }
        Ok(())
    }

    fn edit(&mut self, name: &str, from: &str, to: &str) -> Result<String, Forbidden> {
        self.put(name, Some(edited(&self.copies[name], from, to)))
    }

    fn add(&mut self, name: &str, lines: &str) -> String {
        let mut copy = self.copies[name].clone();
        copy.components.extend(calendar(&[lines]).components);
        self.put(name, Some(copy)).unwrap()
    }

    fn answer(&mut self, name: &str, answer: &str) -> String {
        let mut copy = self.copies[name].clone();
        let series = copy.children_mut("VEVENT").next().unwrap();
        part::attendee_mut(series, &address(name)).unwrap().set_parameter("PARTSTAT", answer);
        self.put(name, Some(copy)).unwrap()
    }

    /// Returns the answers of `name` in each part of the copy of `owner`.
    fn answers(&self, owner: &str, name: &str) -> Vec<&'static str> {
        let parts = self.copies[owner].children("VEVENT");
        parts.filter_map(|part| part::attendee(part, &address(name))).map(part::answer_of).collect()
    }

    fn text(&self, name: &str) -> String {
        text(&self.copies[name])
    }
}

#[test]
fn invitation_has_zone_and_nothing_personal() {
    let personal = "CATEGORIES:secret\nX-MOZ-LASTACK:secret\nBEGIN:VALARM\nDESCRIPTION:secret\nEND:VALARM\n";
    let client = "ATTENDEE;SCHEDULE-AGENT=CLIENT:mailto:cat@a.test\nATTENDEE:mailto:ann@a.test\n";
    let world = World::with(&[&format!("{BOB}{EVE}{client}{personal}")]);
    let [(notice, message)] = &world.sent[..] else { panic!("one message") };
    assert_eq!(notice.recipients, ["bob@a.test", "eve@b.test"]);
    let message = text(message);
    assert!(message.contains("METHOD:REQUEST") && message.contains("TZID:Europe/Berlin"), "{message}");
    assert!(!message.contains("secret") && !message.contains("SCHEDULE-"), "{message}");
    assert_eq!(world.text("ann").matches("SCHEDULE-STATUS=1.0").count(), 2);
    assert!(!world.text("bob").contains("METHOD"));
}

#[test]
fn respelled_meeting_sends_nothing() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}")]);
    for (from, to) in [
        ("DURATION:PT1H", "DTEND:20270104T090000Z"),
        ("FREQ=WEEKLY;COUNT=10", "FREQ=WEEKLY;INTERVAL=1;BYDAY=MO;UNTIL=20270308T080000Z"),
        ("Europe/Berlin:", "Europe/Paris:"),
        ("SUMMARY:Plan", "SUMMARY;LANGUAGE=en:Plan \nSTATUS:CONFIRMED\nLOCATION:\nX-MOZ-GENERATION:2"),
        ("mailto:bob", "MAILTO:Bob"),
    ] {
        assert_eq!(world.edit("ann", from, to).as_deref(), Ok(""), "{to}");
        assert_eq!(world.edit("bob", from, to).as_deref(), Ok(""), "{to}");
    }
}

#[test]
fn move_resets_answers_and_keeps_alarms() {
    let mut world = World::with(&[&format!("{BOB}{EVE}")]);
    for name in ["bob", "eve"] {
        world.edit(name, "END:VEVENT", "BEGIN:VALARM\nTRIGGER:-PT7M\nEND:VALARM\nEND:VEVENT").unwrap();
        assert_eq!(world.answer(name, "ACCEPTED"), "REPLY ann");
    }
    let late = world.sent[0].1.clone();
    assert_eq!(world.answers("bob", "eve"), ["ACCEPTED"]);
    assert_eq!(world.edit("ann", "Plan", "Review").unwrap(), "REQUEST bob eve");
    assert_eq!([world.answers("bob", "bob"), world.answers("eve", "eve")], [["ACCEPTED"]; 2]);
    assert_eq!(world.edit("ann", "T090000", "T100000").unwrap(), "REQUEST bob eve");
    for name in ["bob", "eve"] {
        assert_eq!([world.answers("ann", name), world.answers(name, name)], [["NEEDS-ACTION"]; 2]);
        assert!(["-PT7M", "SEQUENCE:1", "Review"].iter().all(|part| world.text(name).contains(part)));
    }
    assert_eq!(world.receive("eve", "ann", &late, Origin::Mail), Err(Refusal::Outdated));
}

#[test]
fn reply_to_series_repeats_short_rules() {
    let mut world = World::with(&[&format!("{WEEKLY}RDATE:20270106T080000Z\n{BOB}")]);
    world.answer("bob", "ACCEPTED");
    let reply = text(&world.sent[0].1);
    assert!(reply.contains(WEEKLY) && reply.contains("RDATE:20270106T080000Z"), "{reply}");
    world.edit("bob", "COUNT=10", "COUNT=10\nEXDATE:20270111T080000Z").unwrap();
    assert!(!text(&world.sent[0].1).contains(WEEKLY));
    assert_eq!(world.answers("ann", "bob"), ["ACCEPTED", "DECLINED"]);

    let dates: String = (10..29).map(|day| format!("RDATE:202702{day}T080000Z\n")).collect();
    let mut world = World::with(&[&format!("{dates}{BOB}")]);
    world.answer("bob", "ACCEPTED");
    assert!(!text(&world.sent[0].1).contains("RDATE:202702"));
}

#[test]
fn marks_of_applied_reply_stay_with_organizer() {
    let mut world = World::with(&[&format!("{WEEKLY}SEQUENCE:2\n{BOB}{EVE}")]);
    world.answer("eve", "ACCEPTED");
    assert!(text(&world.sent[0].1).contains("DTSTAMP:20270101T000000Z"));
    let marks = ";RECEIVED-SEQUENCE=2;RECEIVED-DTSTAMP=20270101T000000Z";
    let marked = world.copies["ann"].clone();
    let refreshes = world.refreshes;
    for merges_answers in [false, true] {
        world.merges_answers = merges_answers;
        for written in ["", ";received-dtstamp=20280101T000000Z;Received-Sequence=7"] {
            assert_eq!(world.put("ann", Some(edited(&marked, marks, written))).unwrap(), "");
        }
    }
    assert_eq!(world.refreshes, refreshes);
    assert_eq!(world.edit("bob", ":mailto:bob", &format!("{marks}:mailto:bob")).unwrap(), "");
    let is_clean = |world: &World| !text(&world.sent[0].1).to_uppercase().contains("RECEIVED-");
    assert_eq!(world.answer("bob", "ACCEPTED"), "REPLY ann");
    assert!(is_clean(&world));
    assert_eq!(world.edit("ann", "Plan", "Review").unwrap(), "REQUEST bob eve");
    assert!(is_clean(&world) && !world.text("bob").contains("RECEIVED-"));
    assert_eq!(world.put("ann", None).unwrap(), "CANCEL bob eve");
    assert!(is_clean(&world));
}

#[test]
fn shortened_series_keeps_answers() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}")]);
    world.answer("bob", "ACCEPTED");
    assert_eq!(world.edit("ann", "COUNT=10", "UNTIL=20270201T000000Z").unwrap(), "REQUEST bob");
    assert_eq!([world.answers("ann", "bob"), world.answers("bob", "bob")], [["ACCEPTED"]; 2]);
    world.edit("ann", "UNTIL=20270201", "UNTIL=20270301").unwrap();
    assert_eq!([world.answers("ann", "bob"), world.answers("bob", "bob")], [["NEEDS-ACTION"]; 2]);
}

#[test]
fn moved_occurrence_is_sent_alone() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}")]);
    world.answer("eve", "ACCEPTED");
    let accepted = EVE.replace(":mailto", ";PARTSTAT=ACCEPTED:mailto");
    assert_eq!(
        world.add("ann", &format!("{SECOND}DTSTART:20270112T080000Z\n{BOB}{accepted}")),
        "REQUEST bob eve"
    );
    assert!(!text(&world.sent[0].1).contains("FREQ=WEEKLY"));
    assert_eq!([world.answers("ann", "eve"), world.answers("eve", "eve")], [["ACCEPTED", "NEEDS-ACTION"]; 2]);
    // Outlook and Google then send the series without that occurrence.
    let series = message("REQUEST", &[&format!("DTSTAMP:20270102T000000Z\nLOCATION:Hall\n{WEEKLY}{EVE}")]);
    world.receive("ann", "eve", &series, Origin::Mail).unwrap();
    assert!(world.text("eve").contains("20270112T080000Z") && world.text("eve").contains("Hall"));
}

#[test]
fn attendees_see_only_their_occurrences() {
    let world = World::with(&[&format!("{WEEKLY}{BOB}"), &format!("{SECOND}LOCATION:Hall\n{EVE}")]);
    assert!(world.text("bob").contains("EXDATE;TZID=Europe/Berlin:20270111T090000"));
    assert!(!world.text("bob").contains("Hall") && !world.text("eve").contains("FREQ=WEEKLY"));
}

#[test]
fn excluded_occurrence_is_cancelled() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}")]);
    let request = world.sent[0].1.clone();
    assert_eq!(world.edit("ann", "COUNT=10", "COUNT=10\nEXDATE:20270111T080000Z").unwrap(), "CANCEL bob eve");
    let cancel = world.sent[0].1.clone();
    assert!(text(&cancel).contains("RECURRENCE-ID;TZID=Europe/Berlin:20270111T090000"));
    assert!(world.text("bob").contains("EXDATE"));
    assert_eq!(world.text("eve").matches("STATUS:CANCELLED").count(), 1);
    assert_eq!(world.receive("ann", "eve", &cancel, Origin::Mail), Err(Refusal::Unchanged));
    let _ = world.receive("ann", "eve", &request, Origin::Mail);
    assert_eq!(world.text("eve").matches("STATUS:CANCELLED").count(), 1);
    // Eve's series still has the SEQUENCE of the invitation.
    world.answer("eve", "TENTATIVE");
    assert_eq!(world.answers("ann", "eve"), ["TENTATIVE"]);
}

#[test]
fn deleted_occurrence_stays_deleted_until_it_moves() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}")]);
    world.answer("bob", "ACCEPTED");
    assert_eq!(world.edit("bob", "COUNT=10", "COUNT=10\nEXDATE:20270111T080000Z").unwrap(), "REPLY ann");
    assert_eq!(world.answers("ann", "bob"), ["ACCEPTED", "DECLINED"]);
    world.answer("eve", "ACCEPTED");
    assert_eq!(world.answers("ann", "eve"), ["ACCEPTED"; 2]);
    world.edit("ann", "Plan", "Review").unwrap();
    assert!(world.text("bob").contains("EXDATE") && !world.text("bob").contains("RECURRENCE-ID"));
    world.edit("ann", "DTSTART;TZID=Europe/Berlin:20270111", "DTSTART;TZID=Europe/Berlin:20270112").unwrap();
    assert_eq!(world.answers("bob", "bob"), ["ACCEPTED", "NEEDS-ACTION"]);
}

#[test]
fn removed_attendee_alone_gets_cancellation() {
    let mut world = World::with(&[&format!("{BOB}{EVE}")]);
    let request = world.sent[0].1.clone();
    assert_eq!(world.put("ann", Some(calendar(&[BOB]))).unwrap(), "CANCEL eve");
    assert!(world.text("eve").contains("STATUS:CANCELLED") && !world.text("bob").contains("eve@"));
    assert_eq!(world.receive("ann", "eve", &request, Origin::Mail), Err(Refusal::Outdated));
    assert_eq!(world.put("ann", None).unwrap(), "CANCEL bob");
    assert!(world.text("bob").contains("STATUS:CANCELLED"));
    assert_eq!(world.put("bob", None).unwrap(), "");
}

#[test]
fn forced_message_is_sent_once() {
    let mut world = World::with(&[&format!("{BOB}{EVE}")]);
    assert_eq!(
        world.edit("ann", ":mailto:eve", ";SCHEDULE-FORCE-SEND=REQUEST:mailto:eve").unwrap(),
        "REQUEST eve"
    );
    assert!(!world.text("ann").contains("FORCE"));
}

#[test]
fn write_with_schedule_tag_keeps_newer_answers() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}ATTENDEE:mailto:team@a.test\n")]);
    let read = world.copies["ann"].clone();
    world.receive("ann", "mem", &world.sent[0].1.clone(), Origin::Colleague).unwrap();
    world.answer("mem", "ACCEPTED");
    world.add("bob", &format!("{SECOND}ATTENDEE;PARTSTAT=DECLINED:mailto:bob@a.test\n"));
    world.merges_answers = true;
    assert_eq!(world.put("ann", Some(read)).unwrap(), "");
    assert_eq!(world.answers("ann", "bob"), ["NEEDS-ACTION", "DECLINED"]);
    assert_eq!(world.answers("ann", "mem"), ["ACCEPTED"; 2]);
}

#[test]
fn users_change_only_what_is_theirs() {
    let mut world = World::with(&["ATTENDEE;PARTSTAT=ACCEPTED:mailto:bob@a.test\n"]);
    assert_eq!([world.answers("ann", "bob"), world.answers("bob", "bob")], [["NEEDS-ACTION"]; 2]);
    for (from, to) in [("T090000", "T100000"), ("Plan", "Party"), (":mailto:ann", ":mailto:bob")] {
        assert_eq!(world.edit("bob", from, to), Err(Forbidden::AttendeeChange), "{to}");
    }
}

#[test]
fn only_answered_outside_invitation_is_declined() {
    let mut world = World::with(&[&format!("{BOB}{EVE}")]);
    let copy = world.copies["eve"].clone();
    assert_eq!(world.put("eve", None).unwrap(), "");
    assert_eq!(world.put("bob", None).unwrap(), "REPLY ann");
    world.put("eve", Some(copy)).unwrap();
    world.answer("eve", "ACCEPTED");
    assert_eq!(world.put("eve", None).unwrap(), "REPLY ann");
    let reply = text(&world.sent[0].1);
    assert!(
        ["DTSTART", "SUMMARY", "SEQUENCE", "DTSTAMP", "ORGANIZER", "VTIMEZONE"]
            .iter()
            .all(|it| reply.contains(it))
    );
    assert!(!reply.contains("bob"));
    assert_eq!(world.answers("ann", "eve"), ["DECLINED"]);
}

#[test]
fn forged_messages_change_nothing() {
    let mut world = World::with(&[&format!("{BOB}{EVE}")]);
    let cancel = message("CANCEL", &["SEQUENCE:9\n"]);
    let reply = |name| message("REPLY", &[&format!("ATTENDEE;PARTSTAT=DECLINED:mailto:{}\n", address(name))]);
    for (from, to, message, refusal) in [
        ("eve", "bob", cancel.clone(), Refusal::NotOrganizer),
        ("eve", "bob", edited(&cancel, "ann@a", "eve@b"), Refusal::NotOrganizer),
        ("ann", "ann", cancel, Refusal::OwnMeeting),
        ("eve", "ann", reply("bob"), Refusal::NotOwnAnswer),
        ("cat", "ann", reply("cat"), Refusal::NotInvited),
        ("eve", "bob", reply("eve"), Refusal::Unknown),
        ("eve", "ann", edited(&reply("eve"), "UID:m", &format!("{SECOND}UID:m")), Refusal::Unknown),
        ("eve", "ann", message("COUNTER", &[EVE]), Refusal::Method),
    ] {
        assert_eq!(world.receive(from, to, &message, Origin::Mail), Err(refusal), "{message}");
    }
}

#[test]
fn replies_without_organizer_apply_in_order() {
    let mut world = World::with(&[EVE]);
    let reply = |answer: &str, day: u8| {
        let lines = format!("DTSTAMP:2027010{day}T000000Z\nATTENDEE;PARTSTAT={answer}:mailto:eve@b.test\n");
        edited(&message("REPLY", &[&lines]), "ORGANIZER:mailto:ann@a.test\n", "")
    };
    assert_eq!(world.receive("eve", "ann", &reply("ACCEPTED", 3), Origin::Mail), Ok(()));
    assert_eq!(world.receive("eve", "ann", &reply("ACCEPTED", 3), Origin::Mail), Err(Refusal::Unchanged));
    assert_eq!(world.receive("eve", "ann", &reply("DECLINED", 2), Origin::Mail), Err(Refusal::Outdated));
    let mut copy = world.copies["ann"].clone();
    assert!(!record_deliveries(&mut copy, &[(address("eve"), Delivery::Sent)].into()));
    assert!(text(&copy).contains("SCHEDULE-STATUS=2.0"));
}

#[test]
fn wrong_clock_blocks_no_later_message() {
    const YEAR_MS: i64 = 365 * 86_400_000;
    for (first, then) in [(YEAR_MS, 0), (0, -YEAR_MS), (0, -NOW_MS)] {
        let mut world = World { clock_error_ms: first, ..World::default() };
        world.put("ann", Some(calendar(&[BOB]))).unwrap();
        world.answer("bob", "ACCEPTED");
        world.clock_error_ms = then;
        world.answer("bob", "TENTATIVE");
        assert!(world.text("ann").contains("PARTSTAT=TENTATIVE"), "{first} {then}");
        world.edit("ann", "SUMMARY:Plan", "SUMMARY:Talk").unwrap();
        assert!(world.text("bob").contains("SUMMARY:Talk"), "{first} {then}");
        world.put("ann", None).unwrap();
        assert!(world.text("bob").contains("STATUS:CANCELLED"), "{first} {then}");
    }
}

#[test]
fn cancellation_of_following_occurrences_ends_rule() {
    let mut world = World::with(&[&format!("{WEEKLY}{EVE}")]);
    let cancel = message("CANCEL", &["RECURRENCE-ID;RANGE=THISANDFUTURE:20270111T080000Z\nSEQUENCE:1\n"]);
    world.receive("ann", "eve", &cancel, Origin::Mail).unwrap();
    assert!(world.text("eve").contains("RRULE:FREQ=WEEKLY;UNTIL=20270111T075959Z"));
}

#[test]
fn sequence_of_attendee_blocks_no_message() {
    let mut world = World::with(&[EVE]);
    let first = world.sent[0].1.clone();
    world.edit("eve", "SEQUENCE:0", "SEQUENCE:4").unwrap();
    world.edit("eve", "SEQUENCE:4", "SEQUENCE:5").unwrap();
    world.edit("ann", "T090000", "T100000").unwrap();
    assert!(world.text("eve").contains("T100000"));
    assert_eq!(world.receive("ann", "eve", &first, Origin::Mail), Err(Refusal::Outdated));
    world.edit("eve", "SEQUENCE:1", "SEQUENCE:5").unwrap();
    world.put("ann", None).unwrap();
    assert!(world.text("eve").contains("STATUS:CANCELLED"));
}

#[test]
fn answered_occurrence_takes_message_with_own_sequence() {
    for method in ["REQUEST", "CANCEL"] {
        let mut world = World::with(&[&format!("{WEEKLY}SEQUENCE:3\n{EVE}")]);
        world.add("eve", &format!("{SECOND}SEQUENCE:3\nATTENDEE;PARTSTAT=ACCEPTED:mailto:eve@b.test\n"));
        let sent = |day| message(method, &[&format!("{SECOND}SEQUENCE:1\nDTSTAMP:{day}T000000Z\n{EVE}")]);
        assert_eq!(world.receive("ann", "eve", &sent("20261201"), Origin::Mail), Err(Refusal::Outdated));
        assert_eq!(world.receive("ann", "eve", &sent("20270102"), Origin::Mail), Ok(()));
    }
}

#[test]
fn room_answers_each_part() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}"), &format!("{SECOND}{BOB}")]);
    let planned =
        answer(&world.copies["bob"], &Addresses::new([address("bob")]), &BTreeSet::from([None]), NOW_MS);
    world.deliver("bob", &planned.dispatch.unwrap());
    assert_eq!(world.answers("ann", "bob"), ["DECLINED", "ACCEPTED"]);
}

#[test]
fn large_meeting_has_linear_costs() {
    let attendees = |count| (0..count).map(|n| format!("ATTENDEE:mailto:u{n}@a.test\n")).collect::<String>();
    assert_eq!(
        World::default().put("ann", Some(calendar(&[&attendees(10_000)]))),
        Err(Invalid::Attendees.into())
    );
    let mut world = World::with(&[&attendees(50)]);
    assert_eq!(world.sent.len(), 1);
    (0..50).for_each(|n| drop(world.answer(&format!("u{n}"), "ACCEPTED")));
    assert_eq!(world.refreshes, 10);
}

#[test]
fn replies_cannot_multiply_large_series() {
    let description = format!("DESCRIPTION:{}\n", "x".repeat(300_000));
    let mut world = World::with(&[&format!("RRULE:FREQ=DAILY\n{description}{EVE}")]);
    let declined =
        |day| format!("RECURRENCE-ID:202702{day}T080000Z\nATTENDEE;PARTSTAT=DECLINED:mailto:eve@b.test\n");
    let parts: Vec<String> = (10..20).map(declined).collect();
    let reply = message("REPLY", &parts.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(world.receive("eve", "ann", &reply, Origin::Mail), Err(Refusal::TooLarge));
}

#[test]
fn guest_of_one_occurrence_gets_privacy_of_series() {
    let world = World::with(&[&format!("{WEEKLY}CLASS:PRIVATE\n"), &format!("{SECOND}{BOB}{EVE}")]);
    assert!(["bob", "eve"].iter().all(|name| world.text(name).contains("CLASS:PRIVATE")));
}

#[test]
fn only_earlier_guests_get_updates() {
    let mut world = World::with(&[BOB]);
    assert_eq!(
        world.edit("ann", "SUMMARY:Plan", &format!("{EVE}SUMMARY:Other")).unwrap(),
        "REQUEST eve, REQUEST bob"
    );
    assert_eq!(Vec::from_iter(world.sent.iter().map(|(notice, _)| notice.is_update)), [false, true]);
}

#[test]
fn privacy_of_apple_reaches_guests_and_survives_merge() {
    let [mut south, mut north] = [(); 2].map(|()| World::with(&[BOB]));
    south.edit("ann", "VERSION:2.0", "VERSION:2.0\nX-CALENDARSERVER-ACCESS:CONFIDENTIAL").unwrap();
    assert!(south.text("bob").contains("CLASS:PRIVATE"));
    north.edit("ann", "T090000", "T100000").unwrap();
    let forks =
        [&south, &north].map(|world| Fork { calendar: &world.copies["ann"], written_ms: Some(NOW_MS) });
    let combined = combine(forks, &Addresses::new([address("ann")]), NOW_MS).unwrap();
    assert!(["T100000", "CLASS:PRIVATE"].iter().all(|line| text(&combined.object).contains(line)));
}

#[test]
fn empty_class_keeps_no_copy_public() {
    let mut world = World::with(&[&format!("{BOB}CLASS:\n")]);
    let private = edited(&world.copies["ann"], "CLASS:\n", "CLASS:PRIVATE\n");
    world.put("ann", Some(private)).unwrap();
    assert!(world.text("bob").contains("CLASS:PRIVATE"), "{}", world.text("bob"));
}

#[test]
fn exceptions_that_move_with_their_series_are_asked_again() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}"), &format!("{SECOND}{BOB}{EVE}")]);
    for name in ["bob", "eve"] {
        let mut copy = world.copies[name].clone();
        for part in copy.children_mut("VEVENT") {
            part::attendee_mut(part, &address(name)).unwrap().set_parameter("PARTSTAT", "ACCEPTED");
        }
        world.put(name, Some(copy)).unwrap();
        assert_eq!(world.answers("ann", name), ["ACCEPTED"; 2]);
    }
    let moved = edited(&edited(&world.copies["ann"], "T090000", "T110000"), "T080000Z", "T100000Z");
    world.put("ann", Some(moved)).unwrap();
    for (owner, name) in [("ann", "bob"), ("bob", "bob"), ("ann", "eve"), ("eve", "eve")] {
        assert_eq!(world.answers(owner, name), ["NEEDS-ACTION"; 2], "{name} in the copy of {owner}");
    }
}

#[test]
fn invitation_after_cancellation_starts_anew() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}")]);
    let invited = world.copies["ann"].clone();
    for name in ["bob", "eve"] {
        world.answer(name, "ACCEPTED");
        world.edit(name, WEEKLY, &format!("{WEEKLY}EXDATE:20270111T080000Z\n")).unwrap();
    }
    world.put("ann", Some(calendar(&[WEEKLY]))).unwrap();
    world.put("ann", Some(invited)).unwrap();
    for name in ["bob", "eve"] {
        assert_eq!(world.answers(name, name), ["NEEDS-ACTION"]);
        assert!(!world.text(name).contains("EXDATE"), "{}", world.text(name));
    }
}

#[test]
fn late_answer_to_series_keeps_newer_one() {
    let mut world = World::with(&[&format!("{WEEKLY}{EVE}")]);
    for (second, id, answer) in [(1, "", "ACCEPTED"), (3, SECOND, "ACCEPTED"), (2, "", "DECLINED")] {
        let lines =
            format!("{id}DTSTAMP:20260101T00000{second}Z\nATTENDEE;PARTSTAT={answer}:mailto:eve@b.test\n");
        world.receive("eve", "ann", &message("REPLY", &[&lines]), Origin::Mail).unwrap();
    }
    assert_eq!(world.answers("ann", "eve"), ["DECLINED", "ACCEPTED"]);
}

#[test]
fn recounted_copy_takes_the_next_update() {
    for agent in ["", ";SCHEDULE-AGENT=CLIENT"] {
        let mut world = World::default();
        let added = edited(&calendar(&[EVE]), "ORGANIZER", &format!("ORGANIZER{agent}"));
        world.copies.insert("eve".into(), added);
        world.edit("eve", "UID:m", "UID:m\nSEQUENCE:5").unwrap();
        let update = message("REQUEST", &[&format!("{EVE}SEQUENCE:1\nLOCATION:Hall\n")]);
        assert_eq!(world.receive("ann", "eve", &update, Origin::Mail), Ok(()), "{agent}");
    }
}

#[test]
fn occurrence_outlasts_series_that_arrive_late() {
    let request = |number: u32, lines: &str| {
        message("REQUEST", &[&format!("{EVE}SEQUENCE:{number}\nDTSTAMP:20260101T00000{number}Z\n{lines}")])
    };
    let earlier = request(0, &format!("DTSTART:20270104T060000Z\nDURATION:PT1H\n{WEEKLY}"));
    let mut world = World::default();
    for mail in [request(2, &format!("{SECOND}LOCATION:Hall\n")), earlier, request(1, WEEKLY)] {
        world.receive("ann", "eve", &mail, Origin::Mail).unwrap();
    }
    assert!(world.text("eve").contains("LOCATION:Hall"), "{}", world.text("eve"));
}

#[test]
fn answered_occurrence_takes_its_late_change() {
    let request = |second: u32, lines: &str| {
        message("REQUEST", &[&format!("{EVE}DTSTAMP:20260101T00000{second}Z\n{lines}")])
    };
    let mut world = World::default();
    world.receive("ann", "eve", &request(0, WEEKLY), Origin::Mail).unwrap();
    world.add("eve", &format!("{SECOND}ATTENDEE;PARTSTAT=DECLINED:mailto:eve@b.test\n"));
    world.receive("ann", "eve", &request(2, &format!("{WEEKLY}LOCATION:Attic\n")), Origin::Mail).unwrap();
    world.receive("ann", "eve", &request(1, &format!("{SECOND}LOCATION:Hall\n")), Origin::Mail).unwrap();
    assert!(world.text("eve").contains("LOCATION:Hall"), "{}", world.text("eve"));
    assert_eq!(world.answers("eve", "eve"), ["NEEDS-ACTION", "DECLINED"]);
}

#[test]
fn occurrence_survives_removal_from_its_series() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}"), &format!("{SECOND}{EVE}")]);
    let without = calendar(&[&format!("{WEEKLY}{BOB}"), &format!("{SECOND}{EVE}")]);
    assert_eq!(world.put("ann", Some(without)).unwrap(), "CANCEL eve, REQUEST eve");
    let live = world.copies["eve"].children("VEVENT").filter(|part| !part::is_cancelled(part));
    assert_eq!(live.count(), 1, "{}", world.text("eve"));
}

#[test]
fn deletion_with_raised_sequence_declines() {
    let mut world = World::with(&[&format!("{WEEKLY}{EVE}")]);
    world.answer("eve", "ACCEPTED");
    world.edit("eve", "SEQUENCE:0", "SEQUENCE:1\nEXDATE:20270111T080000Z").unwrap();
    assert_eq!(world.answers("ann", "eve"), ["ACCEPTED", "DECLINED"]);
}

#[test]
fn occurrence_of_later_series_takes_no_answer() {
    let mut world = World::with(&[&format!("{WEEKLY}{EVE}")]);
    world.answer("eve", "ACCEPTED");
    let times = "RECURRENCE-ID:20270111T100000Z\nDTSTART:20270111T100000Z\nDURATION:PT1H\n";
    let early = message("REQUEST", &[&format!("{times}SEQUENCE:1\nDTSTAMP:20270102T000000Z\n{EVE}")]);
    world.receive("ann", "eve", &early, Origin::Mail).unwrap();
    assert_eq!(world.answers("eve", "eve"), ["ACCEPTED", "NEEDS-ACTION"]);
}

#[test]
fn occurrence_cancelled_by_guest_stays_declined() {
    let mut world = World::with(&[&format!("{WEEKLY}{BOB}{EVE}")]);
    world.answer("bob", "ACCEPTED");
    world.add("bob", &format!("{SECOND}STATUS:CANCELLED\nATTENDEE;PARTSTAT=ACCEPTED:mailto:bob@a.test\n"));
    for owner in ["ann", "bob"] {
        assert_eq!(world.answers(owner, "bob"), ["ACCEPTED", "DECLINED"], "{owner}");
    }
}

#[test]
fn late_answer_counts_until_client_moves_its_meeting() {
    let version = |number: u32, lines: &str| {
        calendar(&[&format!("SEQUENCE:{number}\n{lines}ATTENDEE;SCHEDULE-AGENT=CLIENT:mailto:eve@b.test\n")])
    };
    let reply = message("REPLY", &["ATTENDEE;PARTSTAT=ACCEPTED:mailto:eve@b.test\n"]);
    let moved = "DTSTART:20270105T080000Z\nDURATION:PT1H\n";
    for (lines, outcome) in [("LOCATION:Hall\n", Ok(())), (moved, Err(Refusal::Outdated))] {
        let mut world = World::default();
        for copy in [version(0, ""), version(1, "LOCATION:Attic\n"), version(2, lines)] {
            assert_eq!(world.put("ann", Some(copy)).unwrap(), "");
        }
        assert!(world.text("ann").contains("SEQUENCE:2"));
        assert_eq!(world.receive("eve", "ann", &reply, Origin::Mail), outcome, "{lines}");
    }
}

#[test]
fn write_that_would_drop_answered_days_is_refused() {
    let description = format!("DESCRIPTION:{}\n", "x".repeat(300_000));
    let series = format!("RRULE:FREQ=DAILY\n{description}{EVE}");
    let declined = |day: u32| {
        format!(
            "RECURRENCE-ID:202702{day}T080000Z\nDTSTART:202702{day}T080000Z\nDURATION:PT1H\n{description}\
             ATTENDEE;PARTSTAT=DECLINED;X-STERNA-STAMP=1:mailto:eve@b.test\n"
        )
    };
    let parts: Vec<String> = [series].into_iter().chain((10..20).map(declined)).collect();
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    let mut world = World { merges_answers: true, ..World::default() };
    world.copies.insert("ann".into(), calendar(&parts));
    assert_eq!(world.put("ann", Some(calendar(&parts[..1]))), Err(Forbidden::Stale));
    assert_eq!(world.put("ann", Some(calendar(&parts[..9]))).unwrap(), "");
    assert_eq!(world.answers("ann", "eve")[1..], ["DECLINED"; 10]);
}

#[test]
fn note_of_lost_line_replaces_no_sound_one() {
    let long = "x".repeat(9_000);
    for (name, note) in [
        ("ATTACH", "ATTACH;FILENAME=lost.txt:VGhpcyBmaWxlIHdhcyBsb3N0IG9uIHRoZSBzZXJ2ZXIu"),
        ("DESCRIPTION", "DESCRIPTION:This text was lost on the server."),
        ("X-ALT-DESC", "X-ALT-DESC;FMTTYPE=text/html:This text was lost on the server."),
        ("IMAGE", "COMMENT:An image was lost on the server."),
    ] {
        let line = format!("{name}:{long}");
        let mut world = World::with(&[&format!("{line}\n{BOB}{EVE}")]);
        let damaged = edited(&world.copies["ann"], &line, note);
        world.copies.insert("ann".into(), damaged);
        world.edit("ann", "SUMMARY:Plan", "SUMMARY:Budget").unwrap();
        for guest in ["bob", "eve"] {
            let copy = world.text(guest);
            assert!(
                copy.contains("Budget") && copy.contains(&line) && !copy.contains(note),
                "{name} {guest}"
            );
        }
        world.edit("ann", note, "LOCATION:Hall").unwrap();
        assert!(!world.text("bob").contains(&line), "the organizer has removed {name}");
    }
}

#[test]
fn answer_to_time_that_restore_has_lost_does_not_count() {
    let mut world = World::with(&[EVE]);
    let saved = world.copies["ann"].clone();
    world.edit("ann", "T090000", "T100000").unwrap();
    world.answer("eve", "ACCEPTED");
    let reply = world.sent[0].1.clone();
    *world.copies.get_mut("ann").unwrap() = saved;
    assert_eq!(world.receive("eve", "ann", &reply, Origin::Mail), Err(Refusal::Outdated));
}

#[test]
fn recounted_answer_counts_with_start_written_otherwise() {
    for start in [
        "DTSTART;TZID=Unknown:20270104T090000",
        "DTSTART:20270104T090000",
        "DTSTART:20270104T070000Z",
        "DTSTART;VALUE=DATE:20270104",
        "DTSTART;TZID=Europe/Berlin:20270111T090000",
    ] {
        let mut world = World::with(&[&format!("{WEEKLY}{EVE}")]);
        let lines = format!("{start}\nSEQUENCE:1\nATTENDEE;PARTSTAT=ACCEPTED:mailto:eve@b.test\n");
        assert_eq!(
            world.receive("eve", "ann", &message("REPLY", &[&lines]), Origin::Mail),
            Ok(()),
            "{start}"
        );
        assert_eq!(world.answers("ann", "eve"), ["ACCEPTED"], "{start}");
    }
}

#[test]
fn new_role_is_sent_to_that_attendee() {
    let mut world = World::with(&[&format!("{BOB}{EVE}")]);
    let optional = calendar(&[&format!("{BOB}ATTENDEE;ROLE=OPT-PARTICIPANT:mailto:eve@b.test\n")]);
    assert_eq!(world.put("ann", Some(optional)).unwrap(), "REQUEST eve");
    assert!(text(&world.sent[0].1).contains("ROLE=OPT-PARTICIPANT"));
}
