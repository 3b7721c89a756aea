//! Learns of new and deleted objects from FoundationDB's journal. A standby has no replica to observe there.

use std::time::Duration;

use futures::future::try_join_all;
use sterna_storage_bodies::{ObjectName, naming_key, object_dropped_with, oldest_body_in};
use sterna_storage_kv::Database;
use sterna_storage_kv::commit_journal::JournalPosition;
use sterna_storage_kv::replica_observer::ReplicaObserver;
use sterna_storage_types::{Error, Result};

use super::copy_queue::CopyQueue;

/// Interval at which a standby reads the journal.
pub(super) const JOURNAL_INTERVAL: Duration = Duration::from_millis(250);
/// Number of segments of which the oldest bodies are read in parallel.
const PARALLEL_READS: usize = 64;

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
        let mut names = Vec::new();
        for range in page.written {
            if let Some(name) = object_dropped_with(&range.begin) {
                keys.extend([naming_key(name), range.begin]);
                names.push(name);
            }
        }
        let values = metadata.begin().get_many(&keys, true).await?;
        for names in names.chunks(PARALLEL_READS) {
            let reads: Vec<_> = names.iter().map(|name| note_oldest_body(metadata, *name, queue)).collect();
            try_join_all(reads).await?;
        }
        keys.iter().zip(values).for_each(|(key, value)| queue.written(key, value.as_ref()));
        if *position.insert(page.next) == end {
            return Ok(());
        }
    }
    *position = Some(end);
    queue.replaced();
    Ok(())
}

/// Passes the oldest body of a segment to the queue.
async fn note_oldest_body(metadata: &Database, name: ObjectName, queue: &CopyQueue) -> Result<()> {
    if let Some(body) = oldest_body_in(&mut metadata.begin(), name).await? {
        queue.placed(name, body);
    }
    Ok(())
}
