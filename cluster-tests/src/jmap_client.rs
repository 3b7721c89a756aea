//! A JMAP client for requests that no real client sends. It uses the HTTP port without TLS.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::server::{PASSWORD, Service, TestServer, address};

/// Longer than the server's time limit for a request.
const TIMEOUT: Duration = Duration::from_secs(400);

/// The capabilities that each request names.
const USING: &[&str] = &["core", "mail", "submission", "vacationresponse", "quota", "blob"];

/// Further capabilities, by the beginning of their methods' names. Earlier releases refuse a request that names them.
const USING_IF_CALLED: &[(&str, &str)] = &[
    ("SieveScript/", "sieve"),
    ("Principal/", "principals"),
    ("AddressBook/", "contacts"),
    ("ContactCard/", "contacts"),
    ("Calendar", "calendars"),
    ("CalendarEvent/parse", "calendars:parse"),
    ("Principal/getAvailability", "principals:availability"),
    ("ParticipantIdentity/", "calendars"),
];

/// The client of one account.
#[derive(Debug, Clone)]
pub struct JmapClient {
    port: u16,
    authorization: String,
    /// The id of the account.
    pub account: String,
}

/// A connection on which a request was sent.
#[derive(Debug)]
pub struct Pending(BufReader<TcpStream>);

/// An open WebSocket.
#[derive(Debug)]
pub struct WebSocket(BufReader<TcpStream>);

