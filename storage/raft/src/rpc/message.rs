//! Requests and responses between the nodes of a group.

use std::collections::BTreeSet;

use bytes::Bytes;
use openraft::raft::{TransferLeaderError, TransferLeaderRequest};
use sterna_storage_kv::engine::{
    Answers, Call, CallReply, Chunk, ChunkLimit, CommitRequest, Committed, Read, Version,
};
use sterna_storage_kv::range::KeyRange;
use sterna_storage_types::{Error, Result};

use crate::codec::kv::take_key;
use crate::codec::wire::{self, Reader, Wire, Writer, wire_fields, wire_variants};
use crate::recent_changes::ChangedKeys;
use crate::storage::snapshot::message::{PartReply, SnapshotPart};
use crate::transport::{Channel, NodeId};
use crate::type_config::{
    AppendRequest, AppendResponse, LogId, RaftVoteRequest, RaftVoteResponse, Types, Vote,
};

const FORMAT: u8 = 1;
/// Maximum requests in a bundle. Their responses together must fit into one call.
pub(crate) const BUNDLE_REQUESTS: usize = 16;
/// Maximum reads of a request in a bundle. One task makes the reads of all, and each may wait for the disk.
const BUNDLED_READS: usize = 32;

/// A request with its group and the incarnations of the sender's and the receiver's folders.
#[derive(Debug)]
pub(crate) struct GroupRequest {
    /// Name of the group.
    pub(crate) group: String,
    /// Incarnation that the receiver's folder must have; 0 accepts any incarnation.
    pub(crate) to: u64,
    /// Incarnation of the sender's folder; 0 for a node without a replica.
    pub(crate) from: u64,
    pub(crate) call: Request,
}

wire_fields!(GroupRequest { group, to, from, call });

impl GroupRequest {
    pub(crate) fn encode(&self) -> Bytes {
        wire::encode(FORMAT, self)
    }

    pub(crate) fn decode(octets: &Bytes) -> Result<Self> {
        wire::decode(FORMAT, octets)
    }
}

/// A request.
#[derive(Debug, Clone)]
pub(crate) enum Request {
    /// Log entries to append. A request without entries is a heartbeat.
    Append(AppendRequest),
    Vote(RaftVoteRequest),
    PreVote(RaftVoteRequest),
    Lead(LeaderTransfer),
    /// Part of a snapshot.
    Part(SnapshotPart),
    /// Asks for the folder's incarnation and whether it is empty.
    Introduce(()),
    /// Asks for the commit index, confirmed by a majority.
    ReadIndex(()),
    /// Asks for a version that includes every commit acknowledged before the request.
    ReadVersion(()),
    Get(Get),
    Range(GetRange),
    Commit(CommitRequest),
    /// Waits until the key may have changed, but at most for `WATCH_POLL_TIMEOUT`. Only Sterna 1.1 sends it.
    Watch(Get),
    Manage(AdminCommand),
    Read(ReadBatch),
    /// Waits for changes after this version, but at most for `WATCH_POLL_TIMEOUT`.
    Changes(Version),
    /// Like `Changes`, but waits for a change of a watched key. Sterna 1.1 answers `Invalid`.
    ChangesOf(ChangesOf),
    /// Like `ReadIndex`; the caller's vote counts towards the majority.
    ReadIndexWith(StoredVote),
    /// Asks for the vote in the receiver's folder.
    StoredVote(()),
    /// Asks for the digest of a range at a version.
    Digest(DigestRequest),
    Scan(ScanRequest),
    /// Runs the work of a command on the receiver. Sterna 1.1 answers `Invalid`.
    Call(Call),
    /// Encoded requests of a [`BundleKind`], which the receiver runs concurrently. Sterna 1.1 answers `Invalid`.
    Bundle(Vec<Bytes>),
}

wire_variants!(Request {
    0 => Append, 1 => Vote, 2 => PreVote, 3 => Lead, 4 => Part, 5 => Introduce, 6 => ReadIndex, 7 => ReadVersion,
    8 => Get, 9 => Range, 10 => Commit, 11 => Watch, 12 => Manage, 13 => Read, 14 => Changes,
    15 => ReadIndexWith, 16 => StoredVote, 17 => Digest, 20 => Scan, 30 => ChangesOf, 31 => Call,
    40 => Bundle,
});

