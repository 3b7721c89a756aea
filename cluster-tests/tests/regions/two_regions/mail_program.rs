//! A mail program that keeps a cache of its INBOX, and fetches only what has changed (RFC 7162).

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::Path;

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, address};

use crate::support::mail::command;

/// What the mail program has cached of its INBOX.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct MailProgram {
    pub(super) uid_validity: u64,
    pub(super) mod_seq: u64,
    /// Subjects by UID.
    pub(super) messages: BTreeMap<u32, String>,
}

impl MailProgram {
    /// Connects to this server and updates the cache. Returns the UIDs of messages that were fetched.
    pub(super) fn synchronize(&mut self, server: Ipv4Addr, authority: &Path) -> Vec<u32> {
        let mut wire = log_in(server, authority);
        command(&mut wire, "ENABLE QRESYNC");
        let known = match self.messages.last_key_value() {
            Some((last, _)) => format!(" (QRESYNC ({} {} 1:{last}))", self.uid_validity, self.mod_seq),
            None => String::new(),
        };
        let opened = command(&mut wire, &format!("SELECT INBOX{known}"));
        let uid_validity = code(&opened, "UIDVALIDITY");
        if uid_validity != self.uid_validity {
            self.messages.clear();
        }
        (self.uid_validity, self.mod_seq) = (uid_validity, code(&opened, "HIGHESTMODSEQ"));
        for line in &opened {
            if let Some(gone) = line.strip_prefix("* VANISHED (EARLIER) ") {
                let gone: Vec<_> = gone.split(',').map(range).collect();
                self.messages.retain(|uid, _| !gone.iter().any(|range| range.contains(uid)));
            }
        }
        let next = self.messages.last_key_value().map_or(1, |(last, _)| last + 1);
        let fetched = command(&mut wire, &format!("UID FETCH {next}:* (UID ENVELOPE)"));
        // A range that ends with `*` always matches the last message (RFC 3501 §6.4.8), so filter by UID.
        let new: BTreeMap<_, _> =
            fetched.iter().filter_map(|line| message(line)).filter(|(uid, _)| *uid >= next).collect();
        let uids = new.keys().copied().collect();
        self.messages.extend(new);
        command(&mut wire, "LOGOUT");
        uids
    }
}

/// Returns the UIDs of all messages in INBOX that have a readable body.
pub(super) fn readable(server: Ipv4Addr, authority: &Path) -> BTreeSet<u32> {
    let mut wire = log_in(server, authority);
    command(&mut wire, "EXAMINE INBOX");
    let listed = command(&mut wire, "UID SEARCH ALL");
    let uids =
        listed.iter().filter_map(|line| line.strip_prefix("* SEARCH ")).flat_map(str::split_whitespace);
    let uids: Vec<u32> = uids.map(|uid| uid.parse().expect("a UID")).collect();
    let is_readable = |uid: &u32| {
        wire.send_line(&format!("t UID FETCH {uid} BODY.PEEK[TEXT]"));
        let lines = wire.expect_after("t ");
        lines.len() > 2 && lines.last().is_some_and(|line| line.starts_with("t OK"))
    };
    uids.into_iter().filter(is_readable).collect()
}

fn log_in(server: Ipv4Addr, authority: &Path) -> LineClient {
    let wire = LineClient::try_connect_to((server, 993).into()).expect("a listening server");
    let mut wire = wire.start_tls(authority);
    wire.expect("* OK");
    command(&mut wire, &format!("LOGIN {} \"{PASSWORD}\"", address("ann")));
    wire
}

/// Returns the number in a response code of SELECT.
fn code(lines: &[String], name: &str) -> u64 {
    let start = format!("* OK [{name} ");
    let number = lines.iter().find_map(|line| line.strip_prefix(&start)?.split(']').next()?.parse().ok());
    number.unwrap_or_else(|| panic!("no {name} in {lines:?}"))
}

fn range(text: &str) -> std::ops::RangeInclusive<u32> {
    let (first, last) = text.split_once(':').unwrap_or((text, text));
    let number = |text: &str| text.parse().expect("a UID");
    number(first)..=number(last)
}

/// Returns UID and subject from a FETCH response; `None` unless the subject begins with `load `.
fn message(line: &str) -> Option<(u32, String)> {
    let (uid, envelope) = line.split_once("(UID ")?.1.split_once(" ENVELOPE (")?;
    // The date comes before the subject; it may be NIL.
    let subject = envelope.split('"').find(|text| text.starts_with("load "))?;
    Some((uid.parse().ok()?, subject.to_owned()))
}
