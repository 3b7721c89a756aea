//! State strings (RFC 8620 §1.6.2). A state contains UIDNEXT and HIGHESTMODSEQ of each mailbox, so any node
//! can interpret it, even after a failover. The changes since a state come from the change logs of the
//! mailboxes.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::folders::Folders;

/// First octet of an encoded state. It identifies the kind of state, so that one kind is never decoded as
/// another.
const EMAIL: u8 = 1;
const MAILBOX: u8 = 2;

/// Longest state that is decoded, in octets. The state of an account with the most mailboxes is shorter.
const STATE_OCTETS: usize = 256 << 10;

fn decode_text(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(Some(text).filter(|text| text.len() <= STATE_OCTETS)?).ok()
}

/// State of all Emails and Threads of an account.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct EmailState {
    /// The mailboxes, sorted by UIDVALIDITY, which identifies a mailbox.
    pub(crate) mailboxes: Vec<KnownMailbox>,
    /// Set if the client has received only some of a mailbox's changes. Identifies the last change that the
    /// client received.
    pub(crate) partial: Option<ReportedChange>,
}

/// What a client knows of a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KnownMailbox {
    pub(crate) uid_validity: u32,
    pub(crate) uid_next: u32,
    pub(crate) modseq: u64,
}

/// A change of a message. Changes are ordered by MODSEQ, then by UID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReportedChange {
    pub(crate) uid_validity: u32,
    pub(crate) modseq: u64,
    pub(crate) uid: u32,
}

impl EmailState {
    /// Returns the current state, computed from the counters of the mailboxes.
    pub(crate) fn of(folders: &Folders) -> Self {
        let known = |folder: &crate::store::folders::Folder| KnownMailbox {
            uid_validity: folder.mailbox.uid_validity,
            uid_next: folder.counters.uid_next,
            modseq: folder.counters.highest_modseq.0,
        };
        let mut mailboxes: Vec<_> = folders.list.iter().map(known).collect();
        mailboxes.sort_unstable_by_key(|mailbox| mailbox.uid_validity);
        Self { mailboxes, partial: None }
    }

    /// Returns what the client knows of a mailbox.
    pub(crate) fn mailbox(&self, uid_validity: u32) -> Option<KnownMailbox> {
        let found = self.mailboxes.binary_search_by_key(&uid_validity, |mailbox| mailbox.uid_validity);
        found.ok().map(|at| self.mailboxes[at])
    }

    /// Returns whether a client that holds `state` knows all changes up to `self`. The comparison ignores
    /// UIDNEXT, because a file upload raises UIDNEXT without changing any Email.
    pub(crate) fn is_known_by(&self, state: &str) -> bool {
        let changes = |state: &Self| -> Vec<_> {
            state.mailboxes.iter().map(|mailbox| (mailbox.uid_validity, mailbox.modseq)).collect()
        };
        Self::decode(state).is_some_and(|known| known.partial.is_none() && changes(&known) == changes(self))
    }

    pub(crate) fn encode(&self) -> String {
        let mut out = Writer(vec![EMAIL]);
        out.number(self.mailboxes.len() as u64);
        let mut before = 0;
        for mailbox in &self.mailboxes {
            out.number(u64::from(mailbox.uid_validity - before));
            out.number(mailbox.uid_next.into());
            out.number(mailbox.modseq);
            before = mailbox.uid_validity;
        }
        if let Some(last) = self.partial {
            out.number(last.uid_validity.into());
            out.number(last.modseq);
            out.number(last.uid.into());
        }
        out.text()
    }

    /// Decodes a state. Returns `None` if the text is not an Email state.
    pub(crate) fn decode(text: &str) -> Option<Self> {
        let octets = decode_text(text)?;
        let mut from = Reader(octets.strip_prefix(&[EMAIL])?);
        let count = from.number()?;
        let mut mailboxes = Vec::new();
        let mut uid_validity = 0u32;
        for _ in 0..count {
            uid_validity = uid_validity.checked_add(from.small()?)?;
            let uid_next = from.small()?;
            let modseq = from.number()?;
            mailboxes.push(KnownMailbox { uid_validity, uid_next, modseq });
        }
        let partial = match from.0.is_empty() {
            true => None,
            false => Some(ReportedChange {
                uid_validity: from.small()?,
                modseq: from.number()?,
                uid: from.small()?,
            }),
        };
        from.0.is_empty().then_some(Self { mailboxes, partial })
    }
}

