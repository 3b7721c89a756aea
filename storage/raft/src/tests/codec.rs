//! Encoding: all records round-trip, and invalid input is rejected without a panic.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, VoteRequest, VoteResponse};
use openraft::{EntryPayload, Membership, StoredMembership};
use proptest::prelude::*;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::engine::{
    Call, Chunk, ChunkLimit, CommitRequest, Committed, Mutation, Version, Versionstamp,
};
use sterna_storage_types::Error;

use crate::codec::wire;
use crate::fuzzing::CHECKS;
use crate::rpc::message::{
    AdminCommand, ChangesOf, DigestReply, DigestRequest, Get, GetRange, GroupRequest, LeaderTransfer,
    ReplicaInfo, Request, Response, StoredVote,
};
use crate::storage::member_history::MemberHistory;
use crate::storage::snapshot::message::{PartReply, SnapshotPart, SnapshotTrailer};
use crate::type_config::{
    AppendRequest, AppendResponse, GroupMembership, LogEntry, MemberInfo, Proposal, Vote, log_id,
};

fn octets() -> impl Strategy<Value = Bytes> {
    proptest::collection::vec(any::<u8>(), 0..40).prop_map(Bytes::from)
}

fn range() -> impl Strategy<Value = KeyRange> {
    (octets(), octets()).prop_map(|(begin, end)| KeyRange { begin, end })
}

fn mutation() -> impl Strategy<Value = Mutation> {
    let stamped = || proptest::collection::vec(any::<u8>(), 10..40).prop_map(Bytes::from);
    prop_oneof![
        (octets(), octets()).prop_map(|(key, value)| Mutation::Set(key, value)),
        octets().prop_map(Mutation::Clear),
        range().prop_map(Mutation::ClearRange),
        (octets(), any::<i64>()).prop_map(|(key, delta)| Mutation::Add(key, delta)),
        (octets(), any::<u64>()).prop_map(|(key, value)| Mutation::Max(key, value)),
        (octets(), any::<u64>()).prop_map(|(key, value)| Mutation::Min(key, value)),
        (stamped(), octets()).prop_map(|(key, value)| {
            let offset = key.len() - 10;
            Mutation::SetVersionstampedKey { key, offset, value }
        }),
        (octets(), stamped()).prop_map(|(key, value)| {
            let offset = value.len() - 10;
            Mutation::SetVersionstampedValue { key, value, offset }
        }),
    ]
}

fn commit() -> impl Strategy<Value = CommitRequest> {
    let ranges = || proptest::collection::vec(range(), 0..4);
    let mutations = proptest::collection::vec(mutation(), 0..6);
    (any::<Option<u64>>(), ranges(), ranges(), mutations).prop_map(|(read, reads, writes, mutations)| {
        CommitRequest {
            read_version: read.map(Version),
            read_conflicts: reads,
            write_conflicts: writes,
            mutations,
        }
    })
}

fn members() -> impl Strategy<Value = GroupMembership> {
    let nodes = proptest::collection::btree_map(any::<u64>(), any::<u64>(), 1..6);
    (nodes, any::<bool>()).prop_map(|(nodes, is_joint)| {
        let first: BTreeSet<u64> = nodes.keys().copied().take(1).collect();
        let all: BTreeSet<u64> = nodes.keys().copied().collect();
        let configs = if is_joint { vec![first, all] } else { vec![first] };
        let voter = |(node, incarnation)| (node, MemberInfo { incarnation, era: incarnation % 3 });
        let nodes: BTreeMap<u64, MemberInfo> = nodes.into_iter().map(voter).collect();
        Membership::new(configs, nodes).expect("voters are nodes")
    })
}

fn entry() -> impl Strategy<Value = LogEntry> {
    let payload = prop_oneof![
        Just(EntryPayload::Blank),
        members().prop_map(EntryPayload::Membership),
        (any::<u64>(), proptest::collection::vec(any::<u8>(), 1..40)).prop_map(|(term, batch)| {
            EntryPayload::Normal(Proposal([&Proposal::head(term)[..], &batch].concat().into()))
        }),
    ];
    (any::<u64>(), any::<u64>(), payload)
        .prop_map(|(term, index, payload)| LogEntry { log_id: log_id(term, index), payload })
}

