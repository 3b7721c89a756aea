//! Records which bodies the copies of a received message have, and withholds a copy at its delivery.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_bodies::has_body;
use sterna_storage_kv::merge::former_pairs::next_missing;
use sterna_storage_kv::shards::{Shard, ShardKey, ShardSet};
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Page, PageOptions, Pager, Transaction, tables};
use sterna_storage_types::{BodyId, DomainId, QueueId, Result, Timestamp, Uid, boxed};

use super::by_account::QuarantinedMessage;
use super::hidden::Hidden;
use super::invitations::{INVITED_ACCOUNTS, Invited};
use super::listing::{ListedMessage, WITHHELD_MESSAGES, WithheldKind, WithheldMessage};
use super::recall_marks::RECALLED_INVITATIONS;
use crate::mailstore::records::message::WithheldMark;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{Delivery, MailStore, NewMessage};

tables! {
    /// A body that copies of a message have in a domain. The value is the time of arrival, or empty if the message
    /// has not waited; see `arrival_value`. Queue ids begin with their time, so old keys form one range.
    pub(in crate::mailstore) ARRIVALS: Bytes {
        key: [b"qb", id: QueueId, domain: DomainId, body: BodyId],
        database: Mail, stripe: Part("id"), owner: Domain,
        merge: By("MailStore::merge_arrivals"), deletion: Expires("the message is too old for a recall"),
        ..presets::INTERNAL
    }
    /// A user has copied a message to another domain, where it has a new body. Or a merge has added a message that
    /// has the old body in a former primary region. Body ids begin with their time too.
    pub(in crate::mailstore) NEW_BODIES: () {
        key: [b"qc", old: BodyId, domain: DomainId, new: BodyId],
        database: Mail, stripe: Part("old"), owner: Domain,
        merge: By("MailStore::merge_arrivals"), deletion: Expires("the message is too old for a recall"),
        ..presets::INTERNAL
    }
}

/// How long after its arrival a message can be recalled.
///
/// Past the limit: the recall gets `404`.
pub const RECALL_WINDOW: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How long after their arrival the bodies of a message are known. It covers a recall at the end of its window
/// followed by the time to restore, and the longest quarantine.
const ARRIVAL_RETENTION: Duration = Duration::from_secs(45 * 24 * 60 * 60);
/// How far the wall clock may be behind the store clock without an effect on the records of arrivals.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60 * 60);
/// Delay after which an arrival is late.
const PROMPT_ARRIVAL: Duration = Duration::from_secs(60);
/// How far the time in a message's queue id is from the date of its copies at most.
const ID_TOLERANCE: Duration = Duration::from_secs(1);
/// Delay of an arrival up to which a recall follows copies that users make in other domains. It covers the
/// longest scheduled wait, days in the queue, and the longest quarantine.
///
/// Past the limit: a recall may miss these copies.
const FOLLOWED_DELAY: Duration = Duration::from_secs(70 * 24 * 60 * 60);
/// Number of bodies of a message that one transaction reads.
const BODIES_BATCH: usize = 1_000;
/// Maximum bodies that copies by users add to a message, so that no user can make a recall endless.
///
/// Past the limit: a recall does not reach further copies that users have made in other domains.
const COPIED_BODIES: usize = 10_000;

/// A body that copies of a message have in one domain. A message has several bodies in a domain if scripts or
/// mailing lists have changed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeliveredBody {
    /// The domain of the accounts, at the time when they got their copies.
    pub domain: DomainId,
    /// The body.
    pub body: BodyId,
}

/// Returns whether a copy that arrives now is late: its message was scheduled, held or in quarantine.
fn arrives_late(id: QueueId) -> bool {
    Timestamp::now().since(id.time()) > PROMPT_ARRIVAL
}

/// Returns the value of a body's key for a copy that arrives now. Like the queue id, it is by the wall clock. If
/// that is behind the store clock, the time of the latter follows, since the key expires by it.
fn arrival_value(store_time: Timestamp) -> Bytes {
    let times = [Some(Timestamp::now()), is_clock_behind(store_time).then_some(store_time)];
    times.into_iter().flatten().flat_map(|time| time.as_millis().to_be_bytes()).collect()
}

