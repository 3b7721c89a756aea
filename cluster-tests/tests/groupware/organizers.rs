//! After a write, the guests see what the organizer sees, or the writer learns that they do not.

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{TestServer, address};

use super::caldav::calendar;
use super::jmap_calls::{call, client, start, text};
use crate::support::calendars::{Found, find, people, query};
use crate::support::mail;

const WHEN: &str = "DTSTART:20980106T090000Z\nDURATION:PT1H\nSUMMARY:Plan";

fn meeting(uid: &str, lines: &str) -> String {
    event(uid, &format!("{WHEN}\n{lines}"))
}

fn path(user: &DavClient, uid: &str) -> String {
    user.calendars(&format!("calendar/{uid}.ics"))
}

fn office() -> (TestServer, [DavClient; 3]) {
    let server = start(&["ann", "bob", "cat"]);
    let users = ["ann", "bob", "cat"].map(|name| DavClient::new(&server, name));
    users.iter().for_each(|user| assert!(user.list(&user.calendars("calendar/")).is_empty()));
    (server, users)
}

/// Shares ann's default calendar with bob.
fn share(server: &TestServer, level: &str) {
    server.cli(&["calendar", "share", &address("ann"), "--with", &address("bob"), "--level", level]);
}

/// Waits until the user's default calendar has the meeting with this text.
#[track_caller]
fn sees(user: &DavClient, uid: &str, part: &str) -> Found {
    wait_for(&format!("{part} in {uid}"), || find(user, uid).filter(|found| found.text.contains(part)))
}

fn edited(found: &Found, from: &str, to: &str) -> String {
    assert!(found.text.contains(from), "{from} is not in {}", found.text);
    found.text.replace(from, to).replace('\n', "\r\n")
}

#[track_caller]
fn mail_with(server: &TestServer, name: &str, part: &str) -> String {
    wait_for(part, || mail::messages(server, name).into_iter().find(|message| message.contains(part)))
}

/// Returns when all that `from` has sent to `to` so far has arrived: an account's messages keep their order.
fn flush(from: &DavClient, to: &DavClient, uid: &str) {
    let lines = format!("ORGANIZER:mailto:{}\nATTENDEE:mailto:{}", from.address, to.address);
    from.put(&path(from, uid), &meeting(uid, &lines)).expect(201);
    sees(to, uid, "UID");
}

/// Updates an event by JMAP, as the webmail does.
fn update(server: &TestServer, name: &str, uid: &str, patch: &Value) {
    let event = jmap_event(server, name, uid);
    let arguments = json!({"update": {text(&event["id"]): patch}, "sendSchedulingMessages": true});
    let response = call(&client(server, name), "CalendarEvent/set", arguments);
    assert!(response["notUpdated"].is_null(), "{response}");
}

fn jmap_event(server: &TestServer, name: &str, uid: &str) -> Value {
    let all = call(&client(server, name), "CalendarEvent/get", json!({}));
    all["list"].as_array().expect("a list").iter().find(|one| one["uid"] == uid).expect("the event").clone()
}

#[test]
fn sharee_organizes_in_shared_calendar_while_share_lasts() {
    let (server, [ann, bob, cat]) = office();
    share(&server, "write");
    bob.put(&path(&ann, "m"), &meeting("m", &people("bob", "cat"))).expect(201);
    let copy = sees(&cat, "m", "NEEDS-ACTION");
    cat.put(&copy.path, &edited(&copy, "=NEEDS-ACTION", "=ACCEPTED")).expect(204);
    let answered = sees(&ann, "m", "PARTSTAT=ACCEPTED");
    ann.put(&answered.path, &edited(&answered, "T090000Z", "T100000Z")).expect(409);

    bob.put(&path(&ann, "n"), &meeting("n", &people("bob", "cat"))).expect(201);
    sees(&ann, "n", "SCHEDULE-STATUS=1.2");
    ann.delete(&path(&ann, "n")).expect(204);
    sees(&bob, "n", "SUMMARY:Plan");

    share(&server, "read");
    let copy = sees(&cat, "m", "ACCEPTED");
    cat.put(&copy.path, &edited(&copy, "=ACCEPTED", "=DECLINED")).expect(204);
    flush(&cat, &bob, "last");
    sees(&ann, "m", "PARTSTAT=ACCEPTED");
}

