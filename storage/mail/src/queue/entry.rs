//! Stored form of an entry. A small header changes with each claim. The payload is stored in separate pieces,
//! which are rewritten only when the payload changes. An entry also has at most one index key, by due time, by
//! claim, by the time since which it is held as junk, or by the account whose hourly limit holds it. An entry with
//! a due key can also have a key in the queue of each destination for which it waits.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction, key_part, tables};
use sterna_storage_types::{AccountId, BodyId, Error, QueueId, Result, Timestamp};

use super::unreadable::UnreadableEntries;

/// Longest payload of a queue entry, in octets: about 10,000 recipients with their state.
///
/// Past the limit: `452 4.3.1` if the list of recipients takes more than half of this size after alias
/// expansion.
pub const QUEUE_PAYLOAD_OCTETS: usize = 2 << 20;
/// Size of one value of a queue payload, in octets.
const QUEUE_PIECE_OCTETS: usize = 90_000;

/// Number of shards of the due index. The shards spread entries with the same due time, and each node starts
/// its search at a different shard.
pub(super) const SHARDS: u8 = 64;
/// Number of counters that wake waiting workers.
pub(super) const SIGNALS: u8 = 8;
/// An entry that is rescheduled by at least this time wakes no worker. Each worker finds it before it is due.
const DISTANT_DUE: Duration = Duration::from_secs(60);

tables! {
    /// The header of an entry.
    pub(super) QUEUE_ENTRIES: EntryHeader {
        key: [b"Q", id: QueueId],
        database: Mail, stripe: Part("id"), owner: Installation,
        backup: Copied, migration: Copied, restore: Dropped("the message may have been sent or cancelled since"),
        merge: By("Queue::put_former"), deletion: Expires("the message is delivered, returned or cancelled"),
        undelete: Kept, rename: Kept, export: Dropped("the message is still on its way"), rotation: Plain,
    }
    /// The pieces of an entry's payload. They follow its header.
    pub(super) QUEUE_PAYLOADS: Bytes {
        key: [b"Q", id: QueueId, number: u32],
        database: Mail, stripe: Part("id"), owner: Installation,
        ..presets::follows("QUEUE_ENTRIES")
    }
    /// The entries that are neither claimed nor held, by due time.
    pub(super) DUE_ENTRIES: () {
        key: [b"D", shard: u8, due: Timestamp, id: QueueId],
        database: Mail, stripe: Part("shard"), owner: Installation,
        ..presets::follows("QUEUE_ENTRIES")
    }
    /// The entries that wait for a destination, in the order of their turns. A node of 1.1 leaves such keys
    /// behind.
    pub(super) DESTINATION_ENTRIES: () {
        key: [b"D\xfb", destination: DestinationId, order: u64, id: QueueId],
        reserved: "there are only 64 shards",
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("QUEUE_ENTRIES")
    }
    /// The entries that the hourly limit of an account holds.
    pub(super) LIMITED_ENTRIES: () {
        key: [b"D\xfc", account: AccountId, id: QueueId],
        reserved: "there are only 64 shards",
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("QUEUE_ENTRIES")
    }
    /// The entries that are held as junk, by the beginning of the hold.
    pub(super) HELD_JUNK: () {
        key: [b"D\xfd", since: Timestamp, id: QueueId],
        reserved: "there are only 64 shards",
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("QUEUE_ENTRIES")
    }
    /// The wake-up counters. One is incremented when an entry is added, rescheduled or released. The last octet of the
    /// entry's id, modulo [`SIGNALS`], selects it. As many further counters, which no worker watches, are for entries
    /// that are due only after [`DISTANT_DUE`].
    pub(super) WAKEUPS: Counter {
        key: [b"D\xfe", number: u8],
        reserved: "there are only 64 shards",
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The claimed entries of each incarnation. In a copy of the database, they are taken over like any others.
    pub(super) CLAIMS: () {
        key: [b"D\xff", incarnation: Incarnation, id: QueueId],
        reserved: "there are only 64 shards",
        database: Mail, stripe: Part("id"), owner: Installation,
        ..presets::follows("QUEUE_ENTRIES")
    }
}

/// A message that waits for delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Id of the entry, as reported in the SMTP `250` reply.
    pub id: QueueId,
    /// When the message was accepted, or released if it was scheduled, by the store clock ([`super::Queue::now`]).
    pub created: Timestamp,
    /// Time of the next attempt, by the store clock.
    pub due: Timestamp,
    /// Body of the message.
    pub body: BodyId,
    /// Length of the body in octets.
    pub body_size: u64,
    /// The caller's record: envelope and state of each recipient. At most [`QUEUE_PAYLOAD_OCTETS`].
    pub payload: Bytes,
    /// Whether an administrator has put the entry on hold.
    pub held: bool,
}

