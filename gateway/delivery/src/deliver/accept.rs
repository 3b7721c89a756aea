//! Accepts messages. A message for a single local recipient is usually stored in that recipient's mailbox at
//! once. Any other message becomes a queue entry first; its local recipients get their copies right after the
//! SMTP reply, without waiting for the queue worker. Mail from calendars and the spool is left to that worker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use sterna_gateway_checks::{BlockedSenders, Judge};
use sterna_gateway_message::rfc3339;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::{Budget, Payer, Reservation, delivering};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_bodies::{BodyStore, Owner, StagedBody};
use sterna_storage_directory::Directory;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::{Entry, Queue, ScriptCount, SentRecipients};
use sterna_storage_mail::submissions::NewSubmission;
use sterna_storage_types::spans::{current_command, in_command};
use sterna_storage_types::{AccountId, Address, Error, Live, QueueId, Result, Timestamp, boxed};
use tokio::sync::oneshot;

use super::envelope::{DeliveryTarget, Envelope, LOCAL_PROTOCOL, Recipient};
use super::first_attempt::{self, QueuedMessage};
use super::handoff::Handoff;
use super::invitations::HasCalendars;
use super::journal::JournalCopy;
use super::local::{LocalDelivery, LocalMessage};
use super::paths::DeliveryPath;
use super::routes::Route;
use super::sending_limits::{self, SendingLimits};
use super::submission_status::{self, Submitted};
use super::{expand, queue_id};
use crate::trace::{Trace, steps};

/// Longest time for which the reply to a sender waits for a delivery that is already queued.
const FIRST_ATTEMPT_WAIT: Duration = Duration::from_secs(2);

/// A message with its envelope, ready to be accepted.
#[derive(Debug)]
pub struct PreparedMessage {
    /// The queue id, which the SMTP reply quotes.
    pub id: QueueId,
    /// The envelope, with expanded recipients and no delivery attempted yet.
    pub envelope: Envelope,
    /// The message, without the fields in [`Envelope::added_header`].
    pub octets: Bytes,
    /// The memory reservation for the message. It is kept until the message's last use, which may be after
    /// the SMTP reply.
    pub memory: Option<Reservation>,
    /// Recipients to count against the sender's limit when the message is queued; `None` if the sender has no
    /// limit.
    pub sent: Option<SentRecipients>,
    /// Copies for archives, which are queued in the same transaction as the message.
    pub journal: Vec<JournalCopy>,
    /// The submission to store with the queue entry, if the envelope links to one.
    pub submission: Option<Box<NewSubmission>>,
}

/// The dependencies of a [`Deliverer`].
#[derive(Clone)]
pub struct DelivererParts {
    /// The metadata store.
    pub database: Database,
    /// The message bodies.
    pub bodies: BodyStore,
    /// The mailboxes.
    pub mail: MailStore,
    /// The queue entries.
    pub queue: Queue,
    /// Runs the deliveries that continue after the reply, so that shutdown waits for them.
    pub drain: Drain,
    /// The message trace, which records deliveries.
    pub trace: Trace,
}

/// Stores messages in a mailbox or in the queue. Cheap to clone.
#[derive(Clone)]
pub struct Deliverer {
    inner: Arc<Inner>,
    judge: Live<Option<Judge>>,
    blocked_senders: Live<Option<BlockedSenders>>,
}

struct Inner {
    database: Database,
    bodies: BodyStore,
    queue: Queue,
    local: LocalDelivery,
    drain: Drain,
    trace: Trace,
    handoff: Handoff,
    limits: Live<SendingLimits>,
}

#[boxed]
impl Deliverer {
    /// Creates a deliverer without daily limits for scripts and groups.
    pub fn new(parts: DelivererParts) -> Self {
        Self::with_settings(parts, Live::default(), None)
    }

    /// Creates a deliverer from its dependencies. Without `has_calendars`, mail changes no calendar.
    pub fn with_settings(
        parts: DelivererParts,
        limits: Live<SendingLimits>,
        has_calendars: Option<HasCalendars>,
    ) -> Self {
        let DelivererParts { database, bodies, mail, queue, drain, trace } = parts;
        let local = LocalDelivery::new(database.clone(), bodies.clone(), mail, trace.clone(), has_calendars);
        Self {
            inner: Arc::new(Inner {
                database,
                bodies,
                queue,
                local,
                drain,
                trace,
                handoff: Handoff::default(),
                limits,
            }),
            judge: Live::default(),
            blocked_senders: Live::default(),
        }
    }

