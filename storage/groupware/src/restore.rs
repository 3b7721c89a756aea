//! Restores an account's collections from a backup. It adds what is missing, and changes nothing that exists. It sends
//! nothing, and no cancelled meeting or recalled invitation returns (invariant I13). What it adds gets no new readers.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_mail::mailstore::{Acl, AclEntry, CollectionId, Quota, Rights};
use sterna_storage_types::{AccountId, Error, Result, Timestamp, boxed};

use crate::home::{Home, HomeEdit};
use crate::model::{Collection, CollectionKind, CollectionSettings, ETag, Memory, Object, ObjectId};
use crate::sources::{SOURCES_NOTE, Sources};
use crate::store::GroupwareStore;
use crate::tables::{INSTALLATION_RESTORED, MEETING_MEMORIES};
use crate::write::Target;

/// Objects that one transaction restores. Each takes a few round trips.
const RESTORED_OBJECTS: usize = 50;
/// Their size, apart from that of the first.
const RESTORED_OCTETS: usize = 1 << 20;

/// The numbers of objects in a restore.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RestoredHome {
    /// Added.
    pub restored: u64,
    /// Left out, because the account has them or they are cancelled or recalled.
    pub present: u64,
    /// Left out, because they cannot be read or the account has reached a limit.
    pub failed: u64,
}

/// An object in a backup.
struct Saved {
    object: Object,
    /// `None` if they cannot be read.
    octets: Option<Bytes>,
    /// The number of collections of its kind that have its UID.
    copies: usize,
    /// Whether a recalled message has brought it.
    is_recalled: bool,
}

/// A collection in a backup.
struct Source<'a> {
    collection: &'a Collection,
    acl: Acl,
    /// The collection that stands for it now.
    counterpart: CollectionId,
}

/// Returns whether a list may let a user read more than it could before.
pub(crate) fn is_wider(now: &Acl, before: &Acl) -> bool {
    let covers = |acl: &Acl, entry: &AclEntry| {
        let rights = entry.rights.minus(Rights::ALL.minus(Rights::READ.union(Rights::POST)));
        let is_same =
            |other: &&AclEntry| (other.grantee, other.is_negative) == (entry.grantee, entry.is_negative);
        acl.entries().iter().find(is_same).map_or(Rights::NONE, |other| other.rights).contains(rights)
    };
    let grants = || now.entries().iter().filter(|entry| !entry.is_negative);
    let is_denial_lifted = before.entries().iter().any(|entry| entry.is_negative && !covers(now, entry));
    grants().any(|entry| is_denial_lifted || !covers(before, entry))
}

/// Returns the name of the note with the time at which a meeting was restored into its account.
fn restored_note(uid: &str) -> String {
    format!("\0restored {}", ETag::of(uid.as_bytes()))
}

#[boxed]
impl Home<'_> {
    /// Returns when a meeting last came from a backup, with its account or with the installation. Its attendees may have
    /// versions that the backup lacks. `since` is its [`Object::since`], if it exists.
    pub async fn restored_at(&mut self, uid: &str, since: Option<Timestamp>) -> Result<Option<Timestamp>> {
        let all = INSTALLATION_RESTORED.at().get_snapshot(self.tx).await?;
        let all = all.map(|millis| Timestamp::from_millis(millis.0.cast_signed()));
        let note = self.memory(&restored_note(uid)).await?.unwrap_or_default();
        let own =
            note.details.first_chunk().map(|millis| Timestamp::from_millis(i64::from_be_bytes(*millis)));
        Ok(own.max(all.filter(|at| since <= Some(*at))))
    }
}

#[boxed]
impl GroupwareStore {
    /// Adds what the account `old` has in `backup` to `account`, without regard to its quota. Safe to repeat.
    pub async fn restore(&self, backup: &Self, old: AccountId, account: AccountId) -> Result<RestoredHome> {
        let mut totals = RestoredHome::default();
        for kind in [CollectionKind::Calendar, CollectionKind::AddressBook] {
            let collections = backup.open(&mut backup.begin(), old).await?.collections(kind).await?;
            for collection in &collections {
                let edit = self.edit();
                let target =
                    match edit.run(async |tx| edit.open(tx, account).await?.counterpart(collection)).await {
                        Err(Error::TooLarge(_)) => {
                            totals.failed += collection.objects;
                            continue;
                        }
                        target => target?,
                    };
                let acl = backup.open(&mut backup.begin(), old).await?.acl(collection.id).await?;
                let source = Source { collection, acl, counterpart: target };
                let mut after = 0;
                loop {
                    let batch = backup.next_batch(self, old, collection, after).await?;
                    let Some(last) = batch.last() else { break };
                    after = last.object.sequence;
                    let edit = self.edit();
                    let add = async |tx: &mut Transaction| {
                        edit.open(tx, account).await?.add_missing(&source, &batch, totals).await
                    };
                    totals = edit.run(add).await?;
                }
            }
        }
        self.restore_memories(backup, old, account).await.map(|()| totals)
    }