impl Entry {
    /// Creates an entry that is due at `now`. `body_size` is in octets.
    pub fn new(id: QueueId, now: Timestamp, body: BodyId, body_size: u64, payload: Bytes) -> Self {
        Self { id, created: now, due: now, body, body_size, payload, held: false }
    }
}

/// An entry with its claim state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedEntry {
    /// The entry.
    pub entry: Entry,
    /// Whether a worker has claimed it.
    pub claimed: bool,
}

/// Random id of one run of a node. A restarted node gets a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Incarnation(pub(crate) [u8; 16]);

key_part!(Incarnation([u8; 16]));

/// Identifies the queue of a destination. The caller chooses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DestinationId(pub [u8; 16]);

key_part!(DestinationId([u8; 16]));

/// The place of an entry in the queue of a destination. It is stored in the header, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The destination.
    pub destination: DestinationId,
    /// Whether the entry lets the others go first.
    pub yields: bool,
}

/// The wait of an entry for its destinations. It is stored in the header, so it must never change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DestinationWait {
    pub(super) places: Vec<Place>,
    pub(super) since: Timestamp,
    /// The entry's due time when the wait began. An earlier due time is an administrator's request.
    pub(super) until: Timestamp,
}

/// An entry without its payload. Invariant: it has a claim key while claimed, a due key while neither claimed
/// nor held, and never has both keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EntryHeader {
    pub(super) created: Timestamp,
    pub(super) due: Timestamp,
    pub(super) body: BodyId,
    pub(super) body_size: u64,
    pub(super) held: bool,
    /// Incarnation that has claimed the entry.
    pub(super) claim: Option<Incarnation>,
    /// Number of claims so far. Distinguishes a later claim of the same incarnation from an earlier claim.
    pub(super) epoch: u64,
    /// Number of times that a node stopped while it had claimed the entry, since the last complete attempt.
    #[serde(default)]
    pub(super) crashes: u8,
    /// Weight of the evidence that the entry makes nodes crash (see `crashes`).
    #[serde(default)]
    pub(super) blame: u8,
    /// Incarnation that has set `blame`.
    #[serde(default)]
    pub(super) blamed_by: Option<Incarnation>,
    /// Whether `blame` is the only reason for `held`.
    #[serde(default)]
    pub(super) is_held_for_crashes: bool,
    /// Since when the entry is held as junk, by the store clock. Only such a hold expires, once it is announced.
    #[serde(default)]
    pub(super) junk_since: Option<Timestamp>,
    /// The account that has sent the message, if it has a stored submission or was scheduled.
    #[serde(default)]
    pub(super) submitter: Option<AccountId>,
    /// Whether the entry waits for its release. Until then no delivery begins, and `submitter` can cancel it.
    #[serde(default)]
    pub(super) is_scheduled: bool,
    /// Whether the only reason for `held` is that a former primary region may have sent this scheduled entry.
    #[serde(default)]
    pub(super) is_overdue: bool,
    /// Whether a digest has told somebody of the present hold.
    #[serde(default)]
    pub(super) is_announced: bool,
    /// Set while an hourly limit is a reason for `held`.
    #[serde(default)]
    pub(super) limit: Option<LimitHold>,
    /// Set while the entry waits for destinations. A claim ends the wait.
    #[serde(default)]
    pub(super) wait: Option<DestinationWait>,
}

/// The hold of an entry by an hourly limit. It is stored in the header, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LimitHold {
    /// The account that has exceeded its limit.
    pub(super) account: AccountId,
    /// Recipients that are counted against its daily limit.
    pub(super) submitted: u32,
    /// Recipients that are counted against the daily limit of its scripts.
    pub(super) of_scripts: u32,
}

impl Record for EntryHeader {
    const VERSION: u8 = 1;
}

impl EntryHeader {
    pub(super) fn of(entry: &Entry) -> Self {
        let Entry { created, due, body, body_size, held, .. } = *entry;
        Self {
            created,
            due,
            body,
            body_size,
            held,
            claim: None,
            epoch: 0,
            crashes: 0,
            blame: 0,
            blamed_by: None,
            is_held_for_crashes: false,
            junk_since: None,
            submitter: None,
            is_scheduled: false,
            is_overdue: false,
            is_announced: false,
            limit: None,
            wait: None,
        }
    }

    pub(super) fn without_blame(&self) -> Self {
        Self { blame: 0, blamed_by: None, is_held_for_crashes: false, ..self.clone() }
    }