fn vote() -> impl Strategy<Value = Vote> {
    (any::<u64>(), any::<u64>(), any::<bool>()).prop_map(|(term, node, is_committed)| {
        if is_committed { Vote::new_committed(term, node) } else { Vote::new(term, node) }
    })
}

fn place() -> impl Strategy<Value = Option<crate::type_config::LogId>> {
    any::<Option<(u64, u64)>>().prop_map(|id| id.map(|(term, index)| log_id(term, index)))
}

fn append() -> impl Strategy<Value = AppendRequest> {
    (vote(), place(), proptest::collection::vec(entry(), 0..4), place()).prop_map(
        |(vote, prev_log_id, entries, leader_commit)| AppendEntriesRequest {
            vote,
            prev_log_id,
            entries,
            leader_commit,
        },
    )
}

fn part() -> impl Strategy<Value = SnapshotPart> {
    let pairs = proptest::collection::vec((octets(), octets()), 0..5);
    let ending = proptest::option::of((any::<(u64, u64)>(), place(), members()));
    (any::<(u64, u64, u64)>(), vote(), pairs, ending).prop_map(
        |((transfer, version, number), vote, pairs, ending)| {
            let ending = ending.map(|((term, index), at, members)| {
                let known = members.nodes().map(|(node, voter)| (*node, voter.incarnation)).collect();
                let members = StoredMembership::new(at, members);
                SnapshotTrailer { last: log_id(term, index), roster: MemberHistory { members, known } }
            });
            SnapshotPart { transfer, vote, version: Version(version), number, pairs, ending }
        },
    )
}

fn stored_vote() -> impl Strategy<Value = StoredVote> {
    (any::<(u64, u64)>(), vote()).prop_map(|((node, incarnation), vote)| StoredVote {
        node,
        incarnation,
        vote,
    })
}

fn call() -> impl Strategy<Value = Request> {
    let ballot = || {
        (vote(), place(), any::<bool>()).prop_map(|(vote, last, is_transfer)| VoteRequest {
            leadership_transfer_from: is_transfer.then_some(vote),
            ..VoteRequest::new(vote, last)
        })
    };
    let get = || (any::<u64>(), octets()).prop_map(|(at, key)| Get { at: Version(at), key });
    let limit = any::<(u32, u32, bool)>().prop_map(|(pairs, octets, reverse)| ChunkLimit {
        pairs: pairs as usize,
        octets: octets as usize,
        reverse,
    });
    let succession = (vote(), any::<u64>(), place())
        .prop_map(|(from_leader, to, last_log_id)| LeaderTransfer { from_leader, to, last_log_id });
    prop_oneof![
        append().prop_map(Request::Append),
        ballot().prop_map(Request::Vote),
        ballot().prop_map(Request::PreVote),
        succession.prop_map(Request::Lead),
        part().prop_map(Request::Part),
        Just(Request::Introduce(())),
        Just(Request::ReadIndex(())),
        stored_vote().prop_map(Request::ReadIndexWith),
        Just(Request::StoredVote(())),
        (get(), any::<bool>()).prop_map(|(Get { at, key }, is_disputed)| Request::Digest(DigestRequest {
            at,
            begin: key,
            is_disputed
        })),
        Just(Request::ReadVersion(())),
        get().prop_map(Request::Get),
        (any::<u64>(), range(), limit).prop_map(|(at, range, limit)| Request::Range(GetRange {
            at: Version(at),
            range,
            limit
        })),
        commit().prop_map(Request::Commit),
        proptest::collection::vec(octets(), 0..4).prop_map(Request::Bundle),
        (octets(), any::<bool>()).prop_map(|(request, commits)| Request::Call(Call { request, commits })),
        get().prop_map(Request::Watch),
        (any::<u64>(), proptest::collection::btree_set(any::<u32>(), 0..4))
            .prop_map(|(after, watched)| Request::ChangesOf(ChangesOf { after: Version(after), watched })),
        any::<(u8, u64)>().prop_map(|(which, node)| Request::Manage(match which % 4 {
            0 => AdminCommand::AddLearner(node),
            1 => AdminCommand::AddVoter(node),
            2 => AdminCommand::Remove(node),
            _ => AdminCommand::Transfer(node),
        })),
    ]
}

