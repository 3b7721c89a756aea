//! Key ranges that a migration or a backup copies, and the database to which each range belongs. The tables declare
//! what is skipped, so the keys of a later release are copied by default.

use bytes::Bytes;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::table::{Backup, DatabaseKind, Fates, Migration};

use crate::store_tables::STORE_TABLES;

/// Returns the ranges of the tables that an operation drops. A subspace that has no other table is one range.
fn dropped_ranges(is_dropping: fn(&Fates) -> bool) -> Vec<KeyRange> {
    let mut tables = STORE_TABLES.to_vec();
    tables.retain(|table| table.database != DatabaseKind::Node);
    let mut ranges = Vec::new();
    for table in tables.iter().filter(|table| is_dropping(&table.fates)) {
        let space = &table.prefix[..1];
        let is_whole =
            tables.iter().all(|other| !other.prefix.starts_with(space) || is_dropping(&other.fates));
        let range = if is_whole { KeyRange::prefix(space) } else { table.range() };
        if !ranges.contains(&range) {
            ranges.push(range);
        }
    }
    ranges
}

/// Like [`dropped_ranges`], for a copy from which another installation starts.
fn skipped_ranges(is_dropping: fn(&Fates) -> bool) -> Vec<KeyRange> {
    let mut ranges = dropped_ranges(is_dropping);
    // That installation makes backups of its own. Their tables are declared above this module.
    ranges.retain(|range| !range.begin.starts_with(&[subspace::BACKUP]));
    ranges.push(KeyRange::prefix(&[subspace::BACKUP]));
    ranges
}

/// Returns the ranges of all tables, in key order.
pub(crate) fn all_ranges() -> Vec<(KeyRange, DatabaseRole)> {
    all_but(Vec::new()).into_iter().flat_map(by_role).collect()
}

/// Returns all ranges that the migration of a stopped installation copies, in key order.
pub(super) fn copied_ranges() -> Vec<(KeyRange, DatabaseRole)> {
    let skipped = skipped_ranges(|fates| fates.migration != Migration::Copied);
    all_but(skipped).into_iter().flat_map(by_role).collect()
}

/// Returns the ranges of one database that are copied while its nodes run, in key order. The nodes keep their
/// heartbeats, leases and identities.
pub(super) fn live_ranges(role: DatabaseRole) -> Vec<KeyRange> {
    ranges_of(role, dropped_ranges(|fates| matches!(fates.migration, Migration::Dropped(_))))
}

/// Returns the ranges of one database that a backup contains, in key order.
pub(crate) fn backed_up_ranges(role: DatabaseRole) -> Vec<KeyRange> {
    let mut ranges = ranges_of(role, skipped_ranges(|fates| fates.backup != Backup::Copied));
    if role == DatabaseRole::Config {
        // Each database has a store clock.
        ranges.push(KeyRange::prefix(&[subspace::CLOCK]));
    }
    ranges
}

/// Returns the ranges of one database between the gaps.
fn ranges_of(role: DatabaseRole, gaps: Vec<KeyRange>) -> Vec<KeyRange> {
    let parts = all_but(gaps).into_iter().flat_map(by_role);
    parts.filter(|(_, found)| *found == role).map(|(range, _)| range).collect()
}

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

/// Splits the range into the parts that belong to the mail database and to the config database.
fn by_role(range: KeyRange) -> impl Iterator<Item = (KeyRange, DatabaseRole)> {
    let config = KeyRange::new(vec![subspace::CLUSTER], vec![subspace::DIRECTORY + 1]);
    let below = KeyRange::new(range.begin.clone(), range.end.clone().min(config.begin.clone()));
    let above = KeyRange::new(range.begin.clone().max(config.end.clone()), range.end.clone());
    let within = KeyRange::new(range.begin.max(config.begin), range.end.min(config.end));
    let parts = [(below, DatabaseRole::Mail), (within, DatabaseRole::Config), (above, DatabaseRole::Mail)];
    parts.into_iter().filter(|(range, _)| !range.is_empty())
}

const _: () = assert!(subspace::CLUSTER + 1 == subspace::DIRECTORY);

#[cfg(test)]
mod tests {
    use sterna_storage_kv::table::PartRole;

    use super::*;

    /// FoundationDB's commit journal does not list such keys, so a backup of the changes would lack them.
    #[test]
    fn backups_have_no_versionstamped_keys() {
        for table in crate::ALL_TABLES.to_vec() {
            let is_stamped = table.columns.iter().any(|column| column.role == PartRole::Versionstamp);
            assert!(!is_stamped || table.fates.backup != Backup::Copied, "{}", table.name);
        }
    }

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
    fn ranges_are_those_of_released_versions() {
        let text = |ranges: Vec<KeyRange>| {
            let bounds =
                |range: &KeyRange| format!("{}-{}", range.begin.escape_ascii(), range.end.escape_ascii());
            ranges.iter().map(bounds).collect::<Vec<_>>().join(" ")
        };
        let stopped = copied_ranges().into_iter().map(|(range, _)| range).collect();
        // No release before data format 18 has keys in the gaps `bRq` and `bRs`, and none before 2.0 in `7`,
        // or in the gaps of `x`, which are the searches across accounts.
        assert_eq!(
            text(stopped),
            r"\x00-7 8-N O-W Y-bRq bRr-bRs bRt-bh bi-c d-dl dm-dt du-dv dw-e e-k l-t u-w x-\xff"
        );
        assert_eq!(text(live_ranges(DatabaseRole::Mail)), r"\x00-X Y-c e-w x-\xff");
        assert_eq!(text(live_ranges(DatabaseRole::Config)), "c-dl dm-dt du-dv dw-e");
        assert_eq!(
            text(backed_up_ranges(DatabaseRole::Mail)),
            r"\x00-7 8-N O-W Y-bRq bRr-bRs bRt-bh bi-c e-k l-w x-xc xd-xj xk-xr xs-xt xu-xw xx-\xff"
        );
        assert_eq!(text(backed_up_ranges(DatabaseRole::Config)), "d-dl dm-dt du-dv dw-e t-u");
    }

    #[test]
    fn every_key_is_copied_once_or_skipped() {
        let routes = copied_ranges();
        let behind = skipped_ranges(|fates| fates.migration != Migration::Copied);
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