    /// Creates the collections that the account `old` has in `backup`, without their objects. Returns the id of each
    /// there and here. Leaves out those for which `account` has no room.
    pub async fn restore_collections(
        &self,
        backup: &Self,
        old: AccountId,
        account: AccountId,
    ) -> Result<Vec<(CollectionId, CollectionId)>> {
        let mut ids = Vec::new();
        for kind in [CollectionKind::Calendar, CollectionKind::AddressBook, CollectionKind::Inbox] {
            let collections = backup.open(&mut backup.begin(), old).await?.collections(kind).await?;
            for collection in &collections {
                let edit = self.edit();
                match edit.run(async |tx| edit.open(tx, account).await?.counterpart(collection)).await {
                    Err(Error::TooLarge(_)) => {}
                    target => ids.push((collection.id, target?)),
                }
            }
        }
        Ok(ids)
    }

    /// Copies the names and colours that the account `old` has given to the collections of `owners`.
    pub async fn restore_sharee_properties(
        &self,
        backup: &Self,
        old: AccountId,
        account: AccountId,
        owners: &[AccountId],
    ) -> Result<()> {
        let saved = backup.open(&mut backup.begin(), old).await?.sharee_properties().await?;
        for (owner, collection, properties) in &saved {
            if owners.contains(owner) {
                let edit = self.edit();
                let set = async |tx: &mut Transaction| {
                    edit.open(tx, account).await?.set_sharee_properties(*owner, *collection, properties).await
                };
                edit.run(set).await?;
            }
        }
        Ok(())
    }

    /// Returns the next objects of a collection. `live` knows the recalls.
    async fn next_batch(
        &self,
        live: &Self,
        account: AccountId,
        collection: &Collection,
        after: u64,
    ) -> Result<Vec<Saved>> {
        let mut tx = self.begin();
        let mut home = self.open(&mut tx, account).await?;
        let mut batch = Vec::new();
        let mut octets = 0;
        for object in home.objects_after(collection.id, after, RESTORED_OBJECTS).await? {
            octets += object.size_octets;
            if octets > RESTORED_OCTETS && !batch.is_empty() {
                break;
            }
            let content = match home.content(&object).await {
                Err(Error::Corrupt(_)) => None,
                content => content?,
            };
            let copies = home.objects_with_uid(collection.kind, &object.attributes.uid).await?.len();
            let is_meeting = object.attributes.schedule_tag.is_some();
            let is_recalled = is_meeting && home.is_recalled_in(&live.mail, &object).await?;
            batch.push(Saved { object, octets: content, copies, is_recalled });
        }
        Ok(batch)
    }

    async fn restore_memories(&self, backup: &Self, old: AccountId, account: AccountId) -> Result<()> {
        let mut pager = Pager::new(MEETING_MEMORIES.of(old).range(), PageOptions::pairs(RESTORED_OBJECTS));
        while let Some(pairs) = pager.next(backup.mail.database()).await? {
            let mut tx = backup.begin();
            let source = backup.open(&mut tx, old).await?;
            let records = pairs.iter().map(|(key, value)| source.decode_memory(key, value));
            let records = records.collect::<Result<Vec<_>>>()?;
            let edit = self.edit();
            let add = async |tx: &mut Transaction| {
                let mut home = edit.open(tx, account).await?;
                for record in &records {
                    if home.memory(&record.uid).await?.is_none() {
                        home.remember(&record.uid, &record.memory).await?;
                    }
                }
                Ok(())
            };
            edit.run(add).await?;
            // A meeting can have a hundred messages, so each takes a transaction.
            for record in &records {
                if old == account || !record.uid.starts_with(SOURCES_NOTE) {
                    continue;
                }
                let sources = Sources::decode(&record.memory.details)?;
                let edit = self.edit();
                let follow = async |tx: &mut Transaction| {
                    edit.open(tx, account).await?.follow_sources(old, &sources).await
                };
                edit.run(follow).await?;
            }
        }
        Ok(())
    }
}

