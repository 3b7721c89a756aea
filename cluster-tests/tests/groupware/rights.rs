//! What one user can reach of another's calendars through DAV, and how Apple's clients share them.

use sterna_cluster_tests::dav_client::{DavClient, Reply, document, event};
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer};

use super::caldav::{calendar, event_query, set_properties};

const SECRET: &str = "DTSTART:20270104T090000Z\nDURATION:PT1H\nSUMMARY:Secret";

fn share(owner: &DavClient, path: &str, change: &str) -> Reply {
    owner.send("POST", path, &[("Content-Type", "application/xml")], &document("s:share", change))
}

fn grant(access: &str) -> String {
    format!("<s:set><d:href>mailto:bob@example.test</d:href><s:{access}/></s:set>")
}

#[test]
fn unshared_calendar_is_out_of_reach() {
    let server = TestServer::start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(&server, name));
    let work = calendar(&ann, "work");
    let path = format!("{work}a.ics");
    let object = event("a", SECRET);
    ann.put(&path, &object).expect(201);
    let own = calendar(&bob, "own");
    bob.put(&format!("{own}b.ics"), &event("b", SECRET)).expect(201);
    let replies = [
        bob.get(&path),
        bob.get(&work),
        bob.put(&path, &object),
        bob.delete(&path),
        bob.delete(&work),
        bob.propfind(&work, 1, "<d:getetag/>"),
        bob.report(&work, "c:calendar-query", &event_query("<c:calendar-data/>", "")),
        bob.send("PROPPATCH", &work, &[], &set_properties("<d:displayname>x</d:displayname>")),
        bob.send("MKCALENDAR", &ann.calendars("new/"), &[], ""),
        bob.send("COPY", &path, &[("Destination", &format!("{own}a.ics"))], ""),
        bob.send("MOVE", &format!("{own}b.ics"), &[("Destination", &path)], ""),
        bob.propfind(&ann.calendars("inbox/"), 1, "<d:getetag/>"),
        share(&bob, &work, &grant("read")),
    ];
    assert!(replies.iter().all(|reply| [403, 404, 409].contains(&reply.status)), "{replies:#?}");
    let fetch = format!("<d:prop><c:calendar-data/></d:prop><d:href>{path}</d:href>");
    assert!(!bob.report(&own, "c:calendar-multiget", &fetch).expect(207).body.contains("Secret"));
    assert_eq!(ann.objects(&work), [(path, object)]);
}

#[test]
fn share_grants_only_its_level() {
    let server = TestServer::start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(&server, name));
    let work = calendar(&ann, "work");
    ann.put(&format!("{work}a.ics"), &event("a", &format!("{SECRET}\nCLASS:PRIVATE"))).expect(201);
    let before = bob.list(&bob.calendars(""));
    share(&ann, &work, &grant("read")).expect(200);
    assert_eq!(
        ann.propfind(&work, 0, "<s:invite/>").xml().text_of("invite").matches("mailto:bob").count(),
        1
    );
    let shared =
        bob.list(&bob.calendars("")).into_iter().find(|path| !before.contains(path)).expect("the share");
    let state = bob.propfind(&shared, 0, "<d:resourcetype/><d:current-user-privilege-set/>").xml();
    assert!(state.has("shared") && state.has("read") && !state.has("write-content"));
    assert!(!bob.get(&format!("{shared}a.ics")).expect(200).body.contains("Secret"));
    assert!(!bob.get(&shared).expect(200).body.contains("Secret"));
    let search = "<c:prop-filter name='SUMMARY'><c:text-match>Secret</c:text-match></c:prop-filter>";
    assert!(bob.report(&shared, "c:calendar-query", &event_query("<d:getetag/>", search)).hrefs().is_empty());
    let add = || bob.put(&format!("{shared}b.ics"), &event("b", SECRET));
    assert_eq!(add().refusal(), (403, "need-privileges".into()));
    let name =
        |client: &DavClient, path| client.propfind(path, 0, "<d:displayname/>").xml().text_of("displayname");
    bob.send("PROPPATCH", &shared, &[], &set_properties("<d:displayname>Hers</d:displayname>")).expect(207);
    assert!(name(&bob, &shared) == "Hers" && name(&ann, &work) != "Hers");

    share(&ann, &work, &grant("read-write")).expect(200);
    add().expect(201);
    share(&bob, &shared, &grant("read-write")).expect(403);
    share(&ann, &work, "<s:remove><d:href>mailto:bob@example.test</d:href></s:remove>").expect(200);
    bob.get(&format!("{shared}b.ics")).expect(404);
    assert_eq!(ann.list(&work).len(), 2);
}

