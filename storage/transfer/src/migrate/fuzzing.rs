//! Fuzz checks of everything that a migration decodes.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::markers::{MIGRATED_OBJECTS, SourceMarker, TargetMarker};

/// The order is part of the fuzz corpus, so add new checks only at the end.
pub(crate) const CHECKS: &[Check] = &[record::<SourceMarker>, record::<TargetMarker>, noted];

/// Decodes the key which records that an object has been copied.
fn noted(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(MIGRATED_OBJECTS.key(MIGRATED_OBJECTS.parse(octets)?)))
}
