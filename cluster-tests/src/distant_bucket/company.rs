//! Many accounts with indexed mail, and a search across all of them.

use std::thread;

use serde_json::{Value, json};

use super::client::RESPONSE_TIMEOUT;
use super::mail::message;
use super::rows::{Measurement, Stopwatch};
use super::site::Site;
use crate::admin_api::ApiCaller;
use crate::host::wait_within;
use crate::line_client::LineClient;
use crate::process::Process;
use crate::s3::Distance;
use crate::server::{Service, address};

/// Accounts that get the same messages. They share the bodies, but each has an index of its own.
const TEAM_ACCOUNTS: usize = 100;
/// SMTP connections that deliver at once.
const CONNECTIONS: usize = 4;

/// A site with many accounts.
#[derive(Debug)]
pub struct Company {
    site: Site,
    accounts: usize,
}

impl Company {
    /// Delivers `messages` messages to each account, and has them indexed. That needs at least 16.
    pub fn filled(accounts: usize, messages: usize) -> Self {
        let mut site = Site::start();
        let token = ApiCaller::token(&site.server);
        let addresses: Vec<String> = (0..accounts).map(|number| address(&format!("user{number}"))).collect();
        let teams: Vec<&[String]> = addresses.chunks(TEAM_ACCOUNTS).collect();
        for team in &teams {
            let accounts: Vec<Value> = team.iter().map(|address| json!({ "address": address })).collect();
            token.ok("POST", "/accounts/import", &json!(accounts));
        }
        let port = site.server.port(Service::Mx);
        thread::scope(|scope| {
            for connection in 0..CONNECTIONS {
                let teams = &teams;
                scope.spawn(move || {
                    for number in (connection..teams.len() * messages).step_by(CONNECTIONS) {
                        deliver(port, teams[number / messages], number);
                    }
                });
            }
        });
        wait_within(RESPONSE_TIMEOUT, "the queue", || {
            (token.get("/queue/counts")["entries"] == 0).then_some(())
        });
        site.restart_cold();
        let token = ApiCaller::token(&site.server);
        for address in &addresses {
            // Fewer than eight messages behind an index get none.
            let is_indexed = |mailbox: &Value| {
                mailbox["messages"].as_u64() < mailbox["indexed"].as_u64().map(|indexed| indexed + 8)
            };
            wait_within(RESPONSE_TIMEOUT, "the index", || {
                let status = token.get(&format!("/accounts/{address}/search"));
                status["items"].as_array().expect("a list").iter().all(is_indexed).then_some(())
            });
        }
        Self { site, accounts }
    }

    /// Searches with cold caches for the word that one message in `rarity` has, which is 10 or 100. Returns also the
    /// number of hits, and the server's peak memory in octets.
    pub fn search(&mut self, rarity: usize, distance: Distance) -> (Measurement, u64, u64) {
        self.site.restart_cold();
        let token = ApiCaller::token(&self.site.server);
        let process = Process(self.site.server.pid());
        process.reset_peak().expect("a running server");
        let mut stopwatch = Stopwatch { distance, measured: Measurement::default() };
        let done = stopwatch.run(&self.site, self.accounts, 0, || {
            let started = token.ok("POST", "/searches", &json!({ "words": [word(rarity)] }));
            let path = format!("/searches/{}", started["id"].as_str().expect("an id"));
            wait_within(RESPONSE_TIMEOUT, "the search", || {
                Some(token.get(&path)).filter(|one| one["done"] == true)
            })
        });
        (stopwatch.measured, done["hits"].as_u64().expect("a number"), process.peak_octets())
    }
}

fn word(rarity: usize) -> String {
    format!("one{rarity}needle")
}

fn deliver(port: u16, recipients: &[String], number: usize) {
    let mut wire = LineClient::connect(port);
    wire.set_timeout(RESPONSE_TIMEOUT).expect("a socket");
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    for recipient in recipients {
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    }
    wire.ask("DATA", "354");
    let words: Vec<String> =
        [10, 100].into_iter().filter(|rarity| number.is_multiple_of(*rarity)).map(word).collect();
    wire.ask(&format!("{}{}\r\n.", message(number), words.join(" ")), "250");
}
