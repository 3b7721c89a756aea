//! The ledger records what the server has acknowledged to clients, and what the clients have seen. Each new
//! observation is checked against all earlier observations.

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;

use super::message::{ACCOUNTS, Name};

/// A mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Mailbox {
    /// Index of the account.
    pub(super) account: usize,
    /// Name of the mailbox.
    pub(super) mailbox: &'static str,
}

/// The mailboxes that the test uses.
pub(super) const MAILBOXES: [&str; 2] = ["INBOX", "Archive"];

impl Mailbox {
    /// Returns the account's name.
    pub(super) fn owner(&self) -> &'static str {
        ACCOUNTS[self.account]
    }
}

/// Counters of a mailbox that must never decrease. The value 0 means unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Counters {
    pub(super) uid_validity: u32,
    pub(super) uid_next: u32,
    pub(super) highest_modseq: u64,
}

/// How an attempt ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The last octets were never sent: the message must not exist.
    Unsent,
    /// Everything was sent, but no response arrived: the message may exist, but at most once.
    Unknown,
    /// The server has acknowledged the message, so it must exist exactly once.
    Promised,
}

/// An attempt to store a message.
#[derive(Debug, Clone)]
pub(super) struct Attempt {
    /// Mailboxes that get the message.
    pub(super) places: Vec<Mailbox>,
    /// Whether the message is also sent to the remote server.
    pub(super) remote: bool,
    pub(super) outcome: Outcome,
}

/// Content of the ledger.
#[derive(Debug, Default)]
pub(super) struct Known {
    pub(super) attempts: HashMap<Name, Attempt>,
    /// The message that a client saw under a UID.
    pub(super) seen: HashMap<(Mailbox, u32), Name>,
    /// UIDs that were expunged or moved away.
    pub(super) gone: HashSet<(Mailbox, u32)>,
    pub(super) numbers: HashMap<Mailbox, Counters>,
}

/// The ledger, shared by all clients.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    known: Mutex<Known>,
}

impl Ledger {
    /// Gives access to the whole content.
    pub(super) fn known<T>(&self, look: impl FnOnce(&mut Known) -> T) -> T {
        look(&mut self.known.lock().expect("no client panics while it holds the ledger"))
    }

    /// Records an attempt. Must be called before any octet of the message is sent.
    pub(super) fn begin(&self, name: &Name, places: &[Mailbox], remote: bool) {
        let attempt = Attempt { places: places.to_vec(), remote, outcome: Outcome::Unsent };
        let before = self.known(|known| known.attempts.insert(name.clone(), attempt));
        assert!(before.is_none(), "{name} is already in the ledger");
    }

    /// Sets the outcome of an attempt. A client calls this before it sends the last octets, and again when
    /// the response has arrived.
    pub(super) fn turn(&self, name: &Name, outcome: Outcome) {
        self.known(|known| known.attempts.get_mut(name).expect("begun").outcome = outcome);
    }

    /// Returns the lowest values that the mailbox's counters may have now.
    pub(super) fn lower_bounds(&self, place: Mailbox) -> Counters {
        self.known(|known| known.numbers.get(&place).copied().unwrap_or_default())
    }

    /// Records values that the server reported. `floor` holds the lower bounds from before the command.
    pub(super) fn record_counters(&self, place: Mailbox, floor: Counters, now: Counters) {
        let same = floor.uid_validity == 0 || floor.uid_validity == now.uid_validity;
        assert!(same, "UIDVALIDITY of {place:?} changed: {floor:?}, {now:?}");
        assert!(now.uid_next >= floor.uid_next, "UIDNEXT of {place:?} decreased: {floor:?}, {now:?}");
        let modseq = now.highest_modseq >= floor.highest_modseq;
        assert!(modseq, "HIGHESTMODSEQ of {place:?} decreased: {floor:?}, {now:?}");
        self.known(|known| {
            let numbers = known.numbers.entry(place).or_default();
            numbers.uid_validity = now.uid_validity;
            numbers.uid_next = numbers.uid_next.max(now.uid_next);
            numbers.highest_modseq = numbers.highest_modseq.max(now.highest_modseq);
        });
    }

    /// Records the UIDs of newly stored messages, ascending. `floor` holds the lower bounds from before the
    /// command.
    pub(super) fn filed(&self, place: Mailbox, floor: Counters, uid_validity: u32, uids: &[u32]) {
        assert!(uids.is_sorted_by(|one, next| one < next), "UIDs in {place:?} do not ascend: {uids:?}");
        let (Some(first), Some(last)) = (uids.first(), uids.last()) else { return };
        assert!(*first >= floor.uid_next, "{first} in {place:?} is below UIDNEXT: {floor:?}");
        self.record_counters(place, floor, Counters { uid_validity, uid_next: last + 1, ..floor });
    }

    /// Records that a client saw this message under this UID.
    pub(super) fn record_seen(&self, place: Mailbox, uid: u32, name: &Name) {
        let before = self.known(|known| known.seen.insert((place, uid), name.clone()));
        let same = before.as_ref().is_none_or(|before| before == name);
        assert!(same, "UID {uid} of {place:?} changed from {before:?} to {name}");
    }

    /// Records that the server has confirmed the removal of these UIDs.
    pub(super) fn record_removed(&self, place: Mailbox, uids: impl IntoIterator<Item = u32>) {
        self.known(|known| known.gone.extend(uids.into_iter().map(|uid| (place, uid))));
    }
}