    /// Sets the judge for accepted mail.
    #[must_use]
    pub fn with_judge(self, judge: Live<Option<Judge>>) -> Self {
        Self { judge, ..self }
    }

    /// Returns the judge for accepted mail, unless the checks are switched off.
    pub(crate) fn judge(&self) -> Option<Judge> {
        Option::clone(&self.judge.load())
    }

    /// Sets the lists of blocked senders for the recipients that groups and scripts add.
    #[must_use]
    pub fn with_blocked_senders(self, blocked_senders: Live<Option<BlockedSenders>>) -> Self {
        Self { blocked_senders, ..self }
    }

    /// Returns the lists of blocked senders, unless they are switched off.
    pub(crate) fn blocked_senders(&self) -> Option<BlockedSenders> {
        Option::clone(&self.blocked_senders.load())
    }

    /// Returns the message trace.
    pub fn trace(&self) -> &Trace {
        &self.inner.trace
    }

    /// Returns the component that delivers to local accounts.
    pub fn local(&self) -> &LocalDelivery {
        &self.inner.local
    }

    /// Returns the settings of the sending limits.
    pub(crate) fn limits(&self) -> SendingLimits {
        *self.inner.limits.load()
    }

    /// Returns whether the route's daily limits allow this many further recipients at other systems now. It
    /// counts nothing: the queue worker does that.
    pub(crate) async fn is_within_limits(
        &self,
        directory: &Directory,
        route: &Route,
        recipients: usize,
    ) -> Result<bool> {
        if recipients == 0 {
            return Ok(true);
        }
        let limits = self.limits().of(directory, route).await?;
        Ok(sending_limits::allowed(&mut self.inner.database.begin(), &limits, recipients).await?
            == recipients)
    }

    /// Counts an address of another company in this system, to which an account's scripts write, against the account's
    /// hourly limit. Returns `false` if it exceeds the limit. Other addresses do not count here.
    pub(crate) async fn admit_hosted(
        &self,
        directory: &Directory,
        id: AccountId,
        to: &Address,
    ) -> Result<bool> {
        let Some(account) = directory.account(id).await? else { return Ok(true) };
        let Some(max) = self.limits().hourly(account.recipients_per_day) else { return Ok(true) };
        let Some(domain) = directory.receiving_domain(to.domain()).await? else { return Ok(true) };
        if directory.are_colleagues(account.domain, domain.id).await? {
            return Ok(true);
        }
        let to = SmtpAddress::from(to);
        let is_named = sending_limits::are_named(directory, id, &[&to]).await?;
        let targets = [sending_limits::target(&to)];
        let count = ScriptCount { account: id, targets: &targets, max };
        // Each address counts once, however often the scripts run.
        let allowed =
            self.inner.database.run_idempotent(async |tx| count.allow_for_others(tx, is_named).await);
        Ok(allowed.await? > 0)
    }

    /// Returns the metadata store.
    pub(crate) fn database(&self) -> &Database {
        &self.inner.database
    }

    /// Returns the queue.
    pub(crate) fn queue(&self) -> &Queue {
        &self.inner.queue
    }

    /// Returns the channel that passes new entries to the queue worker.
    pub(crate) fn handoff(&self) -> &Handoff {
        &self.inner.handoff
    }

    /// Returns the tasks that a shutdown waits for.
    pub(crate) fn drain(&self) -> &Drain {
        &self.inner.drain
    }

    /// Starts a task that a shutdown waits for, and charges it to `payer` in the running task's budget.
    pub(crate) fn spawn_for(&self, payer: Payer, task: impl Future<Output = ()> + Send + 'static) {
        let task = in_command(current_command(), task);
        match Budget::current() {
            Some(budget) => self.inner.drain.spawn(budget.metered(payer, task)),
            None => self.inner.drain.spawn(task),
        }
    }

    /// Returns the time on the queue's clock ([`Queue::now`]), which determines when queue entries are due.
    pub(crate) fn now(&self) -> Timestamp {
        self.inner.queue.now()
    }

    /// See [`Queue::not_behind`].
    pub(crate) fn not_behind(&self, wall_clock: Timestamp) -> Timestamp {
        self.inner.queue.not_behind(wall_clock)
    }

