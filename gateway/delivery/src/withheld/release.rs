//! Releases withheld copies within the quota. A copy from quarantine goes through the queue if it is forwarded, or if
//! its account or domain has a script. A recalled copy returns to its mailbox: its delivery has done both.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use sterna_gateway_checks::VirusScan;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::spam::{Evidence, Learner, MovedMessage};
use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_directory::Directory;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::{Invited, MailStore, QuarantinedCopy, Quota, Releaser};
use sterna_storage_mail::queue::{Entry, Queue};
use sterna_storage_types::{AccountId, DomainId, Error, MailboxKey, QueueId, Result, Timestamp, Uid};
use tokio::time::Instant;

use super::forwards::Forwards;
use crate::deliver::envelope::{AuthorCheck, DeliveryTarget, Envelope, Recipient};
use crate::deliver::invitations::InvitationNote;
use crate::deliver::{quarantine, reserve_queue_id};
use crate::scripts::return_path;
use crate::trace::{Trace, steps};

/// How long the release of a message waits for the queue. Only a delivered copy counts in the quota, against which
/// the next release is checked.
const RELEASE_DELIVERY_WAIT: Duration = Duration::from_secs(30);
/// Interval at which it looks at the queue meanwhile.
const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The stores that a release uses.
#[derive(Clone, Copy)]
pub struct ReleaseStores<'a> {
    /// The accounts, with their forwarding and scripts.
    pub directory: &'a Directory,
    /// The copies.
    pub mail: &'a MailStore,
    /// Delivers the copies that are forwarded or filtered.
    pub queue: &'a Queue,
    /// Records their new queue ids.
    pub trace: &'a Trace,
}

/// The release of a message's copies in one domain.
pub struct MessageRelease<'a> {
    directory: &'a Directory,
    mail: &'a MailStore,
    queue: &'a Queue,
    trace: &'a Trace,
    forwards: Forwards<'a>,
    /// The message's queue id.
    original: QueueId,
    /// The domain whose key encrypts the bodies.
    body_domain: DomainId,
    deadline: Instant,
    /// For each copy that goes through the queue, the first step of its trace, with its new queue id.
    queued: Mutex<HashMap<(MailboxKey, Uid), TracedSteps>>,
    /// The copies that have left the quarantine without a virus, each with the domain of its account.
    good: Mutex<BTreeMap<(MailboxKey, Uid), DomainId>>,
}

impl<'a> MessageRelease<'a> {
    /// Begins the release of the message `original`, as it was delivered to `body_domain`.
    pub fn new(stores: ReleaseStores<'a>, original: QueueId, body_domain: DomainId) -> Self {
        let ReleaseStores { directory, mail, queue, trace } = stores;
        let forwards = Forwards::new(directory, mail, original);
        let deadline = Instant::now() + RELEASE_DELIVERY_WAIT;
        Self {
            directory,
            mail,
            queue,
            trace,
            forwards,
            original,
            body_domain,
            deadline,
            queued: Mutex::default(),
            good: Mutex::default(),
        }
    }

    /// Returns what the spam filter learns from the release. A lesson names the copy's record in quarantine, which
    /// stays until it expires, wherever forwards and scripts take the message.
    pub fn lessons(&self) -> Vec<(Learner, MovedMessage)> {
        let lesson = |((MailboxKey { account, mailbox }, uid), domain)| {
            (
                Learner { account, domain },
                MovedMessage { mailbox, uid, is_junk: false, evidence: Evidence::Certain },
            )
        };
        std::mem::take(&mut *self.good.lock()).into_iter().map(lesson).collect()
    }

    fn invited(&self, mailbox: MailboxKey) -> Invited {
        Invited { id: self.original, domain: self.body_domain, account: mailbox.account }
    }

    async fn has_script(&self, copy: &QuarantinedCopy) -> Result<bool> {
        let of_domain = self.directory.domain_scripts(copy.domain).await?;
        Ok(of_domain.before.is_some()
            || of_domain.after.is_some()
            || self.directory.active_script(copy.mailbox.account).await?.is_some())
    }