#[test]
fn move_between_calendars_cancels_nothing() {
    let (server, [ann, bob, cat]) = office();
    share(&server, "write");
    let mut place = path(&bob, "m");
    bob.put(&place, &meeting("m", &people("bob", "cat"))).expect(201);
    sees(&bob, "m", "SCHEDULE-STATUS=1.2");
    let invited = sees(&cat, "m", "UID");
    for target in [calendar(&bob, "work") + "m.ics", path(&ann, "m"), path(&bob, "m")] {
        bob.put(&target, &bob.get(&place).expect(200).body).expect(201);
        bob.delete(&place).expect(204);
        place = target;
    }
    flush(&bob, &cat, "last");
    assert_eq!(sees(&cat, "m", "UID").etag, invited.etag);

    let stored = bob.get(&place).expect(200).body;
    bob.delete(&place).expect(204);
    assert_eq!(sees(&cat, "m", "STATUS:CANCELLED").value("SEQUENCE"), Some("1"));
    bob.put(&path(&ann, "m"), &stored).expect(201);
    assert!(!sees(&cat, "m", "SEQUENCE:2").text.contains("CANCELLED"));
}

#[test]
fn guest_answers_but_changes_nothing_else() {
    let (server, [ann, bob, _]) = office();
    let series = "DTSTART;TZID=Europe/Berlin:20980106T090000\nDURATION:PT1H\nRRULE:FREQ=WEEKLY\nSUMMARY:Plan";
    ann.put(&path(&ann, "m"), &event("m", &format!("{series}\n{}", people("ann", "bob")))).expect(201);
    let copy = sees(&bob, "m", "NEEDS-ACTION");
    bob.put(&copy.path, &edited(&copy, "SUMMARY:Plan", "SUMMARY:Mine")).expect(409);
    let in_utc = edited(&copy, ";TZID=Europe/Berlin:20980106T090000", ":20980106T080000Z");
    bob.put(&copy.path, &in_utc.replace("=NEEDS-ACTION", "=ACCEPTED")).expect(204);
    sees(&ann, "m", "PARTSTAT=ACCEPTED");
    sees(&bob, "m", "Europe/Berlin:20980106T090000");

    ann.put(&path(&ann, "tag"), &meeting("tag", &people("ann", "bob+x"))).expect(201);
    let copy = sees(&bob, "tag", "MEMBER");
    let answer =
        |line: &str| line.replacen("NEEDS-ACTION", "ACCEPTED", line.contains("MEMBER").into()) + "\r\n";
    bob.put(&copy.path, &copy.text.lines().map(answer).collect::<String>()).expect(204);
    let answered = sees(&ann, "tag", "PARTSTAT=ACCEPTED");
    assert_eq!(answered.text.matches("ATTENDEE").count(), 1, "{}", answered.text);
    mail_with(&server, "ann", &format!("Attendee: {}", address("bob+x")));
}

