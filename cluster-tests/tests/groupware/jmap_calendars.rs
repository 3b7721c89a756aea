//! JMAP for Calendars, on the store that CalDAV uses.

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::{JmapClient, request_text};

use super::jmap_calls::{
    call, client, create, destroy, get, refused, session, start, state, text, update, visiting,
};
use crate::support::calendars::find;

const CALENDARS: &str = "urn:ietf:params:jmap:calendars";
const EVENT: &str = "CalendarEvent";

fn default_calendar(client: &JmapClient) -> String {
    text(&call(client, "Calendar/get", json!({}))["list"][0]["id"])
}

fn monday(calendar: &str, title: &str) -> Value {
    json!({
        "calendarIds": {calendar: true}, "title": title,
        "start": "2037-03-23T09:00:00", "timeZone": "Europe/Berlin", "duration": "PT1H",
    })
}

fn found(client: &JmapClient, filter: Value) -> Value {
    call(client, "CalendarEvent/query", json!({"filter": filter}))["ids"].take()
}

/// Returns the occurrences in three weeks, after the first of which the clocks change.
fn occurrences(client: &JmapClient) -> Vec<Value> {
    let filter = json!({"after": "2037-03-23T00:00:00", "before": "2037-04-13T00:00:00"});
    let query = json!({"filter": filter, "expandRecurrences": true, "sort": [{"property": "start"}]});
    let ids = call(client, "CalendarEvent/query", query)["ids"].take();
    let properties = json!(["title", "utcStart", "utcEnd", "baseEventId"]);
    let mut response = call(client, "CalendarEvent/get", json!({"ids": ids, "properties": properties}));
    std::mem::take(response["list"].as_array_mut().expect("a list"))
}

fn starts(client: &JmapClient) -> Vec<String> {
    occurrences(client).iter().map(|occurrence| text(&occurrence["utcStart"])).collect()
}

fn changes(client: &JmapClient, since: &Value) -> Value {
    let response = call(client, "CalendarEvent/changes", json!({"sinceState": since}));
    json!([response["created"], response["updated"], response["destroyed"]])
}

#[test]
fn jmap_and_caldav_see_each_others_events() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let dav = DavClient::new(&server, "ann");
    assert_eq!(session(&ann)["primaryAccounts"][CALENDARS], ann.account);
    let calendar = default_calendar(&ann);
    let empty = state(&ann, EVENT);
    let path = dav.calendars("calendar/a.ics");
    let lines = "DTSTART;TZID=W. Europe Standard Time:20370323T090000\nSUMMARY:Budget\nX-KEPT;X-TOO=1:yes";
    dav.put(&path, &event("a", lines)).expect(201);
    dav.put(&dav.calendars("tasks/b.ics"), &event("b", "SUMMARY:Task").replace("VEVENT", "VTODO"))
        .expect(201);
    let id = text(&found(&ann, Value::Null)[0]);
    assert_eq!(changes(&ann, &empty), json!([[id], [], []]));
    let shown = get(&ann, EVENT, &id);
    assert_eq!([&shown["title"], &shown["timeZone"]], ["Budget", "Europe/Berlin"]);
    assert_eq!(shown["calendarIds"], json!({&calendar: true}));

    let token = dav.sync(&dav.calendars("calendar/"), "", None).expect("a token").token;
    assert_eq!(update(&ann, EVENT, &id, json!({"title": "Plan"})), Ok(()));
    let stored = dav.get(&path).body;
    assert!(lines.replace("Budget", "Plan").lines().all(|line| stored.contains(line)), "{stored}");
    let new = create(&ann, EVENT, monday(&calendar, "Lunch")).expect("an event");
    assert_eq!(dav.sync(&dav.calendars("calendar/"), &token, None).expect("changes").changed.len(), 2);
    assert!(
        dav.objects(&dav.calendars("calendar/")).iter().any(|(_, text)| text.contains("TZID:Europe/Berlin"))
    );
    assert_eq!(found(&ann, json!({"text": "LUNCH", "inCalendar": calendar})), json!([new]));
    assert_eq!(found(&ann, json!({"uid": "a", "after": "2037-04-01T00:00:00"})), json!([]));

    let before = state(&ann, EVENT);
    dav.delete(&path).expect(204);
    assert_eq!(changes(&ann, &before), json!([[], [], [id]]));
    assert_eq!(destroy(&ann, EVENT, &new), Ok(()));
    assert!(dav.objects(&dav.calendars("calendar/")).is_empty());
}

