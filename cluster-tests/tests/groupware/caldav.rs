//! CalDAV, with the requests that calendar programs send.

use sterna_cluster_tests::dav_client::{DavClient, document, event};
use sterna_cluster_tests::server::TestServer;

const MONDAY: &str = "DTSTART:20270104T090000Z\nDTEND:20270104T100000Z";

/// Creates a calendar, and returns its path.
pub(super) fn calendar(client: &DavClient, name: &str) -> String {
    let path = client.calendars(&format!("{name}/"));
    client.send("MKCALENDAR", &path, &[], "").expect(201);
    path
}

pub(super) fn set_properties(properties: &str) -> String {
    document("d:propertyupdate", &format!("<d:set><d:prop>{properties}</d:prop></d:set>"))
}

/// Returns the content of a `calendar-query` for events.
pub(super) fn event_query(properties: &str, conditions: &str) -> String {
    let events = format!("<c:comp-filter name='VEVENT'>{conditions}</c:comp-filter>");
    format!(
        "<d:prop>{properties}</d:prop><c:filter><c:comp-filter name='VCALENDAR'>{events}</c:comp-filter></c:filter>"
    )
}

#[test]
fn client_finds_calendars_from_well_known_path() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    assert_eq!(ann.propfind("/.well-known/caldav", 0, "").expect(307).field("location"), Some("/dav/"));
    let options = ann.send("OPTIONS", "/dav/", &[], "");
    assert!(options.field("dav").is_some_and(|classes| classes.contains("calendar-auto-schedule")));
    let root = ann.propfind("/dav/", 0, "<d:current-user-principal/>").xml();
    assert_eq!(root.text_of("current-user-principal"), ann.principal());
    let names =
        "<c:calendar-home-set/><c:calendar-user-address-set/><c:schedule-inbox-URL/><s:dropbox-home-URL/>";
    let principal = ann.propfind(&ann.principal(), 0, names).xml();
    assert_eq!(principal.text_of("calendar-home-set"), ann.calendars(""));
    assert!(principal.text_of("calendar-user-address-set").starts_with("mailto:ann@example.test"));
    assert_eq!(principal.status_of("dropbox-home-URL"), Some(404));

    let home = ann.propfind(&ann.calendars(""), 1, "<d:resourcetype/><c:supported-calendar-component-set/>");
    let types = home.xml();
    assert!(
        ["calendar", "schedule-inbox", "schedule-outbox"].iter().all(|name| types.has(name)),
        "{}",
        home.body
    );
    assert!(home.body.contains("VEVENT") && home.body.contains("VTODO"));
    let inbox =
        ann.propfind(&principal.text_of("schedule-inbox-URL"), 0, "<c:schedule-default-calendar-URL/>");
    assert!(home.hrefs().contains(&inbox.xml().text_of("schedule-default-calendar-URL")));
    let endless = ann.send("PROPFIND", &ann.calendars(""), &[("Depth", "infinity")], "");
    assert_eq!(endless.refusal(), (403, "propfind-finite-depth".into()));
    let every = ann.send("PROPFIND", &ann.principal(), &[("Depth", "1")], "").expect(207).xml();
    assert!(every.has("calendar-proxy-write") && !every.has("calendar-home-set"));
}

#[test]
fn properties_of_calendar_change_atomically() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let path = ann.calendars("chores/");
    let tasks = "<d:displayname>A &amp; B</d:displayname><a:calendar-color>#FF0000FF</a:calendar-color>\
                 <c:supported-calendar-component-set><c:comp name='VTODO'/></c:supported-calendar-component-set>";
    let body = document("c:mkcalendar", &format!("<d:set><d:prop>{tasks}</d:prop></d:set>"));
    ann.send("MKCALENDAR", &path, &[], &body).expect(201);
    assert_eq!(ann.send("MKCALENDAR", &path, &[], "").refusal(), (405, "resource-must-be-null".into()));
    let refused = ann.put(&format!("{path}a.ics"), &event("a", MONDAY));
    assert_eq!(refused.refusal(), (403, "supported-calendar-component".into()));

    let patch = |properties| ann.send("PROPPATCH", &path, &[], &set_properties(properties)).expect(207).xml();
    let failed = patch("<d:displayname>C</d:displayname><d:getetag>x</d:getetag>");
    assert_eq!((failed.status_of("displayname"), failed.status_of("getetag")), (Some(424), Some(403)));
    assert_eq!(patch("<note xmlns='urn:x'>a<b>c</b></note>").status_of("note"), Some(200));
    let read = ann.propfind(&path, 0, "<d:displayname/><a:calendar-color/><note xmlns='urn:x'/>").xml();
    assert_eq!(
        ["displayname", "calendar-color", "note"].map(|name| read.text_of(name)),
        ["A & B", "#FF0000FF", "ac"]
    );
    ann.delete(&path).expect(204);
    ann.propfind(&path, 0, "").expect(404);
}