/// State of all Mailboxes. For each Mailbox it contains two hashes: a hash of the message counters, and a
/// hash of the other properties.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct MailboxState(Vec<HashedMailbox>);

/// What a client knows of a Mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HashedMailbox {
    pub(crate) uid_validity: u32,
    /// 24-bit hash of the properties other than the counts.
    pub(crate) properties: u32,
    /// 24-bit hash of HIGHESTMODSEQ and the three message counts: total, unseen and deleted. The counts alone
    /// would not reveal changes of `$draft` or of Threads. An unread Thread can span several mailboxes. So
    /// for a non-empty mailbox other than the trash, the hash also covers HIGHESTMODSEQ of all other such
    /// mailboxes.
    pub(crate) counts: u32,
}

impl MailboxState {
    pub(crate) fn of(folders: &Folders) -> Self {
        let hash = |text: String| {
            let hash = blake3::hash(text.as_bytes());
            let [first, second, third, ..] = *hash.as_bytes();
            u32::from_be_bytes([0, first, second, third])
        };
        // An Email in one mailbox can change `unreadThreads` of another. That does not apply to the trash,
        // where unread Threads are counted separately.
        let shares_threads = |folder: &crate::store::folders::Folder| {
            folder.counters.messages > 0 && folder.role != Some("trash")
        };
        let sharing = folders.list.iter().filter(|folder| shares_threads(folder));
        let modseqs: BTreeSet<(u32, u64)> =
            sharing.map(|folder| (folder.mailbox.uid_validity, folder.counters.highest_modseq.0)).collect();
        let shared = hash(format!("{modseqs:?}"));
        let hashed = |folder: &crate::store::folders::Folder| HashedMailbox {
            uid_validity: folder.mailbox.uid_validity,
            properties: hash(format!(
                "{}\n{:?}\n{:?}\n{}",
                folder.mailbox.name, folder.parent, folder.role, folder.mailbox.subscribed
            )),
            counts: hash(format!(
                "{} {} {} {} {}",
                folder.counters.messages,
                folder.counters.unseen,
                folder.counters.deleted,
                folder.counters.highest_modseq.0,
                if shares_threads(folder) { shared } else { 0 }
            )),
        };
        let mut mailboxes: Vec<_> = folders.list.iter().map(hashed).collect();
        mailboxes.sort_unstable_by_key(|mailbox| mailbox.uid_validity);
        Self(mailboxes)
    }