#[test]
fn occurrences_are_listed_moved_and_destroyed() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let mut series = monday(&default_calendar(&ann), "Standup");
    series["recurrenceRule"] = json!({"frequency": "weekly"});
    let id = create(&ann, EVENT, series.clone()).expect("an event");
    assert_eq!(starts(&ann), ["2037-03-23T08:00:00Z", "2037-03-30T07:00:00Z", "2037-04-06T07:00:00Z"]);
    let listed = occurrences(&ann);
    assert_eq!(listed[1]["baseEventId"], id);
    assert_eq!(
        update(&ann, EVENT, &text(&listed[1]["id"]), json!({"utcStart": "2037-03-31T12:00:00Z"})),
        Ok(())
    );
    assert_eq!(destroy(&ann, EVENT, &text(&listed[2]["id"])), Ok(()));
    assert_eq!(destroy(&ann, EVENT, &text(&listed[2]["id"])), refused("notFound"));
    assert_eq!(starts(&ann), ["2037-03-23T08:00:00Z", "2037-03-31T12:00:00Z"]);
    assert_eq!(
        get(&ann, EVENT, &id)["recurrenceOverrides"]["2037-03-30T09:00:00"]["start"],
        "2037-03-31T14:00:00"
    );

    let work = create(&ann, "Calendar", json!({"name": "Work", "color": "#00ff00"})).expect("a calendar");
    assert_eq!(update(&ann, EVENT, &id, json!({"calendarIds": {&work: true}, "title": "Weekly"})), Ok(()));
    assert_eq!(found(&ann, json!({"inCalendar": work, "title": "weekly"})), json!([id]));
    for other in [default_calendar(&ann).as_str(), "Cffffff", "none"] {
        assert_eq!(found(&ann, json!({"inCalendar": other})), json!([]), "{other}");
    }
    assert_eq!(destroy(&ann, "Calendar", &work), refused("calendarHasEvent"));

    let filter = json!({"after": "2037-01-01T00:00:00", "before": "2047-01-01T00:00:00"});
    let decade = ann.call("CalendarEvent/query", json!({"filter": filter, "expandRecurrences": true}));
    assert_eq!(decade, refused("expandDurationTooLarge"));
    let crowd: Value = (0..10_000)
        .map(|n| (n.to_string(), json!({"calendarAddress": format!("mailto:{n}@example.test")})))
        .collect();
    for (name, value) in [
        ("recurrenceRule", json!({"frequency": "secondly"})),
        ("timeZone", json!("Mars/Olympus")),
        ("participants", crowd),
    ] {
        let mut wrong = series.clone();
        wrong[name] = value;
        assert_eq!(create(&ann, EVENT, wrong), refused("invalidProperties"), "{name}");
    }
}

#[test]
fn dense_series_hides_no_other_event() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let mut event = monday(&default_calendar(&ann), "Review");
    create(&ann, EVENT, event.clone()).expect("an event");
    event["start"] = "2035-06-01T09:00:00".into();
    event["recurrenceRule"] = json!({
        "frequency": "yearly", "interval": 2, "byMonth": ["3"], "byMonthDay": Vec::from_iter(23..32),
        "byHour": Vec::from_iter(0..24), "byMinute": Vec::from_iter(0..60),
    });
    create(&ann, EVENT, event).expect("a series with a quiet first year");
    assert_eq!(starts(&ann), ["2035-06-01T07:00:00Z", "2037-03-23T08:00:00Z"]);
}