    /// Returns the time until an account that has reached its recipient limit can send again.
    pub(crate) async fn time_until_sending(&self, account: AccountId) -> Result<Duration> {
        self.inner.queue.time_until_sending(account).await
    }

    /// Accepts the message. After `Ok` this server is responsible for it, and the caller may reply `250`.
    /// Fails with `Exists` if another message has been queued under this id, and with `OverQuota` if the
    /// sender has reached the recipient limit, and with `Denied` if it has too much scheduled mail. If the error is `CommitUnknown`, the message may have been
    /// stored. With any other error, it was not stored.
    pub async fn accept(&self, message: PreparedMessage) -> Result<()> {
        if message.envelope.recipients.is_empty() {
            return Err(Error::Invalid("a message without recipients".into()));
        }
        // Only an entry reserves the id, by which a calendar's task or the spool's worker finds out that it has
        // sent its message.
        let needs_entry = has_fixed_id(&message.envelope)
            || message.submission.is_some()
            || message.envelope.is_scheduled();
        let can_skip =
            message.journal.is_empty() && !needs_entry && expand::can_skip_queue(&message.envelope);
        match can_skip && self.count_unqueued(&message.envelope).await? {
            true => self.accept_to_inbox(message).await,
            false => self.accept_to_queue(message).await,
        }
    }

    /// Counts a message that needs no queue entry against the hourly limit. Returns `false` if it has to be held.
    async fn count_unqueued(&self, envelope: &Envelope) -> Result<bool> {
        let Some(count) = envelope.hourly else { return Ok(true) };
        // After an unknown result, a second count does less harm than an error.
        self.inner.database.run_idempotent(async |tx| self.inner.queue.count_submitted(tx, count).await).await
    }

    /// Stores body, message record and counters in one transaction.
    async fn accept_to_inbox(&self, message: PreparedMessage) -> Result<()> {
        let PreparedMessage { id, envelope, octets, memory, .. } = message;
        let message = LocalMessage::new(octets, None, memory).await?;
        self.inner.local.deliver_unqueued(id, &envelope, &message).await?;
        // From here on the caller may reply 250: the message is durable in its recipient's mailbox.
        Ok(())
    }

    /// Stores body and queue entry in one transaction.
    async fn accept_to_queue(&self, message: PreparedMessage) -> Result<()> {
        let staged = self.inner.bodies.write(message.envelope.body_domain, &message.octets).await?;
        let mut guard = FinishOnDrop { deliverer: self, payer: message.envelope.payer(), commit: None };
        let deliverer = self.clone();
        let commit = async move { deliverer.commit_entry(message, staged).await }.boxed();
        let ended = guard.commit.insert(commit).await;
        drop(guard.commit.take());
        ended
    }

