//! A client on the host of each node appends to one mailbox, whatever the state of the links. The UIDs show
//! which history has acknowledged each write, because a promotion skips UIDs.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};

use super::region::Region;
use crate::disk::full::incompressible;
use crate::support::mail::{self, command};

/// Pause between two writes of a client.
const PACE: Duration = Duration::from_millis(1500);
/// A client gives up a connection that is silent for this long.
const PATIENCE: Duration = Duration::from_secs(10);
/// One in this many messages is too long to be stored with the metadata.
const LONG_EVERY: usize = 50;

/// An APPEND that was acknowledged.
#[derive(Debug, Clone)]
pub(super) struct Write {
    pub(super) subject: String,
    pub(super) begun: Instant,
    pub(super) acknowledged: Instant,
    uid: u32,
}

/// The clients. They write to the INBOX of `bob`.
#[derive(Clone, Default)]
pub(super) struct History {
    writes: Arc<Mutex<Vec<Write>>>,
    is_stopped: Arc<AtomicBool>,
}

impl History {
    /// Starts a client for each node of the region.
    pub(super) fn add_clients(&self, region: &Region) {
        for place in 0..region.nodes.len() {
            let (history, name) = (self.clone(), format!("{}-{place}", region.name));
            region.on(place, |node| {
                let (port, authority) = (node.port(Service::Imaps), node.authority().to_owned());
                thread::spawn(move || {
                    let mut number = 0;
                    while !history.is_stopped.load(Ordering::Relaxed) {
                        // Each fault of the test may end the session.
                        let _ = history.session(port, &authority, &name, &mut number);
                        thread::park_timeout(PACE);
                    }
                });
            });
        }
    }

    fn session(&self, port: u16, authority: &Path, name: &str, number: &mut usize) -> io::Result<()> {
        let wire = LineClient::try_connect(port)?;
        wire.set_timeout(PATIENCE)?;
        let mut wire = wire.try_start_tls(authority)?;
        ask(&mut wire, &format!("LOGIN {} \"{PASSWORD}\"", address("bob")))?;
        while !self.is_stopped.load(Ordering::Relaxed) {
            *number += 1;
            let subject = format!("probe {name} {number}");
            let octets = if number.is_multiple_of(LONG_EVERY) { 400_000 } else { 70 };
            let text = format!("Subject: {subject}\r\n\r\n{}", incompressible(octets));
            let begun = Instant::now();
            wire.try_send(format!("t APPEND INBOX {{{}}}\r\n", text.len()).as_bytes())?;
            if !wire.try_line()?.starts_with('+') {
                return Err(io::Error::other("refused"));
            }
            wire.try_send(format!("{text}\r\n").as_bytes())?;
            let reply = reply(&mut wire)?;
            let uid = reply.split(']').next().and_then(|code| code.rsplit(' ').next()?.parse().ok());
            let write = Write { subject, begun, acknowledged: Instant::now(), uid: uid.expect("APPENDUID") };
            self.writes.lock().push(write);
            thread::park_timeout(PACE);
        }
        Ok(())
    }

    /// Returns when a write that began after `since` was first acknowledged.
    pub(super) fn first_after(&self, since: Instant) -> Option<Instant> {
        self.writes.lock().iter().filter(|it| it.begun > since).map(|it| it.acknowledged).min()
    }

    pub(super) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    /// Returns all writes. Panics if one of them began after another was acknowledged, and got a lower UID: then
    /// an old primary has acknowledged it while a new one was serving.
    pub(super) fn checked(&self) -> Vec<Write> {
        let mut writes = self.writes.lock().clone();
        writes.sort_by_key(|write| write.uid);
        let mut latest: Option<&Write> = None;
        for write in &writes {
            if let Some(lower) = latest {
                assert!(lower.uid < write.uid, "a UID was given twice: {lower:?}, {write:?}");
                assert!(lower.begun <= write.acknowledged, "two primaries: {lower:?}, {write:?}");
            }
            latest = latest.filter(|it| it.begun > write.begun).or(Some(write));
        }
        assert!(writes.windows(2).all(|pair| pair[0].uid != pair[1].uid), "a UID was given twice");
        writes
    }
}

fn ask(wire: &mut LineClient, line: &str) -> io::Result<String> {
    wire.try_send(format!("t {line}\r\n").as_bytes())?;
    reply(wire)
}

/// Returns the tagged line if it is OK.
fn reply(wire: &mut LineClient) -> io::Result<String> {
    loop {
        let line = wire.try_line()?;
        if line.starts_with("t ") {
            return if line.starts_with("t OK") { Ok(line) } else { Err(io::Error::other(line)) };
        }
    }
}

/// Returns the subjects of the readable messages in the account's INBOX, and the duplicates among them.
pub(super) fn readable_subjects(node: &TestServer, account: &str) -> (BTreeSet<String>, Vec<String>) {
    let mut wire = mail::log_in(node, account);
    command(&mut wire, "EXAMINE INBOX");
    let listed = command(&mut wire, "UID SEARCH ALL");
    let uids = listed.iter().filter_map(|line| line.strip_prefix("* SEARCH "));
    let (mut subjects, mut repeated) = (BTreeSet::new(), Vec::new());
    for uid in uids.flat_map(str::split_whitespace) {
        wire.send_line(&format!("t UID FETCH {uid} BODY.PEEK[]"));
        let lines = wire.expect_after("t ");
        let is_read = lines.last().is_some_and(|line| line.starts_with("t OK"));
        let subject = lines.iter().find_map(|line| line.strip_prefix("Subject: ")).filter(|_| is_read);
        repeated.extend(subject.filter(|it| !subjects.insert((*it).to_owned())).map(str::to_owned));
    }
    (subjects, repeated)
}