/// Requests that may share a bundle. Its response waits for the slowest of them, so they all wait for the same thing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum BundleKind {
    ReadAtVersion,
    ReadAtNewVersion,
    Commit,
}

impl Request {
    /// Encodes the request for a bundle.
    pub(crate) fn encode(&self) -> Bytes {
        wire::encode(FORMAT, self)
    }

    /// Decodes the requests of a bundle.
    pub(crate) fn unbundle(bundle: &[Bytes]) -> Result<Vec<Self>> {
        let decode = |octets: &Bytes| {
            let call: Self = wire::decode(FORMAT, octets).ok()?;
            call.bundle_kind().map(|_| call)
        };
        let calls =
            (bundle.len() <= BUNDLE_REQUESTS).then(|| bundle.iter().map(decode).collect::<Option<_>>());
        calls.flatten().ok_or_else(|| Error::Invalid("invalid bundle of requests".into()))
    }

    /// Returns `None` if the request always travels alone.
    pub(crate) fn bundle_kind(&self) -> Option<BundleKind> {
        match self {
            Self::Read(batch) if batch.reads.len() > BUNDLED_READS => None,
            Self::Get(_) | Self::Read(ReadBatch { at: Some(_), .. }) => Some(BundleKind::ReadAtVersion),
            Self::Read(_) => Some(BundleKind::ReadAtNewVersion),
            Self::Commit(_) => Some(BundleKind::Commit),
            _ => None,
        }
    }

    /// Returns whether the receiver may commit a transaction.
    pub(crate) fn commits(&self) -> bool {
        matches!(self, Self::Commit(_) | Self::Call(Call { commits: true, .. }))
    }

    /// Returns the channel that carries this request.
    pub(crate) fn channel(&self) -> Channel {
        match self {
            Self::Append(append) if !append.entries.is_empty() => Channel::Log,
            // `Introduce` uses the `Votes` channel because it also goes to nodes that do not know the sender
            // yet.
            Self::Append(_)
            | Self::Vote(_)
            | Self::PreVote(_)
            | Self::Lead(_)
            | Self::Introduce(())
            | Self::StoredVote(()) => Channel::Votes,
            Self::Part(_) => Channel::Snapshots,
            Self::Watch(_) | Self::Changes(_) | Self::ChangesOf(_) => Channel::Watches,
            _ => Channel::Transactions,
        }
    }
}

/// A response.
#[derive(Debug, Clone)]
pub(crate) enum Response {
    Appended(AppendResponse),
    Balloted(RaftVoteResponse),
    /// Whether the node accepts the leadership transfer.
    Led(bool),
    Received(PartReply),
    Introduced(ReplicaInfo),
    ReadIndex(u64),
    Version(Version),
    Value(Option<Bytes>),
    Chunk(Chunk),
    Committed(Committed),
    /// Whether the key may have changed.
    Watched(bool),
    Managed(()),
    /// The node is not the leader, or not ready to lead, so nothing was changed. Contains the leader's id, if
    /// known.
    NotLeader(Option<u64>),
    /// The request was rejected because the sender's or the receiver's incarnation is not the expected one.
    Stranger(()),
    Failed(Error),
    Answers(Answers),
    /// `None` if the voter does not know all changes after the requested version.
    Changes(Option<Vec<ChangedKeys>>),
    /// `None` if the member is not serving.
    StoredVote(Option<StoredVote>),
    Digest(DigestReply),
    Called(CallReply),
    /// Encoded responses, in the order of the requests.
    Bundle(Vec<Bytes>),
}

wire_variants!(Response {
    0 => Appended, 1 => Balloted, 2 => Led, 3 => Received, 4 => Introduced, 5 => ReadIndex, 6 => Version, 7 => Value,
    8 => Chunk, 9 => Committed, 10 => Watched, 11 => Managed, 12 => NotLeader, 13 => Stranger, 14 => Failed,
    15 => Answers, 16 => Changes, 17 => StoredVote, 18 => Digest, 31 => Called, 40 => Bundle,
});

impl Response {
    pub(crate) fn encode(&self) -> Bytes {
        wire::encode(FORMAT, self)
    }

    pub(crate) fn decode(octets: &Bytes) -> Result<Self> {
        wire::decode(FORMAT, octets)
    }
}

