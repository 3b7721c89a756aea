//! Meetings between colleagues, by CalDAV.

use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{TestServer, address};

/// An object as a query returns it.
#[derive(Debug, Clone)]
pub(crate) struct Found {
    pub(crate) path: String,
    pub(crate) etag: String,
    /// Its content lines: unfolded, and each ending with LF.
    pub(crate) text: String,
}

impl Found {
    /// Returns the value of the first property with this name.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        let mut properties = self.text.lines().filter_map(|line| line.split_once(':'));
        properties.find(|(start, _)| start.split(';').next() == Some(name)).map(|(_, value)| value)
    }
}

/// Returns the objects of a calendar or an address book, or `None` if the server refuses.
pub(crate) fn query(client: &DavClient, collection: &str) -> Option<Vec<Found>> {
    let (root, data, filter) = match collection.starts_with("/dav/contacts/") {
        true => ("r:addressbook-query", "r:address-data", "<r:filter><r:prop-filter name='FN'/></r:filter>"),
        false => {
            ("c:calendar-query", "c:calendar-data", "<c:filter><c:comp-filter name='VCALENDAR'/></c:filter>")
        }
    };
    let reply = client.report(collection, root, &format!("<d:prop><d:getetag/><{data}/></d:prop>{filter}"));
    let xml = (reply.status == 207).then(|| reply.xml())?;
    let found = xml.all("response").into_iter().map(|response| Found {
        path: response.text_of("href"),
        etag: response.text_of("getetag"),
        text: response.text_of(&data[2..]).replace('\r', "").replace("\n ", ""),
    });
    Some(found.collect())
}

/// Returns the object with this UID in the client's default calendar.
pub(crate) fn find(client: &DavClient, uid: &str) -> Option<Found> {
    query(client, &client.calendars("calendar/"))?.into_iter().find(|found| found.value("UID") == Some(uid))
}

/// Returns the content lines that make an event a meeting of these two accounts.
pub(crate) fn people(organizer: &str, attendee: &str) -> String {
    let [organizer, attendee] = [organizer, attendee].map(address);
    format!("ORGANIZER:mailto:{organizer}\nATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{attendee}")
}

/// Lets ann invite bob, and waits until he has the invitation.
#[track_caller]
pub(crate) fn invite(node: &TestServer, uid: &str) {
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(node, name));
    // Without `public.dav`, only an account that has used calendars gets invitations.
    wait_for("bob's calendar", || query(&bob, &bob.calendars("calendar/")));
    let meeting = event(uid, &format!("DTSTART:20980104T090000Z\nDURATION:PT1H\n{}", people("ann", "bob")));
    ann.put(&ann.calendars(&format!("calendar/{uid}.ics")), &meeting).expect(201);
    wait_for("the invitation", || find(&bob, uid));
}

/// Lets bob accept an invitation, and waits until ann has his answer.
#[track_caller]
pub(crate) fn accept(node: &TestServer, uid: &str) {
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(node, name));
    let copy = wait_for("the invitation", || find(&bob, uid));
    bob.put(&copy.path, &copy.text.replace("=NEEDS-ACTION", "=ACCEPTED").replace('\n', "\r\n")).expect(204);
    wait_for("the answer", || find(&ann, uid).filter(|found| found.text.contains("PARTSTAT=ACCEPTED")));
}
