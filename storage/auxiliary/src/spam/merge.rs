//! The spam filter in the merge of a former primary region. Its records are among the keys of the directory, so both
//! are compared in one pass. Only changed lists of senders are reported.

use bytes::Bytes;
use sterna_storage_directory::{DIRECTORY_RANGE, DirectoryMerger};
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_types::{Result, boxed};

use super::tables::{SENDER_LISTS, TABLES};

/// The keys of the directory, with the tables that the spam filter has among them.
pub const CONFIG_RANGE: ComparedRange = ComparedRange {
    read: |key, value| match TABLES.find(key) {
        Some(_) => TABLES.facts(key, value),
        None => (DIRECTORY_RANGE.read)(key, value),
    },
    ..DIRECTORY_RANGE
};

/// Merges [`CONFIG_RANGE`]: names the lists of senders, and leaves all else to the directory.
pub struct ConfigMerger<'a>(pub &'a DirectoryMerger<'a>);

#[boxed]
impl Merger for ConfigMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        self.0.apply(change).await
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        let Ok(account) = SENDER_LISTS.parse(&change.key) else { return self.0.describe(change).await };
        // Emptied lists stay stored. Only a purge deletes them, and the account's own record shows that.
        if change.former.is_none() {
            return Ok(None);
        }
        Ok(Some(format!("lists of senders of {}", self.0.owner(account).await?)))
    }

    async fn retained(&self, key: &Bytes) -> Result<Option<Bytes>> {
        self.0.retained(key).await
    }

    async fn apply_first(&self, baseline: &Baseline) -> Result<()> {
        self.0.apply_first(baseline).await
    }

    async fn apply_last(&self) -> Result<()> {
        self.0.apply_last().await
    }
}
