//! What users read from the bucket. Each row checks every octet that it gets.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::client::{ImapClient, RESPONSE_TIMEOUT};
use super::mail::{SEARCHED_WORD, attachment, message};
use super::site::{Site, Sizes};
use crate::admin_api::ApiCaller;
use crate::line_client::LineClient;
use crate::s3::{Distance, Fault, OCTETS_PER_SECOND, READ_LATENCY, ReadCounts};
use crate::server::{PASSWORD, Service, address};

/// A node's concurrent requests, which the floor assumes.
const FLOOR_REQUESTS: usize = 64;

/// One kind of reading.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// Its name.
    pub name: &'static str,
    read: fn(&Site, &Sizes, &mut Stopwatch),
}

/// All rows. Each can run once on a site.
pub const ROWS: [Row; 9] = [
    Row { name: "headers", read: headers },
    Row { name: "imap", read: imap },
    Row { name: "pop3", read: pop3 },
    Row { name: "pipelined", read: pipelined },
    Row { name: "newest-first", read: newest_first },
    Row { name: "search", read: search },
    Row { name: "attachment", read: large_attachment },
    Row { name: "export", read: export },
    Row { name: "restore", read: restore },
];

/// The result of a row.
#[derive(Debug, Clone, Copy, Default)]
pub struct Measurement {
    /// Time at the client, without the login.
    pub time: Duration,
    /// The reads from the bucket.
    pub counts: ReadCounts,
    /// The time if the bucket is the only limit, and has no slow answers.
    pub floor: Duration,
}

struct Stopwatch {
    distance: Distance,
    measured: Measurement,
}

impl Row {
    /// Runs the row with cold caches. At a cloud's distance, one request in 100 is slow or refused.
    pub fn measure(&self, site: &mut Site, sizes: &Sizes, distance: Distance) -> Measurement {
        site.restart_cold();
        let mut stopwatch = Stopwatch { distance, measured: Measurement::default() };
        (self.read)(site, sizes, &mut stopwatch);
        stopwatch.measured
    }
}

impl Stopwatch {
    /// Measures `work`, which needs at least this many reads and octets.
    fn run<T>(&mut self, site: &Site, reads: usize, octets: usize, work: impl FnOnce() -> T) -> T {
        let plan = site.s3.plan();
        if self.distance == Distance::Cloud {
            plan.chance(1, 0.01, &[Fault::Slow(Duration::from_secs(1)), Fault::SlowDown]);
        }
        plan.link().set_distance(self.distance);
        plan.link().take_counts();
        let begun = Instant::now();
        let result = work();
        let floor = READ_LATENCY * reads.div_ceil(FLOOR_REQUESTS) as u32
            + Duration::from_secs_f64(octets as f64 / OCTETS_PER_SECOND);
        self.measured = Measurement { time: begun.elapsed(), counts: plan.link().take_counts(), floor };
        plan.link().set_distance(Distance::Near);
        plan.clear();
        result
    }
}

fn examining(site: &Site, mailbox: &str) -> ImapClient {
    let mut client = ImapClient::log_in(&site.server);
    client.run(&format!("EXAMINE {mailbox}"));
    client
}

fn assert_messages(found: &[String], numbers: impl Iterator<Item = usize>) {
    assert!(found.iter().cloned().eq(numbers.map(message)), "the {} messages differ", found.len());
}

/// The floor needs no body.
fn headers(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = examining(site, "INBOX");
    let command = "FETCH 1:* (UID RFC822.SIZE FLAGS BODY.PEEK[HEADER.FIELDS (Subject References)])";
    let found = stopwatch.run(site, 0, 0, || client.run(command)).literals;
    assert!(found.into_iter().eq((0..sizes.inbox).map(|number| format!("Subject: number {number}\r\n\r\n"))));
}

fn imap(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = examining(site, "INBOX");
    let found = stopwatch.run(site, sizes.inbox, 0, || client.run("FETCH 1:* BODY.PEEK[]"));
    assert_messages(&found.literals, 0..sizes.inbox);
}

