//! Copies a database into tables of a backup. Pieces of the last copy are reused without reading the database
//! if none of their keys was written since.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_types::Result;

use super::inventory::Inventory;
use super::metadata_reader::MetadataReader;
use super::sealing::BlobId;
use super::target::{BackupTarget, Piece, TableCopy, TableWriter, WrittenBlobs};
use crate::migrate::backed_up_ranges;

const END: Bytes = Bytes::from_static(&[subspace::ENGINE]);

/// Copies one snapshot of the metadata.
pub(super) struct MetadataCopier<'a> {
    pub(super) target: &'a BackupTarget,
    pub(super) written: &'a WrittenBlobs,
    /// Receives the number of keys that were read so far.
    pub(super) progress: &'a (dyn Fn(u64) + Send + Sync),
    /// Content of the copied tables.
    pub(super) inventory: Inventory,
    pub(super) read_keys: u64,
    pub(super) read_octets: u64,
}

impl MetadataCopier<'_> {
    /// Copies the mail database, and returns the id of its table.
    pub(super) async fn copy_mail(&mut self, reader: &mut MetadataReader) -> Result<BlobId> {
        let later_writes = reader.later_writes();
        let mut last = self.target.last_copy.lock().clone();
        last.take_if(|last| later_writes.as_ref().is_none_or(|later| !last.later_writes.reaches(later)));
        if let Some((later_writes, last)) = later_writes.as_ref().zip(last.as_ref()) {
            later_writes.divide(boundaries(&last.pieces));
        }
        let mut table = self.copy(reader, DatabaseRole::Mail, last.as_deref()).await?;
        let id = self.finish(&mut table).await?;
        *self.target.last_copy.lock() = later_writes.map(|later_writes| {
            later_writes.divide(boundaries(&table.pieces));
            Arc::new(TableCopy { pieces: table.pieces, later_writes })
        });
        Ok(id)
    }

    /// Copies the directory, which is small enough to be read whole. Returns the id of its table.
    pub(super) async fn copy_directory(&mut self, reader: &mut MetadataReader) -> Result<BlobId> {
        let mut table = self.copy(reader, DatabaseRole::Config, None).await?;
        self.finish(&mut table).await
    }

    async fn copy(
        &mut self,
        reader: &mut MetadataReader,
        role: DatabaseRole,
        last: Option<&TableCopy>,
    ) -> Result<TableWriter> {
        let mut table = TableWriter::default();
        let mut begin = Bytes::new();
        for (range, piece) in last.map(|last| self.unchanged(last)).unwrap_or_default() {
            if begin < range.begin {
                self.read(reader, role, KeyRange::new(begin, range.begin), &mut table).await?;
                table.cut(self.target, self.written).await?;
            }
            table.pieces.push(piece);
            begin = range.end;
        }
        self.read(reader, role, KeyRange::new(begin, END), &mut table).await?;
        Ok(table)
    }

    /// Returns the pieces that are intact in the target and still hold all pairs of their ranges.
    fn unchanged(&self, last: &TableCopy) -> Vec<(KeyRange, Arc<Piece>)> {
        let known = self.written.known.lock();
        let ends = boundaries(&last.pieces).skip(1).chain([END]);
        let pieces = last
            .pieces
            .iter()
            .zip(ends)
            .map(|(piece, end)| (KeyRange::new(piece.first.clone(), end), piece.clone()));
        pieces
            .filter(|(range, piece)| known.contains(&piece.id) && !last.later_writes.is_written(range))
            .collect()
    }

    /// Adds the pairs of a range that belong into the table.
    async fn read(
        &mut self,
        reader: &mut MetadataReader,
        role: DatabaseRole,
        range: KeyRange,
        table: &mut TableWriter,
    ) -> Result<()> {
        for KeyRange { begin, end } in backed_up_ranges(role) {
            let wanted = KeyRange::new(begin.max(range.begin.clone()), end.min(range.end.clone()));
            if wanted.is_empty() {
                continue;
            }
            reader.seek(wanted);
            while let page = reader.next().await?
                && !page.is_empty()
            {
                table.add(self.target, &page, self.written).await?;
                self.read_keys += page.len() as u64;
                self.read_octets +=
                    page.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>();
                (self.progress)(self.read_keys);
            }
        }
        Ok(())
    }

    async fn finish(&mut self, table: &mut TableWriter) -> Result<BlobId> {
        let id = table.finish(self.target, self.written).await?;
        table.pieces.iter().for_each(|piece| self.inventory.merge(&piece.inventory));
        Ok(id)
    }
}

fn boundaries(pieces: &[Arc<Piece>]) -> impl Iterator<Item = Bytes> {
    pieces.iter().map(|piece| piece.first.clone())
}