/// Returns the text of a request with these calls. The id of each call is its position.
pub fn request_text(calls: &[(&str, Value)]) -> String {
    let is_called = |prefix: &str| calls.iter().any(|(name, _)| name.starts_with(prefix));
    let needed = USING_IF_CALLED.iter().filter(|(prefix, _)| is_called(prefix)).map(|(_, name)| name);
    let calls =
        calls.iter().enumerate().map(|(at, (name, arguments))| format!(r#"["{name}",{arguments},"{at}"]"#));
    let calls = calls.collect::<Vec<_>>().join(",");
    let using = json!(
        USING.iter().chain(needed).map(|name| format!("urn:ietf:params:jmap:{name}")).collect::<Vec<_>>()
    );
    format!(r#"{{"@type":"Request","using":{using},"methodCalls":[{calls}]}}"#)
}

/// Returns a reference to the response of the call at `position`.
pub fn reference(position: usize, name: &str, path: &str) -> Value {
    json!({"resultOf": position.to_string(), "name": name, "path": path})
}

/// Parses a response. An error is the status with the exceeded limit or the type of the problem.
fn parsed(status: u16, body: &[u8]) -> Result<Value, String> {
    let response: Value = serde_json::from_slice(body).expect("a response in JSON");
    if (200..300).contains(&status) {
        return Ok(response);
    }
    let kind = response["type"].as_str().and_then(|kind| kind.strip_prefix("urn:ietf:params:jmap:error:"));
    Err(response["limit"].as_str().or(kind).map_or(status.to_string(), |why| format!("{status} {why}")))
}

fn arguments_of(mut response: Value) -> Vec<Value> {
    let responses = response["methodResponses"].as_array_mut().expect("a list of responses");
    responses.iter_mut().map(|response| response[1].take()).collect()
}

impl JmapClient {
    /// Reads the session object of an account in the test domain. Returns the refusal if there is one.
    pub fn log_in(server: &TestServer, name: &str) -> Result<Self, String> {
        Self::log_in_as(server, &address(name))
    }

    /// Like [`Self::log_in`], for an account in any domain.
    pub fn log_in_as(server: &TestServer, address: &str) -> Result<Self, String> {
        Self::log_in_with(server, address, PASSWORD)
    }

    /// Like [`Self::log_in_as`], with another password.
    pub fn log_in_with(server: &TestServer, address: &str, password: &str) -> Result<Self, String> {
        let authorization = STANDARD.encode(format!("{address}:{password}"));
        let client = Self { port: server.port(Service::Http), authorization, account: String::new() };
        let (status, body) = client.send("GET /jmap/session", "", b"").response();
        let session = parsed(status, &body)?;
        let account = session["primaryAccounts"]["urn:ietf:params:jmap:mail"].as_str().expect("an account");
        Ok(Self { account: account.to_owned(), ..client })
    }

    /// Sends a request, such as `GET /path`. `fields` are further header lines, each with its CR LF.
    pub fn send(&self, request: &str, fields: &str, body: &[u8]) -> Pending {
        // With HTTP/1.0, the response is not chunked.
        self.send_as(
            &format!("{request} HTTP/1.0"),
            &format!("{fields}Content-Length: {}\r\n", body.len()),
            body,
        )
    }

    fn send_as(&self, line: &str, fields: &str, body: &[u8]) -> Pending {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).expect("a listening server");
        stream
            .set_read_timeout(Some(TIMEOUT))
            .and(stream.set_write_timeout(Some(TIMEOUT)))
            .expect("a socket");
        let header = format!(
            "{line}\r\nHost: localhost\r\nAuthorization: Basic {}\r\n{fields}\r\n",
            self.authorization
        );
        // The server may refuse a request before it has read the body. The response then says so.
        let _ = stream.write_all(header.as_bytes()).and_then(|()| stream.write_all(body));
        Pending(BufReader::new(stream))
    }

    /// Sends the text of a request to the API, without waiting for the response.
    pub fn begin(&self, text: &str) -> Pending {
        self.send("POST /jmap/api", "Content-Type: application/json\r\n", text.as_bytes())
    }

    /// Sends the text of a request to the API. Returns the arguments of each response, or the refusal.
    pub fn request(&self, text: &str) -> Result<Vec<Value>, String> {
        let (status, body) = self.begin(text).response();
        parsed(status, &body).map(arguments_of)
    }

    /// Calls one method in this account. Returns the arguments of the response, or the refusal or error.
    pub fn call(&self, name: &str, mut arguments: Value) -> Result<Value, String> {
        arguments["accountId"] = self.account.clone().into();
        let response = self.request(&request_text(&[(name, arguments)]))?.swap_remove(0);
        response["type"].as_str().map(str::to_owned).map_or(Ok(response), Err)
    }

    /// Uploads a file. Returns its blob id, or the refusal.
    pub fn upload(&self, file: &[u8]) -> Result<String, String> {
        let (status, body) = self.send(&format!("POST /jmap/upload/{}/", self.account), "", file).response();
        Ok(parsed(status, &body)?["blobId"].as_str().expect("a blob id").to_owned())
    }

    /// Downloads a file of this account. Returns the status and the body.
    pub fn download(&self, blob: &str) -> (u16, Vec<u8>) {
        self.send(&format!("GET /jmap/download/{}/{blob}/file", self.account), "", b"").response()
    }

    /// Returns the id of INBOX.
    pub fn inbox(&self) -> Result<String, String> {
        let found = self.call("Mailbox/query", json!({"filter": {"role": "inbox"}}))?;
        Ok(found["ids"][0].as_str().expect("an inbox").to_owned())
    }

    /// Stores a message in INBOX. Returns its `id` and `blobId`.
    pub fn import(&self, message: &[u8]) -> Result<Value, String> {
        let email = json!({"blobId": self.upload(message)?, "mailboxIds": {self.inbox()?: true}});
        let mut response = self.call("Email/import", json!({"emails": {"new": email}}))?;
        assert!(response["notCreated"].is_null(), "{response}");
        Ok(response["created"]["new"].take())
    }

    /// Opens a WebSocket. Returns the status of the refusal if there is one.
    pub fn open_socket(&self) -> Result<WebSocket, String> {
        let fields = "Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                      Sec-WebSocket-Protocol: jmap\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
        let mut pending = self.send_as("GET /jmap/ws HTTP/1.1", fields, b"");
        match pending.status() {
            101 => Ok(WebSocket(pending.0)),
            status => Err(status.to_string()),
        }
    }
}

impl Pending {
    /// Returns whether the response has begun to arrive. Does not wait.
    pub fn has_response(&self) -> bool {
        let stream = self.0.get_ref();
        stream.set_nonblocking(true).expect("a socket");
        let has_response = stream.peek(&mut [0]).is_ok();
        stream.set_nonblocking(false).expect("a socket");
        has_response
    }

    /// Reads the header of the response, and returns its status.
    pub fn status(&mut self) -> u16 {
        let line = self.line().expect("a response");
        while !self.line().expect("a whole header").is_empty() {}
        line.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status")
    }

    /// Reads a line of the response. Returns `None` at its end.
    pub fn line(&mut self) -> Option<String> {
        let mut line = String::new();
        (self.0.read_line(&mut line).expect("a readable response") > 0).then(|| line.trim_end().to_owned())
    }

    /// Reads the response, and returns its status and its body.
    pub fn response(mut self) -> (u16, Vec<u8>) {
        let status = self.status();
        let mut body = Vec::new();
        let read = self.0.read_to_end(&mut body);
        // A server that closes a connection with unread data resets it.
        assert!(read.is_ok() || status >= 400, "{read:?}");
        (status, body)
    }
}

impl WebSocket {
    /// Sends a text message.
    pub fn send(&mut self, text: &str) {
        // The mask consists of zeros, so it leaves the text unchanged.
        let header = [&[0x81, 0x80 | 127][..], &(text.len() as u64).to_be_bytes(), &[0; 4]].concat();
        self.0.get_mut().write_all(&[&header, text.as_bytes()].concat()).expect("an open socket");
    }

    /// Returns the next message, or `None` if the server closes the socket.
    pub fn receive(&mut self) -> Option<Value> {
        let mut message = Vec::new();
        loop {
            let header = self.octets(2);
            let length_octets = match header[1] {
                126 => self.octets(2),
                127 => self.octets(8),
                short => vec![short],
            };
            let payload =
                self.octets(length_octets.iter().fold(0, |length, octet| length << 8 | usize::from(*octet)));
            match header[0] & 0x0f {
                0 | 1 => message.extend(payload),
                8 => return None,
                _ => continue,
            }
            if header[0] & 0x80 != 0 {
                return Some(serde_json::from_slice(&message).expect("a message in JSON"));
            }
        }
    }

    /// Like [`JmapClient::request`].
    pub fn request(&mut self, text: &str) -> Result<Vec<Value>, String> {
        self.send(text);
        let response = self.receive().expect("a response");
        match response["status"].as_u64() {
            Some(status) => parsed(status as u16, response.to_string().as_bytes()).map(arguments_of),
            None => Ok(arguments_of(response)),
        }
    }

    fn octets(&mut self, count: usize) -> Vec<u8> {
        let mut octets = vec![0; count];
        self.0.read_exact(&mut octets).expect("a whole frame");
        octets
    }
}