    /// Commits the queue entry, and passes its claim on. Must not be cancelled: see [`FinishOnDrop`].
    async fn commit_entry(&self, message: PreparedMessage, staged: StagedBody) -> Result<()> {
        let PreparedMessage { id, envelope, octets, memory, sent, journal, submission } = message;
        let release = envelope.future_release.as_ref().filter(|_| envelope.is_scheduled()).map(|one| one.due);
        // After an unknown result, the worker looks for a claimed entry by its id alone. If another attempt has queued
        // that entry, the worker would take it a second time. So attempts that share an id leave the claim to a worker.
        let may_claim =
            release.is_none() && !has_fixed_id(&envelope) && !self.inner.queue.has_unknown_claim(id);
        let has_local = may_claim
            && envelope.recipients.iter().any(|one| matches!(one.target, DeliveryTarget::Local { .. }));
        let handoff = if may_claim && !has_local { self.inner.handoff.reserve() } else { None };
        let is_claimed = has_local || handoff.is_some();
        let mut entry = Entry::new(id, self.now(), staged.id, staged.size, envelope.new_payload()?);
        entry.due = release.unwrap_or(entry.due);
        let copies = journal.iter().map(|copy| copy.entry(&entry)).collect::<Result<Vec<Entry>>>()?;
        // Timestamp the trace step before the commit. Otherwise the steps of the queue worker could get
        // earlier timestamps than this step.
        let queued = queued_step(id, &envelope);
        let may_be_held = AtomicBool::new(false);
        let put = self.inner.database.run_once(queue_id::reservation(id), async |tx| {
            self.read_ahead(tx, &staged, &envelope, sent);
            if let Some(sent) = &sent {
                sent.count_in(tx).await?;
            }
            staged.commit_into(tx, Owner::Queue(id)).await?;
            match is_claimed {
                true => self.inner.queue.put_claimed(tx, &entry).await?,
                false => self.inner.queue.put(tx, &entry)?,
            }
            if release.is_none()
                && !sending_limits::count_or_hold(tx, &self.inner.queue, id, &envelope).await?
            {
                may_be_held.store(true, Ordering::Relaxed);
            }
            let submitted = Submitted { submission: submission.as_deref(), sent };
            Box::pin(submission_status::begin(tx, &self.inner.queue, id, &envelope, submitted)).await?;
            for copy in &copies {
                queue_id::reserve(tx, copy).await?;
                self.inner.bodies.add_reference(tx, staged.id, Owner::Queue(copy.id));
                self.inner.queue.put(tx, copy)?;
            }
            Ok(entry.body)
        });
        let put = delivering(Box::pin(put)).await;
        if is_claimed && matches!(put, Err(Error::CommitUnknown)) {
            // The commit may have succeeded. In that case this node has claimed the entry and no other node
            // will process it. So record the possible claim, to make this node's worker look for the entry.
            self.inner.queue.note_unknown_claim(id);
        }
        if put? != entry.body {
            return Err(queue_id::taken(id));
        }
        queued.into_iter().for_each(|step| self.inner.trace.record(step));
        journal.iter().for_each(|copy| copy.record(&self.inner.trace, id));
        // From here on the caller may reply 250: the message is durable in the queue. For each recipient, the
        // message will either be delivered or fail. For a failure, the sender gets a DSN if one is required.
        if may_be_held.into_inner() && !self.is_stored_unchanged(&entry).await {
            sending_limits::record_hold(&self.inner.trace, id);
        } else if let Some(handoff) = handoff {
            self.inner.bodies.expect_read(entry.body, &octets);
            handoff.send(self.inner.queue.initial_claim(entry));
        } else if has_local {
            let claim = self.inner.queue.initial_claim(entry);
            self.start_first_attempt(QueuedMessage { claim, envelope, octets, memory }).await;
        }
        Ok(())
    }

    /// Announces the usual reads of [`Self::commit_entry`].
    fn read_ahead(
        &self,
        tx: &mut Transaction,
        staged: &StagedBody,
        envelope: &Envelope,
        sent: Option<SentRecipients>,
    ) {
        BodyStore::read_records_ahead(tx, [staged.id]);
        self.inner.queue.read_heartbeat_ahead(tx);
        if let Some(sent) = sent {
            sent.read_ahead(tx);
        }
        if let Some(count) = envelope.hourly {
            count.read_ahead(tx);
        }
    }

    /// Returns whether the run of the transaction that has committed is one that has not put the entry on hold.
    async fn is_stored_unchanged(&self, entry: &Entry) -> bool {
        match self.inner.queue.entry(entry.id).await {
            Ok(stored) => stored.entry.payload == entry.payload,
            Err(Error::NotFound(_)) => false,
            Err(_) => {
                self.inner.queue.note_unknown_claim(entry.id);
                false
            }
        }
    }

    /// Starts the delivery to the local recipients. A message that is queued only because it has a submission is
    /// awaited, so that its recipient has it when the sender gets the reply, as with other mail to one recipient.
    async fn start_first_attempt(&self, message: QueuedMessage) {
        let is_awaited = message.envelope.submission.is_some() && expand::can_skip_queue(&message.envelope);
        let (done, ended) = oneshot::channel::<()>();
        let inner = self.inner.clone();
        self.spawn_for(message.envelope.payer(), async move {
            first_attempt::attempt(&inner.local, &inner.queue, &inner.database, message).await;
            drop(done);
        });
        if is_awaited {
            // The message is accepted, however the wait ends.
            let _ = tokio::time::timeout(FIRST_ATTEMPT_WAIT, ended).await;
        }
    }
}

/// Moves the commit of a queue entry to a task of its own if the caller gives up, as a calendar's request does after
/// a few seconds, and any HTTP request if its client disconnects. Otherwise the entry could stay claimed by this
/// node, and no task would deliver it. Until then the commit keeps the caller's payer, span and read version.
struct FinishOnDrop<'a> {
    deliverer: &'a Deliverer,
    payer: Payer,
    commit: Option<BoxFuture<'static, Result<()>>>,
}

