//! Merges parts of the search index into one part that contains only the messages that still exist.

use bytes::BytesMut;
use futures::StreamExt as _;
use sterna_storage_types::{Error, Result, UidSet, boxed, spawn_blocking};

use super::header_format::Place;
use super::records::IndexPart;
use super::write::PartBody;
use crate::mailstore::MailStore;
use crate::mailstore::word_tables::table_merger::{DamagedTable, TableMerger};
use crate::mailstore::word_tables::word_table;

/// A purged message's text must be removed from the search index within this many days.
pub(super) const INDEX_EXPUNGED_DAYS: u32 = 30;
/// An index is rewritten sooner if one in this many of its messages is gone.
pub(super) const SPARSE_INDEX_DIVISOR: u32 = 4;

#[boxed]
impl MailStore {
    /// Rewrites neighbouring parts of a mailbox as a single part, without the messages that were expunged.
    /// The parts must have the same text version.
    /// Fails with the same errors as [`super::write::IndexPartWriter::commit`]. If a part is damaged or missing, it is
    /// removed and the error is returned.
    pub async fn merge_index_parts(&self, parts: &[IndexPart]) -> Result<()> {
        let (Some(first), Some(last)) = (parts.first(), parts.last()) else { return Ok(()) };
        let uids = first.first..=last.last();
        let present = self.uids(first.mailbox, uids.clone()).await?;
        let mut merged = self.begin_part(first.mailbox, first.first, first.record.text_version).await?;
        merged.is_stale = parts.iter().any(IndexPart::is_stale);
        let mut tables = TableMerger::default();
        for part in parts {
            let copied = self.copy_texts(part, &present, &mut merged, &mut tables).await;
            self.remove_if_damaged(part, copied).await?;
        }
        match spawn_blocking(|| tables.finish()).await.map_err(std::io::Error::other)? {
            Ok(table) => merged.push_table(table).await?,
            Err(DamagedTable(at)) => {
                return self.remove_if_damaged(&parts[at], Err(word_table::corrupt())).await;
            }
        }
        for part in parts.iter().filter(|part| part.record.header_octets > 0) {
            let copied = self.copy_headers(part, &present, &mut merged).await;
            self.remove_if_damaged(part, copied).await?;
        }
        merged.commit(uids, parts).await
    }

    /// Returns the result of reading a part, and removes the part first if it shows damage.
    async fn remove_if_damaged(&self, part: &IndexPart, read: Result<()>) -> Result<()> {
        if let Err(Error::Corrupt(_) | Error::NotFound(_)) = read {
            self.remove_index_part(part).await?;
        }
        read
    }

    /// Returns whether the part is at least `INDEX_EXPUNGED_DAYS` old and still contains the text of
    /// expunged messages. Such a part must be rewritten.
    pub async fn has_expired_text(&self, part: &IndexPart) -> Result<bool> {
        // Compare whole days, because a mailbox becomes due for indexing at midnight. If exact times were
        // compared, the part could at that moment still be a few hours too young to be rewritten.
        if part.record.written_at.day() + INDEX_EXPUNGED_DAYS > self.inner.db.now().await?.day() {
            return Ok(false);
        }
        let present = self.uids(part.mailbox, part.first..=part.last()).await?;
        let table = self.word_table(part).await?;
        Ok(table.messages.iter().any(|message| !present.contains(message.uid)))
    }

    /// Returns whether so many of the part's messages are expunged that a rewrite frees much of its space.
    pub async fn is_part_sparse(&self, part: &IndexPart) -> Result<bool> {
        let present = self.uids(part.mailbox, part.first..=part.last()).await?;
        let gone = u64::from(part.messages()).saturating_sub(present.len());
        Ok(gone >= u64::from(part.messages().div_ceil(SPARSE_INDEX_DIVISOR).max(1)))
    }

    /// Copies the texts of a part's present messages, and adds its word table to `tables`.
    async fn copy_texts(
        &self,
        part: &IndexPart,
        present: &UidSet,
        merged: &mut PartBody,
        tables: &mut TableMerger,
    ) -> Result<()> {
        let is_kept = |uid| (part.first..=part.last()).contains(&uid) && present.contains(uid);
        let table = self.word_table(part).await?;
        let mut pieces =
            self.inner.bodies.open_body(part.record.body).await?.read(0..part.record.text_octets);
        let mut octets = Vec::new();
        for message in &table.messages {
            let length = message.header_octets as usize + message.body_octets as usize;
            while octets.len() < length {
                let piece = pieces.next().await.ok_or_else(too_short)?;
                octets.extend_from_slice(&piece?);
            }
            if is_kept(message.uid) {
                let (header, body) = octets[..length].split_at(message.header_octets as usize);
                merged.push_text(header, body).await?;
                tokio::task::yield_now().await;
            }
            octets.drain(..length);
        }
        tables.push(table, is_kept);
        Ok(())
    }

    async fn copy_headers(&self, part: &IndexPart, present: &UidSet, merged: &mut PartBody) -> Result<()> {
        let (body, places) = self.header_places(part, &|_| true).await?;
        let start = part.record.octets;
        let mut pieces = body.read(start..start + part.record.header_octets);
        let mut octets = BytesMut::new();
        for Place { uid, range } in places {
            let length = (range.end - range.start) as usize;
            while octets.len() < length {
                let piece = pieces.next().await.ok_or_else(too_short)?;
                octets.extend_from_slice(&piece?);
            }
            let entry = octets.split_to(length);
            if uid >= part.first && present.contains(uid) {
                merged.push_entry(uid, &entry).await?;
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }
}

fn too_short() -> Error {
    Error::Corrupt("text of the search index is too short".into())
}
