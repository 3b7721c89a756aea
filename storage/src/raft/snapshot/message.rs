//! Snapshots for members that lag too far to catch up from the log. A snapshot consists of all key-value
//! pairs at one version, in key order, and is sent in parts of about 2 MiB. The receiver replies to each part
//! with the number of parts that it has received. A lost part is resent. If the receiver restarts, the
//! transfer starts over with a new snapshot. Received parts take effect only when the last part has arrived.

use bytes::Bytes;

use crate::kv::engine::Version;
use crate::raft::codec::wire::{wire_fields, wire_variants};
use crate::raft::membership::history::MemberHistory;
use crate::raft::type_config::{LogId, Vote};

/// Part of a snapshot: some pairs in key order.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::raft) struct SnapshotPart {
    /// Random id of the transfer.
    pub(in crate::raft) transfer: u64,
    /// The sender's vote.
    pub(in crate::raft) vote: Vote,
    /// Version of the snapshot.
    pub(in crate::raft) version: Version,
    /// Number of earlier parts.
    pub(in crate::raft) number: u64,
    pub(in crate::raft) pairs: Vec<(Bytes, Bytes)>,
    /// The snapshot's trailer. It is set only in the last part.
    pub(in crate::raft) ending: Option<SnapshotTrailer>,
}

wire_fields!(SnapshotPart { transfer, vote, version, number, pairs, ending });

/// Metadata of a snapshot: the last log entry that the snapshot covers, and the membership history.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::raft) struct SnapshotTrailer {
    pub(in crate::raft) last: LogId,
    pub(in crate::raft) roster: MemberHistory,
}

wire_fields!(SnapshotTrailer { last, roster });

/// The receiver's reply to a part.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::raft) enum PartReply {
    /// Number of parts that the receiver has.
    Parts(u64),
    /// The receiver does not know this transfer.
    Unknown(()),
    /// The snapshot is installed. Contains the receiver's vote.
    Installed(Vote),
    /// The sender is no longer the leader. Contains the receiver's vote.
    Outvoted(Vote),
}

wire_variants!(PartReply { 0 => Parts, 1 => Unknown, 2 => Installed, 3 => Outvoted });