    /// Returns an intermediate state between `self` and `target`. Of the mailboxes that differ between the
    /// two, at most `most` are brought up to date.
    pub(crate) fn towards(&self, target: &Self, mut most: usize) -> Self {
        let all: BTreeSet<u32> = self.iter().chain(target.iter()).map(|known| known.uid_validity).collect();
        let next = |uid_validity: u32| {
            let old = self.mailbox(uid_validity);
            let new = target.mailbox(uid_validity);
            if old == new || most == 0 {
                return old;
            }
            most -= 1;
            new
        };
        Self(all.into_iter().filter_map(next).collect())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &HashedMailbox> {
        self.0.iter()
    }

    pub(crate) fn mailbox(&self, uid_validity: u32) -> Option<HashedMailbox> {
        let found = self.0.binary_search_by_key(&uid_validity, |mailbox| mailbox.uid_validity);
        found.ok().map(|at| self.0[at])
    }

    pub(crate) fn encode(&self) -> String {
        let mut out = Writer(vec![MAILBOX]);
        let mut before = 0;
        for mailbox in &self.0 {
            out.number(u64::from(mailbox.uid_validity - before));
            for hash in [mailbox.properties, mailbox.counts] {
                out.0.extend_from_slice(&hash.to_be_bytes()[1..]);
            }
            before = mailbox.uid_validity;
        }
        out.text()
    }

    /// Decodes a state. Returns `None` if the text is not a Mailbox state.
    pub(crate) fn decode(text: &str) -> Option<Self> {
        let octets = decode_text(text)?;
        let mut from = Reader(octets.strip_prefix(&[MAILBOX])?);
        let mut mailboxes = Vec::new();
        let mut uid_validity = 0u32;
        while !from.0.is_empty() {
            uid_validity = uid_validity.checked_add(from.small()?)?;
            let properties = from.hash()?;
            let counts = from.hash()?;
            mailboxes.push(HashedMailbox { uid_validity, properties, counts });
        }
        Some(Self(mailboxes))
    }
}

/// Returns the state for objects that rarely change. The state is a hash of their content.
pub(crate) fn of_content(content: &impl serde::Serialize) -> String {
    let text = serde_json::to_vec(content).unwrap_or_default();
    URL_SAFE_NO_PAD.encode(&blake3::hash(&text).as_bytes()[..9])
}

/// Returns the response to `/changes` for the case that nothing has changed.
pub(crate) fn no_changes(account: &str, state: &str) -> serde_json::Value {
    serde_json::json!({
        "accountId": account,
        "oldState": state,
        "newState": state,
        "hasMoreChanges": false,
        "created": [],
        "updated": [],
        "destroyed": [],
    })
}

struct Writer(Vec<u8>);

impl Writer {
    /// Appends a number, seven bits in each octet.
    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }

    fn text(self) -> String {
        URL_SAFE_NO_PAD.encode(self.0)
    }
}

struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn number(&mut self) -> Option<u64> {
        let mut number = 0u64;
        for shift in (0..64).step_by(7) {
            let (first, rest) = self.0.split_first()?;
            self.0 = rest;
            number |= u64::from(first & 0x7f) << shift;
            if first & 0x80 == 0 {
                return Some(number);
            }
        }
        None
    }

    fn small(&mut self) -> Option<u32> {
        self.number()?.try_into().ok()
    }

    fn hash(&mut self) -> Option<u32> {
        let (hash, rest) = self.0.split_first_chunk::<3>()?;
        self.0 = rest;
        Some(u32::from_be_bytes([0, hash[0], hash[1], hash[2]]))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn states_round_trip(known in prop::collection::btree_map(1u32.., (1u32.., any::<u64>()), 0..20), partial in prop::option::of((1u32.., any::<u64>(), 1u32..))) {
            let mailboxes = known.iter().map(|(uid_validity, (uid_next, modseq))| KnownMailbox {
                uid_validity: *uid_validity, uid_next: *uid_next, modseq: *modseq,
            });
            let partial = partial.map(|(uid_validity, modseq, uid)| ReportedChange { uid_validity, modseq, uid });
            let state = EmailState { mailboxes: mailboxes.collect(), partial };
            prop_assert_eq!(state.is_known_by(&state.encode()), partial.is_none());
            prop_assert_eq!(EmailState::decode(&state.encode()), Some(state));
            let hashed = known.iter().map(|(uid_validity, (one, other))| HashedMailbox {
                uid_validity: *uid_validity, properties: one >> 8, counts: *other as u32 >> 8,
            });
            let state = MailboxState(hashed.collect());
            prop_assert_eq!(MailboxState::decode(&state.encode()), Some(state));
        }

        #[test]
        fn arbitrary_states_never_panic(octets: Vec<u8>, text: String) {
            for text in [URL_SAFE_NO_PAD.encode([&[EMAIL], &octets[..]].concat()), URL_SAFE_NO_PAD.encode([&[MAILBOX], &octets[..]].concat()), text] {
                // Either result is fine as long as nothing panics.
                let _ = (EmailState::decode(&text), MailboxState::decode(&text));
            }
        }
    }
}
