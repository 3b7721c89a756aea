//! A client for CalDAV and CardDAV. It uses the HTTP port without TLS.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::server::{PASSWORD, Service, TestServer, address};
use crate::xml_tree::Node;

/// Time that a request may take.
const TIMEOUT: Duration = Duration::from_secs(400);

/// Declares the prefixes of requests: `d` WebDAV, `c` CalDAV, `r` CardDAV, `s` and `a` Apple's extensions.
const PREFIXES: &str = "xmlns:d='DAV:' xmlns:c='urn:ietf:params:xml:ns:caldav' \
                        xmlns:r='urn:ietf:params:xml:ns:carddav' xmlns:s='http://calendarserver.org/ns/' \
                        xmlns:a='http://apple.com/ns/ical/'";

/// The client of one account.
#[derive(Debug, Clone)]
pub struct DavClient {
    port: u16,
    authorization: String,
    /// The address of the account.
    pub address: String,
}

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct Reply {
    /// The status code.
    pub status: u16,
    /// The body, with U+FFFD for octets that are not UTF-8.
    pub body: String,
    header: String,
}

/// The answer to a sync-collection report.
#[derive(Debug, Clone, Default)]
pub struct Synced {
    /// The paths of new and changed objects, with their ETags.
    pub changed: Vec<(String, String)>,
    /// The paths of deleted objects.
    pub deleted: Vec<String>,
    /// The token for the next report.
    pub token: String,
    /// Whether more changes follow.
    pub is_truncated: bool,
}

/// Returns a document with this root element, which declares the prefixes `d`, `c`, `r`, `s` and `a`.
pub fn document(root: &str, content: &str) -> String {
    format!("<?xml version='1.0'?><{root} {PREFIXES}>{content}</{root}>")
}

/// Returns a calendar object with one event. `lines` are its further content lines, separated by LF.
pub fn event(uid: &str, lines: &str) -> String {
    let event = format!("BEGIN:VEVENT\nUID:{uid}\nDTSTAMP:20260101T000000Z\n{}\nEND:VEVENT", lines.trim());
    format!("BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:-//Test//EN\n{event}\nEND:VCALENDAR\n")
        .replace('\n', "\r\n")
}

/// Returns a vCard of version 3. `lines` are its further content lines, separated by LF.
pub fn card(uid: &str, lines: &str) -> String {
    format!("BEGIN:VCARD\nVERSION:3.0\nUID:{uid}\n{}\nEND:VCARD\n", lines.trim()).replace('\n', "\r\n")
}

impl DavClient {
    /// Returns the client of an account in the test domain, or of a whole address.
    pub fn new(server: &TestServer, name: &str) -> Self {
        Self::with_password(server, name, PASSWORD)
    }

    /// Like [`Self::new`], with another password.
    pub fn with_password(server: &TestServer, name: &str, password: &str) -> Self {
        let address = if name.contains('@') { name.to_owned() } else { address(name) };
        let authorization = STANDARD.encode(format!("{address}:{password}"));
        Self { port: server.port(Service::Http), authorization, address }
    }

    /// Returns the path of the account's principal.
    pub fn principal(&self) -> String {
        format!("/dav/principals/{}/", self.address)
    }

    /// Returns a path in the calendar home, such as that of `default/a.ics`.
    pub fn calendars(&self, rest: &str) -> String {
        format!("/dav/calendars/{}/{rest}", self.address)
    }

    /// Returns a path in the home of address books.
    pub fn contacts(&self, rest: &str) -> String {
        format!("/dav/contacts/{}/{rest}", self.address)
    }

