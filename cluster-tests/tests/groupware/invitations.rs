//! The right to change a meeting by mail, and what the user can confirm. The mails imitate those of providers.

use serde_json::json;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::TestServer;

use super::jmap_calls::{call, client, get, start, text, update};
use crate::support::calendars::{self, find, people};
use crate::support::incoming::{self, checking_server, trace_with};
use crate::support::mail;

const ANN: &str = "ann@example.test";
const BOB: &str = "bob@example.test";
const FROM_ORA: &str = "From: <ora@far.test>";
const ORA: &str = "ORGANIZER:mailto:ora@far.test";
const CHANGED: &str = "calendar_changed";
const UNCHANGED: &str = "calendar_unchanged";

/// Returns a message that invites ann at an hour of one day.
fn itip(method: &str, uid: &str, sequence: u32, hour: u32, lines: &str) -> String {
    let lines = format!(
        "SEQUENCE:{sequence}\nDTSTART:20600105T{hour:02}0000Z\nDURATION:PT1H\n\
         ATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{ANN}\n{lines}"
    );
    with_method(method, &event(uid, &lines))
        .replace("20260101T000000Z", &format!("20260101T0000{sequence:02}Z"))
}

fn with_method(method: &str, object: &str) -> String {
    object.replace("VERSION:2.0", &format!("VERSION:2.0\r\nMETHOD:{method}"))
}

fn mail_with(header: &str, calendar: &str) -> String {
    format!("{header}\r\nTo: <{ANN}>\r\nSubject: Plans\r\nContent-Type: text/calendar\r\n\r\n{calendar}")
}

/// A server that checks senders, and a domain elsewhere that SPF confirms.
struct Office {
    server: TestServer,
    ann: DavClient,
    _names: NameServer,
}

impl Office {
    fn start() -> Self {
        let names = NameServer::start();
        names.add_text("far.test", "v=spf1 ip4:127.0.0.0/8 -all");
        names.add_text("weak.test", "v=spf1 ?all");
        let server = checking_server(&names, &["ann"], "[public]\ndav = true\n");
        let ann = DavClient::new(&server, "ann");
        ann.list(&ann.calendars(""));
        Self { ann, server, _names: names }
    }

    /// Delivers a message to ann, waits for a step, and returns the trace.
    #[track_caller]
    fn send(&self, header: &str, calendar: &str, step: &str) -> String {
        let id = incoming::send(&self.server, "bounces@far.test", &[ANN], &mail_with(header, calendar));
        trace_with(&self.server, &id, step)
    }

    fn copy(&self, uid: &str) -> String {
        find(&self.ann, uid).expect("a copy").text
    }

    fn store(&self, uid: &str, object: &str) {
        self.ann.put(&self.ann.calendars(&format!("calendar/{uid}.ics")), object).expect(201);
    }

    /// Presses the button, and returns the outcome.
    fn confirm(&self, calendar: &str) -> String {
        let ann = client(&self.server, "ann");
        let blob = ann.upload(calendar.as_bytes()).expect("a blob");
        text(&call(&ann, "CalendarEvent/applyMessage", json!({"blobId": blob}))["outcome"])
    }
}

/// Submits a message with the login of `account`, and returns its queue id.
fn submit(server: &TestServer, account: &str, recipient: &str, message: &str) -> String {
    let mut wire = mail::log_in_to_submit(server, account);
    wire.ask(&format!("MAIL FROM:<{account}@example.test>"), "250");
    wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    wire.ask("DATA", "354");
    wire.send(message.as_bytes());
    wire.ask(".", "250").remove(0).rsplit(' ').next().expect("an id").to_owned()
}

#[test]
fn event_keeps_the_file_of_its_invitation() {
    let office = Office::start();
    let mail = |sequence: u32, content: &str| {
        let calendar = itip("REQUEST", "plan", sequence, 9, &format!("{ORA}\nATTACH:CID:plan@far.test"));
        format!(
            "{FROM_ORA}\r\nTo: <{ANN}>\r\nSubject: Plans\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n\
             --b\r\nContent-Type: text/calendar\r\n\r\n{calendar}\r\n\
             --b\r\nContent-Type: application/pdf; name=Plan.pdf\r\nContent-ID: <plan@far.test>\r\n\r\n{content}\r\n\
             --b--\r\n"
        )
    };
    let file = || find(&office.ann, "plan").expect("a copy").value("ATTACH").map(str::to_owned);
    let id = incoming::send(&office.server, "bounces@far.test", &[ANN], &mail(0, "first"));
    trace_with(&office.server, &id, CHANGED);
    assert_eq!(file().as_deref(), Some("Zmlyc3Q="));

    // The webmail adds what it has parsed, or lets the server apply the part.
    let ann = client(&office.server, "ann");
    let part = format!("{}_1", ann.upload(mail(1, "second").as_bytes()).expect("a blob"));
    let parsed = call(&ann, "CalendarEvent/parse", json!({"blobIds": [part]}));
    let links = parsed["parsed"][&part][0]["links"].to_string();
    assert!(links.contains("data:application/pdf;base64,c2Vjb25k") && links.contains("Plan.pdf"), "{parsed}");
    assert_eq!(call(&ann, "CalendarEvent/applyMessage", json!({"blobId": part}))["outcome"], "applied");
    assert_eq!(file().as_deref(), Some("c2Vjb25k"));
}

