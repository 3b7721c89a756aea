//! The processor time of each call, first after a restart and warm, in one account that grows.

use std::time::Duration;

use serde_json::{Value, json};
use sterna_cluster_tests::bulk_mail;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::test_env::setting;

use crate::meter::{Meter, THREAD_LENGTH, WORK_INTERVAL, deliver, median};

const ACCOUNT: &str = "ann";
const WARM_CALLS: usize = 15;
/// Messages of the small mailbox.
const SMALL: u64 = 30;
/// The numbers of delivered messages begin here.
const DELIVERED: u64 = 3_000_000_000;

/// What the calls refer to.
struct Known {
    inbox: String,
    small: String,
    newest: Value,
    thread: Value,
    /// States of Emails, Threads and Mailboxes.
    states: [Value; 3],
}

/// A row of the table.
struct Call {
    name: &'static str,
    /// Whether a message arrives after the client has read its states.
    follows_delivery: bool,
    build: fn(&Known) -> (&'static str, Value),
}

fn collapsed(mailbox: &str) -> Value {
    let sort = json!([{"property": "receivedAt", "isAscending": false}]);
    json!({"filter": {"inMailbox": mailbox}, "sort": sort, "collapseThreads": true, "calculateTotal": true, "limit": 30})
}

fn query_changes(mailbox: &str, known: &Known) -> (&'static str, Value) {
    let mut arguments = collapsed(mailbox);
    arguments["sinceQueryState"] = known.states[0].clone();
    ("Email/queryChanges", arguments)
}

const fn call(
    name: &'static str,
    follows_delivery: bool,
    build: fn(&Known) -> (&'static str, Value),
) -> Call {
    Call { name, follows_delivery, build }
}

const CALLS: &[Call] = &[
    call("`Mailbox/get`", false, |_| ("Mailbox/get", json!({}))),
    call("`Mailbox/get` of the small mailbox", false, |known| ("Mailbox/get", json!({"ids": [known.small]}))),
    call("`Email/query`, collapsed, newest 30", false, |known| ("Email/query", collapsed(&known.inbox))),
    call("`Thread/get` of one Thread", false, |known| ("Thread/get", json!({"ids": [known.thread]}))),
    call("`Thread/changes`, no change", false, |known| {
        ("Thread/changes", json!({"sinceState": known.states[1]}))
    }),
    call("`Email/queryChanges`, no change", false, |known| query_changes(&known.inbox, known)),
    call("the same after a delivery", true, |known| query_changes(&known.inbox, known)),
    call("the same for the small mailbox", true, |known| query_changes(&known.small, known)),
    call("`Email/get` of 30", false, |known| ("Email/get", json!({"ids": known.newest}))),
    call("`Email/changes` after a delivery", true, |known| {
        ("Email/changes", json!({"sinceState": known.states[0]}))
    }),
    call("`Mailbox/changes` after a delivery", true, |known| {
        ("Mailbox/changes", json!({"sinceState": known.states[2]}))
    }),
];

/// It reads the whole mailbox, so it runs only once, on a warm server.
const BY_SUBJECT: Call = call("`Email/query` by subject", false, |known| {
    (
        "Email/query",
        json!({"filter": {"inMailbox": known.inbox}, "sort": [{"property": "subject"}], "limit": 30}),
    )
});

impl Known {
    fn read(client: &JmapClient) -> Self {
        let ask = |name, arguments| client.call(name, arguments).expect("a response");
        let inbox = client.inbox().expect("an inbox");
        let small = ask("Mailbox/query", json!({"filter": {"name": "Small"}}))["ids"][0].take();
        let newest = ask("Email/query", collapsed(&inbox))["ids"].take();
        let emails = ask("Email/get", json!({"ids": [newest[29]], "properties": ["threadId"]}));
        let states = ["Email/get", "Thread/get", "Mailbox/get"]
            .map(|name| ask(name, json!({"ids": []}))["state"].take());
        let small = small.as_str().expect("the small mailbox").to_owned();
        Self { inbox, small, newest, thread: emails["list"][0]["threadId"].clone(), states }
    }
}

struct Bench {
    server: TestServer,
    delivered: u64,
}

impl Bench {
    fn log_in(&self) -> JmapClient {
        JmapClient::log_in(&self.server, ACCOUNT).expect("a session")
    }

    /// Returns the milliseconds of one call.
    fn measure_ms(&mut self, call: &Call, is_cold: bool) -> f64 {
        let (name, arguments) = (call.build)(&Known::read(&self.log_in()));
        if call.follows_delivery {
            deliver(&self.server, ACCOUNT, self.delivered..self.delivered + 1);
            self.delivered += 1;
        }
        if is_cold {
            self.server.stop();
            self.server.run();
        }
        let client = self.log_in();
        let mut meter = Meter::start(&self.server);
        if is_cold {
            meter.await_idle_ms(Duration::from_millis(250));
        }
        let response = client.call(name, arguments);
        let spent_ms = meter.read_ms();
        response.unwrap_or_else(|error| panic!("{name}: {error}"));
        spent_ms
    }
}

pub(crate) fn run() {
    let largest = setting("STERNA_BENCH_MESSAGES").unwrap_or(1_000_000);
    let restarts = setting("STERNA_BENCH_RESTARTS").unwrap_or(3);
    let sizes = [1_000, largest / 20, largest];
    let settings = "[search]\nindex = false\n".to_owned();
    let options = Options { log_filter: Some("warn".to_owned()), settings, ..Options::default() };
    let mut bench = Bench { server: TestServer::start_with(&[ACCOUNT], &options), delivered: DELIVERED };
    bulk_mail::append(&bench.server, ACCOUNT, "Small", 0..SMALL, THREAD_LENGTH);
    let mut rows = vec![[Vec::new(), Vec::new()]; CALLS.len()];
    let mut by_subject = Vec::new();
    let mut stored = SMALL;
    for size in sizes {
        bulk_mail::append(&bench.server, ACCOUNT, "INBOX", stored..size, THREAD_LENGTH);
        stored = stored.max(size);
        Meter::start(&bench.server).await_idle_ms(WORK_INTERVAL);
        for (call, [cold, warm]) in CALLS.iter().zip(&mut rows) {
            cold.push(median((0..restarts).map(|_| bench.measure_ms(call, true)).collect()));
            warm.push(median((0..WARM_CALLS).map(|_| bench.measure_ms(call, false)).collect()));
        }
        by_subject.push(bench.measure_ms(&BY_SUBJECT, false));
    }
    let columns = sizes.map(|size| size.to_string()).join(" / ");
    println!("| processor time in ms | cold: {columns} | growth | warm: {columns} | growth |");
    println!("| --- | --- | --- | --- | --- |");
    for (call, [cold, warm]) in CALLS.iter().zip(&rows) {
        println!("| {} | {} | {} |", call.name, cells(cold), cells(warm));
    }
    println!("| {} | | | {} |", BY_SUBJECT.name, cells(&by_subject));
}

fn cells(times: &[f64]) -> String {
    let listed: Vec<_> = times.iter().map(|time| format!("{time:.1}")).collect();
    format!("{} | {:.1}", listed.join(" / "), times[times.len() - 1] / times[0])
}
