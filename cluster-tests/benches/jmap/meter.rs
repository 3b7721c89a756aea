//! The processor time of a server, and the steps that both parts of the benchmark take.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs;
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use sterna_cluster_tests::bulk_mail;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Service, TestServer, address};

/// Messages in each Thread.
pub(crate) const THREAD_LENGTH: u64 = 3;
/// Longer than the interval at which the server looks for background work.
pub(crate) const WORK_INTERVAL: Duration = Duration::from_secs(12);
/// A server counts as idle below this share of one processor.
const IDLE_SHARE: f64 = 0.02;

/// The processor time that each thread of a server has used, in nanoseconds.
pub(crate) struct Meter {
    pid: u32,
    threads: HashMap<OsString, u64>,
}

impl Meter {
    pub(crate) fn start(server: &TestServer) -> Self {
        Self { pid: server.pid(), threads: thread_times(server.pid()) }
    }

    /// Returns the milliseconds since the last reading. A thread that ends has been idle for seconds, so
    /// readings must be closer together than that.
    pub(crate) fn read_ms(&mut self) -> f64 {
        let before = std::mem::replace(&mut self.threads, thread_times(self.pid));
        let spent = self.threads.iter().map(|(id, time)| time.saturating_sub(*before.get(id).unwrap_or(&0)));
        spent.sum::<u64>() as f64 / 1e6
    }

    /// Waits until the server has been idle for `quiet`. Returns the milliseconds before that began.
    pub(crate) fn await_idle_ms(&mut self, quiet: Duration) -> f64 {
        const STEP: Duration = Duration::from_millis(250);
        let mut busy_ms = self.read_ms();
        let mut idle = Duration::ZERO;
        let begin = Instant::now();
        while idle < quiet {
            assert!(begin.elapsed() < Duration::from_secs(3_600), "the server stays busy");
            thread::park_timeout(STEP);
            let spent_ms = self.read_ms();
            let is_idle = spent_ms < IDLE_SHARE * STEP.as_millis() as f64;
            // Periodic tasks take a few milliseconds.
            let is_brief =
                !is_idle && quiet > 2 * STEP && spent_ms < 10.0 * IDLE_SHARE * STEP.as_millis() as f64;
            idle = if is_idle || is_brief { idle + STEP } else { Duration::ZERO };
            busy_ms += if is_idle { 0.0 } else { spent_ms };
        }
        busy_ms
    }
}

fn thread_times(pid: u32) -> HashMap<OsString, u64> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("a running server").flatten();
    let time = |thread: fs::DirEntry| {
        let numbers = fs::read_to_string(thread.path().join("schedstat")).ok()?;
        Some((thread.file_name(), numbers.split(' ').next()?.parse().ok()?))
    };
    threads.filter_map(time).collect()
}

/// Delivers the messages with these numbers by SMTP, each with about 4 kB.
pub(crate) fn deliver(server: &TestServer, account: &str, numbers: Range<u64>) {
    let mut wire = LineClient::connect(server.port(Service::Mx));
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    for number in numbers {
        let words = (0..450).map(|at| {
            format!("w{:x}{}", (number * 31 + at * at) % 5_000, [" ", "\r\n"][usize::from(at % 9 == 8)])
        });
        wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
        wire.ask(&format!("RCPT TO:<{}>", address(account)), "250");
        wire.ask("DATA", "354");
        wire.ask(
            &format!("{}{}.", bulk_mail::message(number, THREAD_LENGTH), words.collect::<String>()),
            "250",
        );
    }
    wire.ask("QUIT", "221");
}

pub(crate) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
