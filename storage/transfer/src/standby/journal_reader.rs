//! Learns of new and deleted objects from FoundationDB's journal. A standby has no replica to observe there.

use std::time::Duration;

use sterna_storage_bodies::{naming_key, object_dropped_with};
use sterna_storage_kv::Database;
use sterna_storage_kv::commit_journal::JournalPosition;
use sterna_storage_kv::replica_observer::ReplicaObserver;
use sterna_storage_types::{Error, Result};

use super::copy_queue::CopyQueue;

/// Interval at which a standby reads the journal.
pub(super) const JOURNAL_INTERVAL: Duration = Duration::from_millis(250);

/// Passes the changes since `position` to the queue. Without a position, the queue asks for a full comparison.
pub(super) async fn catch_up(
    metadata: &Database,
    position: &mut Option<JournalPosition>,
    queue: &CopyQueue,
) -> Result<()> {
    let journal =
        metadata.commit_journal().await?.ok_or(Error::Invalid("the database has no journal".into()))?;
    let end = journal.end().await?;
    while let Some(from) = position.as_ref()
        && let Some(page) = journal.read(from, &end).await?
    {
        // The record of an upload changes when its object comes into use.
        let mut keys = Vec::new();
        for range in page.written {
            if let Some(name) = object_dropped_with(&range.begin) {
                keys.extend([range.begin, naming_key(name)]);
            }
        }
        let values = metadata.begin().get_many(&keys, true).await?;
        keys.iter().zip(values).for_each(|(key, value)| queue.written(key, value.as_ref()));
        if *position.insert(page.next) == end {
            return Ok(());
        }
    }
    *position = Some(end);
    queue.replaced();
    Ok(())
}
