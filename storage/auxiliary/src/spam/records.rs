//! The stored records of the spam filter.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, BodyId, DomainId, MailboxId, Timestamp, Uid};

/// The account or domain that something was learned for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Owner {
    /// An account.
    Account(AccountId),
    /// A domain.
    Domain(DomainId),
}

/// An account, with the domain whose key encrypts its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Learner {
    /// The account.
    pub account: AccountId,
    /// Its domain.
    pub domain: DomainId,
}

/// A hash that stands for an address, a domain, a network or a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Mark(pub [u8; 8]);

impl Mark {
    /// Returns the mark of a value. `kind` keeps the marks of different kinds of values apart.
    pub fn of(kind: &str, value: &[u8]) -> Self {
        let mut mark = [0; 8];
        blake3::Hasher::new()
            .update(kind.as_bytes())
            .update(&[0])
            .update(value)
            .finalize_xof()
            .fill(&mut mark);
        Self(mark)
    }
}

/// What a message is an example of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExampleClass {
    /// Good mail that was received.
    Good = 0,
    /// Junk.
    Junk = 1,
    /// Mail that the account has sent.
    Sent = 2,
}

impl ExampleClass {
    /// All classes, in the order of their numbers.
    pub const ALL: [Self; 3] = [Self::Good, Self::Junk, Self::Sent];
}

/// What is known about an example, apart from its features.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExampleEntry {
    /// Identifies the message by its content.
    pub id: Mark,
    /// Whether a person has moved or marked the message. Otherwise it was found in a mailbox, or sent.
    pub is_moved: bool,
    /// When it was moved or else received, in seconds since 1970.
    pub time_s: u32,
    /// A hash of the domain in From, whether or not it is authenticated.
    pub author: u8,
    /// The sender's authenticated address, authenticated domain and network.
    pub senders: [Option<Mark>; 3],
}

/// An account's examples of one class, the newest first.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct IndexRecord {
    pub(super) entries: Vec<ExampleEntry>,
}

/// The message from which an example stems.
#[derive(Serialize, Deserialize)]
pub(crate) struct OriginRecord {
    /// Its body, if that is known.
    pub(super) body: Option<BodyId>,
    /// When the account was last known to have it, by the store clock.
    pub(super) seen: Timestamp,
}

/// A message that a person has moved, marked or uploaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedMessage {
    /// The mailbox in which it is afterwards.
    pub mailbox: MailboxId,
    /// Its UID there.
    pub uid: Uid,
    /// Whether that makes it junk, or good.
    pub is_junk: bool,
    /// How sure that is. It is stored beside the messages, where earlier releases ignore it.
    #[serde(skip)]
    pub evidence: Evidence,
}

/// How sure it is that a person has judged a message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// A person has judged it.
    #[default]
    Certain,
    /// A mail program may have acted by itself.
    Weak,
    /// It was uploaded, either to move it or to import it.
    Upload,
    /// It was moved from junk to a folder that may be for good mail, or for discarded mail.
    Filed,
}

/// The moved messages that an account has not learned yet, the oldest first.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct MovesRecord {
    messages: Vec<MovedMessage>,
    /// The evidence of each message.
    #[serde(default)]
    evidence: Vec<Evidence>,
}

impl MovesRecord {
    pub(super) fn new(messages: Vec<MovedMessage>) -> Self {
        Self { evidence: messages.iter().map(|message| message.evidence).collect(), messages }
    }

    pub(super) fn into_messages(self) -> Vec<MovedMessage> {
        let mut messages = self.messages;
        for (message, evidence) in messages.iter_mut().zip(self.evidence) {
            message.evidence = evidence;
        }
        messages
    }
}

/// What a task asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TaskKind {
    /// Turn the account's moved messages into examples.
    Moves = 0,
    /// Train the account's model.
    Account = 1,
    /// Train the domain's models, because the account's examples have changed.
    Domain = 2,
    /// Take examples from the mail that the account has imported. Since data format 19.
    Imports = 3,
}

/// The accounts from which a domain has learned.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contributors {
    /// The accounts, those with the latest examples first.
    pub accounts: Vec<AccountId>,
    /// Their examples of each class at the last training.
    pub examples: [u32; 3],
}

/// The senders whose mail was clearly good or clearly junk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reputation {
    /// Each sender, ascending, and whether its mail was junk.
    pub senders: Vec<(Mark, bool)>,
}

/// A part of the addresses that an account has written to and of the messages that it has sent, the oldest first.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ContactsRecord {
    pub(super) marks: Vec<Mark>,
    /// For each mark, the last day of the store clock on which the account was known to have mail with it.
    #[serde(default)]
    pub(super) days: Vec<u32>,
}

impl ContactsRecord {
    pub(super) fn new(contacts: Vec<(Mark, u32)>) -> Self {
        let (marks, days) = contacts.into_iter().unzip();
        Self { marks, days }
    }

    /// Returns each mark with its day. Those that an earlier release has written get `today`.
    pub(super) fn dated(&self, today: u32) -> Vec<(Mark, u32)> {
        self.marks.iter().copied().zip(self.days.iter().copied().chain(std::iter::repeat(today))).collect()
    }
}

/// The senders that a user allows or blocks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SenderLists {
    /// Maps an address or a domain to whether it is allowed.
    pub senders: BTreeMap<String, bool>,
}

/// The senders that an account allowed and blocked when it was purged.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct AllowedRecord {
    pub(super) marks: Vec<Mark>,
    #[serde(default)]
    pub(super) blocked: Vec<Mark>,
}

/// The keys of a domain.
#[derive(Serialize, Deserialize)]
pub(crate) struct KeysRecord {
    /// Number of the rotation whose cluster key has encrypted `sealed`.
    pub(super) rotations: u16,
    /// Keys of 32 octets each, the newest first.
    pub(super) sealed: Vec<u8>,
}

macro_rules! first_version {
    ($($record:ty),*) => {
        $(impl Record for $record {
            const VERSION: u8 = 1;
        })*
    };
}
first_version!(
    IndexRecord,
    OriginRecord,
    MovesRecord,
    Contributors,
    Reputation,
    ContactsRecord,
    SenderLists,
    AllowedRecord,
    KeysRecord
);