    pub(super) fn with(&self, id: QueueId, payload: Bytes) -> Entry {
        let Self { created, due, body, body_size, held, .. } = *self;
        Entry { id, created, due, body, body_size, payload, held }
    }

    /// Writes the header and its index keys, and clears the index keys of `before`.
    pub(super) fn replace(&self, tx: &mut Transaction, id: QueueId, before: Option<&Self>) {
        self.write(tx, id, before, 0);
    }

    /// Like [`Self::replace`], but wakes no worker if the entry is due long after `now`.
    pub(super) fn replace_at(&self, tx: &mut Transaction, id: QueueId, before: &Self, now: Timestamp) {
        let first_counter = if self.due >= now.plus(DISTANT_DUE) { SIGNALS } else { 0 };
        self.write(tx, id, Some(before), first_counter);
    }

    fn write(&self, tx: &mut Transaction, id: QueueId, before: Option<&Self>, first_counter: u8) {
        for key in before.map(|before| before.index_keys(id)).unwrap_or_default() {
            tx.clear(key);
        }
        for key in self.index_keys(id) {
            tx.set(key, Bytes::new());
        }
        if self.claim.is_none() && !self.held {
            WAKEUPS.at(first_counter + id.0[9] % SIGNALS).add(tx, 1);
        }
        QUEUE_ENTRIES.at(id).set(tx, self);
    }

    /// Returns [`Self::index_key`], and the entry's keys in the queues of destinations.
    pub(super) fn index_keys(&self, id: QueueId) -> Vec<Bytes> {
        let mut keys = Vec::from_iter(self.index_key(id));
        if let Some(wait) = self.wait.as_ref().filter(|_| self.claim.is_none() && !self.held) {
            let since = wait.since.as_millis().max(0).cast_unsigned();
            for place in &wait.places {
                keys.push(DESTINATION_ENTRIES.key(
                    place.destination,
                    (u64::from(place.yields) << 63) | since,
                    id,
                ));
            }
        }
        keys
    }

    pub(super) fn index_key(&self, id: QueueId) -> Option<Bytes> {
        match self.claim {
            Some(incarnation) => Some(CLAIMS.key(incarnation, id)),
            None if self.held => match self.limit {
                Some(limit) => Some(LIMITED_ENTRIES.key(limit.account, id)),
                None => self.junk_since.map(|since| HELD_JUNK.key(since, id)),
            },
            None => Some(DUE_ENTRIES.key(shard_of(id), self.due, id)),
        }
    }
}

fn payload_keys(id: QueueId) -> KeyRange {
    QUEUE_PAYLOADS.of(id).since(0)
}

fn shard_of(id: QueueId) -> u8 {
    id.0[9] % SHARDS
}

/// Reads all wake-up counters; 0 for one that does not exist yet.
pub(super) async fn wakeups(tx: &mut Transaction) -> Result<[u64; 2 * SIGNALS as usize]> {
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    let mut signals = [0; 2 * SIGNALS as usize];
    for (key, value) in tx.range(WAKEUPS.all(), options).collect().await? {
        let number = key.last().map_or(0, |number| usize::from(*number));
        if let (Some(signal), Ok(count)) = (signals.get_mut(number), value[..].try_into()) {
            *signal = u64::from_le_bytes(count);
        }
    }
    Ok(signals)
}

/// Reads the entry's header with a conflict range. Fails with `NotFound` if there is no such entry.
pub(super) async fn head(tx: &mut Transaction, id: QueueId) -> Result<EntryHeader> {
    QUEUE_ENTRIES.at(id).get(tx).await?.ok_or_else(|| Error::NotFound(format!("queue entry {id}").into()))
}

/// Announces the reads of these headers, so that they share a round trip.
pub(super) fn read_heads_ahead(tx: &mut Transaction, ids: &[QueueId]) {
    tx.read_ahead(|| ids.iter().map(|id| QUEUE_ENTRIES.key(*id)));
}

/// Reads at most `limit` headers after the entry `after`, oldest first, and skips the payloads between them.
/// Passes the headers that cannot be decoded to `on_unreadable`.
pub(super) async fn read_heads(
    tx: &mut Transaction,
    after: Option<QueueId>,
    limit: usize,
    mut on_unreadable: impl FnMut(QueueId, &Error),
) -> Result<Vec<(QueueId, EntryHeader)>> {
    let mut heads = Vec::new();
    // The range of the longer keys has the headers too, and begins after the payload of `after`.
    let mut reader = tx.range(QUEUE_PAYLOADS.after(after), RangeOptions::SNAPSHOT);
    while heads.len() < limit
        && let Some((key, value)) = reader.next().await?
    {
        let is_payload = key.len() > QUEUE_ENTRIES.schema().prefix.len() + size_of::<QueueId>();
        if is_payload {
            continue;
        }
        let id = QUEUE_ENTRIES.parse(&key)?;
        match EntryHeader::decode(&value) {
            Ok(head) => heads.push((id, head)),
            Err(error) => on_unreadable(id, &error),
        }
    }
    Ok(heads)
}

