//! Round-trip checks of everything that a group decodes from disk or from other nodes.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip};
use sterna_storage_types::Result;

use super::codec::wire::{self, Wire};
use super::rpc::message::{GroupRequest, Response};
use super::storage::hard_state::HardState;
use super::storage::identity::ReplicaIdentity;
use super::type_config::{decode_payload, encode_payload};
use crate::storage::member_history::MemberHistory;

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[
    record::<GroupRequest>,
    record::<Response>,
    record::<HardState>,
    record::<ReplicaIdentity>,
    record::<MemberHistory>,
    payload,
];

fn record<R: Wire>(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(wire::encode(1, &wire::decode::<R>(1, octets)?)))
}

fn payload(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(encode_payload(&decode_payload(octets.clone())?)))
}
