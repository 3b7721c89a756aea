//! Delivers messages. While a commit to a mailbox is running, further deliveries to that mailbox wait in a
//! queue. They then share the next transaction. A delivery is never delayed in order to fill a batch.

use std::sync::atomic::Ordering;
use std::time::Duration;

use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_types::spans::in_command;
use sterna_storage_types::{
    AccountId, BodyId, Error, MailboxId, MailboxKey, OperationId, Result, Timestamp, Uid, boxed,
    spawn_detached,
};
use tokio::sync::{oneshot, watch};

use crate::mailstore::delivery_batches::{DELIVERY_BATCH_OCTETS, LaneKey, PendingDelivery};
use crate::mailstore::first_copy::FirstCopy;
use crate::mailstore::quota::{QuotaHeadroom, USED_OCTETS};
use crate::mailstore::records::invitation::INVITATION_NOTES;
use crate::mailstore::records::mailbox::find_id;
use crate::mailstore::records::message::{StoredMessage, encode_summary};
use crate::mailstore::search_index::schedule::schedule_documents;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::withheld::arrival::{read_recall_ahead, record_arrival};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{
    BodySource, Delivered, Delivery, MailStore, MailboxName, MailboxTarget, NewMessage, Quota, SpecialUse,
};

/// How long a delivery's result is kept under its operation id. The time counts from the delivery's commit,
/// not from the message's arrival. The result must be kept until the queue has recorded the recipient as
/// delivered, which normally takes seconds.
///
/// Past the limit: a recipient gets a second copy if the queue repeats a delivery this long after the copy
/// was stored. This happens in two cases: a crash interrupts the delivery and the entry is then not retried
/// for this long, for example because it is on hold; or some of the copies that a script files keep failing
/// for this long.
const DELIVERY_RETENTION: Duration = Duration::from_secs(7 * 24 * 60 * 60);

// The task that commits the batches of one queue. If the task ends early, dropping this value removes the
// queue, so that no delivery waits forever.
struct DeliveryWorker {
    store: MailStore,
    key: LaneKey,
    emptied: bool,
}

impl Drop for DeliveryWorker {
    fn drop(&mut self) {
        if !self.emptied {
            self.store.inner.lanes.remove(&self.key);
        }
    }
}

impl DeliveryWorker {
    async fn run(mut self) {
        loop {
            let most_octets = self.store.inner.db.batch_limit(DELIVERY_BATCH_OCTETS);
            let batch = self.store.inner.lanes.next_batch(&self.key, most_octets);
            if batch.is_empty() {
                // `next_batch` has removed the queue. A new queue with the same key may exist already.
                self.emptied = true;
                return;
            }
            let (deliveries, answers): (Vec<_>, Vec<_>) =
                batch.into_iter().map(|waiting| (waiting.delivery, waiting.answer)).unzip();
            let results = self.store.command(self.store.deliver_all(self.key, &deliveries)).await;
            for (answer, result) in answers.into_iter().zip(results) {
                // A caller that was cancelled can get the result by retrying with the same operation id.
                let _ = answer.send(result);
            }
        }
    }
}

#[boxed]
impl MailStore {
    /// Stores one message. When this returns, the body, the record and the counters are durable, so the
    /// server may reply `250`. May fail with `NotFound` (account or mailbox), `OverQuota` or `TooLarge`
    /// (local header or summary).
    pub async fn deliver(&self, delivery: Delivery) -> Result<Delivered> {
        delivery.message.check()?;
        let (answer, result) = oneshot::channel();
        let key = (delivery.account, delivery.target);
        let has_note = delivery.arrival.as_ref().is_some_and(|arrival| arrival.invitation.is_some());
        if self.inner.lanes.enqueue(key, PendingDelivery { delivery, answer })? {
            let worker = DeliveryWorker { store: self.clone(), key, emptied: false };
            spawn_detached(in_command(("none", "delivery"), worker.run()));
        }
        let delivered = result.await.map_err(|_| Error::Closed)??;
        if has_note {
            self.announce_invitations();
        }
        Ok(delivered)
    }

