//! Sends a snapshot to a member, part by part.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use openraft::errors::{NetworkError, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use sterna_storage_types::{Backoff, Error};
use tokio::task::JoinHandle;

use crate::rpc::message::{Request, Response};
use crate::rpc::openraft_network::{Peer, RAFT_BACKOFF};
use crate::storage::snapshot::message::{PARTS_PER_TABLE, PartReply, SnapshotPart};
use crate::storage::snapshot::payload::SnapshotReader;
use crate::storage::snapshot::transfers::{SNAPSHOT_BACKOFF_MAX, SNAPSHOT_TIMEOUT, Transfer};
use crate::type_config::{Types, Vote};

/// Timeout of a snapshot part. For the last part, this time includes the flush of a whole tree.
const SNAPSHOT_PART_TIMEOUT: Duration = Duration::from_secs(30);
const _: () = assert!(SNAPSHOT_TIMEOUT.as_secs() >= 3 * SNAPSHOT_PART_TIMEOUT.as_secs());

/// Number of sent parts that are kept, because the receiver may not have written them yet.
const KEPT_PARTS: usize = 2 * PARTS_PER_TABLE as usize + 2;

/// A thread that reads the next part, and then returns the reader.
type Reading = JoinHandle<(Box<SnapshotReader>, sterna_storage_types::Result<SnapshotPart>)>;

fn read_part(mut reader: Box<SnapshotReader>, vote: Vote) -> Reading {
    tokio::task::spawn_blocking(move || {
        let part = reader.part(vote);
        (reader, part)
    })
}

fn restarted() -> StreamingError<Types> {
    NetworkError::from_string("the receiver restarted the transfer").into()
}

impl Peer {
    /// Sends a snapshot part, and retries for up to `SNAPSHOT_TIMEOUT` if there is no response.
    async fn send(&self, part: SnapshotPart) -> Result<PartReply, StreamingError<Types>> {
        let number = part.number;
        let call = Request::Part(part);
        let begun = Instant::now();
        let mut backoff = Backoff::new(RAFT_BACKOFF, SNAPSHOT_BACKOFF_MAX);
        loop {
            match self.call(call.clone(), SNAPSHOT_PART_TIMEOUT).await {
                Ok(Response::Received(reply)) => return Ok(reply),
                // The receiver may be shutting down for a restart.
                Ok(Response::Failed(Error::Unavailable(_)))
                    if number > 0 && begun.elapsed() < SNAPSHOT_PART_TIMEOUT =>
                {
                    tokio::time::sleep(backoff.next_delay()).await
                }
                // The receiver has discarded the parts that it had received, for example because its disk is
                // full.
                Ok(Response::Failed(error)) => return Err(Unreachable::from_string(error).into()),
                Ok(_) => return Err(restarted()),
                Err(error) if begun.elapsed() > SNAPSHOT_TIMEOUT => return Err(error.into()),
                Err(_) => tokio::time::sleep(backoff.next_delay()).await,
            }
        }
    }

    /// Sends all parts. Returns the receiver's vote once it has installed or rejected the snapshot.
    pub(crate) async fn send_all(
        &self,
        vote: Vote,
        outgoing: Box<SnapshotReader>,
        transfer: Transfer,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let mut reading = read_part(outgoing, vote);
        let mut kept: VecDeque<SnapshotPart> = VecDeque::new();
        let mut wanted = 0;
        loop {
            if kept.back().is_none_or(|last| last.number + 1 == wanted) {
                let (reader, part) =
                    reading.await.map_err(|error| StreamingError::from(NetworkError::new(&error)))?;
                let part = part.map_err(|error| {
                    // Meaning: this node has a disk or network problem, or its replica differs from another voter's.
                    // Remedy: if it repeats, check the disk, and look for a
                    // [difference](docs/operate/damage.md#if-replicas-differ).
                    tracing::error!(%error, "cannot read the snapshot to send");
                    StreamingError::Unreachable(Unreachable::from_string(error))
                })?;
                reading = read_part(reader, vote);
                kept.drain(..kept.len().saturating_sub(KEPT_PARTS));
                kept.push_back(part);
            }
            let part = kept.iter().find(|part| part.number == wanted).ok_or_else(restarted)?;
            match self.send(part.clone()).await? {
                PartReply::Parts(parts) if parts != wanted => wanted = parts,
                PartReply::Installed(vote) | PartReply::Outvoted(vote) => {
                    transfer.touch();
                    transfer.complete();
                    return Ok(SnapshotResponse::new(vote));
                }
                PartReply::Parts(_) | PartReply::Unknown(()) => return Err(restarted()),
            }
            transfer.touch();
        }
    }
}