    async fn is_on_old_server(&self, copy: &QuarantinedCopy) -> Result<bool> {
        match self.directory.account(copy.mailbox.account).await? {
            Some(account) => self.directory.is_on_old_server(&account).await,
            None => Ok(false),
        }
    }

    async fn enqueue(&self, tx: &mut Transaction, copy: QuarantinedCopy) -> Result<bool> {
        // The caller has checked this too, but a recall may have begun since.
        if MailStore::is_recalled(tx, self.body_domain, self.original).await? {
            return Err(Error::Denied("the message is recalled".into()));
        }
        if quarantine::virus_scan(&copy.local_header) != VirusScan::Infected {
            self.good.lock().insert((copy.mailbox, copy.uid), copy.domain);
        }
        let now = self.queue.now();
        let Some(mut envelope) = quarantine::envelope(&copy, self.body_domain, now) else { return Ok(false) };
        let address = envelope.recipients[0].address.clone();
        let sender = envelope.sender.clone();
        // The queue relays the copy of an account that has gone back to the old server.
        if !self.is_on_old_server(&copy).await?
            && !self.forwards.apply(tx, &mut envelope).await?
            && !self.has_script(&copy).await?
        {
            return Ok(false);
        }
        if envelope.recipients.is_empty() {
            return Ok(true);
        }
        if let Some(note) = self.invited(copy.mailbox).note(tx).await?
            && let Ok(InvitationNote { is_confirmed, has_failed, .. }) = InvitationNote::decode(&note)
        {
            envelope.author_check = match is_confirmed {
                true => AuthorCheck::Confirmed,
                false if has_failed => AuthorCheck::Failed,
                false => AuthorCheck::Unchecked,
            };
        }
        return_path::rewrite(self.directory, self.mail.database(), &mut envelope, Timestamp::now()).await?;
        // A recall of the message then finds the new copies too.
        if let Some(routes) = &mut envelope.routes {
            routes.original = Some(self.original);
        }
        let id = self.entry_id(&copy, &address, &envelope, sender.as_ref());
        let entry = Entry::new(id, now, copy.body.id, copy.body.size, envelope.new_payload()?);
        reserve_queue_id(tx, &entry).await?;
        self.queue.put(tx, &entry)?;
        Ok(true)
    }

    /// Returns the queue id for a copy. It is the same in each attempt, since any of them may be the committed one.
    /// `sender` is the one with which the message has arrived.
    fn entry_id(
        &self,
        copy: &QuarantinedCopy,
        recipient: &SmtpAddress,
        envelope: &Envelope,
        sender: Option<&SmtpAddress>,
    ) -> QueueId {
        let first_step = || {
            let step = steps::step("accepted")
                .with("sender", envelope.logged_sender())
                .with("recipients", recipient.to_string())
                .with("sent_on_from", self.original.to_string());
            let of_sender = sender.into_iter().flat_map(|one| steps::address_terms(one, Term::Sender));
            let terms = of_sender.chain(steps::address_terms(recipient, Term::Recipient)).collect();
            TracedSteps { terms, ..step.of(QueueId::new(Timestamp::now())) }
        };
        self.queued.lock().entry((copy.mailbox, copy.uid)).or_insert_with(first_step).id
    }

    /// Waits until the queue has tried to deliver a copy to the local accounts. It is released however the wait ends.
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
        let is_untried = |one: &Recipient| !one.is_final() && one.attempts == 0;
        envelope.recipients.iter().any(|one| one.target != DeliveryTarget::Remote && is_untried(one))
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

    fn released<'t>(
        &'t self,
        tx: &'t mut Transaction,
        mailbox: MailboxKey,
        uid: Uid,
    ) -> BoxFuture<'t, Result<()>> {
        self.invited(mailbox).resume(tx, mailbox, uid).boxed()
    }

    fn taken_over(&self, mailbox: MailboxKey, uid: Uid) -> BoxFuture<'_, ()> {
        self.follow(mailbox, uid).boxed()
    }
}