#[test]
fn colleague_is_invited_and_answers_over_jmap() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let bob = client(&server, "bob");
    let own = call(&bob, "ParticipantIdentity/get", json!({}))["list"][0]["calendarAddress"].take();
    let mut meeting = monday(&default_calendar(&ann), "Review");
    meeting["participants"] = json!({"b": {"calendarAddress": own, "expectReply": true}});
    let silent = create(&ann, EVENT, meeting.clone()).expect("an event");
    assert_eq!(destroy(&ann, EVENT, &silent), Ok(()));
    let set = |client: &JmapClient, mut arguments: Value| {
        arguments["sendSchedulingMessages"] = true.into();
        call(client, "CalendarEvent/set", arguments)
    };
    let created = set(&ann, json!({"create": {"m": meeting}}))["created"]["m"].take();
    assert_eq!(created["organizerCalendarAddress"], "mailto:ann@example.test");
    wait_for("the invitation", || found(&bob, json!({"uid": created["uid"]})).get(0).map(drop));
    let copy = text(&found(&bob, Value::Null)[0]);
    assert_eq!(found(&bob, Value::Null), json!([copy]));
    assert_eq!(get(&bob, EVENT, &copy)["isOrigin"], false);
    let busy = || {
        let period =
            json!({"id": bob.account, "utcStart": "2037-03-23T00:00:00Z", "utcEnd": "2037-03-24T00:00:00Z"});
        call(&ann, "Principal/getAvailability", period)["list"][0].clone()
    };
    assert_eq!([&busy()["utcStart"], &busy()["busyStatus"]], ["2037-03-23T08:00:00Z", "tentative"]);
    let others = json!({
        "id": bob.account, "utcStart": "2037-03-23T00:00:00Z", "utcEnd": "2037-03-24T00:00:00Z",
        "withoutUid": created["uid"],
    });
    assert_eq!(call(&ann, "Principal/getAvailability", others)["list"], json!([]));

    let answered = set(&bob, json!({"update": {&copy: {"participants/b/participationStatus": "accepted"}}}));
    assert!(answered["notUpdated"].is_null(), "{answered}");
    let id = text(&created["id"]);
    wait_for("the answer", || {
        (get(&ann, EVENT, &id)["participants"]["b"]["participationStatus"] == "accepted").then_some(())
    });
    assert_eq!(busy()["busyStatus"], "confirmed");

    // If the worker has delivered the answer, it notes that in bob's copy only after ann has it.
    let dav = DavClient::new(&server, "bob");
    wait_for("the status of the answer", || {
        find(&dav, &text(&created["uid"])).filter(|copy| copy.text.contains("SCHEDULE-STATUS=1.2"))
    });
    // An alert is personal.
    let before = state(&bob, EVENT);
    let alerted = set(&ann, json!({"update": {&id: {"alerts/a": {"trigger": {"offset": "-PT5M"}}}}}));
    assert!(alerted["notUpdated"].is_null(), "{alerted}");
    assert_eq!(state(&bob, EVENT), before);
    set(&ann, json!({"destroy": [id]}));
    wait_for("the cancellation", || busy().is_null().then_some(()));
}