    /// Returns a value that changes whenever this node has delivered a message with a calendar part.
    pub fn watch_invitations(&self) -> watch::Receiver<u64> {
        self.inner.invitations.subscribe()
    }

    /// Changes that value, so that this node looks for the tasks of calendars at once.
    pub fn announce_invitations(&self) {
        self.inner.invitations.send_modify(|count| *count += 1);
    }

    /// Returns the body of the first copy with this [`NewMessage::fingerprint`], if one is recorded.
    pub async fn first_body(&self, fingerprint: OperationId) -> Result<Option<BodyId>> {
        let first = self.inner.db.run(async |tx| FirstCopy::read(tx, fingerprint).await).await?;
        Ok(first.map(|first| first.body))
    }

    async fn deliver_all(&self, key: LaneKey, deliveries: &[Delivery]) -> Vec<Result<Delivered>> {
        match self.deliver_optimistically(key, deliveries).await {
            Ok(results) => results,
            Err(error) if deliveries.len() == 1 || is_batch_error(&error) => {
                vec![Err(error); deliveries.len()]
            }
            Err(_) => {
                // A single delivery may have caused the error, so retry each delivery separately.
                let mut results = Vec::with_capacity(deliveries.len());
                for delivery in deliveries {
                    let alone = self.deliver_together(key, std::slice::from_ref(delivery)).await;
                    results.push(alone.and_then(|mut results| results.pop().unwrap_or(Err(Error::Closed))));
                }
                results
            }
        }
    }

    // Tries first without asking the leader for a read version. Usage and special uses are read without
    // conflicts, so they need a new version.
    async fn deliver_optimistically(
        &self,
        key: LaneKey,
        deliveries: &[Delivery],
    ) -> Result<Vec<Result<Delivered>>> {
        let has_quota = deliveries.iter().any(|delivery| delivery.limits != Quota::default());
        if !has_quota && !matches!(key.1, MailboxTarget::SpecialUse(_)) {
            match self.inner.db.optimistic(self.deliver_together(key, deliveries)).await {
                // The mailbox or a shared body may be newer than the version.
                Err(Error::NotFound(_) | Error::Invalid(_)) => {}
                outcome => return outcome,
            }
        }
        self.deliver_together(key, deliveries).await
    }

