//! Fuzz checks for the stored forms of the index of accounts. Add new checks only at the end.

use sterna_storage_kv::fuzzing::{Check, record};

use super::build::BuildState;
use super::entry::IndexedAccount;

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[record::<IndexedAccount>, record::<BuildState>];
