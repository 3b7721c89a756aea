//! Collects for the audit log what users do in mail programs. The stores note each act after its commit, so all
//! protocols record the same. A worker takes the acts from memory, and the command ends when it has stored them.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use sterna_storage_types::{AccountId, MailboxKey};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// Entries for the audit log that wait in a node's memory.
///
/// Past the limit: further acts of users are only in the server's log.
const WAITING_ACTS: usize = 10_000;
/// Most details, and most clients, that one entry keeps.
const ACT_DETAILS: usize = 30;
/// Longest text of a detail, in octets.
const ACT_DETAIL_OCTETS: usize = 200;
/// Age at which an entry is complete although its command has not ended.
const ACT_AGE: Duration = Duration::from_secs(10);
/// How long a command waits for its entries. Its change is made, so it succeeds anyway.
const ACT_TIMEOUT: Duration = Duration::from_secs(15);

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
    has_ended: bool,
    /// The commands wait until this is dropped.
    pending: watch::Sender<()>,
}

impl ActSum {
    /// Returns whether the entry is to be written. The commits of one command share an entry.
    pub fn is_complete(&self) -> bool {
        self.has_ended || self.first.elapsed() >= ACT_AGE
    }

    /// Lets the commands end before the entry is written. Otherwise they end when this sum is dropped.
    pub fn defer(&mut self) {
        self.pending = watch::Sender::new(());
    }
}

/// The entries to which a command has added.
type Noted = Arc<Mutex<HashMap<ActKey, watch::Receiver<()>>>>;

/// The acts that wait on this node.
#[derive(Default)]
pub struct Acts {
    waiting: Mutex<HashMap<ActKey, ActSum>>,
    added: watch::Sender<u64>,
}

impl Acts {
    /// Returns a value that changes with each new or complete entry.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.added.subscribe()
    }

    /// Removes the entries that `is_due` selects.
    pub fn take(&self, is_due: &mut dyn FnMut(&ActKey, &mut ActSum) -> bool) -> Vec<(ActKey, ActSum)> {
        self.waiting.lock().extract_if(|key, sum| is_due(key, sum)).collect()
    }

    /// Returns whether no entry waits.
    pub fn is_empty(&self) -> bool {
        self.waiting.lock().is_empty()
    }

    /// Completes the entries of a command, and waits until the worker has stored them, if there is one.
    async fn finish(&self, noted: HashMap<ActKey, watch::Receiver<()>>) {
        if noted.is_empty() || self.added.receiver_count() == 0 {
            return;
        }
        for key in noted.keys() {
            self.waiting.lock().entry(*key).and_modify(|sum| sum.has_ended = true);
        }
        self.added.send_modify(|added| *added += 1);
        let deadline = Instant::now() + ACT_TIMEOUT;
        for mut pending in noted.into_values() {
            let _ = timeout_at(deadline, pending.changed()).await;
        }
    }

    fn add(&self, key: ActKey, actor: &Actor, count: usize, details: Vec<ActDetail>) {
        let client = actor.client;
        let mut waiting = self.waiting.lock();
        if !waiting.contains_key(&key) {
            if waiting.len() >= WAITING_ACTS {
                // Meaning: see the limit `WAITING_ACTS`.
                tracing::warn!(?key, ?client, count, "too many acts of users wait for the audit log");
                return;
            }
            self.added.send_modify(|added| *added += 1);
        }
        let sum = waiting.entry(key).or_insert_with(|| ActSum {
            count: 0,
            clients: Vec::new(),
            details: Vec::new(),
            first: Instant::now(),
            has_ended: false,
            pending: watch::Sender::new(()),
        });
        sum.count += count;
        actor.noted.lock().insert(key, sum.pending.subscribe());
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
    noted: Noted,
}

impl Actor {
    pub(crate) fn new(acts: Arc<Acts>, user: AccountId, protocol: &'static str, source: IpAddr) -> Self {
        Self { acts, user, client: (protocol, source.to_canonical()), noted: Noted::default() }
    }

    /// Runs a command, and waits until its acts are stored. Work without an actor notes no acts: the admin API has
    /// entries of its own.
    pub fn scope<F: Future>(actor: Option<Self>, work: F) -> impl Future<Output = F::Output> {
        let own = actor.as_ref().map(|actor| (actor.acts.clone(), actor.noted.clone()));
        // An async function would have room for `work` twice.
        ACTOR.scope(actor, work).then(move |output| async move {
            if let Some((acts, noted)) = own {
                let noted = std::mem::take(&mut *noted.lock());
                acts.finish(noted).await;
            }
            output
        })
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
            if let Some(actor) = actor
                && count > 0
                && !(is_about_mail && actor.user == owner)
            {
                actor.acts.add(ActKey { user: actor.user, owner, act: self }, actor, count, details());
            }
        });
    }
}
