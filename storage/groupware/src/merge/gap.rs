//! Lists and reads the changes that only the former primary region has.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::{KeyRange, PageOptions, Pager};
use sterna_storage_mail::mailstore::{Acl, CollectionId};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use crate::history::Version;
use crate::home::Home;
use crate::model::{Collection, Lane, Memory, Object, ObjectId, Properties};
use crate::outbox::StoredTask;
use crate::records::{CollectionRecord, Digest, RememberedRecord, ShareeRecord};
use crate::store::GroupwareStore;
use crate::tables::{
    COLLECTIONS, DELETED_COLLECTIONS, MEETING_MEMORIES, OBJECT_CHANGES, OBJECT_VERSIONS, SCHEDULING_TASKS,
    SHAREE_PROPERTIES,
};

/// Where a change is stored.
#[derive(Clone, Copy)]
pub(super) enum Place {
    Settings(CollectionId),
    Deletion(CollectionId),
    Object(ObjectId),
    Version(u64),
    Memory(Digest),
    Task(u64),
    /// The properties that the account has set for the collection of another.
    Sharee(AccountId, CollectionId),
}

/// An existing or deleted collection of the former region.
pub(super) struct FormerCollection {
    pub(super) record: CollectionRecord,
    pub(super) collection: Collection,
    pub(super) acl: Acl,
}

/// A change with all that is needed to apply it.
pub(super) enum Change {
    Settings(FormerCollection),
    Deletion(FormerCollection),
    Object(FormerCollection, Object, Bytes),
    /// With what the former region remembers about its UID, and its collection unless that is purged.
    Version(Version, Bytes, Option<Memory>, Option<FormerCollection>),
    Memory(RememberedRecord),
    Task(StoredTask),
    Sharee(AccountId, CollectionId, Properties),
}

/// Returns the account's changes after the one with the number `after`, by their numbers.
#[boxed]
pub(super) async fn list(
    former: &GroupwareStore,
    account: AccountId,
    after: u64,
) -> Result<BTreeMap<u64, Place>> {
    let mut places = BTreeMap::new();
    let mut ranges: Vec<KeyRange> = vec![
        COLLECTIONS.of(account).range(),
        DELETED_COLLECTIONS.of(account).range(),
        OBJECT_VERSIONS.of(account).after(Some(after)),
        MEETING_MEMORIES.of(account).range(),
        // The tasks of the other lane name messages, which get other UIDs in a merge: see `invitations`.
        SCHEDULING_TASKS.of(account).and(Lane::Outgoing).after(Some(after)),
        SCHEDULING_TASKS.of(account).and(Lane::Deferred).after(Some(after)),
        SCHEDULING_TASKS.of(account).and(Lane::Retry).after(Some(after)),
    ];
    while let Some(range) = ranges.pop() {
        let mut pager = Pager::new(range, PageOptions::pairs(1_000));
        while let Some(pairs) = pager.next(former.mail.database()).await? {
            let first = &pairs[0].0;
            if OBJECT_CHANGES.has(first) {
                let entries = OBJECT_CHANGES.entries(&pairs)?.into_iter();
                places.extend(entries.map(|((.., sequence), id)| (sequence, Place::Object(ObjectId(id)))));
            } else if OBJECT_VERSIONS.has(first) {
                places.extend(
                    OBJECT_VERSIONS.keys(&pairs)?.into_iter().map(|(_, at)| (at, Place::Version(at))),
                );
            } else if SCHEDULING_TASKS.has(first) {
                places
                    .extend(SCHEDULING_TASKS.keys(&pairs)?.into_iter().map(|(.., at)| (at, Place::Task(at))));
            } else if MEETING_MEMORIES.has(first) {
                let entries = MEETING_MEMORIES.entries(&pairs)?.into_iter();
                places.extend(entries.map(|((_, uid), record)| (record.sequence, Place::Memory(uid))));
            } else {
                let table = if COLLECTIONS.has(first) { &COLLECTIONS } else { &DELETED_COLLECTIONS };
                for ((_, id), record) in table.entries(&pairs)? {
                    places.insert(record.configured, Place::Settings(id));
                    places.extend(record.deleted.map(|_| (record.sequence, Place::Deletion(id))));
                    ranges.push(OBJECT_CHANGES.of(account).and(id).after(Some(after)));
                }
            }
        }
    }
    let mut pager = Pager::new(SHAREE_PROPERTIES.of(account).range(), PageOptions::pairs(1_000));
    while let Some(pairs) = pager.next(former.mail.database()).await? {
        let mut tx = former.begin();
        let home = former.open(&mut tx, account).await?;
        for (key, value) in &pairs {
            let (_, owner, id) = SHAREE_PROPERTIES.parse(key)?;
            // A damaged colour must not hold up events.
            if let Ok(record) = home.keys.unseal_record::<ShareeRecord>(key, value) {
                places.insert(record.sequence, Place::Sharee(owner, id));
            }
        }
    }
    Ok(places.split_off(&(after + 1)))
}

