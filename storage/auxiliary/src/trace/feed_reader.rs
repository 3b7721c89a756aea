//! Reads the messages that have new steps in the feed.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{Shard, ShardSet};
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{CompactSort, OperationId, QueueId, Result, boxed};

use super::step::{Step, StoredSteps};
use super::store::{TRACE_RECORDS_PER_MESSAGE, TraceStore};

/// Keys of the feed that one page reads.
const FEED_PAGE_KEYS: usize = 1000;
/// Messages at which a page ends.
const FEED_PAGE_ENTRIES: usize = 200;
/// Stored size of its steps at which a page ends, in octets.
const FEED_PAGE_OCTETS: usize = 1 << 20;

/// A step of a message in the feed.
#[derive(Debug, Clone)]
pub struct FeedStep {
    /// Identifies the step among all steps of the trace and the audit log.
    pub id: [u8; 16],
    /// Whether webhooks have not seen it yet.
    pub is_new: bool,
    /// The step.
    pub step: Step,
}

/// A message, or a change in the audit log, with new steps.
#[derive(Debug, Clone)]
pub struct FeedEntry {
    /// Its id.
    pub id: QueueId,
    /// All its steps, in order. Whether a domain may see a new step depends on the earlier ones.
    pub steps: Vec<FeedStep>,
    /// Its keys in the feed.
    pub(crate) keys: Vec<Bytes>,
}

/// A part of the feed.
#[derive(Debug, Default)]
pub struct FeedPage {
    /// The entries, oldest first.
    pub entries: Vec<FeedEntry>,
    /// The value of `after` for the next page; `None` at the end.
    pub next: Option<QueueId>,
}

#[boxed]
impl TraceStore {
    /// Returns the entries of these shards that follow `after`.
    pub async fn feed(&self, shards: ShardSet, after: Option<QueueId>) -> Result<FeedPage> {
        let mut tx = self.database.begin();
        let options = RangeOptions { limit: Some(FEED_PAGE_KEYS), ..RangeOptions::SNAPSHOT };
        let pairs = tx.range(self.log.feed.after(after), options).collect().await?;
        let mut has_more = pairs.len() == FEED_PAGE_KEYS;
        let mut entries: Vec<FeedEntry> = Vec::new();
        for (key, _) in pairs {
            let (id, ..) = self.log.feed.parse(&key)?;
            match entries.last_mut().filter(|last| last.id == id) {
                Some(last) => last.keys.push(key),
                None => entries.push(FeedEntry { id, steps: Vec::new(), keys: vec![key] }),
            }
        }
        // The limit may have cut off keys of the last message.
        if has_more && entries.len() > 1 {
            entries.pop();
        }
        let mut page = FeedPage::default();
        let mut octets = 0;
        for mut entry in entries {
            if page.entries.len() == FEED_PAGE_ENTRIES || octets >= FEED_PAGE_OCTETS {
                has_more = true;
                break;
            }
            page.next = Some(entry.id);
            if shards.contains(Shard::of_id(&entry.id.0)) {
                octets += self.read_steps(&mut tx, &mut entry).await?;
                page.entries.push(entry);
            }
        }
        page.next = page.next.filter(|_| has_more);
        Ok(page)
    }

    /// Adds the steps to an entry, and returns their stored size.
    async fn read_steps(&self, tx: &mut Transaction, entry: &mut FeedEntry) -> Result<usize> {
        let options = RangeOptions { limit: Some(TRACE_RECORDS_PER_MESSAGE), ..RangeOptions::SNAPSHOT };
        let mut octets = 0;
        for (key, value) in tx.range(self.log.steps_of(entry.id).range(), options).collect().await? {
            octets += value.len();
            let is_new = self.log.in_feed(&key).is_some_and(|row| entry.keys.contains(&row.key()));
            // A record that cannot be read must not stop the feed.
            let Ok(stored) = StoredSteps::decode(&value) else {
                // Meaning: webhooks miss the events of the message `id`.
                // Remedy: run `sterna trace ID` to see its steps.
                tracing::warn!(id = %entry.id, "cannot decode steps of the trace, webhooks skip them");
                continue;
            };
            for (position, step) in (0u32..).zip(stored.steps) {
                let id = OperationId::derived(&[&key[..], &position.to_be_bytes()[..]]).0;
                entry.steps.push(FeedStep { id, is_new, step: step.into_owned() });
            }
        }
        entry.steps.compact_sort_by_key(|fed| fed.step.at);
        Ok(octets)
    }
}
