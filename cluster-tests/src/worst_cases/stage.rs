//! A server on which the worst case of a feature runs, and what such cases need to fill it.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::case::SENDER;
use super::delivery::expect;
use crate::admin_api::ApiCaller;
use crate::dns::NameServer;
use crate::host::wait_within;
use crate::line_client::LineClient;
use crate::mock_source::MockSource;
use crate::openldap::OpenLdap;
use crate::server::{DOMAIN, Options, Service, TestServer, address};

/// The envelope sender of the mail from outside.
pub(super) const OUTSIDER: &str = "it@away.test";
/// Time for a step of the preparation, or for a reply while other connections use the budget.
pub(super) const LONG_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Connections on which many messages are delivered.
const DELIVERY_CONNECTIONS: usize = 16;

/// The costliest use of a feature. Unlike a [`super::case::WorstCase`], it may configure its server.
#[derive(Debug, Clone, Copy)]
pub struct FeatureCase {
    /// The feature and the input, in a few words.
    pub name: &'static str,
    /// The routes of the admin API that start long work, as `METHOD /path`, for which this is the worst case.
    pub routes: &'static [&'static str],
    /// Stores what the input needs. Runs once, on a new server.
    pub prepare: fn(&mut Stage),
    /// Like [`super::case::WorstCase::send`]. The outcome of a success is `OK` or a code from 200 to 299.
    pub send: fn(&Stage) -> String,
}

/// A server whose account [`SENDER`] administers its domain, with `mail_access`.
pub struct Stage {
    /// The server.
    pub server: TestServer,
    /// The accounts with a password.
    pub(super) users: Vec<String>,
    /// The session of [`SENDER`]. All connections share it, because an account has only a few.
    pub(super) admin: ApiCaller,
    pub(super) token: ApiCaller,
    /// What the preparation hands to the clients, such as an id.
    pub(super) prepared: String,
    pub(super) ldap: Option<OpenLdap>,
    pub(super) source: Option<MockSource>,
    /// Accepts connections and never answers. It is the mail server of `away.test`.
    pub(super) silent_peer: TcpListener,
    /// Connections, programs and folders that stay until the case is over.
    kept: Mutex<Vec<Box<dyn Send>>>,
    pub(super) names: NameServer,
    clients: AtomicUsize,
    divisor: usize,
}

impl Stage {
    /// Starts a server with [`SENDER`] and these other accounts. The numbers of stored objects are divided by
    /// `divisor`, for a quick trial.
    pub fn start(others: &[&str], divisor: usize) -> Self {
        let silent_peer = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let names = NameServer::start();
        names.add_address("away.test", Ipv4Addr::LOCALHOST);
        names.add_host_name(Ipv4Addr::LOCALHOST, "away.test");
        let options = Options {
            name_server: Some(names.address()),
            outbound_port: Some(silent_peer.local_addr().expect("bound").port()),
            smtp: "recipients_per_hour = 1000000000\n".to_owned(),
            log_filter: Some("warn".to_owned()),
            ..Options::default()
        };
        let users = [&[SENDER][..], others].concat();
        let server = TestServer::start_with(&users, &options);
        let token = ApiCaller::token(&server);
        let role = json!({ "domains": [DOMAIN], "mail_access": true });
        token.ok("PUT", &format!("/accounts/{}/role", address(SENDER)), &role);
        let admin = ApiCaller::log_in(&server, &address(SENDER));
        Self {
            server,
            users: users.into_iter().map(str::to_owned).collect(),
            admin,
            token,
            prepared: String::new(),
            ldap: None,
            source: None,
            silent_peer,
            kept: Mutex::default(),
            names,
            clients: AtomicUsize::new(0),
            divisor,
        }
    }

    /// Returns how many objects to store in place of `count`.
    pub(super) fn scaled(&self, count: usize) -> usize {
        count.div_ceil(self.divisor)
    }

    /// Returns 0 to the first caller, 1 to the next, and so on.
    pub(super) fn client_number(&self) -> usize {
        self.clients.fetch_add(1, Ordering::Relaxed)
    }

    /// Drops a value only when the case is over.
    pub(super) fn keep(&self, value: impl Send + 'static) {
        self.kept.lock().expect("no panic").push(Box::new(value));
    }

    /// Continues with another running server, of which [`SENDER`] becomes an administrator. Returns the former one.
    pub(super) fn replace_server(&mut self, server: TestServer) -> TestServer {
        self.token = ApiCaller::token(&server);
        let former = std::mem::replace(&mut self.server, server);
        self.appoint_for_server();
        former
    }

    /// Restarts the server with further sections in its configuration.
    pub(super) fn configure(&mut self, sections: &str) {
        self.server.restart_with("[dns]\n", &format!("{sections}\n[dns]\n"));
    }

