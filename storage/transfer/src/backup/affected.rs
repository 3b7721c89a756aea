//! Connects the findings of damage in the target with its backups: which backups need a damaged object, and which
//! findings a backup or an expiry has ended.

use std::collections::HashMap;

use object_store::path::Path;
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_types::{Result, Timestamp, boxed};

use super::expiry::Needed;
use super::findings::Findings;
use super::foreign_message::is_damage;
use super::moment::Moment;
use super::sealing::BlobId;
use super::target::{BackupTarget, blob_path};

/// Counts the objects with a finding that each backup needs.
struct DamageCounter<'a> {
    target: &'a BackupTarget,
    paths: Vec<Path>,
    /// The keys of the body objects among them.
    keys: Vec<bytes::Bytes>,
    /// The counts of the pieces of lists that were read, because backups share most of them.
    pieces: HashMap<BlobId, u64>,
}

#[boxed]
impl BackupTarget {
    /// Returns for each backup how many of its objects are damaged or missing according to the record of damage in
    /// `db`. Leaves out the other backups. Without findings, sends no request to the target.
    pub async fn known_damage(&self, db: &Database) -> Result<HashMap<Timestamp, u64>> {
        let paths = Vec::from_iter(Findings::new(db, Place::Backup).paths().await?);
        let mut counts = HashMap::new();
        if paths.is_empty() {
            return Ok(counts);
        }
        let keys = paths.iter().filter_map(ObjectName::from_path).map(|name| name.key()).collect();
        let mut counter = DamageCounter { target: self, paths, keys, pieces: HashMap::new() };
        for moment in self.backups().await? {
            let count = match counter.count(moment).await {
                Err(error) if is_damage(&error) => 1,
                count => count?,
            };
            counts.extend((count > 0).then_some((moment.at, count)));
        }
        Ok(counts)
    }

    /// Resolves the findings of metadata that is sound again, and of objects that are not `needed`.
    pub(super) async fn resolve_findings(&self, db: &Database, needed: Option<&Needed>) -> Result<()> {
        let findings = Findings::new(db, Place::Backup);
        for path in findings.paths().await? {
            let is_metadata = ObjectName::from_path(&path).is_none();
            if needed.is_some_and(|needed| !needed.contains(&path))
                || is_metadata && self.with_brief_retries().check_metadata(&path).await.is_ok()
            {
                findings.resolve(&path).await;
            }
        }
        Ok(())
    }
}

impl DamageCounter<'_> {
    fn count_path(&self, path: &Path) -> u64 {
        u64::from(self.paths.binary_search(path).is_ok())
    }

    async fn count(&mut self, moment: Moment) -> Result<u64> {
        let manifest = self.target.manifest_of(moment).await?;
        let mut count = self.count_path(&moment.path());
        for id in manifest.tables() {
            let is_list = id == manifest.objects;
            if !is_list && self.keys.len() == self.paths.len() {
                continue;
            }
            if self.count_path(&blob_path(id)) > 0 {
                count += 1;
                continue;
            }
            let chunks = self.target.table(id).await?.chunks;
            for (number, chunk) in chunks.iter().enumerate() {
                let end = chunks.get(number + 1).map(|next| &next.first[..]);
                let is_within = |key: &[u8]| chunk.first[..] <= *key && end.is_none_or(|end| key < end);
                if self.count_path(&blob_path(chunk.id)) > 0 {
                    count += 1;
                } else if is_list && self.keys.iter().any(|key| is_within(key)) {
                    count += self.count_listed(chunk.id).await?;
                }
            }
        }
        Ok(count)
    }

    async fn count_listed(&mut self, piece: BlobId) -> Result<u64> {
        if let Some(count) = self.pieces.get(&piece) {
            return Ok(*count);
        }
        let mut count = 0;
        for (key, _) in self.target.pairs(piece).await? {
            count += self.count_path(&ObjectName::of_key(&key)?.path());
        }
        self.pieces.insert(piece, count);
        Ok(count)
    }
}
