//! Events and cards that are costly to convert or to expand. None ends the server, or hides the others.

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::{DavClient, card, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::TestServer;

use super::jmap_calls::{call, client, create, destroy, refused, start, text, update};
use crate::support::calendars::{find, people};

const EVENT: &str = "CalendarEvent";
const CARD: &str = "ContactCard";
const MONDAY: &str = "DTSTART:20370323T090000Z";

/// Returns a server on which ann has an ordinary event on Friday, and an ordinary card.
fn office(accounts: &[&str]) -> (TestServer, JmapClient, DavClient) {
    let server = start(accounts);
    let jmap = client(&server, "ann");
    let dav = DavClient::new(&server, "ann");
    put_event(&dav, "plain", "DTSTART:20370327T090000Z\nDURATION:PT1H\nDESCRIPTION:Figures");
    put_card(&dav, "plain", "CATEGORIES:friends");
    (server, jmap, dav)
}

fn put_event(dav: &DavClient, uid: &str, lines: &str) {
    let path = dav.calendars(&format!("calendar/{uid}.ics"));
    dav.put(&path, &event(uid, &format!("SUMMARY:{uid}\n{lines}"))).expect(201);
}

fn put_card(dav: &DavClient, uid: &str, lines: &str) {
    let path = dav.contacts(&format!("contacts/{uid}.vcf"));
    dav.put(&path, &card(uid, &format!("FN:{uid}\n{lines}"))).expect(201);
}

fn all(client: &JmapClient, kind: &str) -> Value {
    call(client, &format!("{kind}/get"), json!({}))["list"].take()
}

#[track_caller]
fn with_uid<'l>(list: &'l Value, uid: &str) -> &'l Value {
    list.as_array().expect("a list").iter().find(|object| object["uid"] == uid).expect(uid)
}

/// Returns the first page of the week's occurrences.
fn week(client: &JmapClient) -> Value {
    let filter = json!({"after": "2037-03-23T00:00:00", "before": "2037-03-30T00:00:00"});
    let query = json!({"filter": filter, "expandRecurrences": true, "limit": 1_000});
    let ids = call(client, "CalendarEvent/query", query)["ids"].take();
    call(client, "CalendarEvent/get", json!({"ids": ids}))["list"].take()
}

/// Returns lines that each nest 120 levels inside the one before. A parser that takes `\,` for a comma finds one
/// long pointer in each, and any other a list.
fn nested_lines() -> String {
    let value = format!("{}0{}", "[".repeat(120), "]".repeat(120));
    (0..100).map(|line| format!("JSPROP;JSPTR=a\\,b{}:{value}\n", "/0".repeat(120 * line))).collect()
}

#[test]
fn nested_invitation_is_shown_also_after_restart() {
    let (mut server, ann, dav) = office(&["ann", "bob"]);
    let deep = format!("JSPROP;JSPTR=deep:{}{}\nJSPROP;JSPTR=flat:[1]", "[".repeat(126), "]".repeat(126));
    let lines = format!("{MONDAY}\n{}\n{}{deep}", people("bob", "ann"), nested_lines());
    put_event(&DavClient::new(&server, "bob"), "nested", &lines);
    wait_for("the invitation", || find(&dav, "nested"));
    let shown = week(&ann);
    let nested = with_uid(&shown, "nested");
    assert_eq!([&nested["title"], &nested["start"]], ["nested", "2037-03-23T09:00:00"]);
    assert_eq!([&nested["deep"], &nested["flat"]], [&Value::Null, &json!([1])]);
    let blob = ann.upload(event("file", &lines).as_bytes()).expect("a blob");
    assert_eq!(
        call(&ann, "CalendarEvent/parse", json!({"blobIds": [blob]}))["parsed"][&blob][0]["uid"],
        "file"
    );
    server.kill();
    server.run();
    assert_eq!(week(&client(&server, "ann")), shown);
}

#[test]
fn nested_card_is_shown() {
    let (_server, ann, dav) = office(&["ann"]);
    // A parser that drops a backslash before a semicolon takes the second parameter for a part of the pointer.
    put_card(&dav, "nested", &nested_lines().replace("a\\,b", "a\\;B=c"));
    assert_eq!(with_uid(&all(&ann, CARD), "nested")["name"]["full"], "nested");
}

#[test]
fn repeated_texts_are_refused() {
    let (_server, ann, _) = office(&["ann"]);
    let plain = with_uid(&all(&ann, EVENT), "plain").clone();
    let members: Value = (0..99).map(|n| (format!("m{n}"), json!(1))).collect();
    let related = json!({"a".repeat(100_000): members});
    let alerts = json!({"a": {"trigger": {"offset": "PT0S"}, "relatedTo": related}});
    for (name, value) in [("relatedTo", related), ("alerts", alerts)] {
        let new = json!({"calendarIds": plain["calendarIds"], "start": plain["start"], name: value});
        assert_eq!(create(&ann, EVENT, new), refused("tooLarge"), "{name}");
        assert_eq!(
            update(&ann, EVENT, &text(&plain["id"]), json!({name: value})),
            refused("tooLarge"),
            "{name}"
        );
    }
}