impl HomeEdit<'_> {
    /// Returns the collection with the id or else the name of one from elsewhere. Creates it if there is none.
    fn counterpart(&mut self, other: &Collection) -> Result<CollectionId> {
        let same = self.collections.contains_key(&other.id).then_some(other.id);
        match same.or_else(|| self.collection_id(other.kind, &other.settings.name)) {
            Some(id) => Ok(id),
            None => self.create_collection(other.kind, &self.settings_for_copy(other)),
        }
    }

    /// Returns the settings for a copy of a collection, which replaces no default.
    pub(crate) fn settings_for_copy(&self, other: &Collection) -> CollectionSettings {
        let is_default =
            other.settings.is_default && !self.has_default(other.kind, other.settings.components);
        CollectionSettings { is_default, ..other.settings.clone() }
    }

    /// Returns the collection that takes missing objects: the counterpart, unless that is now shared more widely. If it
    /// has yet to be created, returns its name.
    async fn destination(&mut self, source: &Source<'_>) -> Result<Result<CollectionId, String>> {
        let mut id = source.counterpart;
        let mut number = 0;
        while is_wider(&self.acl(id).await?, &source.acl) {
            number += 1;
            let name = format!("restored-{:x}-{number}", source.collection.id.get());
            match self.collection_id(source.collection.kind, &name) {
                Some(next) => id = next,
                None => return Ok(Err(name)),
            }
        }
        Ok(Ok(id))
    }

    #[boxed]
    async fn add_missing(
        &mut self,
        source: &Source<'_>,
        batch: &[Saved],
        mut totals: RestoredHome,
    ) -> Result<RestoredHome> {
        let mut destination = self.destination(source).await?;
        for saved @ Saved { object, octets, .. } in batch {
            let mut is_present = saved.is_recalled || self.has_or_refuses(source.counterpart, saved).await?;
            if let Ok(other) = destination
                && other != source.counterpart
            {
                is_present |= self.has_or_refuses(other, saved).await?;
            }
            if is_present {
                totals.present += 1;
                continue;
            }
            let Some(octets) = octets else {
                totals.failed += 1;
                continue;
            };
            if let Err(name) = &destination {
                let settings = source.collection.settings.clone();
                let settings = CollectionSettings { name: name.clone(), is_default: false, ..settings };
                match self.create_collection(source.collection.kind, &settings) {
                    Err(Error::TooLarge(_)) => {}
                    created => destination = Ok(created?),
                }
            }
            let Ok(collection) = destination else {
                totals.failed += 1;
                continue;
            };
            let attributes = &self.with_free_name(collection, &object.attributes).await?;
            let target = Target { old: None, id: ObjectId(self.new_id()), collection, attributes };
            match self.write(target, Some(octets), Quota::default()).await {
                Ok(written) => {
                    self.inherit_age(written, object);
                    totals.restored += 1;
                    if attributes.schedule_tag.is_some() {
                        let details = self.time.as_millis().to_be_bytes().to_vec();
                        self.remember(
                            &restored_note(&attributes.uid),
                            &Memory { details, ..Memory::default() },
                        )
                        .await?;
                    }
                }
                Err(Error::TooLarge(_)) => totals.failed += 1,
                Err(error) => return Err(error),
            }
        }
        Ok(totals)
    }

    /// Returns whether the account has an object of a backup, wherever it has moved, or has seen it cancelled.
    async fn has_or_refuses(&mut self, collection: CollectionId, saved: &Saved) -> Result<bool> {
        let Saved { object, copies, .. } = saved;
        let attributes = &object.attributes;
        let is_present = if attributes.uid.is_empty() {
            self.object_named(collection, &attributes.name).await?.is_some()
        } else {
            // Many clients move an object by deleting it and writing it anew.
            let kind = self.record_of(collection)?.kind;
            let same = self.objects_with_uid(kind, &attributes.uid).await?;
            same.len() >= (*copies).max(1) || same.iter().any(|one| one.collection == collection)
        };
        Ok(is_present
            || self.object(object.id).await?.is_some()
            || self.memory(&attributes.uid).await?.is_some_and(|memory| memory.cancels(attributes)))
    }
}