#[test]
fn objects_return_unchanged_and_obey_conditions() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let work = calendar(&ann, "work");
    let path = format!("{work}a%2Fb%20%2541.ics");
    let object = event("a", &format!("{MONDAY}\nx-Own;b=\"c\":<&]]>"));
    let put = |field, value: &str, object: &str| ann.send("PUT", &path, &[(field, value)], object);
    put("If-Match", "*", &object).expect(412);
    let tag = put("If-None-Match", "*", &object).expect(201).field("etag").expect("a tag").to_owned();
    put("If-None-Match", "*", &object).expect(412);
    put("If-Match", "\"other\"", &object).expect(412);
    put("If", "([\"other\"])", &object).expect(412);
    let read = ann.get(&path).expect(200);
    assert_eq!((read.body.as_str(), read.field("etag")), (object.as_str(), Some(tag.as_str())));
    ann.send("GET", &path, &[("If-None-Match", &tag)], "").expect(304);
    assert_eq!(ann.list(&work), [path.as_str()]);
    let hrefs = format!("<d:href>http://localhost{path}</d:href><d:href>{work}none.ics</d:href>");
    let both =
        ann.report(&work, "c:calendar-multiget", &format!("<d:prop><c:calendar-data/></d:prop>{hrefs}"));
    assert_eq!(both.xml().text_of("calendar-data"), object);
    assert!(both.xml().children[1].text_of("status").contains("404"));
    let twin = ann.put(&format!("{work}b.ics"), &object);
    assert_eq!((twin.refusal().1.as_str(), twin.xml().text_of("href")), ("no-uid-conflict", path.clone()));
    put("If-Match", &tag, &event("a", MONDAY)).expect(204);
    ann.send("DELETE", &path, &[("If-Match", &tag)], "").expect(412);

    let moved = calendar(&ann, "home") + "a.ics";
    ann.send("COPY", &path, &[("Destination", &moved)], "").expect(201);
    ann.send("MOVE", &path, &[("Destination", &moved), ("Overwrite", "F")], "").expect(412);
    ann.send("MOVE", &path, &[("Destination", &moved)], "").expect(204);
    ann.get(&path).expect(404);
    assert!(ann.get(&ann.calendars("home/")).expect(200).body.contains("UID:a\r\n"));
    ann.put(&ann.calendars("none/a.ics"), &object).expect(409);
}

#[test]
fn queries_find_and_expand_occurrences() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let work = calendar(&ann, "work");
    ann.put(&format!("{work}once.ics"), &event("once", &format!("{MONDAY}\nSUMMARY:Lunch"))).expect(201);
    ann.put(&format!("{work}daily.ics"), &event("daily", &format!("{MONDAY}\nRRULE:FREQ=DAILY"))).expect(201);
    let query = |properties: &str, conditions: &str| {
        ann.report(&work, "c:calendar-query", &event_query(properties, conditions)).expect(207)
    };
    let days = "start='20300101T000000Z' end='20300103T000000Z'";
    let expand = format!("<c:calendar-data><c:expand {days}/></c:calendar-data>");
    let found = query(&expand, &format!("<c:time-range {days}/>"));
    assert_eq!(found.hrefs(), [format!("{work}daily.ics")]);
    assert_eq!(found.xml().text_of("calendar-data").matches("RECURRENCE-ID").count(), 2);
    let lunch = "<c:prop-filter name='SUMMARY'><c:text-match>UNC</c:text-match></c:prop-filter>";
    assert_eq!(query("<d:getetag/>", lunch).hrefs(), [format!("{work}once.ics")]);
    let busy = ann.report(&work, "c:free-busy-query", &format!("<c:time-range {days}/>")).expect(200);
    assert!(busy.body.contains("20300102T090000Z/"), "{}", busy.body);
}

#[test]
fn sync_reports_pages_and_deletions() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let work = calendar(&ann, "work");
    for uid in ["a", "b", "c"] {
        ann.put(&format!("{work}{uid}.ics"), &event(uid, MONDAY)).expect(201);
    }
    let first = ann.sync(&work, "", Some(2)).expect("a page");
    let second = ann.sync(&work, &first.token, Some(2)).expect("a page");
    assert_eq!(
        [&first, &second].map(|page| (page.changed.len(), page.is_truncated)),
        [(2, true), (1, false)]
    );
    let state = || ann.propfind(&work, 0, "<d:sync-token/><s:getctag/>").xml();
    let before = state();
    ann.delete(&format!("{work}b.ics")).expect(204);
    assert_ne!(state().text_of("getctag"), before.text_of("getctag"));
    for token in [second.token, before.text_of("sync-token")] {
        let changes = ann.sync(&work, &token, None).expect("changes");
        assert_eq!((changes.changed.len(), changes.deleted), (0, vec![format!("{work}b.ics")]));
    }
    let refused = ann.sync(&work, "urn:other", None).expect_err("an unknown token");
    assert_eq!(refused.refusal(), (403, "valid-sync-token".into()));
}

#[test]
fn outbox_answers_with_busy_times_of_colleagues() {
    let server = TestServer::start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(&server, name));
    bob.put(&(calendar(&bob, "work") + "a.ics"), &event("a", MONDAY)).expect(201);
    let ask = |organizer: &str| {
        let people = format!(
            "ORGANIZER:mailto:{organizer}\nATTENDEE:mailto:{}\nATTENDEE:mailto:a@b.test",
            bob.address
        );
        let request = event("f", &format!("DTSTART:20270101T000000Z\nDTEND:20270108T000000Z\n{people}"));
        let request = request.replace("VEVENT", "VFREEBUSY").replace("PRODID", "METHOD:REQUEST\r\nPRODID");
        ann.send("POST", &ann.calendars("outbox/"), &[("Content-Type", "text/calendar")], &request)
    };
    let answers = ask(&ann.address).expect(200).xml().children;
    assert!(answers[0].text_of("calendar-data").contains("20270104T090000Z/"), "{answers:?}");
    assert!(answers[1].text_of("request-status").starts_with("3.7"));
    assert_eq!(ask(&bob.address).refusal(), (403, "valid-organizer".into()));
}

#[test]
fn property_that_cannot_be_read_again_is_refused() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let path = calendar(&ann, "work");
    let property = format!("<a xmlns='urn:{}'/>", "\"".repeat(100));
    let answer = ann.send("PROPPATCH", &path, &[], &set_properties(&property)).expect(207).xml();
    assert_eq!(answer.text_of("status"), "HTTP/1.1 409 Conflict");
}
