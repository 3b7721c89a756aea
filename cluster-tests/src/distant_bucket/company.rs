//! Many accounts with indexed mail, and a search across all of them.

use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use serde_json::{Value, json};

use super::client::RESPONSE_TIMEOUT;
use super::mail::{message, short_message};
use super::rows::{Measurement, Stopwatch};
use super::site::Site;
use crate::admin_api::ApiCaller;
use crate::host::wait_within;
use crate::line_client::LineClient;
use crate::process::Process;
use crate::s3::Distance;
use crate::server::{DOMAIN, Service, address};

/// Accounts that get the same messages. They share the bodies, but each has an index of its own.
const TEAM_ACCOUNTS: usize = 100;
/// SMTP connections that deliver at once.
const CONNECTIONS: usize = 4;
/// Longest wait for the queue, and for the index.
const FILL_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

/// How much mail a company has.
#[derive(Debug, Clone, Copy)]
pub struct CompanySize {
    /// Number of accounts.
    pub accounts: usize,
    /// Messages of each account. The index needs at least 16.
    pub messages: usize,
    /// Whether a message has about 500 octets in place of 6 kB. Indexing is then quicker, and a search reads less.
    pub has_short_mail: bool,
}

/// A site with many accounts.
#[derive(Debug)]
pub struct Company {
    site: Site,
    size: CompanySize,
}

impl Company {
    /// Starts a site in `folder`, and delivers its mail unless an earlier call has done that.
    pub fn delivered(folder: &Path, size: CompanySize) -> Self {
        let note = folder.join("delivered");
        let is_new = !folder.join("data").exists();
        let is_reusable = fs::read_to_string(&note).is_ok_and(|text| text == format!("{size:?}"));
        assert!(is_new || is_reusable, "{} has other or incomplete mail: delete it", folder.display());
        let company = Self { site: Site::start_in(folder), size };
        if is_new {
            company.fill();
            fs::write(note, format!("{size:?}")).expect("a writable folder");
        }
        company
    }

    fn addresses(&self) -> Vec<String> {
        (0..self.size.accounts).map(|number| address(&format!("user{number}"))).collect()
    }

    fn fill(&self) {
        let CompanySize { messages, has_short_mail, .. } = self.size;
        let server = &self.site.server;
        server.cli(&["domain", "add", DOMAIN]);
        let token = ApiCaller::token(server);
        let addresses = self.addresses();
        let teams: Vec<&[String]> = addresses.chunks(TEAM_ACCOUNTS).collect();
        for team in &teams {
            let accounts: Vec<Value> = team.iter().map(|address| json!({ "address": address })).collect();
            token.ok("POST", "/accounts/import", &json!(accounts));
        }
        let port = server.port(Service::Mx);
        thread::scope(|scope| {
            for connection in 0..CONNECTIONS {
                let teams = &teams;
                scope.spawn(move || {
                    for number in (connection..teams.len() * messages).step_by(CONNECTIONS) {
                        let text = if has_short_mail { short_message(number) } else { message(number) };
                        deliver(port, teams[number / messages], number, &text);
                    }
                });
            }
        });
        wait_within(FILL_TIMEOUT, "the queue", || (token.get("/queue/counts")["entries"] == 0).then_some(()));
        self.site.wait_until_packed();
    }

    /// Has all mail indexed. A start indexes what would otherwise wait for an hour.
    pub fn index(&mut self) {
        self.site.restart_cold();
        let token = ApiCaller::token(&self.site.server);
        for address in self.addresses() {
            // Fewer than eight messages behind an index get none.
            let is_indexed = |mailbox: &Value| {
                mailbox["messages"].as_u64() < mailbox["indexed"].as_u64().map(|indexed| indexed + 8)
            };
            wait_within(FILL_TIMEOUT, "the index", || {
                let status = token.get(&format!("/accounts/{address}/search"));
                status["items"].as_array().expect("a list").iter().all(is_indexed).then_some(())
            });
        }
    }

    /// Searches with cold caches for the word that one message in `rarity` has, which is 10 or 100. Returns also the
    /// number of hits, and the server's peak memory in octets.
    pub fn search(&mut self, rarity: usize, distance: Distance) -> (Measurement, u64, u64) {
        self.site.restart_cold();
        let token = ApiCaller::token(&self.site.server);
        let process = Process(self.site.server.pid());
        process.reset_peak().expect("a running server");
        let CompanySize { accounts, messages, .. } = self.size;
        let mut stopwatch = Stopwatch { distance, measured: Measurement::default() };
        let done = stopwatch.run(&self.site, accounts, 0, || {
            let started = token.ok("POST", "/searches", &json!({ "words": [word(rarity)] }));
            let path = format!("/searches/{}", started["id"].as_str().expect("an id"));
            wait_within(RESPONSE_TIMEOUT, "the search", || {
                Some(token.get(&path)).filter(|one| one["done"] == true)
            })
        });
        let has_word = |number: &usize| number.is_multiple_of(rarity);
        let hits_of = |account: usize| {
            let first = account / TEAM_ACCOUNTS * messages;
            (first..first + messages).filter(has_word).count()
        };
        let hits: usize = (0..accounts).map(hits_of).sum();
        assert_eq!([&done["messages"], &done["hits"], &done["unsearched"]], [accounts * messages, hits, 0]);
        (stopwatch.measured, hits as u64, process.peak_octets())
    }
}

fn word(rarity: usize) -> String {
    format!("one{rarity}needle")
}

fn deliver(port: u16, recipients: &[String], number: usize, text: &str) {
    let mut wire = LineClient::connect(port);
    wire.set_timeout(RESPONSE_TIMEOUT).expect("a socket");
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    let commands: Vec<String> = recipients.iter().map(|recipient| format!("RCPT TO:<{recipient}>")).collect();
    wire.ask(&commands.join("\r\n"), "250");
    for _ in 1..commands.len() {
        wire.expect_reply("250");
    }
    wire.ask("DATA", "354");
    let words: Vec<String> =
        [10, 100].into_iter().filter(|rarity| number.is_multiple_of(*rarity)).map(word).collect();
    wire.ask(&format!("{text}{}\r\n.", words.join(" ")), "250");
}
