//! What an inspection reports: a pair that disagrees with others, and what its repair cannot bring back.

use std::fmt;

use bytes::Bytes;
use sterna_storage_types::{AccountId, DomainId, MailboxKey, QueueId, Uid};

/// Receives each finding when it is made.
pub type Report<'a> = &'a (dyn Fn(Finding) + Send + Sync);

/// A pair that disagrees with the rest of the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Name of its table.
    pub table: &'static str,
    /// Its key.
    pub key: Bytes,
    /// How it disagrees.
    pub fault: Fault,
    /// What a user or an administrator may miss after the repair. A stale index looks like a lost record, so a loss may
    /// name something that was deleted on purpose.
    pub loss: Option<Loss>,
}

/// How a pair disagrees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// Other data needs it, and it does not exist.
    Missing,
    /// It has another value than follows from other data.
    Wrong,
    /// What it belongs to does not exist.
    Orphaned,
    /// Its value cannot be decoded.
    Undecodable,
}

/// What a repair cannot bring back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Loss {
    /// What is lost.
    pub what: Lost,
    /// Whose it was.
    pub of: Subject,
}

/// What a loss concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Subject {
    /// Something of no known owner.
    Installation,
    /// A domain.
    Domain(DomainId),
    /// An account.
    Account(AccountId),
    /// A mailbox.
    Mailbox(MailboxKey),
    /// A message.
    Message(MailboxKey, Uid),
    /// A message in the queue.
    QueueEntry(QueueId),
}

/// The kind of a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Lost {
    /// A message is gone.
    Message,
    /// An expunged, recalled or quarantined message is gone, or its user can no longer restore it.
    DeletedMessage,
    /// A message is kept, but its flags and dates may differ. For a mailbox: the names of keywords.
    Flags,
    /// A message is kept, without the header lines that its delivery had put before it.
    LocalHeader,
    /// A mailbox or an account may have had messages that have left no trace.
    UnknownMessages,
    /// A mailbox is kept, but its name, special use or UIDVALIDITY may differ.
    MailboxName,
    /// A message in the queue is gone.
    QueueEntry,
    /// A message in the queue is kept on hold, because its state is unknown.
    QueueState,
    /// An account is kept with its mail, but is suspended. Its password, address and settings may be gone.
    Account,
    /// A domain is kept, but is disabled. Its name, settings and DKIM keys may be gone.
    Domain,
    /// A calendar or an address book is gone, or its name and properties are.
    Collection,
    /// An event, a task or a contact is gone, or its latest change is.
    Object,
    /// Another record that a user or an administrator has given. [`Finding::table`] says which.
    Record,
}

impl Lost {
    /// Returns this loss of a subject.
    pub fn of(self, subject: Subject) -> Option<Loss> {
        Some(Loss { what: self, of: subject })
    }
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Message => "the message",
            Self::DeletedMessage => "a deleted or withheld message",
            Self::Flags => "flags and dates",
            Self::LocalHeader => "the header lines of the delivery",
            Self::UnknownMessages => "messages that have left no trace",
            Self::MailboxName => "name and special use of the mailbox",
            Self::QueueEntry => "a message in the queue",
            Self::QueueState => "the state in the queue (now on hold)",
            Self::Account => "password and settings (now suspended)",
            Self::Domain => "settings and DKIM keys (now disabled)",
            Self::Collection => "a calendar or address book, or its name",
            Self::Object => "an event, task or contact",
            Self::Record => "a record",
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fault = match self.fault {
            Fault::Missing => "is missing",
            Fault::Wrong => "has a wrong value",
            Fault::Orphaned => "is orphaned",
            Fault::Undecodable => "cannot be decoded",
        };
        write!(f, "{}: {} {fault}", self.table, self.key.escape_ascii())?;
        self.loss.map_or(Ok(()), |loss| write!(f, "; lost: {}", loss.what))
    }
}
