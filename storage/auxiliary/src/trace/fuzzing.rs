//! Fuzz checks of everything that the trace decodes.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, record};
use sterna_storage_types::Result;

use super::keys::{self, Log};
use super::step::StoredSteps;

/// The order is part of the fuzz corpus, so add new checks only at the end.
pub const CHECKS: &[Check] = &[record::<StoredSteps<'static>>, key];

fn key(octets: &Bytes) -> Result<()> {
    keys::period_in(Log::Trace, octets)?;
    keys::message_in_steps(Log::Trace, octets)?;
    keys::message_in_term(Log::Trace, octets).map(drop)
}