/// Like [`read_heads`], with the payloads from the same pass. Ends early once these have `max_octets`.
pub(super) async fn read_entries(
    tx: &mut Transaction,
    after: Option<QueueId>,
    limit: usize,
    max_octets: usize,
    unreadable: &UnreadableEntries,
) -> Result<Vec<(EntryHeader, Entry)>> {
    let mut found: Vec<(QueueId, EntryHeader, BytesMut)> = Vec::new();
    let mut octets = 0;
    let mut reader = tx.range(QUEUE_PAYLOADS.after(after), RangeOptions::SNAPSHOT);
    while let Some((key, value)) = reader.next().await? {
        let is_payload = key.len() > QUEUE_ENTRIES.schema().prefix.len() + size_of::<QueueId>();
        if is_payload {
            let (of, _) = QUEUE_PAYLOADS.parse(&key)?;
            if let Some((_, _, payload)) = found.last_mut().filter(|(id, ..)| *id == of) {
                payload.extend_from_slice(&value);
                octets += value.len();
            }
            continue;
        }
        if found.len() >= limit || octets >= max_octets {
            break;
        }
        let id = QUEUE_ENTRIES.parse(&key)?;
        match EntryHeader::decode(&value) {
            Ok(head) => found.push((id, head, BytesMut::new())),
            Err(error) => unreadable.add(id, &error),
        }
    }
    let entries = found.into_iter().map(|(id, head, payload)| {
        let entry = head.with(id, payload.freeze());
        (head, entry)
    });
    Ok(entries.collect())
}

/// Reads the entry's payload.
pub(super) async fn payload(tx: &mut Transaction, id: QueueId) -> Result<Bytes> {
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    let mut reader = tx.range(payload_keys(id), options);
    let Some((_, first)) = reader.next().await? else { return Ok(Bytes::new()) };
    let Some((_, second)) = reader.next().await? else { return Ok(first) };
    let mut payload = BytesMut::from(&first[..]);
    payload.extend_from_slice(&second);
    while let Some((_, piece)) = reader.next().await? {
        payload.extend_from_slice(&piece);
    }
    Ok(payload.freeze())
}

/// Writes the payload and replaces any earlier payload. Fails with `TooLarge` if the payload exceeds
/// [`QUEUE_PAYLOAD_OCTETS`].
pub(super) fn set_payload(tx: &mut Transaction, id: QueueId, payload: &Bytes, is_new: bool) -> Result<()> {
    if payload.len() > QUEUE_PAYLOAD_OCTETS {
        let text = format!("queue payload of {} octets, {QUEUE_PAYLOAD_OCTETS} at most", payload.len());
        return Err(Error::TooLarge(text.into()));
    }
    if !is_new {
        tx.clear_range(payload_keys(id));
    }
    for (number, at) in (0..).zip((0..payload.len()).step_by(QUEUE_PIECE_OCTETS)) {
        let end = payload.len().min(at + QUEUE_PIECE_OCTETS);
        tx.set(QUEUE_PAYLOADS.key(id, number), payload.slice(at..end));
    }
    Ok(())
}

/// Deletes the entry with all its keys.
pub(super) fn clear(tx: &mut Transaction, id: QueueId, head: &EntryHeader) {
    for key in head.index_keys(id) {
        tx.clear(key);
    }
    QUEUE_ENTRIES.at(id).clear(tx);
    tx.clear_range(payload_keys(id));
}

/// Deletes an entry whose header cannot be decoded. Without the header, the index key can only be found by
/// searching for the id, so this function reads all claims, the holds of limits, and the entry's shard.
pub(super) async fn clear_unreadable(tx: &mut Transaction, id: QueueId) -> Result<()> {
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    for range in [DUE_ENTRIES.of(shard_of(id)).range(), CLAIMS.all(), LIMITED_ENTRIES.all()] {
        let keys = tx.range(range, options).collect().await?;
        // All kinds of index keys end with the id.
        keys.into_iter().filter(|(key, _)| key.ends_with(&id.0)).for_each(|(key, _)| tx.clear(key));
    }
    QUEUE_ENTRIES.at(id).clear(tx);
    tx.clear_range(payload_keys(id));
    Ok(())
}
