//! What a snapshot of the metadata contains: the objects that it names, and counts for the backup's summary. The
//! objects are copied only after all metadata is read, so their names wait in the target, in batches.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use sterna_storage_bodies::{ObjectName, object_keys_named_in, object_named_by};
use sterna_storage_directory as directory;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::key::subspace;
use sterna_storage_types::Result;

use super::layers::Span;
use super::sealing::BlobId;
use super::table::{Pair, decode_pairs, encode_pair};
use super::target::{BackupTarget, WrittenBlobs};

/// Names of objects that a backup holds in memory while it copies them, about 300 octets each.
const BATCH_OBJECTS: usize = if cfg!(test) { 700 } else { 32_768 };

/// An object that a backup needs, with its length if the metadata records one.
pub(super) type Wanted = (ObjectName, Option<u64>);

/// Content of a snapshot, or of its changes.
#[derive(Default)]
pub(super) struct Inventory {
    pub(super) accounts: u64,
    pub(super) messages: u64,
    pub(super) octets: u64,
    /// The batches in the target. No manifest names them, so an expiry deletes them.
    stored: VecDeque<BlobId>,
    /// The last batch: spans of the list of objects, with lengths as values.
    batch: Vec<u8>,
    batch_spans: usize,
    /// Whether the next span may come before the last one.
    is_batch_over: bool,
}

/// A part of the objects, in key order.
pub(super) struct Batch {
    /// The ranges of the list of objects that this batch describes. They do not overlap.
    pub(super) ranges: Vec<KeyRange>,
    /// All objects in those ranges.
    pub(super) wanted: Vec<Wanted>,
}

impl Inventory {
    /// Adds pairs, in key order.
    pub(super) async fn add(
        &mut self,
        pairs: &[Pair],
        target: &BackupTarget,
        written: &WrittenBlobs,
    ) -> Result<()> {
        for pair in pairs {
            if let Some((name, octets)) = self.count(pair) {
                let span = Span { range: KeyRange::key(&name.key()), value: Some(length(octets)) };
                self.push(span, target, written).await?;
            }
        }
        Ok(())
    }

    /// Adds changes, in key order.
    pub(super) async fn add_changes(
        &mut self,
        spans: &[Span],
        target: &BackupTarget,
        written: &WrittenBlobs,
    ) -> Result<()> {
        for span in spans {
            let named = span.pair().and_then(|pair| self.count(&pair));
            for range in object_keys_named_in(&span.range) {
                let value = named.filter(|(name, _)| name.key() == range.begin).map(|named| length(named.1));
                self.push(Span { range, value }, target, written).await?;
            }
        }
        Ok(())
    }

    /// Lets the next changes begin at any key.
    pub(super) fn end_batch(&mut self) {
        self.is_batch_over = true;
    }

    /// Removes the first batch, and returns it.
    pub(super) async fn next_batch(&mut self, target: &BackupTarget) -> Result<Option<Batch>> {
        let content = match self.stored.pop_front() {
            Some(id) => target.with_spares().blob(id).await?,
            None if self.batch.is_empty() => return Ok(None),
            None => std::mem::take(&mut self.batch).into(),
        };
        let mut batch = Batch { ranges: Vec::new(), wanted: Vec::new() };
        for pair in decode_pairs(content)? {
            let Span { range, value } = Span::decode(pair)?;
            if let Some(mut octets) = value {
                batch.wanted.push((ObjectName::of_key(&range.begin)?, octets.try_get_u64().ok()));
            }
            batch.ranges.push(range);
        }
        Ok(Some(batch))
    }

    async fn push(&mut self, span: Span, target: &BackupTarget, written: &WrittenBlobs) -> Result<()> {
        if !target.copies_bodies() {
            return Ok(());
        }
        let is_over = std::mem::take(&mut self.is_batch_over) && self.batch_spans > 0;
        if is_over || self.batch_spans >= BATCH_OBJECTS {
            self.stored.push_back(Box::pin(target.put_blob(&self.batch, written)).await?);
            self.batch.clear();
            self.batch_spans = 0;
        }
        let (key, value) = span.encode();
        encode_pair(&mut self.batch, &key, &value);
        self.batch_spans += 1;
        Ok(())
    }

    /// Counts a pair, and returns the object that it names.
    fn count(&mut self, (key, value): &Pair) -> Option<Wanted> {
        self.octets += (key.len() + value.len()) as u64;
        match key.first() {
            Some(&subspace::MESSAGE) => self.messages += 1,
            Some(&subspace::DIRECTORY) => self.accounts += u64::from(directory::is_account_key(key)),
            _ => match object_named_by(key, value) {
                Ok(named) => return named,
                // The corrupt record is still copied to the backup, unchanged.
                Err(error) => {
                    // Meaning: found while a backup was made.
                    // Remedy: run `sterna bodies verify`, then restore the mail from an [earlier
                    // backup](docs/operate/backup.md#restore-mail).
                    tracing::error!(
                        key = %key.escape_ascii(), %error,
                        "corrupt metadata record found during a backup, copied unchanged"
                    )
                }
            },
        }
        None
    }
}

fn length(octets: Option<u64>) -> Bytes {
    octets.map_or_else(Bytes::new, |octets| Bytes::copy_from_slice(&octets.to_be_bytes()))
}
