//! Fuzz checks for the stored forms of submissions.

use sterna_storage_kv::fuzzing::{Check, record};

use super::records::{Statuses, SubmissionChange, SubmissionRecord, Totals};
use super::scheduled::Scheduled;

/// The order is part of the fuzz corpus, so add new checks only at the end.
pub const CHECKS: &[Check] = &[
    record::<SubmissionRecord>,
    record::<Statuses>,
    record::<Totals>,
    record::<SubmissionChange>,
    record::<Scheduled>,
];