/// A leader's request to another voter to take over.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct LeaderTransfer {
    pub(crate) from_leader: Vote,
    pub(crate) to: u64,
    pub(crate) last_log_id: Option<LogId>,
}

wire_fields!(LeaderTransfer { from_leader, to, last_log_id });

impl LeaderTransfer {
    pub(crate) fn new(request: &TransferLeaderRequest<Types>) -> Self {
        Self {
            from_leader: *request.from_leader(),
            to: *request.to_node_id(),
            last_log_id: request.last_log_id().copied(),
        }
    }

    pub(crate) fn request(self) -> TransferLeaderRequest<Types> {
        TransferLeaderRequest::new(self.from_leader, self.to, self.last_log_id)
    }

    /// Returns the error that openraft expects for a declined transfer.
    pub(crate) fn refusal(&self) -> TransferLeaderError<Types> {
        TransferLeaderError::LogNotFlushed { expected: self.last_log_id, actual: None }
    }
}

/// The vote that a member's folder contains.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct StoredVote {
    pub(crate) node: u64,
    pub(crate) incarnation: u64,
    pub(crate) vote: Vote,
}

wire_fields!(StoredVote { node, incarnation, vote });

/// Reads one key at a version.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Get {
    pub(crate) at: Version,
    pub(crate) key: Bytes,
}

impl Wire for Get {
    fn put(&self, out: &mut Writer) {
        self.at.put(out);
        self.key.put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        Ok(Self { at: Version::take(input)?, key: take_key(input)? })
    }
}

/// Asks for all changes after a version, once one of them may concern the sender.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ChangesOf {
    pub(crate) after: Version,
    /// The fingerprints of the watched keys.
    pub(crate) watched: BTreeSet<u32>,
}

wire_fields!(ChangesOf { after, watched });

/// Reads part of a range at a version.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct GetRange {
    pub(crate) at: Version,
    pub(crate) range: KeyRange,
    pub(crate) limit: ChunkLimit,
}

wire_fields!(GetRange { at, range, limit });

/// Several reads at a version, or else at a new read version.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ReadBatch {
    pub(crate) at: Option<Version>,
    pub(crate) reads: Vec<Read>,
}

wire_fields!(ReadBatch { at, reads });

/// A step of a scan that the receiver holds at one version.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ScanRequest {
    /// A random number that the sender has chosen for the scan.
    pub(crate) id: u64,
    pub(crate) step: ScanStep,
}

wire_fields!(ScanRequest { id, step });

/// What a [`ScanRequest`] asks for.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ScanStep {
    /// The response has the scan's version.
    Begin(()),
    /// The response has the first pairs of the range.
    Read(KeyRange),
    End(()),
}

wire_variants!(ScanStep { 0 => Begin, 1 => Read, 2 => End });

/// Asks for the digest of the range that begins with this key.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct DigestRequest {
    pub(crate) at: Version,
    pub(crate) begin: Bytes,
    /// Whether the sender is a voter that differs from another one, and no majority decides.
    pub(crate) is_disputed: bool,
}

wire_fields!(DigestRequest { at, begin, is_disputed });

/// A voter's digest of that range.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct DigestReply {
    pub(crate) hash: Bytes,
    /// Whether the voter is known to be wrong, in this range or another one.
    pub(crate) is_outvoted: bool,
    /// Whether the voter has its state from a snapshot that no comparison has confirmed.
    pub(crate) is_copy: bool,
}

wire_fields!(DigestReply { hash, is_outvoted, is_copy });

/// Describes a node's folder of the group.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ReplicaInfo {
    pub(crate) incarnation: u64,
    /// Whether the folder has no data of the group yet.
    pub(crate) is_new: bool,
}

wire_fields!(ReplicaInfo { incarnation, is_new });

/// A membership change or leadership transfer, executed by the leader.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AdminCommand {
    AddLearner(u64),
    AddVoter(u64),
    Remove(u64),
    Transfer(u64),
}

wire_variants!(AdminCommand { 0 => AddLearner, 1 => AddVoter, 2 => Remove, 3 => Transfer });

impl Wire for NodeId {
    fn put(&self, out: &mut Writer) {
        self.0.put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        u64::take(input).map(Self)
    }
}

/// The error for a response of the wrong type.
pub(crate) fn unexpected_response() -> Error {
    Error::Corrupt("unexpected response".into())
}