#[test]
fn organizer_reaches_alias_and_guests_of_other_client() {
    let (server, [ann, bob, _]) = office();
    let by_client = people("ann", "bob").replace("ATTENDEE", "ATTENDEE;SCHEDULE-AGENT=CLIENT");
    ann.put(&path(&ann, "m"), &meeting("m", &by_client)).expect(201);
    update(&server, "ann", "m", &json!({"start": "2098-01-06T11:00:00"}));
    sees(&bob, "m", "T110000");
    sees(&ann, "m", "SCHEDULE-AGENT=CLIENT");

    server.cli(&["alias", "add", &address("sales"), &address("ann"), &address("bob")]);
    ann.put(&path(&ann, "all"), &meeting("all", &people("ann", "sales"))).expect(201);
    sees(&bob, "all", "SUMMARY:Plan");

    let guests = people("ann", "bob");
    let moved = "RECURRENCE-ID:20980113T090000Z\nDTSTART:20980114T090000Z\nDURATION:PT1H";
    let lines = format!("RRULE:FREQ=WEEKLY\n{guests}\nEND:VEVENT\nBEGIN:VEVENT\nUID:w\n{moved}\n{guests}");
    ann.put(&path(&ann, "w"), &meeting("w", &lines)).expect(201);
    let series = sees(&ann, "w", "SCHEDULE-STATUS=1.2");
    ann.put(&series.path, &edited(&series, "RRULE:", "EXDATE:20980113T090000Z\nRRULE:")).expect(204);
    for user in [&ann, &bob] {
        assert!(!sees(user, "w", "EXDATE").text.contains("20980114"));
    }
}

#[test]
fn imports_book_rooms_and_send_only_after_change() {
    let (server, [ann, bob, _]) = office();
    let hall = address("hall");
    server.cli(&["account", "add", &hall, "--shared"]);
    server.cli(&["account", "set", &hall, "--room"]);
    let own = meeting("own", &format!("{}\nATTENDEE;PARTSTAT=ACCEPTED:mailto:{hall}", people("ann", "bob")));
    let guests = format!("ATTENDEE:mailto:{}\nATTENDEE:mailto:{}", ann.address, bob.address);
    let team = meeting("team", &format!("ORGANIZER:mailto:c_1@group.calendar.google.com\n{guests}"));
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("a.ics"), own + &team).expect("written");
    let import = || {
        let files = folder.path().to_str().expect("UTF-8");
        server.cli(&["import", "calendars", &ann.address, files, "--into", "Trial", "--replace"]);
        let mut calendars = ann.list(&ann.calendars("")).into_iter();
        let has_both = |path: &String| query(&ann, path).is_some_and(|all| all.len() == 2);
        calendars.find(|path| !path.contains("/inbox") && has_both(path)).expect("both meetings")
    };
    let trial = import();
    let is_booked = |found: &Found| found.text.contains("SCHEDULE-STATUS=2.0");
    wait_for("the booking", || query(&ann, &trial)?.into_iter().find(is_booked));
    bob.put(&path(&bob, "clash"), &meeting("clash", &people("bob", "hall"))).expect(201);
    sees(&bob, "clash", "DECLINED");

    ann.delete(&trial).expect(204);
    flush(&ann, &bob, "last");
    bob.put(&path(&bob, "free"), &meeting("free", &people("bob", "hall"))).expect(201);
    sees(&bob, "free", "ACCEPTED");
    import();
    update(&server, "ann", "team", &json!({"start": "2098-01-06T11:00:00"}));
    assert_eq!(sees(&bob, "team", "T110000").value("ORGANIZER"), Some(&*format!("mailto:{}", ann.address)));
    assert!(!mail::messages(&server, "bob").iter().any(|message| message.contains("method=CANCEL")));
}

