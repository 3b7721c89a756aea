//! Fuzz checks of everything that the queue decodes.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::entry::{EntryHeader, QUEUE_ENTRIES};
use super::sent::SentRecord;

/// The order is part of the fuzz corpus, so add new checks only at the end.
pub const CHECKS: &[Check] = &[record::<EntryHeader>, id, record::<SentRecord>];

fn id(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| {
        let id = QUEUE_ENTRIES.parse(octets)?;
        assert_eq!(id.to_string().parse().ok(), Some(id));
        Ok(QUEUE_ENTRIES.key(id))
    })
}