fn is_clock_behind(store_time: Timestamp) -> bool {
    store_time.since(Timestamp::now()) > CLOCK_TOLERANCE
}

/// Reads the time from which the key with this value expires, unless that is the time of its queue id.
fn retained_since(value: &[u8]) -> Option<Timestamp> {
    value.last_chunk().map(|octets| Timestamp::from_millis(i64::from_be_bytes(*octets)))
}

/// Reads the time of a late arrival from the value of a body's key.
fn late_arrival(value: &[u8]) -> Option<Timestamp> {
    value.first_chunk().map(|octets| Timestamp::from_millis(i64::from_be_bytes(*octets)))
}

/// Announces the reads with which deliveries to a domain learn of a recall.
pub(in crate::mailstore) fn read_recall_ahead(
    tx: &mut Transaction,
    domain: Option<DomainId>,
    deliveries: &[Delivery],
) {
    let Some(domain) = domain else { return };
    let queued = deliveries.iter().filter_map(|one| one.arrival.as_ref()).filter(|one| one.is_queued);
    tx.read_ahead(|| queued.map(|one| WITHHELD_MESSAGES.key(domain, WithheldKind::Recalled, one.id)));
}

/// Why a new copy is withheld, and until when.
pub(in crate::mailstore) struct Withholding {
    mark: WithheldMark,
    message: ListedMessage,
}

/// Records the body of a delivery. Returns a withholding if the copy goes into quarantine, or if its message is
/// recalled in the domain.
pub(in crate::mailstore) async fn record_arrival(
    tx: &mut Transaction,
    domain: DomainId,
    delivery: &Delivery,
) -> Result<Option<Withholding>> {
    let Some(arrival) = &delivery.arrival else { return Ok(None) };
    let now = tx.now().await?;
    let is_dated = arrival.is_queued || arrives_late(arrival.id) || is_clock_behind(now);
    let value = if is_dated { arrival_value(now) } else { Bytes::new() };
    tx.set(ARRIVALS.key(arrival.id, domain, delivery.message.body.id()), value);
    if let Some(note) = &arrival.invitation {
        Invited { id: arrival.id, domain, account: delivery.account }.keep_note(tx, note.clone());
    }
    // Either this read sees a recall, or the recall finds the reference that this transaction adds.
    let recall = match arrival.is_queued {
        true => WithheldMessage::read(tx, domain, WithheldKind::Recalled, arrival.id).await?,
        false => None,
    };
    if let Some(quarantine) = &arrival.quarantine {
        let mut record = WithheldMessage::new(now, quarantine.retention, &quarantine.reason);
        // Only the record of a recall prevents a release, so the quarantine must not outlast it.
        if let Some(recall) = &recall {
            record.expires = record.expires.min(recall.expires);
        }
        record.write(tx, domain, WithheldKind::Quarantined, arrival.id);
        let message = ListedMessage { domain, id: arrival.id, record };
        return Ok(Some(Withholding { mark: WithheldMark::Quarantined, message }));
    }
    let message = recall.map(|record| ListedMessage { domain, id: arrival.id, record });
    Ok(message.map(|message| Withholding { mark: WithheldMark::Recalled, message }))
}

/// Records that a merge has given the copies of `old` in a domain the body `new`.
pub(in crate::mailstore) fn record_new_body(
    tx: &mut Transaction,
    old: BodyId,
    domain: DomainId,
    new: BodyId,
) {
    NEW_BODIES.at(old, domain, new).set(tx, &());
}

#[boxed]
impl MailStore {
    /// Stores a copy under the next UID that no mailbox shows, and that is purged when it has expired.
    pub(in crate::mailstore) async fn insert_withheld(
        &self,
        tx: &mut Transaction,
        edit: &mut MailboxEdit,
        message: &NewMessage,
        withholding: Withholding,
    ) -> Result<Uid> {
        let Withholding { mark, message: ListedMessage { domain, id, record } } = withholding;
        let at = record.expires.minus(self.inner.config.restore_window);
        let uid = self.insert_hidden(tx, edit, message, Hidden { at, mark: Some(mark) }).await?;
        if mark == WithheldMark::Quarantined {
            QuarantinedMessage::new(id, domain, &record, (edit.mailbox, uid)).add(tx);
        }
        Ok(uid)
    }

