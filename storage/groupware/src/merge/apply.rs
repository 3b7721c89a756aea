//! Applies one change of a former primary region. If both regions have changed an object, the higher revision wins, then
//! a cancellation (invariant I13), then the later change. The other version goes to the history.

use std::collections::HashMap;

use sterna_storage_mail::mailstore::{CollectionId, Quota};
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::gap::{Change, FormerCollection};
use crate::history::Version;
use crate::home::HomeEdit;
use crate::model::{Attributes, CollectionKind, Lane, Memory, Object, ObjectId};
use crate::records::RememberedRecord;
use crate::tables::{DELETED_COLLECTIONS, GROUPWARE_OBJECTS};
use crate::write::Target;

/// What has happened in this installation since the regions were separated.
pub(super) struct Separation {
    /// The last change that both regions have.
    pub(super) base: u64,
    /// The objects that were deleted here since, with the time.
    pub(super) deleted: HashMap<ObjectId, Timestamp>,
}

/// What has become of a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Applied,
    /// A change of this installation has won.
    Superseded,
    /// Users see no effect of it.
    Internal,
}

fn rank(object: &Object) -> (u32, bool, Timestamp) {
    (object.attributes.revision, object.attributes.is_cancelled, object.modified)
}

impl HomeEdit<'_> {
    /// Applies a change with the time at which it was made.
    #[boxed]
    pub(super) async fn apply(&mut self, separation: &Separation, change: &Change) -> Result<Verdict> {
        match change {
            Change::Settings(former) => self.merge_settings(separation, former).await,
            Change::Deletion(former) => {
                self.time = former.record.modified;
                let id = former.collection.id;
                match self.collections.get(&id) {
                    Some(here) if here.sequence > separation.base && here.modified > self.time => {
                        Ok(Verdict::Superseded)
                    }
                    Some(_) => self.delete_collection(id).await.map(|()| Verdict::Applied),
                    None => Ok(Verdict::Internal),
                }
            }
            Change::Object(former, object, octets) => {
                self.time = object.modified;
                if let Some(collection) = self.merged_collection(separation, former).await?
                    && self.merge_object(separation, collection, object, octets).await?
                {
                    return Ok(Verdict::Applied);
                }
                self.archive_copy(object, octets, former.record.kind, false);
                Ok(Verdict::Superseded)
            }
            Change::Version(version, octets, memory) => {
                self.time = version.ended;
                self.merge_version(separation, version, octets, memory.as_ref()).await
            }
            Change::Memory(former) => {
                self.time = former.modified;
                let rank =
                    |one: &RememberedRecord| (one.memory.revision, one.memory.is_cancelled, one.modified);
                if self.remembered(&former.uid).await?.is_none_or(|here| rank(&here) < rank(former)) {
                    self.remember(&former.uid, &former.memory).await?;
                }
                Ok(Verdict::Internal)
            }
            Change::Task(task) => self.append_task(Lane::Outgoing, task).await.map(|_| Verdict::Internal),
        }
    }

    /// Returns the collection that stands for one of the former region, and creates it if it is new. Returns `None` if it
    /// was deleted here, or if there is no room for it.
    async fn merged_collection(
        &mut self,
        separation: &Separation,
        former: &FormerCollection,
    ) -> Result<Option<CollectionId>> {
        let FormerCollection { record, collection } = former;
        let id = collection.id;
        if self.collections.contains_key(&id) {
            return Ok(Some(id));
        }
        let made = match DELETED_COLLECTIONS.at(self.account.id, id).get(self.home.tx).await? {
            Some(here) if here.sequence <= separation.base => {
                self.undelete_collection(id, Quota::default()).await
            }
            None if record.created > separation.base => {
                // Both regions may have created the default collections.
                if let Some(namesake) = self.collection_id(record.kind, &collection.settings.name) {
                    return Ok(Some(namesake));
                }
                self.create_collection_as(id, record.kind, &self.settings_for_copy(collection))
            }
            _ => return Ok(None),
        };
        match made {
            Err(Error::TooLarge(_) | Error::NotFound(_)) => Ok(None),
            made => made.map(|()| Some(id)),
        }
    }

    async fn merge_settings(
        &mut self,
        separation: &Separation,
        former: &FormerCollection,
    ) -> Result<Verdict> {
        self.time = former.record.configured_at;
        let Some(id) = self.merged_collection(separation, former).await? else {
            return Ok(Verdict::Superseded);
        };
        let mut settings = former.collection.settings.clone();
        let here = self.record_of(id)?.clone();
        let present = self.describe(id, &here).await?.settings;
        if self.collection_id(here.kind, &settings.name).is_some() {
            settings.name.clone_from(&present.name);
        }
        if settings == present {
            return Ok(Verdict::Applied);
        }
        if here.configured > separation.base && here.configured_at > self.time {
            return Ok(Verdict::Superseded);
        }
        self.change_collection(id, &settings).map(|()| Verdict::Applied)
    }

    /// Returns what stands for an object of the former region: the one with its id, or else with its UID.
    async fn twin(&mut self, collection: CollectionId, object: &Object) -> Result<Option<Object>> {
        let is_unique =
            self.collections.get(&collection).is_some_and(|one| one.kind != CollectionKind::Inbox);
        match self.object(object.id).await? {
            None if is_unique => self.object_with_uid(collection, &object.attributes.uid).await,
            same => Ok(same),
        }
    }

    /// Returns whether the account has the object's octets afterwards.
    async fn merge_object(
        &mut self,
        separation: &Separation,
        collection: CollectionId,
        object: &Object,
        octets: &[u8],
    ) -> Result<bool> {
        let old = self.twin(collection, object).await?;
        let loses = match &old {
            Some(here) => here.sequence > separation.base && rank(here) > rank(object),
            None => {
                separation.deleted.get(&object.id).is_some_and(|deleted| *deleted > object.modified)
                    || self
                        .memory(&object.attributes.uid)
                        .await?
                        .is_some_and(|one| one.cancels(&object.attributes))
            }
        };
        if loses {
            return Ok(old.is_some_and(|here| here.etag == object.etag));
        }
        let holder = self.object_named(collection, &object.attributes.name).await?;
        let attributes = match (&old, holder) {
            (Some(old), Some(_)) if old.collection == collection => {
                Attributes { name: old.attributes.name.clone(), ..object.attributes.clone() }
            }
            _ => self.with_free_name(collection, &object.attributes).await?,
        };
        // A deleted collection may have the id.
        let is_taken = GROUPWARE_OBJECTS.at(self.account.id, object.id).exists(self.home.tx).await?;
        let id = if is_taken { ObjectId(self.new_id()) } else { object.id };
        let target = Target { old: old.as_ref(), id, collection, attributes: &attributes };
        match self.write(target, Some(octets), Quota::default()).await {
            Err(Error::Exists(_) | Error::TooLarge(_)) => Ok(false),
            written => written.map(|_| true),
        }
    }

    /// Keeps a version that was written in the gap, for a legal hold and for an undelete, and repeats its deletion.
    async fn merge_version(
        &mut self,
        separation: &Separation,
        version: &Version,
        octets: &[u8],
        memory: Option<&Memory>,
    ) -> Result<Verdict> {
        let object = &version.object;
        if object.content > separation.base {
            self.archive_copy(object, octets, version.kind, version.is_deleted);
        }
        let twin = self.twin(object.collection, object).await?;
        let Some(here) = twin.filter(|_| version.is_deleted) else { return Ok(Verdict::Internal) };
        let is_cancelled = memory.is_some_and(|memory| memory.cancels(&here.attributes));
        if here.sequence > separation.base && here.modified > version.ended && !is_cancelled {
            return Ok(Verdict::Superseded);
        }
        self.delete(here.id).await.map(|_| Verdict::Applied)
    }

    fn archive_copy(&mut self, object: &Object, octets: &[u8], kind: CollectionKind, is_deleted: bool) {
        let content = self.next_sequence();
        self.write_pieces(content, octets);
        self.archive(&Object { content, versions: Vec::new(), ..object.clone() }, kind, is_deleted);
    }
}
