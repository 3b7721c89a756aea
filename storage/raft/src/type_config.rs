//! openraft's type parameters, and the binary encoding of its types on disk and between nodes.

use std::fmt;

use bytes::Bytes;
use openraft::alias::{CommittedLeaderIdOf, EntryOf, LogIdOf, StoredMembershipOf, VoteOf};
use openraft::impls::leader_id_std::LeaderId;
use openraft::raft::{AppendEntriesRequest, VoteRequest, VoteResponse};
use openraft::vote::RaftVote;
use openraft::{EntryPayload, Membership, StoredMembership};
use sterna_storage_types::Result;

use super::codec::wire::{Reader, Wire, Writer, corrupt, wire_fields};
use super::group_loop::LoopRuntime;

openraft::declare_raft_types!(
    /// openraft's types as used here: one leader per term, binary entries.
    pub(crate) Types:
        D = Proposal,
        R = ApplyOutcome,
        NodeId = u64,
        Node = MemberInfo,
        LeaderId = LeaderId<u64, u64>,
        AsyncRuntime = LoopRuntime,
);

pub(super) type LogId = LogIdOf<Types>;
pub(super) type Vote = VoteOf<Types>;
pub(super) type LogEntry = EntryOf<Types>;
pub(super) type GroupMembership = Membership<u64, MemberInfo>;
pub(super) type StoredMembers = StoredMembershipOf<Types>;
pub(super) type AppendRequest = AppendEntriesRequest<Types>;
pub(super) type RaftVoteRequest = VoteRequest<Types>;
pub(super) type RaftVoteResponse = VoteResponse<Types>;

/// A follower's answer to an [`AppendRequest`]. The leader takes the log positions from its request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AppendResponse {
    Success,
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(Vote),
}

/// What the membership stores about each member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct MemberInfo {
    /// Random number that identifies the member's folder.
    pub(crate) incarnation: u64,
    /// How many times the group had been recovered from a single surviving member, at the time when this
    /// member joined.
    pub(crate) era: u64,
}

wire_fields!(MemberInfo { incarnation, era });

/// Payload of a log entry. It has three parts: a tag octet, the term in which the leader checked the write
/// batch for conflicts, and the write batch itself.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Proposal(pub(crate) Bytes);

/// Result of a committed entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ApplyOutcome {
    Applied,
    /// The entry's conflicts were checked in one term, but the entry was appended in another.
    Skipped,
}

const BLANK: u8 = b'B';
const MEMBERS: u8 = b'M';
const PROPOSAL: u8 = b'P';

impl Proposal {
    /// Length of the tag and the term.
    pub(super) const HEAD_OCTETS: usize = 9;

    /// Returns the octets that precede the write batch.
    pub(super) fn head(term: u64) -> [u8; Self::HEAD_OCTETS] {
        let mut head = [PROPOSAL; Self::HEAD_OCTETS];
        head[1..].copy_from_slice(&term.to_le_bytes());
        head
    }

    /// Returns the term in which the write batch was checked for conflicts, and the batch itself.
    pub(super) fn parts(&self) -> Result<(u64, Bytes)> {
        let mut input = Reader::new(self.0.clone());
        if input.octet()? != PROPOSAL {
            return Err(corrupt("log entry is not a proposal"));
        }
        let term = u64::take(&mut input)?;
        Ok((term, self.0.slice(Self::HEAD_OCTETS..)))
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} octets", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} octets", self.0.len())
    }
}

/// Encodes the payload of a log entry for disk and network.
pub(super) fn encode_payload(payload: &EntryPayload<Proposal, GroupMembership>) -> Bytes {
    match payload {
        EntryPayload::Blank => Bytes::from_static(&[BLANK]),
        EntryPayload::Normal(proposal) => proposal.0.clone(),
        EntryPayload::Membership(members) => {
            let mut out = Writer::default();
            out.octet(MEMBERS);
            members.put(&mut out);
            out.finish()
        }
    }
}

