//! Checks every octet of an object: the frames by their authentication tags, and the footer by its checksum.

use std::collections::{BTreeSet, HashSet};

use bytes::Bytes;
use sterna_storage_types::{BodyId, CompactSort, Error, Result, boxed};

use crate::config::BODIES_BATCH;
use crate::encryption::frame;
use crate::named_objects::bodies_in;
use crate::objects::{ObjectClient, ObjectWindow, TransferRate, WINDOW_OCTETS};
use crate::records::body::{BodyLocation, BodyRecord};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::{
    MAGIC, PlacedFrame, SINGLE_BODY_OFFSET, SegmentEntry, TRAILER_OCTETS, Trailer,
};
use crate::records::tables::BODIES;
use crate::store::BodyStore;

/// [`ObjectDamage::what`] of an object in which nothing but bodies is damaged.
pub(crate) const BODY_FAILS: &str = "a body fails its authentication";
/// [`ObjectDamage::what`] of an object that may be sound.
const KEYS_FAIL: &str = "it cannot be authenticated while the keys of a domain are damaged";

/// What [`BodyStore::authenticate`] has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectHealth {
    /// Length of the object.
    pub octets: u64,
    /// Hash of its content, whether that is sound or not.
    pub hash: blake3::Hash,
    /// `None` if the object is sound.
    pub damage: Option<ObjectDamage>,
}

/// The damage of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectDamage {
    /// Description of the first damage that was found.
    pub what: String,
    /// The bodies that cannot be read from the object. Empty if the damage is outside of all bodies.
    pub bodies: Vec<BodyId>,
}

impl ObjectDamage {
    /// Returns whether all failed bodies belong to domains with damaged keys. The object itself may then be sound.
    pub fn is_due_to_keys(&self) -> bool {
        self.what == KEYS_FAIL
    }
}

/// The entries by which the bodies of an object were authenticated, by ascending offset. They are those of the
/// footer, unless that is damaged.
pub(crate) struct ReadEntries(pub(crate) Vec<SegmentEntry>);

impl ReadEntries {
    /// Returns whether a body was read at the offset and with the key that its record has.
    pub(crate) fn has(&self, recorded: &SegmentEntry) -> bool {
        let found = self.0.binary_search_by_key(&recorded.offset, |entry| entry.offset);
        found.is_ok_and(|at| self.0[at].id == recorded.id && self.0[at].header == recorded.header)
    }
}

/// The footer of an object.
pub(crate) struct Footer {
    /// Its offset in the object.
    start: u64,
    pub(crate) entries: Vec<SegmentEntry>,
}

/// A pass through an object that hashes each octet once.
struct HashingPass<'a, 'b> {
    window: &'a mut ObjectWindow<'b>,
    hasher: blake3::Hasher,
    /// Offset of the first octet that is not hashed yet.
    hashed: u64,
}

impl HashingPass<'_, '_> {
    async fn hash_until(&mut self, end: u64) -> Result<()> {
        let end = end.min(self.window.octets);
        while self.hashed < end {
            let part = self.hashed..end.min(self.hashed + WINDOW_OCTETS / 64);
            self.hashed = part.end;
            self.hasher.update(&self.window.read(part).await?.unwrap_or_default());
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }
}

#[boxed]
impl BodyStore {
    /// Reads a segment or a long body from any bucket, and authenticates it with the keys of this store. The object
    /// needs no record. Bodies whose domain has no key count as sound. Fails with `NotFound` if the object is missing.
    pub async fn authenticate(
        &self,
        objects: &ObjectClient,
        name: ObjectName,
        rate: &TransferRate,
    ) -> Result<ObjectHealth> {
        Ok(self.authenticate_entries(objects, name, rate).await?.0)
    }

    /// Like [`Self::authenticate`], for an object that was just written with this length. Saves one request.
    pub async fn authenticate_written(
        &self,
        objects: &ObjectClient,
        name: ObjectName,
        octets: u64,
        rate: &TransferRate,
    ) -> Result<ObjectHealth> {
        Ok(self.authenticate_window(&mut ObjectWindow::new(objects, name, octets, rate)).await?.0)
    }

    /// Like [`Self::authenticate`], for an object that was read already.
    pub async fn authenticate_content(&self, name: ObjectName, content: Bytes) -> Result<ObjectHealth> {
        let unlimited = TransferRate::default();
        let mut window = ObjectWindow::with_content(&*self.inner.objects, name, content, &unlimited);
        Ok(self.authenticate_window(&mut window).await?.0)
    }

    /// Like [`Self::authenticate`], and also returns the entries by which the bodies were read.
    pub(crate) async fn authenticate_entries(
        &self,
        objects: &ObjectClient,
        name: ObjectName,
        rate: &TransferRate,
    ) -> Result<(ObjectHealth, ReadEntries)> {
        match ObjectWindow::open(objects, name, rate).await? {
            Some(mut window) => self.authenticate_window(&mut window).await,
            None => Err(Error::NotFound(format!("object {}", name.path()).into())),
        }
    }

