//! The list of all fuzz checks.

use super::helpers::Check;
use crate::{backup, bodies, certificates, cluster, directory, kv, mailstore, migrate, queue, raft, trace};

/// Returns all checks. Only append: the fuzz corpus refers to their positions.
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
        certificates::fuzzing::CHECKS,
        trace::fuzzing::CHECKS,
        backup::fuzzing::CHECKS,
        mailstore::fuzzing::INDEX_CHECKS,
        mailstore::fuzzing::HOLD_CHECKS,
        directory::fuzzing::TOKEN_CHECKS,
        mailstore::fuzzing::DEVICE_CHECKS,
        crate::doctor::CHECKS,
        directory::fuzzing::ALIAS_CHECKS,
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::fuzzing::check;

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
