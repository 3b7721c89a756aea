//! Fuzz checks of all stored forms of certificates.

use sterna_storage_kv::fuzzing::{Check, record};

use super::records::{AccountRecord, CertificateRecord, ChallengeRecord, FailedOrderRecord};

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[
    record::<CertificateRecord>,
    record::<AccountRecord>,
    record::<FailedOrderRecord>,
    record::<ChallengeRecord>,
];