impl Drop for FinishOnDrop<'_> {
    fn drop(&mut self) {
        let Some(commit) = self.commit.take() else { return };
        // A future that has panicked must not be polled again.
        if !std::thread::panicking() && tokio::runtime::Handle::try_current().is_ok() {
            self.deliverer.spawn_for(self.payer, commit.map(drop));
        }
    }
}

/// Returns whether each attempt to queue the message has the same queue id, as with mail from a calendar's task or from
/// the spool. Such attempts can overlap.
fn has_fixed_id(envelope: &Envelope) -> bool {
    envelope.origin.protocol == LOCAL_PROTOCOL
        || envelope.routes.as_ref().is_some_and(|routes| routes.usual.path == DeliveryPath::Meeting)
}

/// Returns the trace step `queued`, which lists the pending remote recipients. The queue worker must handle
/// these recipients. Returns `None` if there are none. A scheduled message gets the step `held`.
fn queued_step(id: QueueId, envelope: &Envelope) -> Option<TracedSteps> {
    if let Some(release) = envelope.future_release.as_ref().filter(|_| envelope.is_scheduled()) {
        let reason = format!("its sender has scheduled it for {}", rfc3339::utc(release.at));
        return Some(steps::step("held").with("reason", reason).of(id));
    }
    let is_waiting = |one: &&Recipient| one.target == DeliveryTarget::Remote && !one.is_final();
    let waiting: Vec<_> = envelope.recipients.iter().filter(is_waiting).collect();
    if waiting.is_empty() {
        return None;
    }
    let addresses: Vec<String> = waiting.iter().map(|one| one.address.to_string()).collect();
    let mut traced = steps::step("queued").with_recipients(&addresses).of(id);
    // These terms let a trace search find forwarded mail by its new recipients too.
    let terms = waiting.iter().flat_map(|one| steps::address_terms(&one.address, Term::Recipient));
    traced.terms = terms.collect();
    Some(traced)
}

#[cfg(test)]
mod tests {
    use sterna_gateway_checks::{Action, Verdict, VirusScan};
    use sterna_storage_bodies::BodyStoreConfig;
    use sterna_storage_kv::MemoryEngine;
    use sterna_storage_kv::testing::faulty::FaultyEngine;
    use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
    use sterna_storage_mail::mailstore::{MailStoreConfig, MailboxName};
    use sterna_storage_mail::queue::QueueConfig;
    use sterna_storage_types::{DomainId, Secret};
    use tokio::sync::Barrier;

    use super::*;
    use crate::deliver::envelope::Origin;
    use crate::deliver::handoff::QUEUE_HANDED_OVER;
    use crate::deliver::routes::Routes;

    const ANN: AccountId = AccountId(7);
    const DOMAIN: DomainId = DomainId(3);

    struct Fixture {
        deliverer: Deliverer,
        mail: MailStore,
        queue: Queue,
        database: Database,
        _folder: tempfile::TempDir,
    }

    impl Fixture {
        async fn new() -> Self {
            Self::with_database(Database::new(MemoryEngine::new())).await
        }

        async fn with_database(database: Database) -> Self {
            let folder = tempfile::tempdir().expect("a folder");
            let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
            let bodies =
                BodyStore::open(database.clone(), objects, Secret::new([1; 32]), BodyStoreConfig::default());
            let bodies = bodies.await.expect("opens");
            let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
            mail.init_account(ANN, DOMAIN).await.expect("made");
            let queue = Queue::open(database.clone(), bodies.clone(), QueueConfig::default());
            let queue = queue.await.expect("opens");
            let deliverer = Deliverer::new(DelivererParts {
                database: database.clone(),
                bodies,
                mail: mail.clone(),
                queue: queue.clone(),
                drain: Drain::new(),
                trace: Trace::default(),
            });
            Self { deliverer, mail, queue, database, _folder: folder }
        }

        async fn accept(&self, id: QueueId, target: DeliveryTarget, text: &'static str) -> Result<()> {
            self.accept_judged(id, target, text, None).await
        }

