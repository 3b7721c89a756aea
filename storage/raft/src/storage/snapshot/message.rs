//! Snapshots for members that lag too far to catch up from the log. A snapshot consists of all key-value
//! pairs at one version, in key order, and is sent in parts of about 2 MiB. The receiver replies to each part
//! with the number of parts that it has received. A lost part is resent. If the receiver restarts, the
//! sender goes back to the first part that was not durable. Received parts
//! take effect only when the last part has arrived.

use bytes::Bytes;
use sterna_storage_kv::engine::Version;

use crate::codec::wire::{wire_fields, wire_variants};
use crate::storage::member_history::MemberHistory;
use crate::type_config::{LogId, Vote};

/// Number of parts that the receiver writes into one table. It holds the parts of two tables in memory.
pub(crate) const PARTS_PER_TABLE: u64 = 16;

/// Part of a snapshot: some pairs in key order.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SnapshotPart {
    /// Random id of the transfer.
    pub(crate) transfer: u64,
    /// The sender's vote.
    pub(crate) vote: Vote,
    /// Version of the snapshot.
    pub(crate) version: Version,
    /// Number of earlier parts.
    pub(crate) number: u64,
    pub(crate) pairs: Vec<(Bytes, Bytes)>,
    /// The snapshot's trailer. It is set only in the last part.
    pub(crate) ending: Option<SnapshotTrailer>,
}

wire_fields!(SnapshotPart { transfer, vote, version, number, pairs, ending });

/// Metadata of a snapshot: the last log entry that the snapshot covers, and the membership history.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SnapshotTrailer {
    pub(crate) last: LogId,
    pub(crate) roster: MemberHistory,
}

wire_fields!(SnapshotTrailer { last, roster });

/// The receiver's reply to a part.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PartReply {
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
