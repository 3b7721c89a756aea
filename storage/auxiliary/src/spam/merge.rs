//! The spam filter in the merge of a former primary region. Its records are among the keys of the directory, so both
//! are compared in one pass. Only the lists of senders are merged.

use bytes::Bytes;
use sterna_storage_directory::{DIRECTORY_RANGE, DirectoryMerger};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_types::{AccountId, Result, boxed};

use super::records::SenderLists;
use super::sealing::decode;
use super::store::SpamStore;
use super::tables::{SENDER_LISTS, TABLES};

/// The keys of the directory, with the tables that the spam filter has among them.
pub const CONFIG_RANGE: ComparedRange = ComparedRange {
    read: |key, value| match TABLES.find(key) {
        Some(_) => TABLES.facts(key, value),
        None => (DIRECTORY_RANGE.read)(key, value),
    },
    ..DIRECTORY_RANGE
};

/// Merges [`CONFIG_RANGE`]: copies the lists of senders that only the former region has changed, and leaves all else to
/// the directory.
pub struct ConfigMerger<'a> {
    /// The part of the directory.
    pub directory: &'a DirectoryMerger<'a>,
    /// The store of this installation.
    pub here: &'a SpamStore,
    /// The store of the former region, which may have other keys.
    pub former: &'a SpamStore,
}

/// Returns `None` if the lists are missing or damaged.
async fn open_lists(store: &SpamStore, key: &[u8], value: Option<&Bytes>) -> Result<Option<SenderLists>> {
    let Some(value) = value else { return Ok(None) };
    match store.sealer.open(&store.config, key, value).await? {
        Some(octets) => decode(octets.expose()),
        None => Ok(None),
    }
}

impl ConfigMerger<'_> {
    async fn apply_lists(&self, account: AccountId, change: &Change) -> Result<()> {
        let key = &change.key;
        let Some(lists) = open_lists(self.former, key, change.former.as_ref()).await? else { return Ok(()) };
        let Some(account) = self.directory.directory.account(account).await? else { return Ok(()) };
        let sealing = self.here.sealer.for_writing(account.domain).await?;
        let copy = async |tx: &mut Transaction| {
            if tx.get(key).await? == change.here {
                sealing.set(tx, key.clone(), &lists);
            }
            Ok(())
        };
        self.here.config.run_idempotent(copy).await
    }
}

#[boxed]
impl Merger for ConfigMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        match SENDER_LISTS.parse(&change.key) {
            Ok(account) if change.is_left_alone() => self.apply_lists(account, change).await,
            Ok(_) => Ok(()),
            Err(_) => self.directory.apply(change).await,
        }
    }

    async fn has_equivalent(&self, change: &Change) -> Result<bool> {
        if !SENDER_LISTS.has(&change.key) {
            return Ok(false);
        }
        let former = open_lists(self.former, &change.key, change.former.as_ref()).await?;
        let here = open_lists(self.here, &change.key, change.here.as_ref()).await?;
        Ok(former.zip(here).is_some_and(|(former, here)| former.senders == here.senders))
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        let Ok(account) = SENDER_LISTS.parse(&change.key) else {
            return self.directory.describe(change).await;
        };
        // Emptied lists stay stored. Only a purge deletes them, and the account's own record shows that.
        if change.former.is_none() || self.directory.is_only_in_former(account).await? {
            return Ok(None);
        }
        Ok(Some(format!("lists of senders of {}", self.directory.owner(account).await?)))
    }

    async fn retained(&self, key: &Bytes) -> Result<Option<Bytes>> {
        self.directory.retained(key).await
    }

    async fn apply_first(&self, baseline: &Baseline) -> Result<()> {
        self.directory.apply_first(baseline).await
    }

    async fn apply_last(&self) -> Result<()> {
        self.directory.apply_last().await
    }
}
