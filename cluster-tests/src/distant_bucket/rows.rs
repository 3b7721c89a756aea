//! What users read from the bucket. Each row checks every octet that it gets.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::client::{ImapClient, RESPONSE_TIMEOUT};
use super::mail::{SEARCHED_WORD, attachment, header, message};
use super::site::{Site, Sizes};
use crate::admin_api::ApiCaller;
use crate::jmap_client::JmapClient;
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
    is_repacked: bool,
}

/// All rows. Each can run once on a site, in this order.
pub const ROWS: [Row; 14] = [
    scattered("headers", headers),
    scattered("imap", imap),
    scattered("pop3", pop3),
    scattered("jmap", jmap),
    scattered("pipelined", pipelined),
    scattered("newest-first", newest_first),
    scattered("search", search),
    scattered("search-each", search_each),
    scattered("search-jmap", search_jmap),
    scattered("attachment", large_attachment),
    scattered("export", export),
    scattered("restore", restore),
    Row { name: "imap-repacked", read: imap, is_repacked: true },
    Row { name: "pop3-repacked", read: pop3, is_repacked: true },
];

const fn scattered(name: &'static str, read: fn(&Site, &Sizes, &mut Stopwatch)) -> Row {
    Row { name, read, is_repacked: false }
}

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

pub(super) struct Stopwatch {
    pub(super) distance: Distance,
    pub(super) measured: Measurement,
}

impl Row {
    /// Runs the row with cold caches. At a cloud's distance, one request in 100 is slow or refused.
    pub fn measure(&self, site: &mut Site, sizes: &Sizes, distance: Distance) -> Measurement {
        if self.is_repacked {
            site.repack();
        }
        site.restart_cold();
        let mut stopwatch = Stopwatch { distance, measured: Measurement::default() };
        (self.read)(site, sizes, &mut stopwatch);
        stopwatch.measured
    }
}

impl Stopwatch {
    /// Measures `work`, which needs at least this many reads and octets.
    pub(super) fn run<T>(&mut self, site: &Site, reads: usize, octets: usize, work: impl FnOnce() -> T) -> T {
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

/// The list of Thunderbird. The floor needs no body.
fn headers(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = examining(site, "INBOX");
    let command = "UID FETCH 1:* (UID RFC822.SIZE FLAGS BODY.PEEK[HEADER.FIELDS (From To Cc Bcc Subject Date \
                   Message-ID Priority X-Priority References Newsgroups In-Reply-To Content-Type Reply-To)])";
    let found = stopwatch.run(site, 0, 0, || client.run(command)).literals;
    assert!(found.into_iter().eq((0..sizes.inbox).map(|number| header(number) + "\r\n")));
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

fn jmap(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let client = JmapClient::log_in(&site.server, "ann").expect("a session");
    let query = json!({"filter": {"inMailbox": client.inbox().expect("an id")}, "limit": sizes.single});
    let ids = client.call("Email/query", query).expect("a list")["ids"].take();
    let get = json!({"ids": ids, "properties": ["subject", "bodyValues"], "fetchAllBodyValues": true});
    let found = stopwatch.run(site, sizes.single, 0, || client.call("Email/get", get)).expect("Emails");
    let found = found["list"].as_array().expect("a list");
    assert_eq!(found.len(), sizes.single);
    for email in found {
        let number =
            email["subject"].as_str().and_then(|subject| subject.strip_prefix("number ")?.parse().ok());
        let message = message(number.expect("a number"));
        let (_, text) = message.split_once("\r\n\r\n").expect("a header");
        assert_eq!(email["bodyValues"]["0"]["value"], text.replace("\r\n", "\n"));
    }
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
    assert_eq!(sum_of_counts(&lines), filed_matches(sizes));
}

/// Opens and searches one mailbox after the other.
fn search_each(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let mut client = ImapClient::log_in(&site.server);
    let search = |folder: usize| {
        client.run(&format!("EXAMINE Filed/{folder}"));
        client.run(&format!("UID SEARCH RETURN (COUNT) TEXT {SEARCHED_WORD}")).lines
    };
    let lines: Vec<_> =
        stopwatch.run(site, sizes.folders, 0, || (0..sizes.folders).flat_map(search).collect());
    assert_eq!(sum_of_counts(&lines), filed_matches(sizes));
}

fn search_jmap(site: &Site, sizes: &Sizes, stopwatch: &mut Stopwatch) {
    let client = JmapClient::log_in(&site.server, "ann").expect("a session");
    let mailboxes = client.call("Mailbox/get", json!({})).expect("mailboxes");
    let mailboxes = mailboxes["list"].as_array().expect("a list").iter();
    let is_filed =
        |mailbox: &Value| mailbox["name"].as_str().is_some_and(|name| name.ends_with(char::is_numeric));
    let others: Vec<_> = mailboxes.filter(|one| !is_filed(one)).map(|one| &one["id"]).collect();
    let query =
        json!({"filter": {"text": SEARCHED_WORD, "inMailboxOtherThan": others}, "calculateTotal": true});
    let found = stopwatch.run(site, sizes.folders, 0, || client.call("Email/query", query));
    assert_eq!(found.expect("a list")["total"], filed_matches(sizes));
}

fn sum_of_counts(lines: &[String]) -> usize {
    lines.iter().filter_map(|line| line.rsplit_once(" COUNT ")?.1.parse::<usize>().ok()).sum()
}

fn filed_matches(sizes: &Sizes) -> usize {
    let filed = sizes.inbox..sizes.inbox + sizes.folders * sizes.filed;
    filed.filter(|number| number.is_multiple_of(10)).count()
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