    /// Sends a request, and returns the connection without reading from it.
    pub fn begin(&self, method: &str, path: &str, fields: &[(&str, &str)], body: &[u8]) -> TcpStream {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).expect("a listening server");
        let timeouts = stream.set_read_timeout(Some(TIMEOUT)).and(stream.set_write_timeout(Some(TIMEOUT)));
        timeouts.expect("a socket");
        let fields: String = fields.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        // With HTTP/1.0, the response is not chunked.
        let header = format!(
            "{method} {path} HTTP/1.0\r\nHost: localhost\r\nAuthorization: Basic {}\r\n{fields}\
             Content-Length: {}\r\n\r\n",
            self.authorization,
            body.len()
        );
        // The server may refuse a request before it has read the body. The response then says so.
        let _ = stream.write_all(header.as_bytes()).and_then(|()| stream.write_all(body));
        stream
    }

    /// Sends a request. Returns `None` if the connection ends without a response.
    pub fn try_send(&self, method: &str, path: &str, fields: &[(&str, &str)], body: &str) -> Option<Reply> {
        let mut octets = Vec::new();
        // A server that closes a connection with unread data resets it.
        let _ = self.begin(method, path, fields, body.as_bytes()).read_to_end(&mut octets);
        let text = String::from_utf8_lossy(&octets);
        let (header, body) = text.split_once("\r\n\r\n")?;
        let status = header.split(' ').nth(1)?.parse().ok()?;
        Some(Reply { status, body: body.to_owned(), header: header.to_owned() })
    }

    /// Sends a request.
    pub fn send(&self, method: &str, path: &str, fields: &[(&str, &str)], body: &str) -> Reply {
        self.try_send(method, path, fields, body).expect("a response")
    }

    /// Sends GET.
    pub fn get(&self, path: &str) -> Reply {
        self.send("GET", path, &[], "")
    }

    /// Stores an object, with the media type that belongs to its first line.
    pub fn put(&self, path: &str, object: &str) -> Reply {
        let media_type = if object.starts_with("BEGIN:VCARD") { "text/vcard" } else { "text/calendar" };
        self.send("PUT", path, &[("Content-Type", media_type)], object)
    }

    /// Sends DELETE.
    pub fn delete(&self, path: &str) -> Reply {
        self.send("DELETE", path, &[], "")
    }

    /// Asks for properties, such as `<d:getetag/>`.
    pub fn propfind(&self, path: &str, depth: u8, properties: &str) -> Reply {
        let body = document("d:propfind", &format!("<d:prop>{properties}</d:prop>"));
        self.send("PROPFIND", path, &[("Depth", &depth.to_string())], &body)
    }

    /// Sends a report with `Depth: 1`.
    pub fn report(&self, path: &str, root: &str, content: &str) -> Reply {
        self.send("REPORT", path, &[("Depth", "1")], &document(root, content))
    }

    /// Returns the paths of the members of a collection.
    #[track_caller]
    pub fn list(&self, path: &str) -> Vec<String> {
        self.propfind(path, 1, "<d:getetag/>").expect(207).hrefs().split_off(1)
    }

    /// Returns the path and the content of each object of a calendar or an address book.
    #[track_caller]
    pub fn objects(&self, path: &str) -> Vec<(String, String)> {
        let with_content = |path: String| (path.clone(), self.get(&path).expect(200).body);
        self.list(path).into_iter().map(with_content).collect()
    }

    /// Asks for the changes since `token`, which is empty at first. Returns the refusal if there is one.
    pub fn sync(&self, path: &str, token: &str, limit: Option<usize>) -> Result<Synced, Reply> {
        let limit = limit.map(|count| format!("<d:limit><d:nresults>{count}</d:nresults></d:limit>"));
        let content = format!(
            "<d:sync-token>{token}</d:sync-token><d:sync-level>1</d:sync-level>{}<d:prop><d:getetag/></d:prop>",
            limit.unwrap_or_default()
        );
        let reply = self.report(path, "d:sync-collection", &content);
        if reply.status != 207 {
            return Err(reply);
        }
        let xml = reply.xml();
        let mut synced = Synced { token: xml.text_of("sync-token"), ..Synced::default() };
        for response in xml.all("response") {
            let href = response.text_of("href");
            match response.children.iter().find(|child| child.name == "status") {
                Some(status) if status.text.contains(" 507 ") => synced.is_truncated = true,
                Some(_) => synced.deleted.push(href),
                None => synced.changed.push((href, response.text_of("getetag"))),
            }
        }
        Ok(synced)
    }
}

impl Reply {
    /// Returns the response, which must have this status.
    #[track_caller]
    pub fn expect(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{}\n{}", self.header, self.body);
        self
    }

    /// Returns the value of a header field.
    pub fn field(&self, name: &str) -> Option<&str> {
        let mut fields = self.header.lines().filter_map(|line| line.split_once(':'));
        fields.find(|(field, _)| field.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    /// Parses the body, which must be XML.
    #[track_caller]
    pub fn xml(&self) -> Node {
        Node::parse(&self.body).unwrap_or_else(|| panic!("invalid XML ({}): {}", self.status, self.body))
    }

    /// Returns the path of each response of a multistatus.
    pub fn hrefs(&self) -> Vec<String> {
        let xml = self.xml();
        let responses = xml.children.iter().filter(|child| child.name == "response");
        responses.map(|response| response.text_of("href")).collect()
    }

    /// Returns the status, and the name of the precondition that has failed.
    pub fn refusal(&self) -> (u16, String) {
        let xml = Node::parse(&self.body).unwrap_or_default();
        (self.status, xml.children.first().map(|child| child.name.clone()).unwrap_or_default())
    }
}
