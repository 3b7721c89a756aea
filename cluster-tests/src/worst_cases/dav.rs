//! Worst cases of CalDAV and CardDAV.

use super::case::{SENDER, WorstCase};
use crate::dav_client::{DavClient, Reply, card, document, event};
use crate::server::TestServer;

macro_rules! cases {
    ($($name:literal: $prepare:ident, $send:ident;)*) => {
        &[$(WorstCase { name: $name, prepare: $prepare, send: |server| outcome(server, $send) }),*]
    };
}

/// The cases.
pub const CASES: &[WorstCase] = cases! {
    "DAV request with entities": nothing, entities;
    "DAV request of the deepest nesting": nothing, deepest_nesting;
    "DAV request of too many elements": nothing, too_many_elements;
    "DAV request for nested principals": nothing, nested_principals;
    "DAV event that recurs each second": nothing, each_second;
    "DAV event with 10,000 attendees": nothing, many_attendees;
    "DAV card with a photo of 20 MB": nothing, large_photo;
    "DAV expansion of an endless series": hourly_series, endless_expansion;
    "DAV multiget that repeats a large object": large_event, repeated_object;
};

const START: &str = "DTSTART:20270104T090000Z";

fn outcome(server: &TestServer, send: fn(&DavClient) -> Reply) -> String {
    let reply = send(&DavClient::new(server, SENDER));
    assert_ne!(reply.status, 500, "the server has failed");
    if reply.status < 300 {
        return "OK".to_owned();
    }
    format!("{} {}", reply.status, reply.refusal().1).trim().to_owned()
}

/// Returns the path of the calendar for events.
fn calendar(client: &DavClient) -> String {
    let inbox = client.propfind(&client.calendars("inbox/"), 0, "<c:schedule-default-calendar-URL/>");
    if inbox.status == 207 {
        inbox.xml().text_of("schedule-default-calendar-URL")
    } else {
        client.calendars("")
    }
}

fn put_event(client: &DavClient, uid: &str, lines: &str) -> Reply {
    client.put(&format!("{}{uid}.ics", calendar(client)), &event(uid, &format!("{START}\n{lines}")))
}

fn nothing(_: &TestServer) {}

fn hourly_series(server: &TestServer) {
    put_event(&DavClient::new(server, SENDER), "hourly", "RRULE:FREQ=HOURLY").expect(201);
}

/// XML needs five octets for each of these characters.
fn large_event(server: &TestServer) {
    let description = format!("DESCRIPTION:{}", "&".repeat(1 << 20));
    put_event(&DavClient::new(server, SENDER), "large", &description).expect(201);
}

fn entities(client: &DavClient) -> Reply {
    let levels =
        (1..10).map(|level| format!("<!ENTITY e{level} '{}'>", format!("&e{};", level - 1).repeat(10)));
    let types = format!("<!DOCTYPE propfind [<!ENTITY e0 'a'>{}]>", levels.collect::<String>());
    client.send("PROPFIND", "/dav/", &[("Depth", "0")], &(types + "<propfind xmlns='DAV:'>&e9;</propfind>"))
}

fn deepest_nesting(client: &DavClient) -> Reply {
    client.propfind("/dav/", 0, &("<a>".repeat(100_000) + &"</a>".repeat(100_000)))
}

fn too_many_elements(client: &DavClient) -> Reply {
    client.propfind("/dav/", 0, &"<a/>".repeat(200_000))
}

/// Each level names the principal three times.
fn nested_principals(client: &DavClient) -> Reply {
    let level = |inner: String, _| {
        let names = ["owner", "principal-URL", "current-user-principal"];
        names.map(|name| format!("<d:property name='{name}'>{inner}</d:property>")).concat()
    };
    let body = document("d:expand-property", &(0..8).fold(String::new(), level));
    client.send("REPORT", &client.principal(), &[], &body)
}

fn each_second(client: &DavClient) -> Reply {
    put_event(client, "second", "RRULE:FREQ=SECONDLY")
}

fn many_attendees(client: &DavClient) -> Reply {
    let attendees: String =
        (0..10_000).map(|number| format!("ATTENDEE:mailto:{number}@example.test\n")).collect();
    put_event(client, "crowd", &format!("ORGANIZER:mailto:{}\n{attendees}", client.address))
}

fn large_photo(client: &DavClient) -> Reply {
    let books = client.propfind(&client.contacts(""), 1, "<d:resourcetype/>");
    if books.status != 207 {
        return books;
    }
    let photo = card("photo", "FN:A\nPHOTO;ENCODING=b:?").replace('?', &"A".repeat(20_000_000));
    client.put(&format!("{}photo.vcf", books.hrefs()[1]), &photo)
}

fn endless_expansion(client: &DavClient) -> Reply {
    let data =
        "<c:calendar-data><c:expand start='20270101T000000Z' end='99990101T000000Z'/></c:calendar-data>";
    let query = format!("<d:prop>{data}</d:prop><c:filter><c:comp-filter name='VCALENDAR'/></c:filter>");
    client.report(&calendar(client), "c:calendar-query", &query)
}

fn repeated_object(client: &DavClient) -> Reply {
    let hrefs = "<d:href>large.ics</d:href>".repeat(5_000);
    client.report(
        &calendar(client),
        "c:calendar-multiget",
        &format!("<d:prop><c:calendar-data/></d:prop>{hrefs}"),
    )
}