    /// Makes [`SENDER`] an administrator of the whole server.
    pub(super) fn appoint_for_server(&mut self) {
        let role = json!({ "server": true, "mail_access": true });
        self.token.ok("PUT", &format!("/accounts/{}/role", address(SENDER)), &role);
        self.admin = ApiCaller::log_in(&self.server, &address(SENDER));
    }

    /// Returns the addresses of [`Self::create_accounts`].
    pub(super) fn accounts(&self, domain: &str, count: usize) -> Vec<String> {
        (0..self.scaled(count)).map(|number| format!("user{number}@{domain}")).collect()
    }

    /// Creates accounts without passwords, and returns their addresses.
    pub(super) fn create_accounts(&self, domain: &str, count: usize) -> Vec<String> {
        let addresses = self.accounts(domain, count);
        for some in addresses.chunks(250) {
            let account = |address: &String| json!({ "address": address, "name": format!("Name {address}") });
            self.token.ok("POST", "/accounts/import", &some.iter().map(account).collect::<Value>());
        }
        addresses
    }

    /// Sends a message from [`OUTSIDER`] to the MX. Returns its queue id, or the code of the first refusal.
    pub(super) fn deliver(&self, recipients: &[String], message: &str) -> Result<String, String> {
        let mut wire = LineClient::connect(self.server.port(Service::Mx));
        wire.set_timeout(LONG_TIMEOUT).expect("a socket");
        expect(&mut wire, "220")?;
        let recipients = recipients.iter().map(|recipient| format!("RCPT TO:<{recipient}>"));
        for line in
            ["EHLO away.test".to_owned(), format!("MAIL FROM:<{OUTSIDER}>")].into_iter().chain(recipients)
        {
            wire.send_line(&line);
            expect(&mut wire, "250")?;
        }
        wire.send_line("DATA");
        expect(&mut wire, "354")?;
        wire.send_line(&format!("From: {OUTSIDER}\r\n{message}\r\n."));
        let reply = wire.line().expect("a reply");
        match reply.starts_with("250") {
            true => Ok(reply.rsplit(' ').next().expect("an id").to_owned()),
            false => Err(reply.chars().take(3).collect()),
        }
    }

    /// Delivers many short messages to one address, and waits until the trace has them.
    pub(super) fn deliver_many(&self, recipient: &str, count: usize) {
        let recipients = [recipient.to_owned()];
        let deliver = || self.deliver(&recipients, "Subject: x\r\n\r\nx").expect("accepted");
        in_parallel(self.scaled(count) - 1, || drop(deliver()));
        self.wait_for_trace(&deliver());
    }

    /// Waits until the trace has a message, and so those before it.
    pub(super) fn wait_for_trace(&self, id: &str) {
        let is_traced = || self.token.call("GET", &format!("/trace/{id}"), &Value::Null).0 == 200;
        wait_within(LONG_TIMEOUT, "the trace", || is_traced().then_some(()));
    }

    pub(super) fn wait_for_empty_queue(&self) {
        let is_empty = || self.token.get("/queue/counts")["entries"] == 0;
        wait_within(LONG_TIMEOUT, "all deliveries", || is_empty().then_some(()));
    }

    /// Sends a request as [`SENDER`], and returns its outcome.
    pub(super) fn ask(&self, method: &str, path: &str, body: &Value) -> String {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        outcome(&self.admin.send(method, path, &body))
    }
}

/// Calls `work` this many times, on several threads.
pub(super) fn in_parallel(count: usize, work: impl Fn() + Sync) {
    thread::scope(|scope| {
        for first in 0..DELIVERY_CONNECTIONS {
            let work = &work;
            scope.spawn(move || (first..count).step_by(DELIVERY_CONNECTIONS).for_each(|_| work()));
        }
    });
}

/// Returns the status of a response, or the kind of the error with which its long operation has ended. Panics
/// unless that is an answer or a clear refusal. An object may be missing because another connection was first.
pub(super) fn outcome((status, body): &(u16, String)) -> String {
    let is_refusal = matches!(status, 400 | 404 | 408 | 409 | 412 | 413 | 429 | 503);
    assert!(*status < 300 || is_refusal, "{status} {body:.300}");
    let last: Value =
        body.lines().last().and_then(|line| serde_json::from_str(line).ok()).unwrap_or_default();
    match last["error"]["kind"].as_str() {
        Some("internal") => panic!("{last}"),
        Some("not_found") => "not_found".to_owned(),
        Some(kind) => format!("{kind}: {:.60}", last["error"]["message"].as_str().unwrap_or_default()),
        None => status.to_string(),
    }
}
