//! Gives each collection of an account one record, a name of its own, and the right counts.

use std::collections::{BTreeMap, HashSet};

use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Subject};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Row;
use sterna_storage_mail::mailstore::CollectionId;
use sterna_storage_types::Result;

use super::account::Account;
use crate::model::{CollectionKind, Components, Object, Properties};
use crate::records::{CollectionRecord, PropertiesRecord};
use crate::tables::{COLLECTION_PROPERTIES, COLLECTIONS, DELETED_COLLECTIONS, OBJECT_TOMBSTONES};

/// What a collection has.
#[derive(Default)]
struct Counts {
    objects: u64,
    octets: u64,
    tombstones: u64,
    sequence: u64,
}

impl Account {
    pub(super) fn row_of(&self, id: CollectionId, record: &CollectionRecord) -> Row<CollectionRecord> {
        if record.deleted.is_some() {
            DELETED_COLLECTIONS.at(self.id, id)
        } else {
            COLLECTIONS.at(self.id, id)
        }
    }

    /// Reads the collections, after the objects.
    pub(super) async fn inspect_collections(&mut self, mail: &mut Inspection<'_>) -> Result<()> {
        for table in [&COLLECTIONS, &DELETED_COLLECTIONS] {
            let mut records = table.rows_in(table.of(self.id).range());
            while let Some((key, (_, id), record)) = records.next(mail).await? {
                match self.collections.get(&id) {
                    Some(other) if other.sequence >= record.sequence => {
                        mail.remove(key, None);
                        continue;
                    }
                    Some(other) => mail.remove(self.row_of(id, other).key(), None),
                    None => {}
                }
                self.collections.insert(id, record);
            }
        }
        for object in &self.objects {
            self.collections.entry(object.collection).or_insert_with(|| {
                let record = record_for(object);
                let loss = Lost::Collection.of(Subject::Account(self.id));
                mail.replace(COLLECTIONS.at(self.id, object.collection), &record, Fault::Missing, loss);
                record
            });
        }
        let mut counts = self.count(mail).await?;
        let mut names = HashSet::new();
        for (id, mut record) in self.collections.clone() {
            let Counts { objects, octets, tombstones, sequence } = counts.remove(&id).unwrap_or_default();
            let stored = record.encode();
            let mut loss = self.loss(Lost::Object).filter(|_| objects < record.objects);
            if !record.is_purging {
                record = CollectionRecord {
                    objects,
                    octets,
                    tombstones,
                    sequence: record.sequence.max(sequence),
                    ..record
                };
            }
            if !self.inspect_name(mail, id, &mut record, &mut names).await? {
                loss = self.loss(Lost::Collection);
            }
            if record.encode() != stored {
                mail.replace(self.row_of(id, &record), &record, Fault::Wrong, loss);
            }
            self.note_sequence(record.sequence.max(record.horizon));
            self.collections.insert(id, record);
        }
        let mut properties = COLLECTION_PROPERTIES.rows_in(COLLECTION_PROPERTIES.of(self.id).range());
        while let Some((key, (_, id), _)) = properties.next(mail).await? {
            if !self.collections.contains_key(&id) {
                mail.remove(key, self.loss(Lost::Collection));
            }
        }
        Ok(())
    }

    async fn count(&self, mail: &mut Inspection<'_>) -> Result<BTreeMap<CollectionId, Counts>> {
        let mut counts = BTreeMap::<_, Counts>::new();
        for object in &self.objects {
            let own = counts.entry(object.collection).or_default();
            own.objects += 1;
            own.octets += object.size_octets as u64;
            own.sequence = own.sequence.max(object.sequence);
        }
        let mut tombstones = OBJECT_TOMBSTONES.rows_in(OBJECT_TOMBSTONES.of(self.id).range());
        while let Some((key, (_, id, sequence), tombstone)) = tombstones.next(mail).await? {
            if !self.collections.contains_key(&id) || self.keys.unseal(&key, &tombstone.sealed).is_err() {
                mail.remove(key, None);
                continue;
            }
            let own = counts.entry(id).or_default();
            own.tombstones += 1;
            own.sequence = own.sequence.max(sequence);
        }
        Ok(counts)
    }

    /// Makes the record name the properties. Returns false if the collection gets a new name, because its own is lost
    /// or `taken`.
    async fn inspect_name(
        &self,
        mail: &mut Inspection<'_>,
        id: CollectionId,
        record: &mut CollectionRecord,
        taken: &mut HashSet<(CollectionKind, String)>,
    ) -> Result<bool> {
        let key = COLLECTION_PROPERTIES.key(self.id, id);
        let stored = mail.value(&key).await?;
        let stored: Option<PropertiesRecord> =
            stored.and_then(|value| self.keys.unseal_record(&key, &value).ok());
        if let Some(stored) = &stored
            && (record.deleted.is_some() || taken.insert((record.kind, stored.name.clone())))
        {
            record.name = self.keys.digest(&stored.name);
            return Ok(true);
        }
        let name = format!("recovered-{:016x}", id.get());
        record.name = self.keys.digest(&name);
        let properties = stored.map_or_else(Properties::new, |stored| stored.properties);
        let sealed = self.keys.seal(&key, &PropertiesRecord { name, properties }.encode());
        mail.note(key.clone(), Fault::Wrong, None);
        mail.write(key, Some(sealed.into()));
        Ok(false)
    }
}

/// Returns the record of a collection that can hold an object, without name and counts.
fn record_for(object: &Object) -> CollectionRecord {
    let (kind, components) = match object.attributes.components == Components::NONE {
        true => (CollectionKind::AddressBook, Components::NONE),
        false => {
            (CollectionKind::Calendar, Components::EVENT.union(Components::TODO).union(Components::JOURNAL))
        }
    };
    CollectionRecord::empty(kind, components, object.created, object.modified)
}