#[test]
fn undelivered_message_is_reported_and_cancellation_retried() {
    let (server, [ann, ..]) = office();
    ann.put(&path(&ann, "typo"), &meeting("typo", &people("ann", "bbo"))).expect(201);
    let report = mail_with(&server, "ann", "Subject: Not delivered: Invitation: Plan");
    assert!(report.contains(&format!("{}: the address does not exist", address("bbo"))), "{report}");
    sees(&ann, "typo", "SCHEDULE-STATUS=3.7");
    assert!(jmap_event(&server, "ann", "typo").to_string().contains(r#""scheduleStatus":["3.7"]"#));

    let limit = |count: &str| server.cli(&["account", "set", &ann.address, "--recipients-per-day", count]);
    limit("1");
    let lines = format!("ORGANIZER:mailto:{}\nATTENDEE:mailto:zoe@far.test", ann.address);
    ann.put(&path(&ann, "far"), &meeting("far", &lines)).expect(201);
    sees(&ann, "far", "SCHEDULE-STATUS=1.1");
    ann.delete(&path(&ann, "far")).expect(204);
    mail_with(&server, "ann", "retries cancellations");
    // The invitation stays in the queue, because no name server answers.
    mail::wait_for_queue(&server, 1);
    limit("10");
    mail::wait_for_queue(&server, 2);
}

#[test]
fn sharee_acts_for_owner_only_openly() {
    let (server, [ann, bob, cat]) = office();
    share(&server, "write");
    cat.put(&path(&cat, "hers"), &meeting("hers", &people("cat", "ann"))).expect(201);
    let copy = sees(&ann, "hers", "UID");
    let stolen = format!("ORGANIZER;SCHEDULE-AGENT=CLIENT:mailto:{}", bob.address);
    let stolen = edited(&copy, &format!("ORGANIZER:mailto:{}", cat.address), &stolen);
    bob.put(&copy.path, &stolen).expect(403);
    share(&server, "delegate");
    bob.put(&copy.path, &stolen).expect(403);

    bob.put(&path(&ann, "m"), &meeting("m", &people("ann", "cat"))).expect(201);
    sees(&cat, "m", &format!("SENT-BY=\"mailto:{}\"", bob.address));
    let invitation = mail_with(&server, "cat", "method=REQUEST");
    assert!(invitation.lines().any(|line| line.starts_with("Sender:") && line.contains(&bob.address)));
}

#[test]
fn newcomer_gets_no_meeting_of_former_guest() {
    let (server, [ann, bob, cat]) = office();
    let bob_line = format!("ATTENDEE:mailto:{}", bob.address);
    let put = |guest: &str, place: &str| {
        let lines = format!(
            "CLASS:PRIVATE\nLOCATION:{place}\nORGANIZER:mailto:{}\nATTENDEE:mailto:{}{guest}",
            ann.address, cat.address
        );
        assert!(ann.put(&path(&ann, "plan"), &meeting("plan", &lines)).status < 300);
        sees(&cat, "plan", place);
    };
    let with_bob = format!("\n{bob_line}");
    put(&with_bob, "First");
    flush(&ann, &bob, "one");
    server.cli(&["account", "delete", &bob.address, "--yes"]);
    server.add_account("bob");
    let newcomer = DavClient::new(&server, "bob");
    put(&with_bob, "Second");
    put("", "Third");
    flush(&ann, &newcomer, "two");
    mail::wait_for_empty_queue(&server);
    assert!(find(&newcomer, "plan").is_none());
    assert_eq!(mail::count(&server, "bob"), 1, "only the mail about the other meeting");
    put(&with_bob, "Fourth");
    sees(&newcomer, "plan", "Fourth");
}

#[test]
fn answer_reaches_no_successor_of_organizer() {
    let (server, [ann, bob, _]) = office();
    ann.put(&path(&ann, "plan"), &meeting("plan", &people("ann", "bob"))).expect(201);
    sees(&bob, "plan", "UID");
    server.cli(&["account", "delete", &ann.address, "--yes"]);
    server.add_account("ann");
    bob.delete(&path(&bob, "plan")).expect(204);
    flush(&bob, &DavClient::new(&server, "ann"), "other");
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "ann"), 1, "only the mail about the other meeting");
}

#[test]
fn silent_meetings_do_not_fill_quota() {
    let (server, [ann, bob, _]) = office();
    server.cli(&["account", "set", &bob.address, "--quota", "3MB"]);
    let text = "long ".repeat(6_000);
    for uid in (0..8).map(|number| format!("past{number}")) {
        let lines = format!(
            "DTSTART:20010106T090000Z\nDURATION:PT1H\nDESCRIPTION:{uid}{text}\n{}",
            people("ann", "bob")
        );
        ann.put(&path(&ann, &uid), &event(&uid, &lines)).expect(201);
    }
    flush(&ann, &bob, "future");
    // One organizer has a fortieth of the quota.
    assert_eq!(bob.list(&bob.calendars("calendar/")).len(), 2 + 1);
}
