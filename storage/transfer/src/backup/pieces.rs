//! Reads the list of a table's pieces. The list of a long table has levels: each entry of a higher level names a
//! list of the level below. So no reader holds more than a few lists.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::record::Record;
use sterna_storage_types::Result;

use super::recent_blobs::RecentBlobs;
use super::records::{ChunkEntry, PieceList, TableIndex};
use super::sealing::BlobId;
use super::table::END;
use super::target::BackupTarget;

/// Lists below the root that an open table keeps in memory.
const LISTS_CACHED: usize = 32;

/// Finds the pieces of a table by their keys.
pub(super) struct Pieces {
    target: BackupTarget,
    root: Arc<PieceList>,
    cache: RecentBlobs<PieceList>,
}

/// A piece of a table.
#[derive(Clone)]
pub(super) struct Piece {
    pub(super) entry: ChunkEntry,
    /// Has the first key of the next piece. Its id may be that of a list.
    pub(super) next: Option<ChunkEntry>,
}

impl Pieces {
    pub(super) async fn open(target: &BackupTarget, table: BlobId) -> Result<Self> {
        let root = Arc::new(PieceList::decode(&target.blob(table).await?)?);
        let cache = RecentBlobs::new(LISTS_CACHED);
        Ok(Self { target: target.clone(), root, cache })
    }

    /// Returns the first piece that can have keys of the range, or with `reverse` the last one.
    pub(super) async fn first_in(&self, range: &KeyRange, reverse: bool) -> Result<Option<Piece>> {
        let Some(first) = self.root.chunks.first().filter(|first| first.first[..] < range.end[..]) else {
            return Ok(None);
        };
        match reverse {
            true => self.last_before(&range.end, false).await,
            false => self.last_before(Ord::max(&first.first[..], &range.begin[..]), true).await,
        }
    }

    /// Returns the piece that follows `piece` in the same range and direction.
    pub(super) async fn after(&self, piece: Piece, range: &KeyRange, reverse: bool) -> Result<Option<Piece>> {
        let Piece { entry, next } = piece;
        match next {
            _ if reverse && entry.first[..] > range.begin[..] => self.last_before(&entry.first, false).await,
            Some(next) if !reverse && next.first[..] < range.end[..] => {
                self.last_before(&next.first, true).await
            }
            _ => Ok(None),
        }
    }

    /// Returns the last piece that begins before the key, or with `or_at` also at it.
    pub(super) async fn last_before(&self, key: &[u8], or_at: bool) -> Result<Option<Piece>> {
        let mut list = self.root.clone();
        let mut next = None;
        loop {
            let after = list.chunks.partition_point(|it| it.first[..] < *key || or_at && it.first == key);
            let Some(entry) = list.chunks[..after].last().cloned() else { return Ok(None) };
            next = list.chunks.get(after).cloned().or(next);
            if list.level == 0 {
                return Ok(Some(Piece { entry, next }));
            }
            let read = async { PieceList::decode(&self.target.blob(entry.id).await?).map(Arc::new) };
            list = self.cache.load(entry.id, read).await?;
        }
    }
}

/// A list or a piece of a table.
pub(super) struct Part {
    pub(super) id: BlobId,
    pub(super) is_list: bool,
    /// Contains all of its keys. Except for the root, it begins with the first one.
    pub(super) range: KeyRange,
}

/// Visits the lists and pieces of a table in key order, each list before what it names.
pub(super) struct Walk {
    /// The next part is last.
    pending: Vec<Part>,
}

impl Walk {
    pub(super) fn new(table: BlobId) -> Self {
        Self { pending: vec![Part { id: table, is_list: true, range: KeyRange::new(Bytes::new(), END) }] }
    }

    /// Returns the next part. What a list names follows only if the caller enters that list.
    pub(super) fn pop(&mut self) -> Option<Part> {
        self.pending.pop()
    }

    /// Enters the list that [`Self::pop`] has just returned, and that has this content.
    pub(super) fn enter(&mut self, list: &Part, content: &[u8]) -> Result<()> {
        let PieceList { level, chunks } = PieceList::decode(content)?;
        let mut end = list.range.end.clone();
        for ChunkEntry { first, id } in chunks.into_iter().rev() {
            let begin = Bytes::from(first);
            let range = KeyRange::new(begin.clone(), std::mem::replace(&mut end, begin));
            self.pending.push(Part { id, is_list: level > 0, range });
        }
        Ok(())
    }

    /// Like [`Self::enter`], and reads the list.
    pub(super) async fn read(&mut self, list: &Part, target: &BackupTarget) -> Result<()> {
        self.enter(list, &target.blob(list.id).await?)
    }

    /// Returns the next part, and enters each list.
    pub(super) async fn next(&mut self, target: &BackupTarget) -> Result<Option<Part>> {
        tokio::task::coop::consume_budget().await;
        let part = self.pop();
        if let Some(list) = part.as_ref().filter(|part| part.is_list) {
            self.read(list, target).await?;
        }
        Ok(part)
    }
}

impl Part {
    pub(super) fn entry(&self) -> ChunkEntry {
        ChunkEntry { first: self.range.begin.to_vec(), id: self.id }
    }
}

impl BackupTarget {
    /// Returns the keys that divide a table into at most `most` parts of similar size. Each part but the last has at
    /// least `pieces` pieces. Reads fewer than `most` lists of each level.
    pub(super) async fn bounds(&self, table: BlobId, most: usize, pieces: usize) -> Result<Vec<Vec<u8>>> {
        let PieceList { mut level, mut chunks } = PieceList::decode(&self.blob(table).await?)?;
        while level > 0 && chunks.len() < most {
            level -= 1;
            for list in std::mem::take(&mut chunks) {
                chunks.extend(PieceList::decode(&self.blob(list.id).await?)?.chunks);
            }
        }
        let step = chunks.len().div_ceil(most).max(if level == 0 { pieces } else { 1 });
        Ok(chunks.into_iter().step_by(step).skip(1).map(|entry| entry.first).collect())
    }

    /// Returns all pieces of a table at once, which takes a thousandth of its size.
    pub(super) async fn table(&self, id: BlobId) -> Result<TableIndex> {
        let mut walk = Walk::new(id);
        let mut chunks = Vec::new();
        while let Some(part) = walk.next(self).await? {
            chunks.extend((!part.is_list).then(|| part.entry()));
        }
        Ok(TableIndex { chunks })
    }
}
