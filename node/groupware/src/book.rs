//! The listed accounts and groups of a company at one moment, each with its vCard.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use sterna_gateway_contacts::{Colleague, Field, Kind, Phone, PhoneKind, uuid_of};
use sterna_storage_directory::{EntryKind, ListingEntry};
use sterna_storage_groupware::{Components, ETag, ListedCard, ListingHead, ObjectId};
use sterna_storage_types::DomainId;

use crate::model::{COMPANY_BOOK, Item};
use crate::words::{Words, comparable_lines};

/// Memory of a card apart from its texts, in octets.
const CARD_OVERHEAD_OCTETS: usize = 512;

/// The listed accounts and groups of a company, as the users of one of its domains see them.
#[derive(Default)]
pub struct Book {
    domain: u64,
    /// Sorted by address within each domain, the own domain first.
    cards: Vec<(ListingEntry, Item)>,
    /// The folded text of each of `cards`, so that a search parses none of them.
    texts: Vec<String>,
    places: HashMap<ObjectId, usize>,
    /// Present and removed cards, sorted by their last change.
    pub(crate) log: Vec<ListedCard>,
    pub(crate) head: Option<ListingHead>,
    /// Its memory.
    pub(crate) octets: usize,
}

impl Book {
    pub(crate) fn new(domain: DomainId) -> Self {
        Self { domain: domain.0, ..Self::default() }
    }

    /// Returns the accounts and groups, domain by domain.
    pub fn entries(&self) -> impl Iterator<Item = &ListingEntry> {
        self.cards.iter().map(|(entry, _)| entry)
    }

    /// Returns the cards, with their content.
    pub(crate) fn items(&self) -> impl Iterator<Item = &Item> {
        self.cards.iter().map(|(_, item)| item)
    }

    /// Returns the ids of the cards that contain each word, the best first. A text begins with the name.
    pub(crate) fn search(&self, words: &Words) -> Vec<ObjectId> {
        let found = self.items().zip(&self.texts).filter(|(_, text)| words.are_in_folded(text));
        let mut found: Vec<_> = found.map(|(item, text)| (words.rank(text), item.id)).collect();
        found.sort_by_key(|(rank, _)| *rank);
        found.into_iter().map(|(_, id)| id).collect()
    }

    pub(crate) fn item(&self, id: ObjectId) -> Option<&Item> {
        self.places.get(&id).map(|place| &self.cards[*place].1)
    }

    /// Returns the name of a card, also of a removed one.
    pub(crate) fn name_of(&self, id: ObjectId) -> String {
        format!("{}.vcf", self.uid_of(id))
    }

    /// Returns a UID that survives a rename.
    fn uid_of(&self, id: ObjectId) -> String {
        uuid_of(format!("sterna colleague {} {}", self.domain, id.0).as_bytes())
    }

    /// Returns a hash of each card by its id.
    pub(crate) fn hashes(&self) -> BTreeMap<u64, u64> {
        self.items().map(|item| (item.id.0, u128::from_be_bytes(item.etag.0) as u64)).collect()
    }

    /// Adds an entry, unless a rename between two pages has brought it twice.
    pub(crate) fn add(&mut self, entry: ListingEntry) {
        let (id, kind) = match entry.kind {
            EntryKind::Person(id) => (ObjectId(id.0), Kind::Person),
            EntryKind::Shared(id) => (ObjectId(id.0), Kind::Group),
            EntryKind::Room(id) => (ObjectId(id.0), Kind::Room),
            EntryKind::Group(id) => (ObjectId(id), Kind::Group),
        };
        if self.places.contains_key(&id) {
            return;
        }
        let uid = self.uid_of(id);
        let address = entry.address.to_string();
        let colleague = Colleague {
            uid: &uid,
            kind,
            name: &entry.name,
            addresses: vec![&address],
            phones: vec![
                Phone { kind: PhoneKind::Work, number: &entry.phone },
                Phone { kind: PhoneKind::Mobile, number: &entry.mobile },
            ],
            title: &entry.title,
            organization: entry.address.domain().as_str(),
            department: &entry.department,
        };
        let card = colleague.card();
        let content = Bytes::from(card.to_string());
        let text = comparable_lines(&card.searchable_text(Field::Any));
        // The entry has no texts other than the searchable ones.
        self.octets += content.len() + 2 * text.len() + CARD_OVERHEAD_OCTETS;
        self.texts.push(text);
        let item = Item {
            id,
            collection: COMPANY_BOOK,
            name: self.name_of(id),
            uid,
            components: Components::NONE,
            etag: ETag::of(&content),
            size_octets: content.len(),
            schedule_tag: None,
            modified: None,
            is_masked: false,
            content: Some(content),
        };
        self.places.insert(id, self.cards.len());
        self.cards.push((entry, item));
    }
}
