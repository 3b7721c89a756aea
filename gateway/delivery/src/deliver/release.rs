//! Releases withheld copies within the quota. A copy from quarantine whose account or domain has a script goes through
//! the queue, which runs the scripts.

use std::collections::HashMap;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_directory::Directory;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::{QuarantinedCopy, Quota, Releaser};
use sterna_storage_mail::queue::{Entry, Queue};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, QueueId, Result, Timestamp, Uid};
use tokio::time::Instant;

use super::envelope::Envelope;
use super::{quarantine, queue_id};
use crate::trace::{Trace, steps};

/// How long the release of a message waits for the queue. Only a delivered copy counts in the quota, against which
/// the next release is checked.
const RELEASE_DELIVERY_WAIT: Duration = Duration::from_secs(30);
/// Interval at which it looks at the queue meanwhile.
const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The release of a message's copies in one domain.
pub struct MessageRelease<'a> {
    directory: &'a Directory,
    queue: &'a Queue,
    trace: &'a Trace,
    /// The message's queue id.
    original: QueueId,
    /// The domain whose key encrypts the bodies.
    body_domain: DomainId,
    deadline: Instant,
    /// For each copy that goes through the queue, the first step of its trace, with its new queue id.
    queued: Mutex<HashMap<(MailboxKey, Uid), TracedSteps>>,
}

impl<'a> MessageRelease<'a> {
    /// Begins the release of the message `original`, as it was delivered to `body_domain`.
    pub fn new(
        directory: &'a Directory,
        queue: &'a Queue,
        trace: &'a Trace,
        original: QueueId,
        body_domain: DomainId,
    ) -> Self {
        let deadline = Instant::now() + RELEASE_DELIVERY_WAIT;
        Self { directory, queue, trace, original, body_domain, deadline, queued: Mutex::default() }
    }

    async fn has_script(&self, copy: &QuarantinedCopy) -> Result<bool> {
        let of_domain = self.directory.domain_scripts(copy.domain).await?;
        Ok(of_domain.before.is_some()
            || of_domain.after.is_some()
            || self.directory.active_script(copy.mailbox.account).await?.is_some())
    }

    async fn enqueue(&self, tx: &mut Transaction, copy: QuarantinedCopy) -> Result<bool> {
        let now = self.queue.now();
        let Some(mut envelope) = quarantine::envelope(&copy, self.body_domain, now) else { return Ok(false) };
        if !self.has_script(&copy).await? {
            return Ok(false);
        }
        // A recall of the message then finds the new copies too.
        if let Some(routes) = &mut envelope.routes {
            routes.original = Some(self.original);
        }
        let id = self.entry_id(&copy, &envelope);
        let entry = Entry::new(id, now, copy.body.id, copy.body.size, envelope.new_payload()?);
        queue_id::reserve(tx, &entry).await?;
        self.queue.put(tx, &entry)?;
        Ok(true)
    }

    /// Returns the queue id for a copy. It is the same in each attempt, since any of them may be the committed one.
    fn entry_id(&self, copy: &QuarantinedCopy, envelope: &Envelope) -> QueueId {
        let first_step = || {
            let recipient = &envelope.recipients[0].address;
            let step = steps::step("accepted")
                .with("sender", envelope.logged_sender())
                .with("recipients", recipient.to_string())
                .with("sent_on_from", self.original.to_string());
            let terms = steps::address_terms(recipient, Term::Recipient).into();
            TracedSteps { terms, ..step.of(QueueId::new(Timestamp::now())) }
        };
        self.queued.lock().entry((copy.mailbox, copy.uid)).or_insert_with(first_step).id
    }

    /// Waits until the queue has tried to deliver a copy. It is released however the wait ends.
    async fn follow(&self, mailbox: MailboxKey, uid: Uid) {
        let first_step = self.queued.lock().remove(&(mailbox, uid));
        let Some(first_step) = first_step else { return };
        let id = first_step.id;
        self.trace.record(first_step);
        while Instant::now() < self.deadline && self.is_waiting(id).await {
            tokio::time::sleep(RELEASE_POLL_INTERVAL).await;
        }
    }

    async fn is_waiting(&self, id: QueueId) -> bool {
        let Ok(listed) = self.queue.entry(id).await else { return false };
        let Ok(envelope) = Envelope::decode(&listed.entry.payload) else { return false };
        envelope.recipients.first().is_some_and(|own| !own.is_final() && own.attempts == 0)
    }
}

impl Releaser for MessageRelease<'_> {
    fn limits(&self, account: AccountId) -> BoxFuture<'_, Result<Quota>> {
        let limits = async move {
            match self.directory.account(account).await? {
                Some(account) => Quota::of(self.directory, &account).await,
                // The quota is checked when a deleted account is restored.
                None => Ok(Quota::default()),
            }
        };
        limits.boxed()
    }

    fn take_over<'t>(
        &'t self,
        tx: &'t mut Transaction,
        copy: QuarantinedCopy,
    ) -> BoxFuture<'t, Result<bool>> {
        self.enqueue(tx, copy).boxed()
    }

    fn taken_over(&self, mailbox: MailboxKey, uid: Uid) -> BoxFuture<'_, ()> {
        self.follow(mailbox, uid).boxed()
    }
}
