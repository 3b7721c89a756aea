//! Collects what users do on this node, and stores it every second. No command waits for it, and a crash loses
//! the lessons that are not stored yet.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use parking_lot::Mutex;
use sterna_gateway_message::header;
use sterna_storage_auxiliary::spam::{
    Evidence, ExampleClass, Learner, Mark, MovedMessage, NewExample, PENDING_MOVES, SpamStore,
};
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::{Outcome, Shards, Work, Worker};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Address, Cache, Error, Live, Result, Timestamp, boxed};

use super::actions::{UserAction, lessons, trusted};
use super::example::{LIMITS, Label, example, seconds};
use super::folder_names::FolderKind;
use super::folders::Folders;
use super::sender::contact_marks;

/// Interval at which the lessons are stored.
const INTAKE_INTERVAL: Duration = Duration::from_secs(1);
/// That interval after a failure.
const INTAKE_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum accounts whose lessons wait on a node. Lessons of further accounts are dropped.
const INTAKE_ACCOUNTS: usize = 2000;
/// Maximum contacts of one account that wait.
const INTAKE_CONTACTS: usize = 1000;
/// Number of accounts whose lessons are stored at the same time. Their commits share the syncs of the log.
const INTAKE_CONCURRENCY: usize = 32;
/// Time between two sent messages of an account that a node takes as examples.
const SENT_EXAMPLE_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Octets of a sent message that are read. The submission does that work, so it must be short.
const SENT_OCTETS: usize = 32 * 1024;
/// How long a node that shuts down tries to store the last lessons.
const LAST_STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// What one account has done.
#[derive(Default)]
struct Batch {
    /// Each action with its user.
    actions: VecDeque<(AccountId, UserAction)>,
    contacts: Vec<Mark>,
    sent: Option<NewExample>,
}

impl Batch {
    /// Adds later lessons. Above the limits, the earliest are dropped.
    fn append(&mut self, later: Self) {
        self.actions.extend(later.actions);
        self.actions.drain(..self.actions.len().saturating_sub(2 * PENDING_MOVES));
        self.contacts.extend(later.contacts);
        self.contacts.drain(..self.contacts.len().saturating_sub(INTAKE_CONTACTS));
        self.sent = later.sent.or(self.sent.take());
    }
}

/// What is learned from a message once it has been sent.
pub struct SentMessage {
    account: AccountId,
    contacts: Vec<Mark>,
    /// Those of `contacts` that name the message, not its recipients.
    replies: Vec<Mark>,
    example: Option<NewExample>,
}

/// Takes the actions and the sent mail of users. Cheap to clone.
#[derive(Clone)]
pub struct Intake(Arc<Shared>);

struct Shared {
    store: SpamStore,
    mail: MailStore,
    directory: Directory,
    learns: Live<bool>,
    batches: Mutex<HashMap<AccountId, Batch>>,
    recent_senders: Cache<AccountId, ()>,
}

#[boxed]
impl Work for Intake {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let is_stored = Box::pin(self.store_all()).await;
        Ok(if is_stored { Outcome::CAUGHT_UP } else { Outcome::BEHIND.next_in(INTAKE_RETRY_INTERVAL) })
    }

    async fn last_round(&mut self) -> Result<()> {
        Box::pin(self.store_all()).await;
        Ok(())
    }
}

impl Intake {
    /// Creates the intake. [`Self::worker`] stores what it takes. It takes nothing while `learns` is false.
    pub fn new(store: SpamStore, mail: MailStore, directory: Directory, learns: Live<bool>) -> Self {
        let recent_senders =
            Cache::builder().max_capacity(100_000).time_to_live(SENT_EXAMPLE_INTERVAL).build();
        Self(Arc::new(Shared { store, mail, directory, learns, batches: Mutex::default(), recent_senders }))
    }

    fn add(&self, account: AccountId, batch: Batch) {
        let mut batches = self.0.batches.lock();
        if *self.0.learns.load() && (batches.len() < INTAKE_ACCOUNTS || batches.contains_key(&account)) {
            batches.entry(account).or_default().append(batch);
        }
    }

    /// Notes what a user has done with messages of an account.
    pub(crate) fn acted(&self, account: AccountId, user: AccountId, actions: &[UserAction]) {
        let actions = actions.iter().map(|action| (user, *action)).collect();
        self.add(account, Batch { actions, ..Batch::default() });
    }