        async fn accept_judged(
            &self,
            id: QueueId,
            target: DeliveryTarget,
            text: &'static str,
            action: Option<Action>,
        ) -> Result<()> {
            let now = Timestamp::now();
            let recipients = vec![Recipient::new("x@us.test".parse().expect("valid"), target, now)];
            let envelope = Envelope {
                added_header: "Received: by mx.us.test\r\n".into(),
                verdict: action.map(|action| Verdict {
                    action,
                    reason: "dmarc-fail".into(),
                    score_tenths: 50,
                    is_sender_confirmed: false,
                    virus_scan: VirusScan::NotScanned,
                }),
                ..Envelope::new(None, recipients, DOMAIN, Origin::here(now))
            };
            self.deliverer
                .accept(PreparedMessage {
                    id,
                    envelope,
                    octets: text.into(),
                    memory: None,
                    sent: None,
                    journal: Vec::new(),
                    submission: None,
                })
                .await
        }
    }

    #[tokio::test]
    async fn messages_with_same_id_both_reach_inbox() {
        let fixture = Fixture::new().await;
        let id = QueueId::new(Timestamp::now());
        for text in ["Subject: one\r\n\r\n1\r\n", "Subject: two\r\n\r\n2\r\n"] {
            let ann = DeliveryTarget::Local { account: ANN, domain: DOMAIN };
            fixture.accept(id, ann, text).await.expect("accepted");
        }
        let inbox = fixture.mail.mailbox(ANN, &MailboxName::inbox()).await.expect("exists");
        assert_eq!(fixture.mail.status(ANN, inbox.id).await.expect("reads").messages, 2);
    }

    #[tokio::test]
    async fn junk_is_filed_into_junk_mailbox() {
        let fixture = Fixture::new().await;
        let junk: MailboxName = "Junk".parse().expect("valid");
        let ann = DeliveryTarget::Local { account: ANN, domain: DOMAIN };
        for (action, in_junk) in [(Action::Junk, 1), (Action::Accept, 1), (Action::Junk, 2)] {
            let id = QueueId::new(Timestamp::now());
            let target = ann.clone();
            fixture.accept_judged(id, target, "Subject: x\r\n\r\n", Some(action)).await.expect("accepted");
            let mailbox = fixture.mail.mailbox(ANN, &junk).await.expect("exists");
            assert_eq!(fixture.mail.status(ANN, mailbox.id).await.expect("reads").messages, in_junk);
        }
    }

    #[tokio::test]
    async fn entries_are_claimed_only_for_ready_worker() {
        let fixture = Fixture::new().await;
        let is_claimed = async || {
            let id = QueueId::new(Timestamp::now());
            fixture.accept(id, DeliveryTarget::Remote, "Subject: one\r\n\r\n").await.expect("accepted");
            fixture.queue.entry(id).await.expect("is there").claimed
        };
        assert!(!is_claimed().await, "claimed although no worker runs");
        let mut handed = fixture.deliverer.handoff().open();
        for _ in 0..QUEUE_HANDED_OVER {
            assert!(is_claimed().await);
        }
        assert!(!is_claimed().await, "claimed although the channel is full");
        let claim = handed.recv().await.expect("a claim");
        fixture.queue.check_claim(&claim).await.expect("valid");
        handed.close();
        assert!(!is_claimed().await, "claimed although the channel is closed");
    }

    #[tokio::test]
    async fn claim_reaches_worker_if_caller_gives_up() {
        let engine = FaultyEngine::new(1);
        let fixture = Fixture::with_database(Database::new(engine.clone())).await;
        let mut handed = fixture.deliverer.handoff().open();
        // The engine also yields between a commit and its reply.
        engine.set_max_yields(20);
        for _ in 0..3 {
            let now = Timestamp::now();
            let id = QueueId::new(now);
            let to = Recipient::new("x@them.test".parse().expect("valid"), DeliveryTarget::Remote, now);
            let envelope = Envelope::new(None, vec![to], DOMAIN, Origin::here(now));
            let mut accept = Box::pin(fixture.deliverer.accept(PreparedMessage {
                id,
                envelope,
                octets: "Subject: one\r\n\r\n".into(),
                memory: None,
                sent: None,
                journal: Vec::new(),
                submission: None,
            }));
            while accept.as_mut().now_or_never().is_none() && fixture.queue.entry(id).await.is_err() {
                tokio::task::yield_now().await;
            }
            drop(accept);
            let claim = tokio::time::timeout(Duration::from_secs(60), handed.recv()).await;
            assert_eq!(claim.expect("the claim is passed on").expect("a claim").entry.id, id);
        }
    }

