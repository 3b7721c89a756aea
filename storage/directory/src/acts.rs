//! Collects for the audit log what users do in mail programs. The stores note each act after its commit, so all
//! protocols record the same. A worker takes the acts from memory.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_types::{AccountId, MailboxKey};
use tokio::sync::watch;
use tokio::time::Instant;

/// Entries for the audit log that wait in a node's memory.
///
/// Past the limit: further acts of users are only in the server's log.
const WAITING_ACTS: usize = 10_000;
/// Most details, and most clients, that one entry keeps.
const ACT_DETAILS: usize = 30;
/// Longest text of a detail, in octets.
const ACT_DETAIL_OCTETS: usize = 200;
/// An entry is complete after this pause, so that the commits of one command share an entry.
const ACT_PAUSE: Duration = Duration::from_millis(500);
/// Age at which an entry is complete without a pause.
const ACT_AGE: Duration = Duration::from_secs(10);

tokio::task_local! {
    static ACTOR: Option<Actor>;
}

/// What a user has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Act {
    /// Gave messages the flag `\Deleted`. This and the next four are noted only in the accounts of others.
    MarkDeleted,
    /// Deleted messages.
    DeleteMessages,
    /// Moved messages.
    MoveMessages,
    /// Deleted a mailbox.
    DeleteMailbox,
    /// Renamed or moved a mailbox.
    MoveMailbox,
    /// Stored or activated a script.
    ChangeFilter,
    /// Set the Reply-To or Bcc of an identity.
    ChangeIdentity,
    /// Changed the rights on a mailbox or a collection.
    ChangeShare,
    /// Changed the rights on all calendars.
    ChangeDelegates,
}

/// An object whose name the worker looks up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActObject {
    /// A mailbox.
    Mailbox(MailboxKey),
    /// An account.
    Account(AccountId),
    /// A group in the owner's domain.
    Group(u64),
}

/// A field of an entry. Its value is the name of the object, followed by the text.
pub type ActDetail = (&'static str, Option<ActObject>, String);

/// Acts with the same key share an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ActKey {
    /// The account that has logged in.
    pub user: AccountId,
    /// The account that has changed.
    pub owner: AccountId,
    /// The kind of change.
    pub act: Act,
}

/// The sum of the acts with one key.
#[derive(Debug)]
pub struct ActSum {
    /// Number of messages, or else of changes.
    pub count: usize,
    /// Protocol and address of each client.
    pub clients: Vec<(&'static str, IpAddr)>,
    /// The first details.
    pub details: Vec<ActDetail>,
    first: Instant,
    last: Instant,
}

impl ActSum {
    /// Returns whether the command that has made the last act has probably ended.
    pub fn is_complete(&self) -> bool {
        self.last.elapsed() >= ACT_PAUSE || self.first.elapsed() >= ACT_AGE
    }
}

/// The acts that wait on this node.
#[derive(Default)]
pub struct Acts {
    waiting: Mutex<HashMap<ActKey, ActSum>>,
    added: watch::Sender<u64>,
}

impl Acts {
    /// Returns a value that changes with each new entry.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.added.subscribe()
    }

    /// Removes the entries that `is_due` selects.
    pub fn take(&self, is_due: &mut dyn FnMut(&ActKey, &ActSum) -> bool) -> Vec<(ActKey, ActSum)> {
        self.waiting.lock().extract_if(|key, sum| is_due(key, sum)).collect()
    }

    /// Returns whether no entry waits.
    pub fn is_empty(&self) -> bool {
        self.waiting.lock().is_empty()
    }

    fn add(&self, key: ActKey, client: (&'static str, IpAddr), count: usize, details: Vec<ActDetail>) {
        let mut waiting = self.waiting.lock();
        if !waiting.contains_key(&key) {
            if waiting.len() >= WAITING_ACTS {
                // Meaning: see the limit `WAITING_ACTS`.
                tracing::warn!(?key, ?client, count, "too many acts of users wait for the audit log");
                return;
            }
            self.added.send_modify(|added| *added += 1);
        }
        let now = Instant::now();
        let empty = ActSum { count: 0, clients: Vec::new(), details: Vec::new(), first: now, last: now };
        let sum = waiting.entry(key).or_insert(empty);
        sum.count += count;
        sum.last = now;
        if sum.clients.len() < ACT_DETAILS && !sum.clients.contains(&client) {
            sum.clients.push(client);
        }
        for (field, object, text) in details {
            let detail = (field, object, text[..text.floor_char_boundary(ACT_DETAIL_OCTETS)].to_owned());
            if sum.details.len() < ACT_DETAILS && !sum.details.contains(&detail) {
                sum.details.push(detail);
            }
        }
    }
}

/// The user of a command, and its client.
pub struct Actor {
    acts: Arc<Acts>,
    user: AccountId,
    client: (&'static str, IpAddr),
}

impl Actor {
    pub(crate) fn new(acts: Arc<Acts>, user: AccountId, protocol: &'static str, source: IpAddr) -> Self {
        Self { acts, user, client: (protocol, source.to_canonical()) }
    }

    /// Runs a command. Work without an actor notes no acts: the admin API has entries of its own.
    pub fn scope<F: Future>(actor: Option<Self>, work: F) -> impl Future<Output = F::Output> {
        ACTOR.scope(actor, work)
    }
}

impl Act {
    /// Notes that the actor of the running task has done this to `count` objects of `owner`.
    pub fn note(self, owner: AccountId, count: usize, details: &dyn Fn() -> Vec<ActDetail>) {
        let is_about_mail = matches!(
            self,
            Self::MarkDeleted
                | Self::DeleteMessages
                | Self::MoveMessages
                | Self::DeleteMailbox
                | Self::MoveMailbox
        );
        let _ = ACTOR.try_with(|actor| {
            if let Some(Actor { acts, user, client }) = actor
                && count > 0
                && !(is_about_mail && *user == owner)
            {
                acts.add(ActKey { user: *user, owner, act: self }, *client, count, details());
            }
        });
    }
}