#[test]
fn undelete_has_only_lines_its_user_could_read() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let sharee = client(&server, "bob");
    let bob = visiting(&sharee, &ann);
    let dav = DavClient::new(&server, "ann");
    let calendar = default_calendar(&ann);
    let rights = json!({"mayReadItems": true, "mayWriteAll": true});
    let share = json!({"shareWith": {&sharee.account: rights}});
    assert_eq!(update(&ann, "Calendar", &calendar, share), Ok(()));
    let store = |uid: &str, lines: &str| {
        let lines = format!("DTSTART:20370323T090000Z\n{lines}");
        dav.put(&dav.calendars(&format!("calendar/{uid}.ics")), &event(uid, &lines)).expect(201);
        text(&found(&ann, json!({"uid": uid}))[0])
    };
    let stored = |uid: &str| find(&dav, uid).expect("an event").text;

    // The user that deletes, the user that undeletes, and whether that names the version.
    for (uid, class, deleter, user, has_etag, is_kept) in [
        ("own", "PUBLIC", &ann, &ann, false, true),
        ("shared", "PUBLIC", &bob, &bob, true, true),
        ("unseen", "PUBLIC", &ann, &bob, false, false),
        ("private", "PRIVATE", &ann, &bob, true, false),
    ] {
        let id = store(uid, &format!("CLASS:{class}\nX-KEPT:1"));
        let response = call(deleter, "CalendarEvent/set", json!({"destroy": [id], "withEtags": true}));
        let etag = has_etag.then(|| text(&response["oldEtags"][&id]));
        let mut copy = monday(&calendar, "Copy");
        copy["uid"] = uid.into();
        let undelete = json!({"create": {"e": copy}, "undelete": true, "undeleteEtag": etag});
        let response = call(user, "CalendarEvent/set", undelete);
        assert!(response["notCreated"].is_null(), "{response}");
        assert_eq!(stored(uid).contains("X-KEPT"), is_kept, "{uid}");
    }

    // JSON shows no difference between the second exception and its series.
    let exception = |day: &str, lines: &str| {
        format!(
            "END:VEVENT\nBEGIN:VEVENT\nUID:series\nDTSTAMP:20260101T000000Z\nRECURRENCE-ID:{day}T090000Z\n\
             DTSTART:{day}T090000Z\n{lines}"
        )
    };
    let first = exception("20370330", "SUMMARY:Other\nX-KEPT:1");
    let second = exception("20370406", "X-KEPT:2");
    let id = store("series", &format!("RRULE:FREQ=WEEKLY\n{first}\n{second}"));
    let before = get(&bob, EVENT, &id);
    let old = json!({"recurrenceRule": before["recurrenceRule"], "recurrenceOverrides": before["recurrenceOverrides"]});
    let undo = |etag: &str| {
        let undelete = json!({"update": {&id: old}, "undelete": true, "undeleteEtag": etag});
        let response = call(&bob, "CalendarEvent/set", undelete);
        assert!(response["notUpdated"].is_null(), "{response}");
        stored("series")
    };
    let shown = occurrences(&bob);
    let one = text(&shown.iter().find(|it| it["title"] == "Other").expect("an occurrence")["id"]);
    let ended = json!({"recurrenceRule/count": 1, "recurrenceOverrides": null});
    for (changed, deletion) in [
        (&one, json!({"destroy": [one], "withEtags": true})),
        (&id, json!({"update": {&id: ended}, "withEtags": true})),
    ] {
        let etag = text(&call(&bob, "CalendarEvent/set", deletion)["oldEtags"][changed]);
        assert!(!stored("series").contains("X-KEPT:1"));
        let back = undo(&etag);
        assert_eq!([back.matches("X-KEPT").count(), back.matches("BEGIN:VEVENT").count()], [2, 3], "{back}");
        assert_eq!(occurrences(&bob), shown);
    }
    assert_eq!(destroy(&ann, EVENT, &one), Ok(()));
    let back = undo(&"0".repeat(32));
    assert!(back.contains("SUMMARY:Other") && !back.contains("X-KEPT:1"), "{back}");
}