    #[tokio::test]
    async fn retry_after_unknown_commit_is_claimed_once() {
        let fixture = Fixture::new().await;
        let handed = fixture.deliverer.handoff().open();
        let id = QueueId::new(Timestamp::now());
        fixture.queue.note_unknown_claim(id);
        fixture.accept(id, DeliveryTarget::Remote, "Subject: one\r\n\r\n").await.expect("accepted");
        let due = fixture.queue.claim_due(fixture.queue.now(), 10).await.expect("claims");
        assert_eq!(handed.len() + due.len(), 1);
    }

    /// Queues a message while the commit of an earlier attempt hangs. That commit then ends with an unknown result.
    /// Returns how many claims the worker gets.
    async fn claims_after_overlap(path: DeliveryPath, protocol: &str) -> usize {
        let is_armed = Arc::new(AtomicBool::new(false));
        let barrier = Arc::new(Barrier::new(2));
        let hangs = is_armed.clone();
        let of_engine = barrier.clone();
        let engine = InterceptedEngine::new(MemoryEngine::new(), move |call| {
            let is_hit = call == EngineCall::Commit && hangs.swap(false, Ordering::SeqCst);
            let barrier = of_engine.clone();
            Box::pin(async move {
                if !is_hit {
                    return Ok(());
                }
                barrier.wait().await;
                barrier.wait().await;
                Err(Error::CommitUnknown)
            })
        });
        let database = Database::new(engine).with_commit_unknown_timeout(Duration::ZERO);
        let fixture = Fixture::with_database(database).await;
        let deliverer = &fixture.deliverer;
        let handed = deliverer.handoff().open();
        let now = Timestamp::now();
        let id = QueueId::new(now);
        let to = Recipient::new("x@them.test".parse().expect("valid"), DeliveryTarget::Remote, now);
        let origin = Origin { protocol: protocol.into(), ..Origin::here(now) };
        let routes = Some(Routes::new(Route::new(path)));
        let envelope = Envelope { routes, ..Envelope::new(None, vec![to], DOMAIN, origin) };
        let octets = Bytes::from_static(b"Subject: one\r\n\r\n");
        let message = || PreparedMessage {
            id,
            envelope: envelope.clone(),
            octets: octets.clone(),
            memory: None,
            sent: None,
            journal: Vec::new(),
            submission: None,
        };
        let staged = deliverer.inner.bodies.write(DOMAIN, &octets).await.expect("staged");
        is_armed.store(true, Ordering::SeqCst);
        let first = Box::pin(async {
            let ended = Box::pin(deliverer.commit_entry(message(), staged)).await;
            assert!(matches!(ended, Err(Error::CommitUnknown)), "{ended:?}");
        });
        let second = Box::pin(async {
            barrier.wait().await;
            deliverer.accept(message()).await.expect("accepted");
            barrier.wait().await;
        });
        let both = futures::future::join(first, second);
        tokio::time::timeout(Duration::from_secs(60), both).await.expect("both attempts end");
        let due = fixture.queue.claim_due(fixture.queue.now(), 10).await.expect("claims");
        handed.len() + due.len()
    }

    #[tokio::test]
    async fn overlapping_attempts_are_claimed_once() {
        assert_eq!(Box::pin(claims_after_overlap(DeliveryPath::Meeting, "HTTP")).await, 1);
        assert_eq!(Box::pin(claims_after_overlap(DeliveryPath::Lmtp, LOCAL_PROTOCOL)).await, 1);
    }

    #[tokio::test]
    async fn queue_id_of_other_message_is_refused() {
        let fixture = Fixture::new().await;
        let id = QueueId::new(Timestamp::now());
        fixture.accept(id, DeliveryTarget::Remote, "Subject: one\r\n\r\n").await.expect("accepted");
        let first = fixture.queue.entry(id).await.expect("is there");
        let second = fixture.accept(id, DeliveryTarget::Remote, "Subject: two\r\n\r\n").await;
        assert!(matches!(second, Err(Error::Exists(_))), "{second:?}");
        assert_eq!(fixture.queue.entry(id).await.expect("is there"), first);
        // A DSN has no client that would send it again. So if its queue id is taken, the code that queues the
        // DSN must generate another id.
        let reserved = fixture.database.run(async |tx| queue_id::reserve(tx, &first.entry).await).await;
        assert!(matches!(reserved, Err(Error::Exists(_))), "{reserved:?}");
    }
}
