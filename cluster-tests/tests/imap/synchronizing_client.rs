//! A client that keeps a copy of one mailbox. It fetches each message once. It learns all later changes from
//! untagged responses, and after a reconnect from QRESYNC (RFC 7162 §6).

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::TestServer;

use super::naive_account::{Change, MAILBOXES, Messages};
use crate::support::mail;

/// A client's copy of a mailbox, with its connection.
pub(super) struct SynchronizingClient {
    /// Extensions that the client enables. Without QRESYNC the client discards its copy whenever it connects.
    extensions: &'static str,
    pub(super) mailbox: usize,
    pub(super) messages: Messages,
    uid_validity: u64,
    modseq: u64,
    /// Number of messages according to EXISTS. If this exceeds the length of `messages`, the newest messages
    /// have not been fetched yet.
    exists: usize,
    wire: Option<LineClient>,
}

/// Returns the number that follows `label`.
pub(super) fn number_after(line: &str, label: &str) -> Option<u64> {
    line.split_once(label)?.1.split(|digit: char| !digit.is_ascii_digit()).next()?.parse().ok()
}

fn uids_of(set: &str) -> impl Iterator<Item = u32> {
    set.split(',').flat_map(|range| {
        let ends: Vec<u32> = range.split(':').map(|uid| uid.parse().expect("a UID")).collect();
        ends[0]..=ends[ends.len() - 1]
    })
}

impl SynchronizingClient {
    pub(super) fn new(extensions: &'static str, mailbox: usize) -> Self {
        Self {
            extensions,
            mailbox,
            messages: Messages::new(),
            uid_validity: 0,
            modseq: 0,
            exists: 0,
            wire: None,
        }
    }

    pub(super) fn is_connected(&self) -> bool {
        self.wire.is_some()
    }

    /// Closes the connection without a command.
    pub(super) fn disconnect(&mut self) {
        self.wire = None;
    }

    /// Connects and synchronizes. If `names_uids` is set, the QRESYNC parameter lists the known UIDs.
    pub(super) fn connect(&mut self, node: &TestServer, names_uids: bool) {
        let mut wire = mail::log_in(node, "ann");
        if !self.extensions.is_empty() {
            mail::command(&mut wire, &format!("ENABLE {}", self.extensions));
        }
        self.wire = Some(wire);
        let mut select = format!("SELECT {}", MAILBOXES[self.mailbox]);
        if self.extensions.contains("QRESYNC") && self.modseq > 0 {
            let known = self.messages.keys().last().filter(|_| names_uids);
            let known = known.map(|last| format!(" 1:{last}")).unwrap_or_default();
            select += &format!(" (QRESYNC ({} {}{known}))", self.uid_validity, self.modseq);
        } else {
            self.messages.clear();
        }
        self.run(&select);
    }

    /// Discards the client's copy, and reads this mailbox from scratch.
    pub(super) fn select(&mut self, mailbox: usize) {
        (self.mailbox, self.messages) = (mailbox, Messages::new());
        self.run(&format!("SELECT {}", MAILBOXES[mailbox]));
    }

    /// Runs a command, and returns its untagged responses.
    pub(super) fn run(&mut self, command: &str) -> Vec<String> {
        self.send(command);
        self.finish()
    }

    /// Sends a command without reading its responses. [`Self::finish_change`] reads them.
    pub(super) fn begin(&mut self, change: &Change) {
        self.send(&change.command());
    }

    /// Reads the responses to a change.
    pub(super) fn finish_change(&mut self, change: &Change) {
        // After a silent STORE the server reports only flags that differ from what the client expects. So the
        // client must apply its own change to its copy.
        change.apply_flags(&mut self.messages);
        self.finish();
    }

    fn send(&mut self, command: &str) {
        self.wire.as_mut().expect("connected").send_line(&format!("c {command}"));
    }

    /// Reads the responses, then fetches the new messages that the responses have announced.
    fn finish(&mut self) -> Vec<String> {
        let first_new = self.messages.keys().last().map_or(1, |last| last + 1);
        let lines = self.read_responses(false);
        // More messages may be announced during a fetch. A few iterations suffice, because at most three
        // commands add messages in each round of the test.
        for _ in 0..5 {
            if self.messages.len() < self.exists {
                self.send(&format!("UID FETCH {first_new}:4294967295 (FLAGS RFC822.SIZE)"));
                self.read_responses(true);
            }
        }
        assert_eq!(self.messages.len(), self.exists, "after {lines:#?}");
        lines
    }

    fn read_responses(&mut self, takes_new: bool) -> Vec<String> {
        let mut lines = self.wire.as_mut().expect("connected").expect_after("c ");
        let stated = lines.iter().rev().find_map(|line| number_after(line, "[HIGHESTMODSEQ "));
        let fetched = lines.iter().filter_map(|line| number_after(line, "MODSEQ (")).max();
        self.modseq = stated.unwrap_or(self.modseq.max(fetched.unwrap_or(0)));
        let tagged = lines.pop().expect("a tagged response");
        assert!(tagged.starts_with("c OK"), "{tagged}");
        lines.iter().for_each(|line| self.apply(line, takes_new));
        lines
    }

    fn apply(&mut self, line: &str, takes_new: bool) {
        let words: Vec<&str> = line.split(' ').skip(1).collect();
        let has_numbers = !self.extensions.contains("UIDONLY");
        let number = || words[0].parse::<usize>().expect("a number");
        let uid_at = |messages: &Messages| messages.keys().nth(number() - 1).copied();
        match words[..] {
            ["OK", "[UIDVALIDITY", ..] => {
                self.uid_validity = number_after(line, "VALIDITY ").expect("a number")
            }
            [_, "EXISTS"] => self.exists = number(),
            ["VANISHED", "(EARLIER)", set] => uids_of(set).for_each(|uid| drop(self.messages.remove(&uid))),
            ["VANISHED", set] => {
                for uid in uids_of(set) {
                    self.messages.remove(&uid);
                    self.exists -= 1;
                }
            }
            [_, "EXPUNGE"] => {
                assert!(has_numbers && !self.extensions.contains("QRESYNC"), "{line}");
                uid_at(&self.messages).into_iter().for_each(|uid| drop(self.messages.remove(&uid)));
                self.exists -= 1;
            }
            [_, "FETCH", ..] => {
                assert!(has_numbers && number() <= self.exists, "{line}");
                let named = number_after(line, "UID ").map(|uid| uid as u32);
                let numbered = uid_at(&self.messages);
                if !takes_new && named.is_some() && numbered.is_some() {
                    assert_eq!(named, numbered, "{line}");
                }
                named.or(numbered).into_iter().for_each(|uid| self.update(uid, line));
            }
            [_, "UIDFETCH", ..] => self.update(number() as u32, line),
            _ => {}
        }
    }

    /// Applies a FETCH response. Adds an unknown message to the copy only if the response includes the
    /// message's size.
    fn update(&mut self, uid: u32, line: &str) {
        if let Some(octets) = number_after(line, "RFC822.SIZE ") {
            self.messages.entry(uid).or_default().octets = octets as usize;
        }
        if let Some(message) = self.messages.get_mut(&uid)
            && let Some((flags, _)) = line.split_once("FLAGS (").and_then(|(_, rest)| rest.split_once(')'))
        {
            message.flags =
                flags.split_whitespace().filter(|flag| *flag != "\\Recent").map(Into::into).collect();
        }
    }
}