#[test]
fn accepted_sender_alone_changes_its_meeting() {
    let office = Office::start();
    // The header, the organizer, and the header of another customer or guest.
    let shapes = [
        (
            "icloud",
            "From: Ora <noreply@far.test>\r\nReply-To: <2_GEZDGNBV@imip.far.test>",
            "ORGANIZER;CN=Ora;EMAIL=ora@far.test:mailto:2_GEZDGNBV@imip.far.test",
            "From: Ora <noreply@far.test>\r\nReply-To: <2_MFRGGZDF@imip.far.test>",
        ),
        (
            "google",
            "From: <ora@far.test>\r\nSender: Calendar <calendar-notification@far.test>",
            "ORGANIZER;CN=Team:mailto:c_81f3@group.calendar.far.test",
            "From: <eve@far.test>\r\nSender: Calendar <calendar-notification@far.test>",
        ),
        (
            "assistant",
            "From: <max@far.test>",
            "ORGANIZER;SENT-BY=\"mailto:max@far.test\":mailto:ora@far.test",
            "From: <eve@far.test>\r\nReply-To: <max@far.test>",
        ),
    ];
    for (uid, header, organizer, rival) in shapes {
        let invitation = itip("REQUEST", uid, 0, 9, organizer);
        office.send(header, &invitation, UNCHANGED);
        let added = invitation.replace("METHOD:REQUEST\r\n", "").replace("NEEDS-ACTION", "ACCEPTED");
        office.store(uid, &added.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT"));
        office.send(rival, &itip("REQUEST", uid, 7, 20, organizer), UNCHANGED);
        office.send(
            header,
            &itip("CANCEL", uid, 7, 9, "ORGANIZER:mailto:2_MFRGGZDF@imip.far.test"),
            UNCHANGED,
        );
        office.send(header, &itip("REQUEST", uid, 1, 11, organizer), CHANGED);
        assert!(office.copy(uid).contains("T110000Z"));
        office.send(rival, &itip("CANCEL", uid, 8, 11, organizer), UNCHANGED);
        office.send(header, &itip("CANCEL", uid, 2, 11, organizer), CHANGED);
        assert!(office.copy(uid).contains("STATUS:CANCELLED"));
    }

    // A booking service is the organizer for all its customers.
    let booking = |method, sequence| itip(method, "booking", sequence, 9, "ORGANIZER:mailto:book@far.test");
    let of = |customer: &str| format!("From: <book@far.test>\r\nReply-To: <{customer}@far.test>");
    office.send(&of("ora"), &booking("REQUEST", 0), CHANGED);
    office.send(&of("eve"), &booking("CANCEL", 1), UNCHANGED);
    assert_eq!(office.confirm(&booking("CANCEL", 1)), "applied");
    assert!(office.copy("booking").contains("STATUS:CANCELLED"));
    assert_eq!(office.confirm(&booking("REQUEST", 0)), "outdated");
}

#[test]
fn guest_gains_nothing_beside_unauthenticated_invitation() {
    let office = Office::start();
    let organizer = "ORGANIZER:mailto:ora@weak.test";
    let invitation = itip("REQUEST", "weak", 0, 9, organizer);
    assert!(office.send("From: <ora@weak.test>", &invitation, UNCHANGED).contains("not authenticated"));
    office.send("From: <eve@far.test>", &invitation, UNCHANGED);
    let added = invitation.replace("METHOD:REQUEST\r\n", "");
    office.store("weak", &added.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT"));
    office.send("From: <eve@far.test>", &itip("CANCEL", "weak", 1, 9, organizer), UNCHANGED);
    assert!(!office.copy("weak").contains("STATUS:CANCELLED"));
}

#[test]
fn organizer_confirms_answers_and_proposals() {
    let office = Office::start();
    let answer = |method, hour: u32, guest: &str| {
        let lines =
            format!("DTSTART:20600105T{hour:02}0000Z\nDURATION:PT1H\nORGANIZER:mailto:{ANN}\n{guest}");
        with_method(method, &event("own", &lines))
    };
    let invited = answer("REQUEST", 9, "ATTENDEE;SCHEDULE-AGENT=CLIENT:mailto:ora@far.test");
    office.store("own", &invited.replace("METHOD:REQUEST\r\n", ""));
    let has = |guest: &str, given: &str| {
        office.copy("own").lines().any(|line| line.ends_with(guest) && line.contains(given))
    };
    for (guest, from) in [("ora@far.test", "noreply"), ("max@far.test", "max")] {
        let reply = answer("REPLY", 9, &format!("ATTENDEE;PARTSTAT=ACCEPTED:mailto:{guest}"));
        office.send(&format!("From: <{from}@far.test>"), &reply, UNCHANGED);
        assert!(!has(guest, "ACCEPTED"));
        assert_eq!(office.confirm(&reply), "applied");
        assert!(has(guest, "ACCEPTED"));
    }
    let counter = answer("COUNTER", 14, "ATTENDEE;PARTSTAT=TENTATIVE:mailto:ora@far.test");
    office.send(FROM_ORA, &counter, CHANGED);
    assert!(has("ora@far.test", "TENTATIVE") && office.copy("own").contains("T090000Z"));
    assert_eq!([office.confirm(&counter), office.confirm(&counter)], ["applied", "unchanged"]);
    assert!(office.copy("own").contains("DTSTART:20600105T140000Z"));
}

#[test]
fn late_and_doubled_mail_gives_same_calendar() {
    let office = Office::start();
    office.send(FROM_ORA, &itip("CANCEL", "single", 1, 9, ORA), UNCHANGED);
    office.send(FROM_ORA, &itip("REQUEST", "single", 0, 9, ORA), CHANGED);
    assert!(office.copy("single").contains("STATUS:CANCELLED"));

    let series = itip("REQUEST", "series", 0, 9, &format!("{ORA}\nRRULE:FREQ=DAILY;COUNT=5"));
    let moved = itip("REQUEST", "series", 1, 15, &format!("{ORA}\nRECURRENCE-ID:20600106T090000Z"));
    office.send(FROM_ORA, &moved, CHANGED);
    office.send(FROM_ORA, &series, CHANGED);
    let copy = find(&office.ann, "series").expect("a copy");
    assert!(copy.text.contains("COUNT=5") && copy.text.contains("T150000Z"), "{}", copy.text);
    office.ann.delete(&copy.path).expect(204);
    office.send(FROM_ORA, &series, UNCHANGED);
    assert!(find(&office.ann, "series").is_none());
}

#[test]
fn invitations_get_reminders() {
    let office = Office::start();
    let lines =
        format!("{ORA}\nBEGIN:VALARM\nACTION:DISPLAY\nDESCRIPTION:REMINDER\nTRIGGER:-PT15M\nEND:VALARM");
    office.send(FROM_ORA, &itip("REQUEST", "first", 0, 9, &lines), CHANGED);
    assert!(office.copy("first").contains("TRIGGER:-PT15M"));

    let ann = client(&office.server, "ann");
    let calendar = text(&call(&ann, "Calendar/get", json!({}))["list"][0]["id"]);
    let alerts = json!({"a": {"trigger": {"@type": "OffsetTrigger", "offset": "-PT5M"}}});
    assert_eq!(update(&ann, "Calendar", &calendar, json!({"defaultAlertsWithTime": alerts})), Ok(()));
    assert_eq!(get(&ann, "Calendar", &calendar)["defaultAlertsWithTime"]["a"]["trigger"]["offset"], "-PT5M");
    office.send(FROM_ORA, &itip("REQUEST", "second", 0, 9, &lines), CHANGED);
    let copy = office.copy("second");
    assert!(copy.contains("TRIGGER:-PT5M") && !copy.contains("-PT15M"), "{copy}");
}

#[test]
fn strangers_fill_only_their_allowance() {
    let office = Office::start();
    // The allowance has 100 kB, and half of it is for one organizer.
    office.server.cli(&["account", "set", ANN, "--quota", "2MB"]);
    let send = |name: &str, uid: &str, step: &str| {
        let text = format!("{}\n ", "x".repeat(70)).repeat(500);
        let lines = format!("ORGANIZER:mailto:{name}@far.test\nDESCRIPTION:{text}.");
        let invitation = itip("REQUEST", uid, 0, 9, &lines).replace("20600105", "19970105");
        office.send(&format!("From: <{name}@far.test>"), &invitation, step)
    };
    send("ora", "a", CHANGED);
    assert!(send("ora", "b", UNCHANGED).contains("too many unanswered"));
    send("eve", "c", CHANGED);
    send("max", "d", UNCHANGED);
    let copy = find(&office.ann, "a").expect("a copy");
    office
        .ann
        .put(&copy.path, &copy.text.replace("NEEDS-ACTION", "ACCEPTED").replace('\n', "\r\n"))
        .expect(204);
    send("max", "d", CHANGED);
}

#[test]
fn colleagues_mail_needs_calendar_right_and_same_account() {
    let server = start(&["ann", "bob", "max"]);
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(&server, name));
    let copy = |uid: &str| find(&bob, uid).expect("a copy").text;
    let from_ann = format!("From: {ANN}");
    let meeting = |uid: &str, hour: u32| {
        event(uid, &format!("DTSTART:20980104T{hour:02}0000Z\nDURATION:PT1H\n{}", people("ann", "bob")))
    };
    let cancellation = |uid: &str| {
        let calendar = with_method("CANCEL", &meeting(uid, 9)).replace("DTSTAMP:2026", "DTSTAMP:2097");
        mail_with(&from_ann, &calendar)
    };
    calendars::invite(&server, "first");
    calendars::invite(&server, "second");

    server.cli(&["account", "share", ANN, "--with", "max@example.test", "--rights", "lrswipkxte"]);
    let mut wire = mail::log_in_to_submit(&server, "max");
    wire.ask("MAIL FROM:<max@example.test>", "250");
    wire.ask(&format!("RCPT TO:<{BOB}>"), "250");
    wire.ask("DATA", "354");
    wire.send(cancellation("first").as_bytes());
    assert!(wire.ask(".", "550").concat().contains("Only a delegate"));
    server.cli(&["calendar", "share", ANN, "--with", "max@example.test", "--level", "delegate"]);
    trace_with(&server, &submit(&server, "max", BOB, &cancellation("first")), CHANGED);
    // The stamp of that mail does not hold up the organizer.
    ann.put(&ann.calendars("calendar/first.ics"), &meeting("first", 11)).expect(204);
    wait_for("the move", || copy("first").contains("T110000Z").then_some(()));

    server.cli(&["account", "delete", ANN, "--yes"]);
    server.cli(&["account", "purge", ANN, "--yes"]);
    server.add_account("ann");
    let ann = DavClient::new(&server, "ann");
    wait_for("the new calendar", || calendars::query(&ann, &ann.calendars("calendar/")));
    ann.put(&ann.calendars("calendar/second.ics"), &meeting("second", 20)).expect(201);
    wait_for("the refusal", || find(&ann, "second").filter(|own| own.text.contains("SCHEDULE-STATUS=3.8")));
    trace_with(&server, &submit(&server, "ann", BOB, &cancellation("second")), UNCHANGED);
    let renamed = cancellation("second")
        .replace("mailto:ann@", "mailto:ann+new@")
        .replace("From: ann@", "From: ann+new@");
    trace_with(&server, &submit(&server, "ann", BOB, &renamed), UNCHANGED);
    assert!(!copy("second").contains("T200000Z"));
}

#[test]
fn new_account_cannot_change_older_copy() {
    let server = start(&["bob"]);
    let bob = DavClient::new(&server, "bob");
    let meeting = event("old", &format!("DTSTART:20980104T090000Z\nDURATION:PT1H\n{}", people("ann", "bob")));
    let copy = meeting.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT");
    bob.list(&bob.calendars(""));
    bob.put(&bob.calendars("calendar/old.ics"), &copy).expect(201);
    server.add_account("ann");
    let message = mail_with(&format!("From: {ANN}"), &with_method("CANCEL", &meeting));
    let trace = trace_with(&server, &submit(&server, "ann", BOB, &message), UNCHANGED);
    assert!(trace.contains("not the organizer"), "{trace}");
}

#[test]
fn answer_by_mail_reaches_own_copy() {
    let server = start(&["ann", "bob"]);
    calendars::invite(&server, "plans");
    let reply = event("plans", &people("ann", "bob").replace("NEEDS-ACTION", "DECLINED"));
    let message = mail_with("From: bob+phone@example.test", &with_method("REPLY", &reply));
    trace_with(&server, &submit(&server, "bob", ANN, &message), CHANGED);
    for name in ["ann", "bob"] {
        let user = DavClient::new(&server, name);
        wait_for("the answer", || {
            find(&user, "plans").filter(|copy| copy.text.contains("PARTSTAT=DECLINED"))
        });
    }
}
