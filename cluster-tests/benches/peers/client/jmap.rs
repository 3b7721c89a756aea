//! A minimal JMAP client (RFC 8620, RFC 8621) that makes the requests of a webmail program, over HTTP/1.1.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::wire::Wire;

const MAIL: &str = "urn:ietf:params:jmap:mail";
const PROPERTIES: [&str; 8] =
    ["threadId", "mailboxIds", "keywords", "from", "subject", "receivedAt", "size", "preview"];
/// Time after which an unused connection is replaced.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// One user's session.
pub(crate) struct Jmap {
    connect: Box<dyn Fn() -> Result<Wire> + Send>,
    /// The connection, and the time of its last response.
    open: Option<(Wire, Instant)>,
    credentials: String,
    account: Value,
    inbox: Value,
    /// The state of the Emails in the last response.
    state: Value,
}

impl Jmap {
    /// Reads the session and the first page of the inbox. `connect` opens a connection with TLS.
    pub(crate) fn log_in(
        connect: Box<dyn Fn() -> Result<Wire> + Send>,
        login: &str,
        password: &str,
    ) -> Result<Self> {
        let credentials = STANDARD.encode(format!("{login}:{password}"));
        let mut jmap = Self {
            connect,
            open: None,
            credentials,
            account: Value::Null,
            inbox: Value::Null,
            state: Value::Null,
        };
        jmap.account = jmap.request("GET /jmap/session", "")?["primaryAccounts"][MAIL].take();
        let found = jmap.call(vec![("Mailbox/query", json!({ "filter": { "role": "inbox" } }))])?;
        jmap.inbox = found["ids"][0].clone();
        jmap.show_inbox()?;
        Ok(jmap)
    }

    /// Reads the mailboxes and the newest 30 Threads of the inbox.
    pub(crate) fn show_inbox(&mut self) -> Result<()> {
        self.show(&json!({ "inMailbox": self.inbox }))
    }

    /// Reads the mailboxes and the newest 30 Threads that contain a word.
    pub(crate) fn search(&mut self, word: &str) -> Result<()> {
        self.show(&json!({ "text": word }))
    }

    fn show(&mut self, filter: &Value) -> Result<()> {
        let sort = json!([{ "property": "receivedAt", "isAscending": false }]);
        let query = json!({ "filter": filter, "sort": sort, "collapseThreads": true, "limit": 30 });
        self.read_emails(("Email/query", query), "/ids")
    }

    /// Reads the mailboxes, and the Emails that are new since the last request.
    pub(crate) fn sync(&mut self) -> Result<()> {
        self.read_emails(("Email/changes", json!({ "sinceState": self.state })), "/created")
    }

    /// Reads the mailboxes, and the Emails with the ids at `path` in the result of `source`.
    fn read_emails(&mut self, source: (&str, Value), path: &str) -> Result<()> {
        let get =
            json!({ "#ids": { "resultOf": "1", "name": source.0, "path": path }, "properties": PROPERTIES });
        self.state = self.call(vec![("Mailbox/get", json!({})), source, ("Email/get", get)])?["state"].take();
        Ok(())
    }

    /// Makes the calls in one request. Returns the result of the last.
    fn call(&mut self, calls: Vec<(&str, Value)>) -> Result<Value> {
        let mut numbered = Vec::new();
        for (number, (method, mut arguments)) in calls.into_iter().enumerate() {
            arguments["accountId"] = self.account.clone();
            numbered.push(json!([method, arguments, number.to_string()]));
        }
        let request = json!({ "using": ["urn:ietf:params:jmap:core", MAIL], "methodCalls": numbered });
        let mut answer = self.request("POST /jmap/api", &request.to_string())?;
        let responses = answer["methodResponses"].as_array_mut().context("no responses")?;
        for response in &*responses {
            ensure!(response[0] != "error", "{response}");
        }
        Ok(responses.last_mut().context("no responses")?[1].take())
    }

    fn request(&mut self, start: &str, body: &str) -> Result<Value> {
        let mut wire = match self.open.take() {
            Some((wire, used)) if used.elapsed() < KEEP_ALIVE => wire,
            _ => (self.connect)()?,
        };
        let request = format!(
            "{start} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic {}\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.credentials,
            body.len()
        );
        wire.send(request.as_bytes())?;
        let body = read_response(&mut wire)?;
        self.open = Some((wire, Instant::now()));
        Ok(serde_json::from_slice(&body)?)
    }
}

/// Returns the body of a response. Returns an error unless its status is 200.
fn read_response(wire: &mut Wire) -> Result<Vec<u8>> {
    let status = read_line(wire)?;
    let mut length = None;
    loop {
        let field = read_line(wire)?.to_lowercase();
        if field.is_empty() {
            break;
        }
        length = length.or(field.strip_prefix("content-length: ").map(str::parse).transpose()?);
    }
    let mut body = Vec::new();
    match length {
        Some(octets) => wire.read(octets, |piece| body.extend_from_slice(piece))?,
        // RFC 9112 §7.1
        None => loop {
            let octets = usize::from_str_radix(&read_line(wire)?, 16)?;
            wire.read(octets, |piece| body.extend_from_slice(piece))?;
            read_line(wire)?;
            if octets == 0 {
                break;
            }
        },
    }
    ensure!(status.starts_with("HTTP/1.1 200"), "{status}: {}", body.escape_ascii());
    Ok(body)
}

fn read_line(wire: &mut Wire) -> Result<String> {
    let mut line = Vec::new();
    wire.line(&mut line)?;
    Ok(String::from_utf8(line)?)
}