fn answer() -> impl Strategy<Value = Response> {
    let appended = prop_oneof![
        Just(AppendResponse::Success),
        place().prop_map(AppendResponse::PartialSuccess),
        Just(AppendResponse::Conflict),
        vote().prop_map(AppendResponse::HigherVote),
    ];
    let received = prop_oneof![
        any::<u64>().prop_map(PartReply::Parts),
        Just(PartReply::Unknown(())),
        vote().prop_map(PartReply::Installed),
        vote().prop_map(PartReply::Outvoted),
    ];
    let error = prop_oneof![
        Just(Error::Conflict),
        Just(Error::TooOld),
        Just(Error::CommitUnknown),
        any::<String>().prop_map(|text| Error::Unavailable(text.into())),
        any::<String>().prop_map(|text| Error::DiskFull(text.into())),
        any::<String>().prop_map(|text| Error::TooLarge(text.into())),
    ];
    let chunk = (proptest::collection::vec((octets(), octets()), 0..5), any::<bool>());
    prop_oneof![
        appended.prop_map(Response::Appended),
        (vote(), place(), any::<bool>())
            .prop_map(|(vote, last, granted)| Response::Balloted(VoteResponse::new(vote, last, granted))),
        any::<bool>().prop_map(Response::Led),
        received.prop_map(Response::Received),
        any::<(u64, bool)>()
            .prop_map(|(incarnation, is_new)| Response::Introduced(ReplicaInfo { incarnation, is_new })),
        any::<u64>().prop_map(Response::ReadIndex),
        proptest::option::of(stored_vote()).prop_map(Response::StoredVote),
        any::<u64>().prop_map(|version| Response::Version(Version(version))),
        proptest::option::of(octets()).prop_map(Response::Value),
        chunk.prop_map(|(pairs, more)| Response::Chunk(Chunk { pairs, more })),
        any::<(u64, u16)>().prop_map(|(version, order)| {
            let version = Version(version);
            Response::Committed(Committed { version, versionstamp: Versionstamp::new(version, order) })
        }),
        any::<bool>().prop_map(Response::Watched),
        (octets(), any::<bool>(), any::<bool>()).prop_map(|(hash, is_outvoted, is_copy)| Response::Digest(
            DigestReply { hash, is_outvoted, is_copy }
        )),
        proptest::collection::vec(octets(), 0..4).prop_map(Response::Bundle),
        Just(Response::Managed(())),
        any::<Option<u64>>().prop_map(Response::NotLeader),
        Just(Response::Stranger(())),
        error.prop_map(Response::Failed),
    ]
}

proptest! {
    #[test]
    fn raft_calls_round_trip(group in "[a-z]{1,8}", to: u64, from: u64, call in call()) {
        let envelope = GroupRequest { group, to, from, call };
        let octets = envelope.encode();
        let read = GroupRequest::decode(&octets).expect("decodes");
        prop_assert_eq!(read.encode(), octets.clone());
        prop_assert_eq!(format!("{read:?}"), format!("{envelope:?}"));
        for length in 0..octets.len() {
            prop_assert!(GroupRequest::decode(&octets.slice(..length)).is_err(), "cut to {length} octets");
        }
    }

    #[test]
    fn raft_replies_round_trip(answer in answer()) {
        let octets = answer.encode();
        let read = Response::decode(&octets).expect("decodes");
        prop_assert_eq!(read.encode(), octets);
    }

    #[test]
    fn damaged_raft_calls_are_rejected(call in call(), at: prop::sample::Index, octet: u8) {
        let envelope = GroupRequest { group: "mail".into(), to: 1, from: 2, call };
        let mut octets = envelope.encode().to_vec();
        let at = at.index(octets.len());
        octets[at] = octet;
        let octets = bytes::Bytes::from(octets);
        CHECKS.iter().for_each(|check| sterna_storage_kv::fuzzing::check(*check, &octets));
    }

    #[test]
    fn raft_membership_round_trips(members in members(), at in place()) {
        let known = members.nodes().map(|(node, voter)| (*node, voter.incarnation)).collect();
        let roster = MemberHistory { members: StoredMembership::new(at, members), known };
        prop_assert_eq!(MemberHistory::decode(&roster.encode()).expect("decodes"), roster);
    }
}

#[test]
fn oversized_list_length_is_rejected_before_allocation() {
    let octets = Bytes::from_static(&[1, 0xff, 0xff, 0xff, 0xff]);
    assert!(wire::decode::<Vec<u64>>(1, &octets).is_err());
}