/// Decodes the payload of a log entry.
pub(super) fn decode_payload(octets: Bytes) -> Result<EntryPayload<Proposal, GroupMembership>> {
    match octets.first() {
        Some(&BLANK) if octets.len() == 1 => Ok(EntryPayload::Blank),
        Some(&PROPOSAL) if octets.len() > Proposal::HEAD_OCTETS => Ok(EntryPayload::Normal(Proposal(octets))),
        Some(&MEMBERS) => {
            let mut input = Reader::new(octets.slice(1..));
            let members = GroupMembership::take(&mut input)?;
            input.end()?;
            Ok(EntryPayload::Membership(members))
        }
        _ => Err(corrupt("log entry payload")),
    }
}

pub(super) fn log_id(term: u64, index: u64) -> LogId {
    openraft::LogId { leader_id: CommittedLeaderIdOf::<Types>::new(term), index }
}

/// Returns the entry's index in the write-ahead log. That log counts from 1, whereas openraft counts from 0.
pub(super) fn wal_index(id: &LogId) -> u64 {
    id.index + 1
}

impl Wire for LogId {
    fn put(&self, out: &mut Writer) {
        self.leader_id.term.put(out);
        self.index.put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        Ok(log_id(u64::take(input)?, u64::take(input)?))
    }
}

impl Wire for Vote {
    fn put(&self, out: &mut Writer) {
        self.leader_id.term.put(out);
        self.leader_id.voted_for.put(out);
        self.committed.put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        let term = u64::take(input)?;
        let voted_for = u64::take(input)?;
        Ok(Self::from_leader_id(LeaderId { term, voted_for }, bool::take(input)?))
    }
}

impl Wire for GroupMembership {
    fn put(&self, out: &mut Writer) {
        self.get_joint_config().put(out);
        let nodes: Vec<(u64, MemberInfo)> = self.nodes().map(|(id, voter)| (*id, *voter)).collect();
        nodes.put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        let voters = Wire::take(input)?;
        let nodes: std::collections::BTreeMap<u64, MemberInfo> = Wire::take(input)?;
        if nodes.is_empty() {
            // The membership is empty if the group is not bootstrapped yet.
            return Ok(Self::default());
        }
        Self::new(voters, nodes).map_err(|_| corrupt("group membership"))
    }
}

impl Wire for StoredMembers {
    fn put(&self, out: &mut Writer) {
        self.log_id().put(out);
        self.membership().put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        Ok(StoredMembership::new(Wire::take(input)?, Wire::take(input)?))
    }
}

impl Wire for LogEntry {
    fn put(&self, out: &mut Writer) {
        self.log_id.put(out);
        out.octets(&encode_payload(&self.payload));
    }

    fn take(input: &mut Reader) -> Result<Self> {
        let log_id = LogId::take(input)?;
        Ok(Self { log_id, payload: decode_payload(input.octets()?)? })
    }
}

wire_fields!(AppendRequest { vote, prev_log_id, entries, leader_commit });
wire_fields!(RaftVoteResponse { vote, vote_granted, last_log_id });

/// Carries only whether the election follows a transfer of leadership. The decoded request names the candidate's own
/// vote as the authority, which overrides no lease until the receiver has replaced it.
impl Wire for RaftVoteRequest {
    fn put(&self, out: &mut Writer) {
        self.vote.put(out);
        self.last_log_id.put(out);
        self.leadership_transfer_from.is_some().put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        let vote = Vote::take(input)?;
        let last_log_id = Wire::take(input)?;
        Ok(Self { vote, last_log_id, leadership_transfer_from: bool::take(input)?.then_some(vote) })
    }
}

impl Wire for AppendResponse {
    fn put(&self, out: &mut Writer) {
        match self {
            Self::Success => out.octet(0),
            Self::PartialSuccess(matching) => {
                out.octet(1);
                matching.put(out);
            }
            Self::Conflict => out.octet(2),
            Self::HigherVote(vote) => {
                out.octet(3);
                vote.put(out);
            }
        }
    }

    fn take(input: &mut Reader) -> Result<Self> {
        match input.octet()? {
            0 => Ok(Self::Success),
            1 => Ok(Self::PartialSuccess(Wire::take(input)?)),
            2 => Ok(Self::Conflict),
            3 => Ok(Self::HigherVote(Wire::take(input)?)),
            _ => Err(corrupt("AppendEntries response")),
        }
    }
}