#[test]
fn repeated_separator_of_name_is_refused() {
    let (_server, ann, _) = office(&["ann"]);
    let id = text(&with_uid(&all(&ann, CARD), "plain")["id"]);
    let components = vec![json!({"kind": "given", "value": "a"}); 100];
    let name = json!({"components": components, "isOrdered": true, "defaultSeparator": "-".repeat(2_000)});
    assert_eq!(update(&ann, CARD, &id, json!({"name": name})), refused("tooLarge"));
}

#[test]
fn costly_events_show_title_and_times() {
    let (_server, ann, dav) = office(&["ann"]);
    let dates = Vec::from_iter((0..30_000).map(|n| format!("{}01{}", 3000 + n / 10, 10 + n % 10))).join(",");
    let costly = [
        ("wide", format!("JSPROP;JSPTR=a:[{}0]", "{},".repeat(400_000))),
        ("dates", format!("RRULE:FREQ=YEARLY\nEXDATE:{dates}")),
    ];
    for (uid, lines) in &costly {
        put_event(&dav, uid, &format!("{MONDAY}\nDESCRIPTION:More\n{lines}"));
    }
    let list = all(&ann, EVENT);
    assert_eq!(with_uid(&list, "plain")["description"], "Figures");
    for (uid, _) in costly {
        let shown = with_uid(&list, uid);
        assert_eq!([&shown["title"], &shown["start"]], [uid, "2037-03-23T09:00:00"]);
        assert!(shown["description"].is_null() && shown["isShortened"] == true, "{uid}");
        assert!(update(&ann, EVENT, &text(&shown["id"]), json!({"title": "a"})).is_err(), "{uid}");
        assert_eq!(destroy(&ann, EVENT, &text(&shown["id"])), Ok(()));
    }
}

#[test]
fn costly_cards_hide_no_other_card() {
    let (_server, ann, dav) = office(&["ann"]);
    put_card(&dav, "commas", &format!("NOTE:{}", "a,".repeat(2_000_000)));
    put_card(&dav, "name", &format!("NOTE;X-{}={}:a", "A".repeat(10_000), ",".repeat(3_000)));
    let list = all(&ann, CARD);
    assert_eq!(with_uid(&list, "plain")["keywords"], json!({"friends": true}));
    assert!(with_uid(&list, "commas")["notes"].is_object());
    assert_eq!(with_uid(&list, "name")["name"]["full"], "name");
    assert!(with_uid(&list, "name")["notes"].is_null());
}

fn put_dense_series(dav: &DavClient) {
    for number in 0..12 {
        let lines = format!("{MONDAY}\nDURATION:PT1S\nRRULE:FREQ=SECONDLY;INTERVAL=2;COUNT=9000");
        put_event(dav, &format!("dense{number}"), &lines);
    }
}

#[test]
fn many_dense_series_hide_no_other_event() {
    let (_server, ann, dav) = office(&["ann"]);
    put_dense_series(&dav);
    put_event(&dav, "hourly", &format!("{MONDAY}\nRRULE:FREQ=HOURLY;COUNT=100"));
    let shown = week(&ann);
    assert_eq!(with_uid(&shown, "plain")["description"], "Figures");
    assert_eq!(shown.as_array().map(Vec::len), Some(1 + 12 + 100));
    for count in [2_000, 700, 699, 698] {
        put_event(&dav, &format!("short{count}"), &format!("{MONDAY}\nRRULE:FREQ=SECONDLY;COUNT={count}"));
    }
    assert_eq!(with_uid(&week(&ann), "plain")["description"], "Figures");
}

#[test]
fn long_occurrences_precede_few_results() {
    let (_server, ann, dav) = office(&["ann"]);
    for (frequency, count) in [("MINUTELY", 600), ("HOURLY", 1_100), ("DAILY", 300)] {
        let lines = format!("DTSTART:20360501T090000Z\nDURATION:P400D\nRRULE:FREQ={frequency};COUNT={count}");
        put_event(&dav, frequency, &lines);
    }
    assert_eq!(with_uid(&week(&ann), "plain")["description"], "Figures");
}

#[test]
fn dense_series_hide_no_busy_time() {
    let (_server, _, dav) = office(&["ann"]);
    put_dense_series(&dav);
    let range = "<c:time-range start='20370323T000000Z' end='20370330T000000Z'/>";
    let busy = dav.report(&dav.calendars("calendar/"), "c:free-busy-query", range).expect(200).body;
    assert!(busy.contains("BUSY:20370327T090000Z/20370327T100000Z"), "{busy}");
    assert!(busy.contains("BUSY-TENTATIVE:20370323T090000Z/20370323T135959Z"), "{busy}");
}

#[test]
fn large_series_hides_no_other_event() {
    let (_server, ann, dav) = office(&["ann"]);
    // Small objects take far more memory than text, which keeps the response short.
    let objects = "{\"a\":0},".repeat(2_000);
    put_event(&dav, "large", &format!("{MONDAY}\nRRULE:FREQ=HOURLY;COUNT=100\nJSPROP;JSPTR=a:[{objects}0]"));
    let shown = week(&ann);
    assert_eq!(with_uid(&shown, "plain")["description"], "Figures");
    assert_eq!(shown.as_array().into_iter().flatten().filter(|it| it["title"] == "large").count(), 100);
}
