//! Fuzz checks of all stored forms of the cluster roster.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_kv::table::Value;
use sterna_storage_types::Result;

use super::records::{ClusterRecord, KeyHolderRecord, NodeRecord, PrimaryRegionRecord, TokenRecord};
use super::regions::{Abilities, NamedStandbys, Regions};

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[
    record::<ClusterRecord>,
    record::<NodeRecord>,
    record::<TokenRecord>,
    last_node,
    record::<PrimaryRegionRecord>,
    record::<Regions>,
    record::<Abilities>,
    record::<KeyHolderRecord>,
    record::<NamedStandbys>,
];

fn last_node(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(u64::from_value(octets)?.to_value()))
}
