//! The processor time of a delivery by SMTP, with all background work that follows it. `STERNA_OTHER_BIN` names
//! a server without the index of Emails, built with the same profile.

use std::path::PathBuf;

use serde_json::json;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::test_env::setting;

use crate::meter::{Meter, WORK_INTERVAL, deliver, median};

const ACCOUNTS: [&str; 2] = ["ann", "bob"];
/// So few messages do not start the worker that writes the index.
const UNINDEXED_MESSAGES: u64 = 250;

fn start(binary: Option<PathBuf>) -> TestServer {
    TestServer::start_with(
        &ACCOUNTS,
        &Options { log_filter: Some("warn".to_owned()), binary, ..Options::default() },
    )
}

/// Returns the milliseconds for each message.
fn delivery_ms(server: &TestServer, first: u64, messages: u64) -> f64 {
    let mut meter = Meter::start(server);
    let mut spent_ms = 0.0;
    for first in (first..first + messages).step_by(UNINDEXED_MESSAGES as usize) {
        deliver(server, ACCOUNTS[0], first..first + UNINDEXED_MESSAGES);
        spent_ms += meter.read_ms();
    }
    (spent_ms + meter.await_idle_ms(WORK_INTERVAL)) / messages as f64
}

/// Returns the milliseconds that the index takes for each message, when a call finds them missing.
fn index_ms(server: &TestServer) -> f64 {
    let client = JmapClient::log_in(server, ACCOUNTS[1]).expect("a session");
    client.inbox().expect("an inbox");
    deliver(server, ACCOUNTS[1], 0..UNINDEXED_MESSAGES);
    let mut meter = Meter::start(server);
    let [first, second] = [(); 2].map(|()| {
        client.call("Mailbox/get", json!({})).expect("a response");
        meter.read_ms()
    });
    (first - second) / UNINDEXED_MESSAGES as f64
}

pub(crate) fn run() {
    let rounds = setting("STERNA_BENCH_ROUNDS").unwrap_or(3);
    let messages = 2_000;
    let servers: Vec<_> = [None]
        .into_iter()
        .chain(std::env::var_os("STERNA_OTHER_BIN").map(|path| Some(path.into())))
        .map(start)
        .collect();
    let mut times = vec![Vec::new(); servers.len()];
    for round in 0..rounds {
        for (server, times) in servers.iter().zip(&mut times) {
            times.push(delivery_ms(server, round * messages, messages));
        }
    }
    let times: Vec<f64> = times.into_iter().map(median).collect();
    let index_ms = index_ms(&servers[0]);
    println!(
        "a delivery takes {:.3} ms; the index takes {index_ms:.3} ms, {:.1} % of the rest",
        times[0],
        100.0 * index_ms / (times[0] - index_ms)
    );
    if let Some(other) = times.get(1) {
        println!("with the other server it takes {other:.3} ms: {:+.1} %", 100.0 * (times[0] / other - 1.0));
    }
}
