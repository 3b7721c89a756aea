//! Exposes all decoders of stored data as checks for fuzz targets and tests. This module is built only for
//! fuzzing and tests; the decoders stay private in their modules.

use sterna_storage_bodies as bodies;
use sterna_storage_directory as directory;
use sterna_storage_kv as kv;
use sterna_storage_kv::fuzzing::Check;
use sterna_storage_mail::{mailstore, queue};
use sterna_storage_raft::{self as raft, cluster};

use crate::{ALL_TABLES, backup, migrate};

/// Covers the keys and values of all tables, so a new table needs no check of its own.
const TABLE_CHECKS: &[Check] = &[|octets| kv::fuzzing::any_table(&ALL_TABLES, octets)];

/// Returns all checks. Only append: the fuzz corpus refers to their positions. The check of the tables also fills
/// the positions of the checks that it has replaced.
pub fn all_checks() -> Vec<Check> {
    [
        kv::lsm::fuzzing::CHECKS,
        mailstore::fuzzing::CHECKS,
        bodies::fuzzing::CHECKS,
        queue::fuzzing::CHECKS,
        directory::fuzzing::CHECKS,
        raft::fuzzing::CHECKS,
        cluster::fuzzing::CHECKS,
        migrate::fuzzing::CHECKS,
        kv::data_loss::CHECKS,
        &[TABLE_CHECKS[0]; 6],
        backup::fuzzing::CHECKS,
        mailstore::fuzzing::INDEX_CHECKS,
        mailstore::fuzzing::HOLD_CHECKS,
        directory::fuzzing::TOKEN_CHECKS,
        mailstore::fuzzing::DEVICE_CHECKS,
        &[TABLE_CHECKS[0]; 3],
        directory::fuzzing::ALIAS_CHECKS,
        mailstore::fuzzing::RANGE_CHECKS,
        directory::fuzzing::ACCOUNT_CHECKS,
        mailstore::fuzzing::ORIGIN_CHECKS,
        mailstore::fuzzing::WITHHELD_CHECKS,
        mailstore::fuzzing::IDENTITY_CHECKS,
        sterna_storage_mail::submissions::fuzzing::CHECKS,
        mailstore::fuzzing::EMAIL_CHECKS,
        sterna_storage_auxiliary::spam::fuzzing::CHECKS,
        mailstore::fuzzing::SHARE_CHECKS,
        directory::fuzzing::SCIM_CHECKS,
        TABLE_CHECKS,
        directory::fuzzing::DKIM_CHECKS,
        &[TABLE_CHECKS[0]; 3],
        directory::fuzzing::LINK_CHECKS,
        TABLE_CHECKS,
        sterna_storage_mail::account_index::fuzzing::CHECKS,
        directory::fuzzing::LAST_ACCESS_CHECKS,
        TABLE_CHECKS,
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;
    use sterna_storage_kv::fuzzing::check;

    use super::*;

    proptest! {
        #[test]
        fn arbitrary_stored_records_never_panic(
            mut octets in proptest::collection::vec(any::<u8>(), 0..200), versioned: bool,
        ) {
            if let (true, Some(first)) = (versioned, octets.first_mut()) {
                *first = 1;
            }
            let octets = Bytes::from(octets);
            all_checks().into_iter().for_each(|one| check(one, &octets));
        }
    }
}