    /// Reads a message that an account is about to send.
    pub fn prepare(
        &self,
        account: AccountId,
        message: &[u8],
        recipients: impl Iterator<Item = Address>,
    ) -> SentMessage {
        let section = &message[..header::length(message)];
        let contacts = contact_marks(section, recipients);
        let replies = contact_marks(section, std::iter::empty());
        let is_example = !contacts.is_empty() && !self.0.recent_senders.contains_key(&account);
        let label = Label { class: ExampleClass::Sent, is_moved: false, time: Timestamp::from_secs(0) };
        let example = is_example.then(|| example(&message[..message.len().min(SENT_OCTETS)], label));
        SentMessage { account, contacts, replies, example }
    }

    /// Notes that the message has been sent. `author` is the other account that has let the sender write in its name.
    /// `colleagues` get the answers too. They only recognize these, because a group's owner can make anyone a member.
    pub fn sent(&self, message: SentMessage, author: Option<AccountId>, colleagues: &[AccountId]) {
        let SentMessage { account, contacts, replies, example } = message;
        if let Some(author) = author {
            self.add(author, Batch { contacts: contacts.clone(), ..Batch::default() });
        }
        for colleague in colleagues {
            self.add(*colleague, Batch { contacts: replies.clone(), ..Batch::default() });
        }
        if example.is_some() {
            self.0.recent_senders.insert(account, ());
        }
        self.add(account, Batch { actions: VecDeque::new(), contacts, sent: example });
    }

    /// Returns the worker that stores the lessons at intervals, and once more at shutdown.
    pub fn worker(self) -> Worker {
        Worker::new("spam_intake", INTAKE_INTERVAL, Box::new(self))
            .finishing_round()
            .with_shutdown_timeout(LAST_STORE_TIMEOUT)
    }

    /// Returns whether nothing has failed. Lessons wait during an outage.
    async fn store_all(&self) -> bool {
        let batches = std::mem::take(&mut *self.0.batches.lock());
        let stored = stream::iter(batches).map(|(account, batch)| self.store_or_keep(account, batch));
        let results: Vec<_> = stored.buffer_unordered(INTAKE_CONCURRENCY).collect().await;
        let Some(error) = results.into_iter().find_map(Result::err) else { return true };
        // Meaning: what users have moved or marked is learned late, or not at all unless `is_retried`.
        // Remedy: see the lines on storage.
        tracing::warn!(%error, is_retried = error.is_temporary(), "cannot store lessons for the spam filter");
        false
    }

    async fn store_or_keep(&self, account: AccountId, mut batch: Batch) -> Result<()> {
        let stored = self.store(account, &batch).await;
        if stored.as_ref().is_err_and(Error::is_temporary) {
            let later = self.0.batches.lock().remove(&account);
            batch.append(later.unwrap_or_default());
            self.add(account, batch);
        }
        stored
    }

    async fn store(&self, account: AccountId, batch: &Batch) -> Result<()> {
        let Shared { store, mail, directory, .. } = &*self.0;
        let Some(found) = directory.account(account).await? else { return Ok(()) };
        let learner = Learner { account, domain: found.domain };
        if !batch.contacts.is_empty() {
            store.add_contacts(learner, &batch.contacts).await?;
        }
        if let Some(mut sent) = batch.sent.clone() {
            sent.entry.time_s = seconds(store.now().await?);
            store.add_examples(learner, &[sent], LIMITS).await?;
        }
        if batch.actions.is_empty() {
            return Ok(());
        }
        let folders = Folders::new(mail.mailboxes(account).await?);
        let mut moved = lessons(&trusted(&batch.actions, &found, &folders), &folders);
        if moved.iter().any(is_good_upload) && !has_had_junk(mail, account, &folders).await? {
            moved.retain(|lesson| !is_good_upload(lesson));
        }
        if moved.is_empty() { Ok(()) } else { store.add_moves(learner, &moved).await }
    }
}

fn is_good_upload(lesson: &MovedMessage) -> bool {
    lesson.evidence == Evidence::Upload && !lesson.is_junk
}

/// Returns whether an upload can be a message from a folder for junk. If not, an import causes no further work.
async fn has_had_junk(mail: &MailStore, account: AccountId, folders: &Folders) -> Result<bool> {
    match folders.all(FolderKind::Junk)[..] {
        [] => Ok(false),
        [only] => Ok(mail.status(account, only).await?.uid_next > 1),
        _ => Ok(true),
    }
}
