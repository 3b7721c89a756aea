//! Messages that a backup region has accepted, and that are not safe in other places yet. They are kept in
//! a separate database, in the form of a queue that no queue worker reads.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::Database;
use sterna_storage_mail::queue::{Entry, Queue};
use sterna_storage_types::{BodyId, DomainId, Error, OperationId, QueueId, Result, boxed};

use crate::deliver::Envelope;

/// Id of the key that encrypts all held bodies. It is a `DomainId` that no real domain has. The keys of the
/// real domains cannot be used, because they are stored in the primary region.
pub(super) const HOLDING_KEY: DomainId = DomainId(0);

/// The holding store. Cheap to clone.
#[derive(Clone)]
pub struct HoldingStore {
    database: Database,
    bodies: BodyStore,
    queue: Queue,
}

/// Statistics of the holding store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HeldCounts {
    /// Number of held messages.
    pub messages: u64,
    /// Number of messages that the primary region has refused. They are included in `messages`, and stay
    /// until an operator acts.
    pub refused: u64,
    /// Age of the oldest message.
    pub oldest: Duration,
}

#[boxed]
impl HoldingStore {
    /// Creates the store from a dedicated database and that database's body store and queue.
    pub fn new(database: Database, bodies: BodyStore, queue: Queue) -> Self {
        Self { database, bodies, queue }
    }

    /// Returns the holding store's own database.
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Returns the store that contains the bodies of the held messages.
    pub fn bodies(&self) -> &BodyStore {
        &self.bodies
    }

    /// Returns the queue that contains the held messages, so that an operator can list and manage them.
    pub fn queue(&self) -> &Queue {
        &self.queue
    }

    /// Stores a message durably. Fails with `Exists` if another message has this id. After `CommitUnknown`
    /// the message may have been stored; after any other error it was not.
    pub(super) async fn put(&self, id: QueueId, envelope: &Envelope, message: &Bytes) -> Result<Entry> {
        let payload = envelope.new_payload()?;
        let staged = self.bodies.write(HOLDING_KEY, message).await?;
        let entry = Entry::new(id, self.queue.now(), staged.id, staged.size, payload);
        let put = self.database.run_once(OperationId::derived(&[b"hold", &id.0]), async |tx| {
            staged.commit_into(tx, Owner::Queue(id)).await?;
            self.queue.put(tx, &entry)?;
            Ok(entry.body)
        });
        match put.await? == entry.body {
            true => Ok(entry),
            false => Err(Error::Exists(format!("queue id {id}").into())),
        }
    }

    /// Returns the messages that follow `after`, oldest first. The result is empty only at the end of the
    /// queue.
    pub(super) async fn page(&self, after: Option<QueueId>, limit: usize) -> Result<Vec<Entry>> {
        let listed = self.queue.list(after, limit).await?;
        Ok(listed.into_iter().map(|listed| listed.entry).collect())
    }

    /// Reads a range of a body, up to its end. A message lacks the fields in `Envelope::added_header`.
    pub(super) async fn read(&self, body: BodyId, range: Range<u64>) -> Result<Bytes> {
        self.bodies.open_body(body).await?.read_all(range).await
    }

    /// Returns the bodies that the findings of this store name.
    pub(super) async fn reported_bodies(&self) -> Result<HashSet<BodyId>> {
        let mut reported = HashSet::new();
        let record = self.bodies.damage_record();
        for finding in record.all().await? {
            reported.extend(self.bodies.touched_bodies(&finding).await?.0);
        }
        Ok(reported)
    }

    /// Returns whether a read finds the body damaged. A finding counts only if the read fails, because it can name
    /// sound bodies too, and can outlast a repair.
    pub(super) async fn is_damaged(&self, body: BodyId) -> Result<bool> {
        match self.bodies.is_damaged(body).await {
            Ok(is_damaged) => Ok(is_damaged),
            Err(_) => Ok(self.reported_bodies().await?.contains(&body)),
        }
    }

    /// Returns whether the message still has its queue entry.
    pub(super) async fn has(&self, entry: &Entry) -> Result<bool> {
        match self.queue.entry(entry.id).await {
            Err(Error::NotFound(_)) => Ok(false),
            listed => Ok(listed?.entry.body == entry.body),
        }
    }

    /// Deletes the queue entry of a message that has been handed over.
    pub(super) async fn remove(&self, id: QueueId) -> Result<()> {
        match self.queue.cancel(id).await {
            Err(Error::NotFound(_)) => Ok(()),
            removed => removed,
        }
    }

    /// Keeps a message that the primary region refuses, until an operator acts.
    pub(super) async fn set_aside(&self, id: QueueId) -> Result<()> {
        self.queue.hold(id).await
    }

    /// Counts the messages. This reads the header record of every queue entry.
    pub async fn counts(&self) -> Result<HeldCounts> {
        let counts = self.queue.counts().await?;
        let oldest = counts.oldest.map_or(Duration::ZERO, |oldest| self.queue.now().since(oldest));
        Ok(HeldCounts { messages: counts.entries, refused: counts.held, oldest })
    }
}
