//! Input of DAV that is hostile or broken. Each gets a clear answer, and changes nothing that is stored.

use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::worst_cases::case::SENDER;
use sterna_cluster_tests::worst_cases::dav::CASES;

use super::caldav::{calendar, event_query, set_properties};

#[test]
fn costliest_dav_requests_get_clear_answers() {
    let server = TestServer::start(&[SENDER]);
    let outcomes = CASES.iter().map(|case| {
        (case.prepare)(&server);
        (case.send)(&server)
    });
    let objects = ["403 max-instances", "403 max-attendees-per-instance", "403 max-resource-size"];
    assert_eq!(outcomes.collect::<Vec<_>>(), [&["400"; 4][..], &objects, &["OK"; 2]].concat());
}

#[test]
fn refused_changes_leave_calendar_unchanged() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let work = calendar(&ann, "work");
    let path = format!("{work}a.ics");
    // Without a definition, the time of an unknown zone floats.
    let object = event("a", "DTSTART;TZID=Mars/Olympus:20270104T090000");
    ann.put(&path, &object).expect(201);
    let day = event_query("<d:getetag/>", "<c:time-range start='20270104T000000Z' end='20270105T000000Z'/>");
    assert_eq!(ann.report(&work, "c:calendar-query", &day).hrefs(), [path.as_str()]);

    assert_eq!(ann.put(&path, &event("a", "DTSTART:soon")).refusal(), (403, "valid-calendar-data".into()));
    assert_eq!(ann.put(&path, &object.replace("UID:a", "UID:b")).refusal().1, "no-uid-conflict");
    let page = ann.send("PUT", &path, &[("Content-Type", "text/html")], &object);
    assert_eq!(page.refusal(), (403, "supported-calendar-data".into()));
    ann.send("PUT", &path, &[("Content-Range", "bytes 0-1/2")], &object).expect(400);
    assert_eq!(ann.report(&work, "d:version-tree", "").refusal(), (403, "supported-report".into()));
    ann.send("LOCK", &path, &[], "").expect(405);
    let patch =
        |properties: &str| ann.send("PROPPATCH", &work, &[], &set_properties(properties)).expect(207).xml();
    assert_eq!(
        patch("<c:calendar-timezone>x</c:calendar-timezone>").status_of("calendar-timezone"),
        Some(403)
    );
    assert_eq!(patch(&format!("<long>{}</long>", "x".repeat(200_000))).status_of("long"), Some(507));
    assert_eq!(ann.objects(&work), [(path, object)]);
}