#[test]
fn privileges_of_user_are_among_supported_ones() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    for path in
        [ann.calendars("calendar/"), ann.calendars("inbox/"), ann.calendars("outbox/"), ann.contacts("")]
    {
        let read = |name: &str| ann.propfind(&path, 0, &format!("<d:{name}/>")).expect(207).xml();
        let supported = read("supported-privilege-set");
        let own = read("current-user-privilege-set");
        assert!(
            own.has("read") && own.all("privilege").iter().all(|one| supported.has(&one.children[0].name))
        );
        let report = document("d:acl-principal-prop-set", "<d:prop><d:displayname/></d:prop>");
        assert_eq!(ann.send("REPORT", &path, &[], &report).hrefs(), [read("acl").text_of("principal")]);
    }
}

#[test]
fn proxy_group_makes_delegate() {
    let server = TestServer::start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(&server, name));
    let path = calendar(&ann, "work") + "a.ics";
    ann.put(&path, &event("a", &format!("{SECRET}\nCLASS:PRIVATE"))).expect(201);
    let group = ann.principal() + "calendar-proxy-write/";
    let members = |hrefs: &str| set_properties(&format!("<d:group-member-set>{hrefs}</d:group-member-set>"));
    let only_bob = members(&format!("<d:href>{}</d:href>", bob.principal()));
    bob.send("PROPPATCH", &group, &[], &only_bob).expect(403);
    assert_eq!(ann.send("PROPPATCH", &group, &[], &only_bob).xml().status_of("group-member-set"), Some(200));
    let expand = "<d:property name='calendar-proxy-write-for' namespace='http://calendarserver.org/ns/'>\
                  <d:property name='calendar-home-set' namespace='urn:ietf:params:xml:ns:caldav'/></d:property>";
    let expanded = bob.send("REPORT", &bob.principal(), &[], &document("d:expand-property", expand));
    assert_eq!(expanded.xml().text_of("calendar-home-set"), ann.calendars(""));
    assert!(bob.get(&path).expect(200).body.contains("Secret"));
    ann.send("PROPPATCH", &group, &[], &members("")).expect(207);
    assert_ne!(bob.get(&path).status, 200);
}

#[test]
fn requests_need_login_and_no_browser_form() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = DavClient::new(&server, "ann");
    let work = calendar(&ann, "work");
    assert_eq!(server.get(Service::Http, &work).map(|(status, _)| status), Some(401));
    let wrong = DavClient::with_password(&server, "ann", &format!("not {PASSWORD}")).get(&work).expect(401);
    assert!(wrong.field("www-authenticate").is_some_and(|challenge| challenge.starts_with("Basic")));
    let origin = ("Origin", "https://other.example");
    let preflight = ann.send("OPTIONS", &work, &[origin, ("Access-Control-Request-Method", "DELETE")], "");
    assert_eq!(preflight.field("access-control-allow-origin"), None);
    for media_type in ["text/plain", "text/plain;,application/xml"] {
        let form = document("s:share", &grant("read"));
        ann.send("POST", &work, &[origin, ("Content-Type", media_type)], &form).expect(415);
    }
    let file = ann.get(&work).expect(200);
    assert_eq!(file.field("x-content-type-options"), Some("nosniff"));
    assert!(file.field("content-security-policy").is_some_and(|policy| policy.contains("sandbox")));
}
