//! Fuzz checks for everything that is decoded from a backup.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::records::{CopiedObject, Manifest, TableIndex};
use super::state::BackupState;
use super::table::decode_pairs;

/// The fuzz corpus depends on the order of these checks, so only append.
pub(crate) const CHECKS: &[Check] =
    &[record::<TableIndex>, record::<Manifest>, copied_object, pairs, record::<BackupState>];

fn copied_object(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(CopiedObject::decode(octets)?.encode()))
}

fn pairs(octets: &Bytes) -> Result<()> {
    decode_pairs(octets.clone()).map(drop)
}