    pub(crate) async fn authenticate_window(
        &self,
        window: &mut ObjectWindow<'_>,
    ) -> Result<(ObjectHealth, ReadEntries)> {
        let (entries, mut what) = match self.footer_entries(window).await? {
            Ok(entries) => (entries, None),
            Err(what) => (self.recorded_entries(window.name).await?, Some(what)),
        };
        if window.read(0..SINGLE_BODY_OFFSET).await?.is_none_or(|start| start != MAGIC[..]) {
            what.get_or_insert("its first bytes are damaged");
        }
        let mut pass = HashingPass { window, hasher: blake3::Hasher::new(), hashed: 0 };
        let mut bodies = Vec::new();
        let mut domains = BTreeSet::new();
        for entry in &entries {
            if !self.is_authentic(entry, &mut pass).await? {
                bodies.push(entry.id);
                domains.insert(entry.header.domain);
            }
        }
        for domain in &domains {
            if !matches!(self.inner.domains.reload(*domain).await, Err(Error::Corrupt(_))) {
                what.get_or_insert(BODY_FAILS);
            }
        }
        what = what.or((!domains.is_empty()).then_some(KEYS_FAIL));
        pass.hash_until(u64::MAX).await?;
        let damage = what.map(|what| ObjectDamage { what: what.to_owned(), bodies });
        let health = ObjectHealth { octets: pass.window.octets, hash: pass.hasher.finalize(), damage };
        Ok((health, ReadEntries(entries)))
    }

    /// Returns the entries of the footer, or what is wrong with it.
    async fn footer_entries(
        &self,
        window: &mut ObjectWindow<'_>,
    ) -> Result<Result<Vec<SegmentEntry>, &'static str>> {
        let Ok(Footer { start, entries }) = read_footer(window).await? else {
            return Ok(Err("it is truncated, or its footer is damaged"));
        };
        let end = entries.iter().try_fold(SINGLE_BODY_OFFSET, |end, entry| {
            (entry.offset == end).then(|| end + entry.header.sealed_octets())
        });
        if end != Some(start) {
            return Ok(Err("its length does not match its footer"));
        }
        // A sound object under a wrong name passes all other checks.
        let listed: HashSet<_> = entries.iter().map(|entry| entry.id).collect();
        let recorded = bodies_in(&mut self.inner.db.begin(), window.name).await?;
        let is_same = recorded.iter().all(|id| listed.contains(id));
        Ok(if is_same { Ok(entries) } else { Err("it has the content of another object") })
    }

    /// Returns the bodies that the metadata places in the object, by ascending offset and without their owners.
    pub(crate) async fn recorded_entries(&self, name: ObjectName) -> Result<Vec<SegmentEntry>> {
        let mut entries = Vec::new();
        for (_, entry) in self.records_in(name).await? {
            entries.extend(entry?);
        }
        entries.compact_sort_by_key(|entry| entry.offset);
        Ok(entries)
    }

    /// Returns the bodies that are listed for the object and still have a record. Each has the entry that its record
    /// gives, `None` if the record names another place, or an error if the record cannot be decoded.
    pub(crate) async fn records_in(
        &self,
        name: ObjectName,
    ) -> Result<Vec<(BodyId, Result<Option<SegmentEntry>>)>> {
        let mut records = Vec::new();
        let bodies = bodies_in(&mut self.inner.db.begin(), name).await?;
        for ids in bodies.chunks(BODIES_BATCH) {
            let mut tx = self.inner.db.begin();
            Self::read_records_ahead(&mut tx, ids.iter().copied());
            for &id in ids {
                let Some(value) = tx.get_snapshot(&BODIES.key(id)).await? else { continue };
                records.push((id, BodyRecord::decode(&value).map(|record| entry_in(name, id, record))));
            }
        }
        Ok(records)
    }

    async fn is_authentic(&self, entry: &SegmentEntry, pass: &mut HashingPass<'_, '_>) -> Result<bool> {
        let SegmentEntry { id, header, .. } = entry;
        let key = match self.inner.domains.open_body_key(header.domain, *id, &header.key).await {
            Ok(key) => key,
            Err(Error::NotFound(_)) => return Ok(true),
            Err(Error::Corrupt(_)) => return Ok(false),
            Err(error) => return Err(error),
        };
        for PlacedFrame { number, range } in entry.frames() {
            pass.hash_until(range.start).await?;
            let sealed = pass.window.read(range.clone()).await?;
            pass.hash_until(range.end).await?;
            if !sealed.is_some_and(|sealed| frame::is_authentic(&key, number, &sealed)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Returns the entry of a body, if its record places it in the object `name`.
fn entry_in(name: ObjectName, id: BodyId, record: BodyRecord) -> Option<SegmentEntry> {
    let offset = match record.place {
        BodyLocation::Segment(segment, offset) if name == ObjectName::Segment(segment) => offset,
        BodyLocation::Object if name == ObjectName::Body(id) => SINGLE_BODY_OFFSET,
        _ => return None,
    };
    Some(SegmentEntry { id, offset, header: record.header, owners: Vec::new() })
}

/// Reads the footer. The outer error is that of a request, and the inner one says how the footer is damaged.
pub(crate) async fn read_footer(window: &mut ObjectWindow<'_>) -> Result<Result<Footer>> {
    let name = window.name;
    let short = || Ok(Err(Error::Corrupt(format!("object {} is too short", name.path()).into())));
    let Some(end) = window.octets.checked_sub(TRAILER_OCTETS as u64) else { return short() };
    let trailer = match Trailer::decode(&window.read(end..window.octets).await?.unwrap_or_default()) {
        Ok(trailer) => trailer,
        Err(damage) => return Ok(Err(damage)),
    };
    let Some(start) = end.checked_sub(trailer.footer_octets as u64) else { return short() };
    let footer = window.read(start..end).await?.unwrap_or_default();
    Ok(trailer.decode_footer(&footer).map(|entries| Footer { start, entries }))
}
