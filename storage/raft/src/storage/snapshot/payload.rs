//! openraft's snapshot value: either this member's state, to be sent in parts, or a snapshot that was
//! received.

use std::sync::Arc;

use sterna_storage_kv::durable_fs;
use sterna_storage_kv::engine::Version;
use sterna_storage_kv::lsm::scan::FullScan;
use sterna_storage_kv::store_health::StoreHealth;
use sterna_storage_types::{Error, Result};

use super::message::{SnapshotPart, SnapshotTrailer};
use crate::storage::member_history::MemberHistory;
use crate::type_config::{LogId, Vote};

/// Size at which a snapshot part is sent, in octets of pairs.
const SNAPSHOT_PART_OCTETS: usize = if cfg!(test) { 64 << 10 } else { 2 << 20 };

/// openraft's snapshot value.
pub(crate) enum SnapshotPayload {
    /// This member's state, to be sent.
    Outgoing(Box<SnapshotReader>),
    /// A received snapshot.
    Incoming(ReceivedSnapshot),
    /// Metadata only.
    Nothing,
}

/// A snapshot being sent.
pub(crate) struct SnapshotReader {
    transfer: u64,
    whole: FullScan,
    health: Arc<StoreHealth>,
    // The transfer is aborted when the free disk space falls below this many octets.
    reserve_octets: u64,
    number: u64,
    ending: SnapshotTrailer,
}

impl SnapshotReader {
    /// Starts a transfer of all pairs of the scan. The trailer `ending` names the last log entry that is
    /// reflected in these pairs. Log files cannot be deleted during a transfer, so they may fill the disk.
    /// The transfer therefore ends with an error when less than `reserve_octets` are free.
    pub(crate) fn new(
        whole: FullScan,
        health: Arc<StoreHealth>,
        reserve_octets: u64,
        ending: SnapshotTrailer,
    ) -> Self {
        Self { transfer: rand::random(), whole, health, reserve_octets, number: 0, ending }
    }

    /// Reads the next part. This call blocks.
    pub(crate) fn part(&mut self, vote: Vote) -> Result<SnapshotPart> {
        if self.health.differs() {
            return Err(Error::Corrupt("this replica differs from another voter".into()));
        }
        if !durable_fs::disk_has_free(self.whole.folder(), self.reserve_octets) {
            return Err(Error::DiskFull(
                "snapshot transfer aborted, so that purged log files can be deleted".into(),
            ));
        }
        let mut pairs = Vec::new();
        let mut octets = 0;
        let mut ending = None;
        while octets < SNAPSHOT_PART_OCTETS {
            let Some(pair) = self.whole.next().transpose()? else {
                ending = Some(self.ending.clone());
                break;
            };
            octets += pair.0.len() + pair.1.len() + 8;
            pairs.push(pair);
        }
        let number = self.number;
        self.number += 1;
        Ok(SnapshotPart { transfer: self.transfer, vote, version: self.whole.version, number, pairs, ending })
    }
}

/// A received snapshot, in a tree of its own.
pub(crate) struct ReceivedSnapshot {
    pub(crate) tree: u64,
    pub(crate) version: Version,
    pub(crate) last: LogId,
    pub(crate) roster: MemberHistory,
}