fn missing() -> Error {
    Error::Corrupt("a calendar or an address book of the former region is incomplete".into())
}

impl Home<'_> {
    /// Reads a change in the former region.
    #[boxed]
    pub(super) async fn change_at(&mut self, place: Place) -> Result<Change> {
        Ok(match place {
            Place::Settings(id) => Change::Settings(self.former_collection(id).await?),
            Place::Deletion(id) => Change::Deletion(self.former_collection(id).await?),
            Place::Object(id) => {
                let object = self.retained_objects(&[id]).await?.pop().ok_or_else(missing)?;
                let octets = self.content(&object).await?.ok_or_else(missing)?;
                Change::Object(self.former_collection(object.collection).await?, object, octets)
            }
            Place::Version(number) => {
                let version = self.version(number).await?.ok_or_else(missing)?;
                let octets = self.content(&version.object).await?.ok_or_else(missing)?;
                let memory = self.memory(&version.object.attributes.uid).await?;
                let collection = self.find_former_collection(version.object.collection).await?;
                Change::Version(version, octets, memory, collection)
            }
            Place::Memory(uid) => {
                let key = MEETING_MEMORIES.key(self.account.id, uid);
                let value = self.tx.get(&key).await?.ok_or_else(missing)?;
                Change::Memory(self.decode_memory(&key, &value)?)
            }
            Place::Task(number) => {
                let mut task = None;
                for lane in [Lane::Outgoing, Lane::Deferred, Lane::Retry] {
                    task = task.or(self.stored_task(lane, number).await?);
                }
                Change::Task(task.ok_or_else(missing)?)
            }
            Place::Sharee(owner, id) => Change::Sharee(
                owner,
                id,
                self.sharee_record(owner, id).await?.ok_or_else(missing)?.properties,
            ),
        })
    }

    #[boxed]
    pub(super) async fn sharee_record(
        &mut self,
        owner: AccountId,
        id: CollectionId,
    ) -> Result<Option<ShareeRecord>> {
        let key = SHAREE_PROPERTIES.key(self.account.id, owner, id);
        let value = self.tx.get(&key).await?;
        value.map(|value| self.keys.unseal_record(&key, &value)).transpose()
    }

    async fn former_collection(&mut self, id: CollectionId) -> Result<FormerCollection> {
        self.find_former_collection(id).await?.ok_or_else(missing)
    }

    async fn find_former_collection(&mut self, id: CollectionId) -> Result<Option<FormerCollection>> {
        let record = match self.collections.get(&id).cloned() {
            None => DELETED_COLLECTIONS.at(self.account.id, id).get(self.tx).await?,
            record => record,
        };
        let Some(record) = record else { return Ok(None) };
        let acl = self.mail.collection_acl(self.tx, self.account.id, id).await?;
        Ok(Some(FormerCollection { collection: self.describe(id, &record).await?, record, acl }))
    }
}
