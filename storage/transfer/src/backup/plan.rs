//! Lists the objects that the backups and restore points need, each once, in an order in which a verification can
//! resume. Keeps the names of the pieces of metadata in memory, but only a few pieces of the lists of body objects.

use std::collections::BTreeMap;

use bytes::Bytes;
use object_store::path::Path;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{CompactSort, Result};

use super::foreign_message::is_damage;
use super::moment::Moment;
use super::records::{CopiedObject, Manifest, TableIndex};
use super::sealing::BlobId;
use super::table::decode_pairs;
use super::target::{BackupTarget, blob_path, spare_path};

/// First octet of the position of a manifest or a piece. Its path follows.
const METADATA: u8 = 0;
/// First octet of the position of a body object. Its key follows.
const OBJECTS: u8 = 1;

/// An object of the target.
pub(super) struct Item {
    pub(super) path: Path,
    /// The earliest backup or restore point that needs it.
    pub(super) moment: Moment,
    /// For a body object, its name and its entry in the latest list.
    pub(super) listed: Option<(ObjectName, CopiedObject)>,
}

impl Item {
    /// Returns its place in the order of all items. The empty position comes before all.
    pub(super) fn position(&self) -> Vec<u8> {
        match self.listed {
            None => metadata_position(&self.path),
            Some((name, _)) => object_position(&name.key()),
        }
    }
}

/// A piece of a list of body objects.
struct ListPiece {
    first: Vec<u8>,
    id: BlobId,
    moment: Moment,
}

/// What the loaded pieces say about a body object.
struct Listed {
    earliest: Moment,
    latest: Moment,
    entry: CopiedObject,
}

/// The items behind a position.
pub(super) struct Plan {
    target: BackupTarget,
    rate: TransferRate,
    after: Vec<u8>,
    /// Whether metadata that gives read errors counts as damaged.
    pub(super) accepts_read_errors: bool,
    /// Number of backups, without restore points.
    pub(super) backups: u64,
    /// Number of pieces of all tables.
    pub(super) pieces: u64,
    /// The moments of which something was damaged or missing. If one has expired, the plan may be incomplete.
    pub(super) doubted: Vec<Moment>,
    metadata: BTreeMap<Path, Moment>,
    /// The pieces that are not loaded yet, by descending first key.
    lists: Vec<ListPiece>,
    objects: BTreeMap<Vec<u8>, Listed>,
}

impl Plan {
    /// Reads all manifests and the indexes of their tables.
    pub(super) async fn read(
        target: &BackupTarget,
        rate: &TransferRate,
        after: &[u8],
        accepts_read_errors: bool,
    ) -> Result<Self> {
        let mut plan = Self {
            target: target.clone(),
            rate: rate.clone(),
            after: after.to_vec(),
            accepts_read_errors,
            backups: 0,
            pieces: 0,
            doubted: Vec::new(),
            metadata: BTreeMap::new(),
            lists: Vec::new(),
            objects: BTreeMap::new(),
        };
        for moment in target.restorable_moments().await? {
            plan.backups += u64::from(!moment.is_point);
            plan.add(moment.path(), moment);
            let Some(manifest) = plan.load(&moment.path(), moment).await? else { continue };
            let manifest = Manifest::decode(&manifest)?;
            for id in manifest.tables() {
                plan.add_table(id, moment, id == manifest.objects).await?;
            }
        }
        plan.metadata.retain(|path, _| metadata_position(path)[..] > *after);
        plan.lists.compact_sort_by(|one, other| other.first.cmp(&one.first));
        Ok(plan)
    }

    /// Returns whether the manifest or piece is new.
    fn add(&mut self, path: Path, moment: Moment) -> bool {
        let known = self.metadata.len();
        self.metadata.entry(path).or_insert(moment);
        self.metadata.len() > known
    }

    async fn add_table(&mut self, id: BlobId, moment: Moment, lists_objects: bool) -> Result<()> {
        if !self.add(blob_path(id), moment) {
            return Ok(());
        }
        let Some(index) = self.load(&blob_path(id), moment).await? else { return Ok(()) };
        let mut chunks = TableIndex::decode(&index)?.chunks.into_iter().peekable();
        while let Some(chunk) = chunks.next() {
            if !self.add(blob_path(chunk.id), moment) {
                continue;
            }
            self.pieces += 1;
            if lists_objects && chunks.peek().is_none_or(|next| object_position(&next.first) > self.after) {
                self.lists.push(ListPiece { first: chunk.first, id: chunk.id, moment });
            }
        }
        Ok(())
    }

    /// Reads a manifest or a piece, or else its spare. Returns `None` if both are damaged or missing.
    async fn load(&mut self, path: &Path, moment: Moment) -> Result<Option<Bytes>> {
        let mut outcome = Ok(None);
        for copy in [path, &spare_path(path)] {
            // The read errors of one copy must not open the circuit breaker for the other.
            match self.target.with_brief_retries().read_copy(path, copy).await {
                Ok(content) => {
                    self.rate.wait_for(content.len() as u64).await;
                    return Ok(Some(content));
                }
                Err(error) if is_damage(&error) || self.accepts_read_errors => {}
                Err(error) => outcome = Err(error),
            }
        }
        self.doubted.push(moment);
        outcome
    }

    /// Returns the next item, or `None` after the last one.
    pub(super) async fn next(&mut self) -> Result<Option<Item>> {
        if let Some((path, moment)) = self.metadata.pop_first() {
            return Ok(Some(Item { path, moment, listed: None }));
        }
        loop {
            let lowest = self.objects.keys().next();
            match self.lists.pop_if(|piece| lowest.is_none_or(|lowest| piece.first <= *lowest)) {
                Some(piece) => self.load_list(piece).await?,
                None => break,
            }
        }
        let Some((key, listed)) = self.objects.pop_first() else { return Ok(None) };
        let name = ObjectName::of_key(&key)?;
        Ok(Some(Item { path: name.path(), moment: listed.earliest, listed: Some((name, listed.entry)) }))
    }

    async fn load_list(&mut self, ListPiece { id, moment, .. }: ListPiece) -> Result<()> {
        let Some(content) = self.load(&blob_path(id), moment).await? else { return Ok(()) };
        for (key, value) in decode_pairs(content)? {
            if object_position(&key) <= self.after {
                continue;
            }
            let entry = CopiedObject::decode(&value)?;
            let new = Listed { earliest: moment, latest: moment, entry };
            let listed = self.objects.entry(key.to_vec()).or_insert(new);
            listed.earliest = listed.earliest.min(moment);
            if moment > listed.latest {
                listed.latest = moment;
                listed.entry = entry;
            }
        }
        Ok(())
    }
}

fn metadata_position(path: &Path) -> Vec<u8> {
    [&[METADATA][..], path.as_ref().as_bytes()].concat()
}

fn object_position(key: &[u8]) -> Vec<u8> {
    [&[OBJECTS][..], key].concat()
}
