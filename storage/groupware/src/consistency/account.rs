//! What an inspection knows about the calendars and address books of one account.

use std::collections::{BTreeMap, HashSet};

use sterna_storage_kv::consistency::{Loss, Lost, Subject};
use sterna_storage_mail::mailstore::CollectionId;
use sterna_storage_types::AccountId;

use crate::model::Object;
use crate::records::{CollectionRecord, HomeRecord};
use crate::sealing::Keys;

pub(super) struct Account {
    pub(super) id: AccountId,
    pub(super) keys: Keys,
    /// The objects that can be read.
    pub(super) objects: Vec<Object>,
    /// The collections, including the deleted ones.
    pub(super) collections: BTreeMap<CollectionId, CollectionRecord>,
    /// The numbers of the pieces that an object, a version or a task owns.
    pub(super) contents: HashSet<u64>,
    /// The counters that follow from what was inspected so far. `sequence` is the highest number of any change.
    pub(super) counted: HomeRecord,
}

impl Account {
    pub(super) fn loss(&self, what: Lost) -> Option<Loss> {
        what.of(Subject::Account(self.id))
    }

    pub(super) fn note_sequence(&mut self, sequence: u64) {
        self.counted.sequence = self.counted.sequence.max(sequence);
    }

    /// Returns whether a purge may have deleted any part of a collection.
    pub(super) fn is_purging(&self, collection: CollectionId) -> bool {
        self.collections.get(&collection).is_some_and(|record| record.is_purging)
    }
}