    // Stores all deliveries in one transaction. The outer `Result` reports a failure of the transaction; each
    // inner `Result` is the outcome of one delivery.
    async fn deliver_together(
        &self,
        (account, target): LaneKey,
        deliveries: &[Delivery],
    ) -> Result<Vec<Result<Delivered>>> {
        loop {
            let mailbox = MailboxKey { account, mailbox: self.resolve(account, target).await? };
            let _turn = self.inner.locks.lock(mailbox).await;
            let deliver = async |tx: &mut Transaction| {
                MailboxEdit::read_ahead(tx, mailbox);
                tx.read_ahead(|| deliveries.iter().map(|delivery| idempotency::key(delivery.operation)));
                tx.read_ahead(|| deliveries.iter().filter_map(fingerprint_of).map(idempotency::key));
                let limited = deliveries.iter().find(|delivery| delivery.limits.account_octets.is_some());
                tx.read_ahead(|| limited.map(|_| USED_OCTETS.key(account)));
                read_recall_ahead(tx, self.inner.domains.get(&account), deliveries);
                BodyStore::read_records_ahead(
                    tx,
                    deliveries.iter().map(|delivery| delivery.message.body.id()),
                );
                if target == MailboxTarget::Inbox && inbox_in(tx, account).await? != mailbox.mailbox {
                    return Ok((None, CommitDeltas::new()));
                }
                let (results, deltas) = self.deliver_in(tx, mailbox, deliveries).await?;
                Ok((Some(results), deltas))
            };
            match self.commit_idempotent(&[mailbox], deliver).await {
                Ok(Some(results)) => return Ok(results),
                // INBOX was renamed since it was looked up: look it up again.
                Ok(None) => self.inner.inboxes.invalidate(&account),
                // The mailbox was deleted after it was looked up, so find or create another mailbox,
                // unless the account is gone.
                Err(Error::NotFound(_)) if matches!(target, MailboxTarget::SpecialUse(_)) => {
                    self.domain(&mut self.inner.db.begin(), account).await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn deliver_in(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        deliveries: &[Delivery],
    ) -> Result<(Vec<Result<Delivered>>, CommitDeltas)> {
        let domain = self.domain(tx, mailbox.account).await?;
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        let now = Timestamp::now();
        let kept_until = tx.now().await?.plus(DELIVERY_RETENTION);
        let mut room: Option<(Quota, QuotaHeadroom)> = None;
        let mut filed_octets = 0;
        let mut results = Vec::with_capacity(deliveries.len());
        for delivery in deliveries {
            if let Some(earlier) = idempotency::load_result(tx, delivery.operation).await? {
                // This delivery was already committed. If that commit ended with `CommitUnknown`, the message
                // was never added to the mailbox's in-memory view, so the view must be refreshed.
                self.inner.views.mark_stale(mailbox);
                results.push(Ok(earlier));
                continue;
            }
            let source = delivery.arrival.as_ref().and_then(|arrival| arrival.source).map(|one| one.entry);
            let mut unrecorded = fingerprint_of(delivery);
            if let Some(fingerprint) = unrecorded
                && let Some(first) = FirstCopy::read(tx, fingerprint).await?
            {
                if first.source != source {
                    results.push(Ok(first.place));
                    continue;
                }
                unrecorded = None;
            }
            let size = delivery.message.size_octets();
            if room.as_ref().is_none_or(|(limits, _)| *limits != delivery.limits) {
                let mut fresh = QuotaHeadroom::read(tx, mailbox.account, domain, delivery.limits).await?;
                // The usage that was just read does not include the messages that this transaction has stored
                // so far.
                fresh.deduct(filed_octets);
                room = Some((delivery.limits, fresh));
            }
            if let Some((_, room)) = &mut room
                && let Err(error) = room.reserve(size)
            {
                results.push(Err(error));
                continue;
            }
            let uid = match record_arrival(tx, domain, delivery).await? {
                Some(withholding) => {
                    self.insert_withheld(tx, &mut edit, &delivery.message, withholding).await?
                }
                None => {
                    let uid = self.insert_message(tx, &mut edit, &delivery.message, now).await?;
                    note_invitation(tx, delivery, mailbox.mailbox, uid).await?;
                    uid
                }
            };
            filed_octets += size;
            let delivered =
                Delivered { mailbox: mailbox.mailbox, uid_validity: edit.counters.uid_validity, uid };
            idempotency::store_result(tx, delivery.operation, kept_until, &delivered)?;
            if let Some(fingerprint) = unrecorded {
                let first = FirstCopy { source, body: delivery.message.body.id(), place: delivered };
                first.write(tx, fingerprint).await?;
            }
            results.push(Ok(delivered));
        }
        Ok((results, edit.finish(tx, domain).into_iter().collect()))
    }

    /// Writes body, record and summary of a message under the next UID.
    pub(in crate::mailstore) async fn insert_message(
        &self,
        tx: &mut Transaction,
        edit: &mut MailboxEdit,
        message: &NewMessage,
        now: Timestamp,
    ) -> Result<Uid> {
        self.inner.messages_handled.fetch_add(1, Ordering::Relaxed);
        let flags = edit.encode_flags(tx, &message.flags).await?;
        let owner = Owner::Message { mailbox: edit.mailbox, uid: edit.next_uid()? };
        self.reference_body(tx, &message.body, owner).await?;
        let mut stored = StoredMessage::from_new(message, now);
        stored.flags = flags;
        if (self.inner.config.has_documents)(&message.summary) {
            schedule_documents(tx, edit.mailbox);
        }
        self.schedule_tail(tx, edit.mailbox, edit.next_uid()?);
        edit.insert(tx, stored, encode_summary(&message.local_header, &message.summary))
    }

    pub(in crate::mailstore) async fn reference_body(
        &self,
        tx: &mut Transaction,
        body: &BodySource,
        owner: Owner,
    ) -> Result<()> {
        match body {
            BodySource::Staged(staged) => staged.commit_into(tx, owner).await,
            BodySource::Shared(body) => self.inner.bodies.add_checked_reference(tx, body.id, owner).await,
        }
    }

    /// Returns the first mailbox with that special use, as [`MailboxTarget::SpecialUse`] does.
    pub async fn special_use_mailbox(&self, account: AccountId, wanted: SpecialUse) -> Result<MailboxId> {
        self.resolve(account, MailboxTarget::SpecialUse(wanted)).await
    }

    async fn resolve(&self, account: AccountId, target: MailboxTarget) -> Result<MailboxId> {
        match target {
            MailboxTarget::Mailbox(mailbox) => Ok(mailbox),
            MailboxTarget::Inbox => match self.inner.inboxes.get(&account) {
                Some(known) => Ok(known),
                None => {
                    let found = inbox_in(&mut self.inner.db.begin(), account).await?;
                    self.inner.inboxes.insert(account, found);
                    Ok(found)
                }
            },
            MailboxTarget::SpecialUse(wanted) => match self.special_mailbox(account, wanted).await? {
                Some(mailbox) => Ok(mailbox),
                None => inbox_in(&mut self.inner.db.begin(), account).await,
            },
        }
    }

    /// Returns the first mailbox, in name order, with this special use. If there is none, returns the mailbox
    /// with the standard name, and creates it if necessary. Returns `None` if it cannot be created, for
    /// example because the account has too many mailboxes.
    async fn special_mailbox(&self, account: AccountId, wanted: SpecialUse) -> Result<Option<MailboxId>> {
        let mailboxes = self.mailboxes(account).await?;
        if let Some(mailbox) = mailboxes.iter().find(|mailbox| mailbox.special_use == Some(wanted)) {
            return Ok(Some(mailbox.id));
        }
        let Some((name, _)) = SpecialUse::STANDARD.into_iter().find(|(_, special)| *special == wanted) else {
            return Ok(None);
        };
        let name: MailboxName = name.parse()?;
        match self.create_mailbox(account, &name, Some(wanted)).await {
            Ok(created) => {
                self.set_subscribed(account, &name, true).await?;
                Ok(Some(created.id))
            }
            Err(Error::Exists(_)) => find_id(&mut self.inner.db.begin(), account, &name).await,
            Err(Error::TooLarge(_) | Error::Invalid(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Returns the fingerprint of a copy that the account may also get from another source.
fn fingerprint_of(delivery: &Delivery) -> Option<OperationId> {
    Some(delivery.arrival.as_ref()?.source?.fingerprint)
}

async fn note_invitation(
    tx: &mut Transaction,
    delivery: &Delivery,
    mailbox: MailboxId,
    uid: Uid,
) -> Result<()> {
    if let Some(note) = delivery.arrival.as_ref().and_then(|arrival| arrival.invitation.as_ref()) {
        let now = tx.now().await?;
        INVITATION_NOTES.at(delivery.account, now, mailbox, uid).set(tx, note);
    }
    Ok(())
}

async fn inbox_in(tx: &mut Transaction, account: AccountId) -> Result<MailboxId> {
    let found = find_id(tx, account, &MailboxName::inbox()).await?;
    found.ok_or_else(|| Error::NotFound("mailbox".into()))
}

/// Whether the error concerns the whole batch, and cannot have been caused by a single delivery.
fn is_batch_error(error: &Error) -> bool {
    matches!(error, Error::Closed | Error::Overloaded(_) | Error::Unavailable(_) | Error::CommitUnknown)
}