    /// Records that bodies (old, new) were encrypted again for a copy in `domain`.
    pub async fn record_resealed(&self, bodies: &[(BodyId, BodyId)], domain: DomainId) -> Result<()> {
        let oldest = Timestamp::now().minus(RECALL_WINDOW + FOLLOWED_DELAY);
        let recent = bodies.iter().filter(|(old, _)| old.time() >= oldest);
        let copies: Vec<Bytes> = recent.map(|(old, new)| NEW_BODIES.key(*old, domain, *new)).collect();
        if copies.is_empty() {
            return Ok(());
        }
        let record = async |tx: &mut Transaction| {
            copies.iter().for_each(|key| tx.set(key.clone(), Bytes::new()));
            Ok(())
        };
        self.inner.db.run_idempotent(record).await
    }

    /// Returns the bodies with which a message was delivered. There are none if no local account has got the
    /// message, or if it is too old.
    pub async fn delivered_bodies(&self, id: QueueId) -> Result<Vec<DeliveredBody>> {
        Ok(self.arrivals(id).await?.into_iter().map(|(body, _)| body).collect())
    }

    /// Like [`Self::delivered_bodies`], with the time at which the last copy of each body has arrived.
    pub async fn arrivals(&self, id: QueueId) -> Result<Vec<(DeliveredBody, Timestamp)>> {
        let mut pager = Pager::new(ARRIVALS.of(id).range(), PageOptions::pairs(BODIES_BATCH));
        let mut bodies = Vec::new();
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            for ((_, domain, body), value) in ARRIVALS.entries(&pairs)? {
                bodies.push((
                    DeliveredBody { domain, body },
                    late_arrival(&value).unwrap_or_else(|| id.time()),
                ));
            }
        }
        Ok(bodies)
    }

    /// Returns the queue id under which a body was delivered with this date, unless that is too long ago.
    pub async fn arrival_id(&self, body: BodyId, date: Timestamp) -> Result<Option<QueueId>> {
        let [first, last] = [date.minus(ID_TOLERANCE), date.plus(ID_TOLERANCE)].map(QueueId::new);
        let mut pager = Pager::new(ARRIVALS.prefix().between(first, last), PageOptions::pairs(BODIES_BATCH));
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            if let Some((id, ..)) = ARRIVALS.keys(&pairs)?.into_iter().find(|key| key.2 == body) {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// Records that a message arrives in a domain only now, because it leaves the quarantine.
    pub async fn record_late_arrival(&self, id: QueueId, domain: DomainId) -> Result<()> {
        let mut bodies = self.delivered_bodies(id).await?;
        bodies.retain(|body| body.domain == domain);
        let value = arrival_value(self.inner.db.now().await?);
        for batch in bodies.chunks(BODIES_BATCH) {
            let record = async |tx: &mut Transaction| {
                batch.iter().for_each(|one| tx.set(ARRIVALS.key(id, domain, one.body), value.clone()));
                Ok(())
            };
            self.inner.db.run_idempotent(record).await?;
        }
        Ok(())
    }

    /// Adds the bodies that users have made by copying one of these to another domain.
    pub async fn add_copied_bodies(&self, bodies: &mut Vec<DeliveredBody>) -> Result<()> {
        let limit = bodies.len() + COPIED_BODIES;
        let mut next = 0;
        while next < bodies.len() && bodies.len() < limit {
            let copied = self.new_bodies(bodies[next].body, limit - bodies.len()).await?;
            bodies.extend(copied);
            next += 1;
        }
        Ok(())
    }

    /// Returns all bodies that the copies of a message have in a domain.
    pub(in crate::mailstore) async fn bodies_in_domain(
        &self,
        id: QueueId,
        domain: DomainId,
    ) -> Result<Vec<DeliveredBody>> {
        let mut bodies = self.delivered_bodies(id).await?;
        self.add_copied_bodies(&mut bodies).await?;
        bodies.retain(|body| body.domain == domain);
        Ok(bodies)
    }

    /// Returns a stored body of the domain that has the same text as `old`, a body of a former primary region.
    pub async fn merged_body(&self, old: BodyId, domain: DomainId) -> Result<Option<BodyId>> {
        for copy in self.new_bodies(old, BODIES_BATCH).await? {
            if copy.domain == domain && has_body(&mut self.inner.db.begin(), copy.body).await? {
                return Ok(Some(copy.body));
            }
        }
        Ok(None)
    }

    /// Copies the records of the bodies that messages have in a former primary region. Together with those of
    /// the merged copies, they lead from a queue id to these copies. Safe to repeat.
    pub async fn merge_arrivals(&self, former: &Self) -> Result<()> {
        self.merge_recall_marks(former).await?;
        for mut left in [ARRIVALS.all(), NEW_BODIES.all(), INVITED_ACCOUNTS.all(), RECALLED_INVITATIONS.all()]
        {
            while !left.is_empty() {
                let pairs = next_missing(&former.inner.db, &self.inner.db, &mut left).await?;
                let record = async |tx: &mut Transaction| {
                    pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
                    Ok(())
                };
                self.inner.db.run_idempotent(record).await?;
            }
        }
        Ok(())
    }

    /// Reads the new bodies of `old`, page by page until there are at least `limit`.
    async fn new_bodies(&self, old: BodyId, limit: usize) -> Result<Vec<DeliveredBody>> {
        let mut pager = Pager::new(NEW_BODIES.of(old).range(), PageOptions::pairs(BODIES_BATCH));
        let mut bodies = Vec::new();
        while bodies.len() < limit
            && let Some(pairs) = pager.next(&self.inner.db).await?
        {
            bodies.extend(
                NEW_BODIES.keys(&pairs)?.into_iter().map(|(_, domain, body)| DeliveredBody { domain, body }),
            );
        }
        Ok(bodies)
    }

    /// Deletes the records of old arrivals in these shards. One shard also deletes those of withheld messages that have
    /// expired at `now`.
    pub async fn delete_expired_arrivals(&self, now: Timestamp, shards: ShardSet) -> Result<()> {
        let oldest = now.minus(ARRIVAL_RETENTION);
        let mut range = ARRIVALS.prefix().before(QueueId::new(oldest));
        while !range.is_empty() {
            let delete = async |tx: &mut Transaction| {
                // The commit conflicts with a late arrival in the range.
                let options = PageOptions::pairs(BODIES_BATCH).conflicting();
                let Page { pairs, rest } = tx.own_page(&range, options, shards, locate_arrival).await?;
                for (key, value) in &pairs {
                    if retained_since(value).is_none_or(|at| at < oldest) {
                        tx.clear(key.clone());
                    }
                }
                Ok(rest)
            };
            range = self.inner.db.run_idempotent(delete).await?;
        }
        let old = NEW_BODIES.prefix().before(BodyId::new(oldest.minus(FOLLOWED_DELAY)));
        self.inner.db.clear_own(old, shards, locate_new_body).await?;
        self.delete_expired_invitations(now, shards).await?;
        if shards.contains(Shard::of_job("withheld messages")) {
            self.delete_expired_withheld(now).await?;
        }
        Ok(())
    }
}

/// Length of a block of expired records. Those of ten minutes have about one block for each shard.
const EXPIRED_BLOCK_MILLIS: u32 = 2048;

fn locate_arrival(key: &[u8], _: &[u8]) -> ShardKey {
    ShardKey::queue_time(2, EXPIRED_BLOCK_MILLIS, Shard::of_id(key))
}

fn locate_new_body(key: &[u8], _: &[u8]) -> ShardKey {
    ShardKey::body_time(2, EXPIRED_BLOCK_MILLIS, Shard::of_id(key))
}
