//! A steady load of incoming mail: another mail server sends numbered messages to the account `ann`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{TestServer, address};

use super::mail::{self, send_text};

/// Pause between two messages.
const PACE: Duration = Duration::from_millis(100);

/// A load generator that sends messages through Postfix until [`Self::stop`] is called. The generator runs on
/// the virtual host on which it was started.
pub(crate) struct Load {
    is_stopped: Arc<AtomicBool>,
    /// When Postfix accepted each message.
    sent: Arc<Mutex<Vec<Instant>>>,
    thread: thread::JoinHandle<()>,
}

impl Load {
    /// Starts to send messages to the Postfix at `port`.
    pub(crate) fn start(port: u16) -> Self {
        Self::start_with_pace(port, PACE)
    }

    /// As [`Self::start`], with this pause between two messages.
    pub(crate) fn start_with_pace(port: u16, pace: Duration) -> Self {
        let is_stopped = Arc::<AtomicBool>::default();
        let sent = Arc::<Mutex<Vec<Instant>>>::default();
        let stop = is_stopped.clone();
        let times = sent.clone();
        let thread = thread::spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                let subject = subject(times.lock().len());
                send_text(port, &address("ann"), &subject, "Hello.").expect("Postfix accepts all mail");
                times.lock().push(Instant::now());
                thread::park_timeout(pace);
            }
        });
        Self { is_stopped, sent, thread }
    }

    /// Returns the number of messages sent so far.
    pub(crate) fn count(&self) -> usize {
        self.sent.lock().len()
    }

    pub(crate) fn wait_for_more(&self, count: usize) {
        let enough = self.count() + count;
        wait_for("more mail", || (self.count() >= enough).then_some(()));
    }

    /// Stops the load, and returns the time at which each message was sent.
    pub(crate) fn stop(self) -> Vec<Instant> {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.thread.join().expect("all messages were sent");
        std::mem::take(&mut *self.sent.lock())
    }
}

/// Returns the subject of a message of the load.
pub(crate) fn subject(number: usize) -> String {
    format!("load {number}")
}

/// Returns how many times each subject occurs in the INBOX of `ann`.
pub(crate) fn subjects(node: &TestServer) -> BTreeMap<String, usize> {
    let mut found = BTreeMap::new();
    for message in mail::messages_now(node, "ann").unwrap_or_default() {
        let subject = message.lines().find_map(|line| line.strip_prefix("Subject: ")).expect("a subject");
        *found.entry(subject.to_owned()).or_default() += 1;
    }
    found
}
