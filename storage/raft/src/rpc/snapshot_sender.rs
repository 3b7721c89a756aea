//! Sends a snapshot to a member, part by part.

use std::time::{Duration, Instant};

use openraft::errors::{NetworkError, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use sterna_storage_types::Backoff;

use crate::rpc::message::{Request, Response};
use crate::rpc::openraft_network::{Peer, RAFT_BACKOFF};
use crate::storage::snapshot::message::{PartReply, SnapshotPart};
use crate::storage::snapshot::payload::SnapshotReader;
use crate::storage::snapshot::transfers::{SNAPSHOT_BACKOFF_MAX, SNAPSHOT_TIMEOUT, Transfer};
use crate::type_config::{Types, Vote};

/// Timeout of a snapshot part. For the last part, this time includes the flush of a whole tree.
const SNAPSHOT_PART_TIMEOUT: Duration = Duration::from_secs(30);
const _: () = assert!(SNAPSHOT_TIMEOUT.as_secs() >= 3 * SNAPSHOT_PART_TIMEOUT.as_secs());

impl Peer {
    /// Sends a snapshot part, and retries for up to `SNAPSHOT_TIMEOUT` if there is no response. Returns
    /// `None` if the receiver expects the next part.
    async fn send(&self, part: SnapshotPart) -> Result<Option<Vote>, StreamingError<Types>> {
        let number = part.number;
        let call = Request::Part(part);
        let begun = Instant::now();
        let mut backoff = Backoff::new(RAFT_BACKOFF, SNAPSHOT_BACKOFF_MAX);
        loop {
            match self.call(call.clone(), SNAPSHOT_PART_TIMEOUT).await {
                Ok(Response::Received(PartReply::Parts(parts))) if parts == number + 1 => return Ok(None),
                Ok(Response::Received(PartReply::Installed(vote) | PartReply::Outvoted(vote))) => {
                    return Ok(Some(vote));
                }
                // The receiver has discarded the parts that it had received, for example because its disk is
                // full.
                Ok(Response::Failed(error)) => return Err(Unreachable::from_string(error).into()),
                Ok(_) => return Err(NetworkError::from_string("the receiver restarted the transfer").into()),
                Err(error) if begun.elapsed() > SNAPSHOT_TIMEOUT => return Err(error.into()),
                Err(_) => tokio::time::sleep(backoff.next_delay()).await,
            }
        }
    }

    /// Sends all parts. Returns the receiver's vote once it has installed or rejected the snapshot.
    pub(crate) async fn send_all(
        &self,
        vote: Vote,
        mut outgoing: Box<SnapshotReader>,
        transfer: Transfer,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        loop {
            let read = tokio::task::spawn_blocking(move || {
                let part = outgoing.part(vote);
                (outgoing, part)
            });
            let (back, part) = read.await.map_err(|error| StreamingError::from(NetworkError::new(&error)))?;
            let part = part.map_err(|error| {
                tracing::error!(%error, "cannot read the snapshot to send");
                StreamingError::Unreachable(Unreachable::from_string(error))
            })?;
            let answered = self.send(part).await?;
            transfer.touch();
            if let Some(vote) = answered {
                transfer.complete();
                return Ok(SnapshotResponse::new(vote));
            }
            outgoing = back;
        }
    }
}