#[test]
fn share_decides_what_jmap_shows_and_changes() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let bob = client(&server, "bob");
    let guest = visiting(&bob, &ann);
    let calendar = default_calendar(&ann);
    let public = create(&ann, EVENT, monday(&calendar, "Review")).expect("an event");
    let mut secret = monday(&calendar, "Dentist");
    secret["privacy"] = "private".into();
    let private = create(&ann, EVENT, secret).expect("an event");
    assert_eq!(guest.call("CalendarEvent/get", json!({})), refused("accountNotFound"));
    let share =
        |rights: Value| update(&ann, "Calendar", &calendar, json!({"shareWith": {&bob.account: rights}}));

    assert_eq!(share(json!({"mayReadItems": true, "mayRSVP": true, "mayWriteOwn": true})), Ok(()));
    assert_eq!(update(&guest, EVENT, &public, json!({"title": "Mine"})), refused("forbidden"));
    let masked = get(&guest, EVENT, &private);
    assert_eq!([&masked["title"], &masked["start"]], [&Value::Null, &json!("2037-03-23T09:00:00")]);
    assert_eq!(found(&guest, json!({"text": "dentist"})), json!([]));
    let target = json!({default_calendar(&bob): true});
    let wanted =
        json!({"a": {"id": public, "calendarIds": target}, "b": {"id": private, "calendarIds": target}});
    let copied = call(&bob, "CalendarEvent/copy", json!({"fromAccountId": ann.account, "create": wanted}));
    assert_eq!(get(&bob, EVENT, &text(&copied["created"]["a"]["id"]))["title"], "Review");
    assert_eq!(copied["notCreated"]["b"]["type"], "forbidden");

    assert_eq!(share(json!({"mayWriteAll": true, "mayRSVP": true})), Ok(()));
    assert_eq!(update(&guest, EVENT, &public, json!({"title": "Ours"})), Ok(()));
    assert_eq!(destroy(&guest, EVENT, &private), refused("forbidden"));
    assert_eq!(update(&guest, "Calendar", &calendar, json!({"isVisible": false})), Ok(()));
    assert_eq!(get(&ann, "Calendar", &calendar)["isVisible"], true);
    assert_eq!(update(&guest, "Calendar", &calendar, json!({"shareWith": {}})), refused("forbidden"));

    assert_eq!(share(json!({"mayActAsOwner": true})), Ok(()));
    assert_eq!(get(&guest, EVENT, &private)["title"], "Dentist");
    let principal = json!({"accountId": bob.account, "ids": [ann.account]});
    let calls = [("Principal/get", principal), ("Calendar/get", json!({"accountId": bob.account}))];
    let responses = bob.request(&request_text(&calls)).expect("responses");
    assert_eq!(responses[0]["list"][0]["capabilities"][CALENDARS]["accountId"], ann.account);

    let demotion = json!({format!("shareWith/{}/mayWriteAll", bob.account): false});
    assert_eq!(update(&ann, "Calendar", &calendar, demotion), Ok(()));
    let masked = get(&guest, EVENT, &private);
    assert_eq!([&masked["title"], &masked["id"]], [&Value::Null, &json!(private)]);
}

#[test]
fn invitation_is_parsed_with_its_method() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let invitation =
        event("a", "DTSTART:20370323T090000Z\nSUMMARY:Visit").replace("VERSION", "METHOD:REQUEST\r\nVERSION");
    let [good, bad] =
        [invitation.as_str(), "no calendar"].map(|file| ann.upload(file.as_bytes()).expect("a blob"));
    let response = call(&ann, "CalendarEvent/parse", json!({"blobIds": [good, bad, "none"]}));
    let parsed = &response["parsed"][&good][0];
    assert_eq!([&parsed["method"], &parsed["title"], &parsed["timeZone"]], ["request", "Visit", "Etc/UTC"]);
    assert_eq!([&response["notParsable"], &response["notFound"]], [&json!([bad]), &json!(["none"])]);
    let large = ann.upload(invitation.repeat(30_000).as_bytes()).expect("a blob");
    assert_eq!(call(&ann, "CalendarEvent/parse", json!({"blobIds": [large]}))["notParsable"], json!([large]));
}
