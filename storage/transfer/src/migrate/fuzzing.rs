//! Fuzz checks of everything that a migration decodes.

use bytes::Bytes;
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::markers::{SourceMarker, TargetMarker, copied_object, upload_prefix};

/// The order is part of the fuzz corpus, so add new checks only at the end.
pub(crate) const CHECKS: &[Check] = &[record::<SourceMarker>, record::<TargetMarker>, noted];

/// Decodes a metadata key of a migration. Such a key records that an object is being copied or has been
/// copied.
fn noted(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| {
        let name = ObjectName::from_migration_key(octets)?;
        let upload = name.append_to(upload_prefix()).finish();
        assert_eq!(ObjectName::from_migration_key(&upload).expect("a generated key decodes"), name);
        Ok(copied_object(|key| name.append_to(key)))
    })
}
