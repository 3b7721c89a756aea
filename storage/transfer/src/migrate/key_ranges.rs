//! Key ranges that a migration copies, and the database to which each range belongs. Only keys that are
//! specific to the old engine or its processes are skipped, so new kinds of keys are copied by default.

use bytes::Bytes;
use sterna_storage_bodies as bodies;
use sterna_storage_directory as directory;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::table::Migration;

/// Returns the ranges of the directory that no migration copies.
fn bound_to_engine() -> Vec<KeyRange> {
    let tables = directory::TABLES.to_vec().into_iter();
    tables
        .filter(|table| matches!(table.fates.migration, Migration::Dropped(_)))
        .map(|table| table.range())
        .collect()
}

/// Returns the ranges that are not copied.
fn skipped_ranges() -> Vec<KeyRange> {
    // The heartbeats belong to processes that have ended. The queue claims of these processes are copied, and
    // are taken over like the claims of any stopped node.
    let heartbeats = KeyRange::prefix(&[subspace::NODE]);
    let workers = KeyRange::prefix(&[subspace::WORKER]);
    // Only the first releases have written the outbox, and nothing reads it.
    let outbox = KeyRange::prefix(&[subspace::OUTBOX]);
    // The new nodes have created a cluster of their own.
    let cluster = KeyRange::prefix(&[subspace::CLUSTER]);
    // The store clock is copied separately, in each database, while no process updates it.
    let clock = KeyRange::prefix(&[subspace::CLOCK]);
    let marks = KeyRange::prefix(&[subspace::MIGRATION]);
    // The new installation makes backups of its own.
    let backups = KeyRange::prefix(&[subspace::BACKUP]);
    let mut all = vec![heartbeats, workers, outbox, cluster, clock, marks, backups];
    let of_bodies = bodies::TABLES.to_vec().into_iter();
    all.extend(
        of_bodies.filter(|table| table.fates.migration != Migration::Copied).map(|table| table.range()),
    );
    all.extend(bound_to_engine());
    all
}

/// Returns all ranges to copy, in key order.
pub(super) fn copied_ranges() -> Vec<(KeyRange, DatabaseRole)> {
    all_but(skipped_ranges()).into_iter().flat_map(by_role).collect()
}

/// Returns the ranges of one database that are copied while its nodes run, in key order. The nodes keep their
/// heartbeats, leases and identities.
pub(super) fn live_ranges(role: DatabaseRole) -> Vec<KeyRange> {
    let config = KeyRange::new(vec![subspace::CLUSTER], vec![subspace::DIRECTORY + 1]);
    match role {
        DatabaseRole::Mail => all_but(vec![
            config,
            KeyRange::prefix(&[subspace::OUTBOX]),
            KeyRange::prefix(&[subspace::MIGRATION]),
        ]),
        DatabaseRole::Config => {
            let all = all_but(bound_to_engine());
            all.iter().filter_map(|range| range.intersection(&config)).collect()
        }
    }
}

const _: () = assert!(subspace::CLUSTER + 1 == subspace::DIRECTORY);

/// Returns the ranges between the gaps.
fn all_but(mut gaps: Vec<KeyRange>) -> Vec<KeyRange> {
    gaps.sort_by(|one, other| one.begin.cmp(&other.begin));
    let end = KeyRange::new(Bytes::from_static(&[subspace::ENGINE]), Bytes::new());
    let mut kept = Vec::new();
    let mut begin = Bytes::from_static(&[0]);
    for gap in gaps.into_iter().chain([end]) {
        kept.push(KeyRange::new(begin, gap.begin));
        begin = gap.end;
    }
    kept
}

/// Returns the ranges of one database that a backup contains: the ranges that a migration copies, and the
/// store clock.
pub(crate) fn backed_up_ranges(role: DatabaseRole) -> Vec<KeyRange> {
    let mut ranges: Vec<_> =
        copied_ranges().into_iter().filter(|(_, found)| *found == role).map(|(range, _)| range).collect();
    ranges.push(KeyRange::prefix(&[subspace::CLOCK]));
    ranges.sort_by(|one, other| one.begin.cmp(&other.begin));
    ranges
}

/// Splits the range into the parts that belong to the mail database and to the config database.
fn by_role(range: KeyRange) -> impl Iterator<Item = (KeyRange, DatabaseRole)> {
    let directory = KeyRange::prefix(&[subspace::DIRECTORY]);
    let below = KeyRange::new(range.begin.clone(), range.end.clone().min(directory.begin.clone()));
    let above = KeyRange::new(range.begin.clone().max(directory.end.clone()), range.end.clone());
    let within = KeyRange::new(range.begin.max(directory.begin), range.end.min(directory.end));
    let parts = [(below, DatabaseRole::Mail), (within, DatabaseRole::Config), (above, DatabaseRole::Mail)];
    parts.into_iter().filter(|(range, _)| !range.is_empty())
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::table::{Backup, DatabaseKind, Fates};

    use super::*;

    #[test]
    fn ranges_follow_the_fates_of_tables() {
        for table in crate::ALL_TABLES.to_vec() {
            let role = match table.database {
                DatabaseKind::Mail | DatabaseKind::Each => DatabaseRole::Mail,
                DatabaseKind::Config => DatabaseRole::Config,
                DatabaseKind::Node => continue,
            };
            let stopped = copied_ranges().into_iter().filter(|(_, of)| *of == role).map(|(range, _)| range);
            let found = [backed_up_ranges(role), stopped.collect(), live_ranges(role)]
                .map(|ranges| ranges.iter().any(|range| range.contains(table.prefix)));
            let Fates { backup, migration, .. } = table.fates;
            let is_dropped = matches!(migration, Migration::Dropped(_));
            assert_eq!(
                found,
                [backup == Backup::Copied, migration == Migration::Copied, !is_dropped],
                "{}",
                table.name
            );
        }
    }

    #[test]
    fn every_key_is_copied_once_or_skipped() {
        let routes = copied_ranges();
        let behind = skipped_ranges();
        assert!(routes.windows(2).all(|pair| pair[0].0.end <= pair[1].0.begin), "in order");
        for first in 0..subspace::ENGINE {
            for second in 0..=u8::MAX {
                let key = [first, second, 7];
                let places: Vec<_> = routes.iter().filter(|(range, _)| range.contains(&key)).collect();
                let stays = behind.iter().filter(|range| range.contains(&key)).count();
                assert_eq!(places.len() + stays, 1, "{key:?}");
                let is_directory = first == subspace::DIRECTORY;
                assert!(places.iter().all(|(_, role)| (*role == DatabaseRole::Config) == is_directory));
            }
        }
        let stays = |key: &[u8]| behind.iter().any(|range| range.contains(key));
        for key in [&b"Nx"[..], b"X\x01", b"c\x01", b"t", b"wt", b"ks", b"bh", b"dlx", b"dt", b"dv"] {
            assert!(stays(key), "{key:?}");
        }
        for key in [&b"bi"[..], b"bk", b"bo", b"dD", b"Ix", b"ix", b"Q", b"M"] {
            assert!(!stays(key), "{key:?}");
        }
    }
}