fn pop3(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut wire = LineClient::connect_tls(site.server.port(Service::Pop3s), site.server.authority());
    wire.set_timeout(RESPONSE_TIMEOUT).expect("a socket");
    wire.send_line(&format!("USER {}\r\nPASS {PASSWORD}", address("ann")));
    for _ in 0..3 {
        wire.expect("+OK");
    }
    let retrieve = |number: usize| {
        wire.send_line(&format!("RETR {number}"));
        wire.expect("+OK");
        let mut lines = wire.expect_after(".");
        lines.pop();
        lines.join("\r\n") + "\r\n"
    };
    let found: Vec<_> = stopwatch.run(site, sizes.inbox, 0, || (1..=sizes.inbox).map(retrieve).collect());
    wire.send_line("QUIT");
    wire.expect("+OK");
    assert_messages(&found, 0..sizes.inbox);
}

fn pipelined(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = examining(site, "INBOX");
    let commands: Vec<_> = (1..=sizes.single).map(|uid| format!("UID FETCH {uid} BODY.PEEK[]")).collect();
    let found = stopwatch.run(site, sizes.single, 0, || client.run_pipelined(&commands));
    assert_messages(&found.literals, 0..sizes.single);
}

/// Each FETCH waits for the one before.
fn newest_first(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = examining(site, "INBOX");
    let numbers = || (0..sizes.inbox).rev().take(sizes.single);
    let fetch = |number: usize| client.run(&format!("FETCH {} BODY.PEEK[]", number + 1)).literals;
    let found: Vec<_> = stopwatch.run(site, sizes.single, 0, || numbers().flat_map(fetch).collect());
    assert_messages(&found, numbers());
}

fn search(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = ImapClient::log_in(&site.server);
    let command = format!("ESEARCH IN (subtree Filed) RETURN (COUNT) TEXT {SEARCHED_WORD}");
    let lines = stopwatch.run(site, sizes.folders, 0, || client.run(&command)).lines;
    let counts = lines.iter().filter_map(|line| line.rsplit_once(" COUNT ")?.1.parse::<usize>().ok());
    let filed = sizes.inbox..sizes.inbox + sizes.folders * sizes.filed;
    assert_eq!(counts.sum::<usize>(), filed.filter(|number| number.is_multiple_of(10)).count());
}

fn large_attachment(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = examining(site, "Large");
    let found = stopwatch.run(site, 1, sizes.attachment_octets, || client.run("FETCH 1 BODY.PEEK[2]"));
    assert!(found.literals == [attachment(0, sizes.attachment_octets)], "the attachment differs");
}

fn export(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let api = ApiCaller::token(&site.server);
    let mailboxes = format!("/accounts/{}/mailboxes", address("ann"));
    let listed = api.get(&mailboxes);
    let archive =
        listed["items"].as_array().expect("a list").iter().find(|mailbox| mailbox["name"] == "Archive");
    let path = format!("{mailboxes}/{}/messages", archive.expect("a mailbox")["id"]);
    let (_, exported) = stopwatch.run(site, sizes.archive, 0, || api.send("GET", &path, ""));
    let mut found = Vec::new();
    let mut rest = exported.as_str();
    while let Some((head, after)) = rest.split_once('\n') {
        let head: Value = serde_json::from_str(head).expect("JSON");
        let (text, after) = after.split_at(head["octets"].as_u64().expect("a length") as usize);
        found.push(text.to_owned());
        rest = after;
    }
    assert_messages(&found, 0..sizes.archive);
}

/// The backup is in a folder. The restore reads each body in the bucket before it shares that body.
fn restore(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let ann = address("ann");
    let command = ["backup", "restore", "--account", &ann, "--folder", "Archive", "--into", "Restored"];
    stopwatch.run(site, sizes.archive, 0, || site.server.cli(&command));
    let found = examining(site, "Restored/Archive").run("FETCH 1:* BODY.PEEK[]");
    assert_messages(&found.literals, 0..sizes.archive);
}
