//! The list of all tables of the product. This is the lowest crate that sees them all.

use sterna_storage_kv::table::Tables;

use crate::store_tables::STORE_TABLES;
use crate::{backup, migrate, standby};

/// Every kind of stored data.
pub static ALL_TABLES: Tables = Tables::Joined(&[&STORE_TABLES, &TABLES]);

/// The tables of this crate.
static TABLES: Tables = Tables::Joined(&[
    &backup::request::TABLES,
    &backup::state::TABLES,
    &backup::tasks::TABLES,
    &migrate::markers::TABLES,
    &migrate::online::phases::TABLES,
    &standby::hand_over_tables::TABLES,
    &standby::held_mail::TABLES,
    &standby::outstanding::TABLES,
]);

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use sterna_storage_bodies::ObjectName;
    use sterna_storage_kv::table::{Deletion, Fates, Merge, Rename, Restore, Rotation, Undelete};
    use sterna_storage_kv::testing::tables::{assert_keys, problems};
    use sterna_storage_types::{BodyId, DomainId};

    use super::*;
    use crate::backup::{request, state, tasks};
    use crate::migrate::markers;
    use crate::migrate::online::phases;
    use crate::standby::{hand_over_tables, held_mail, outstanding};

    #[test]
    fn keys_are_those_of_released_versions() {
        let one = BodyId(*b"0123456789abcdef");
        let other = BodyId(*b"ghijklmnopqrstuv");
        let body = ObjectName::Body(one);
        assert_keys(
            &TABLES,
            &[
                (request::BACKUP_REQUESTS.key(1), b"kr\0\0\0\0\0\0\0\x01"),
                (state::BACKUP_STATE.key(), b"ks"),
                (state::BACKUP_GENERATION.key(), b"lg"),
                (state::BACKUP_LEASE.key(), b"kh"),
                (state::BACKUP_SCRUB.key(), b"kc"),
                (state::BACKUP_SCRUB_LEASE.key(), b"kl"),
                (state::BACKUP_UPLOADS.key(body), b"km\x000123456789abcdef"),
                (state::FORMER_IDS.key(one.0), b"kf0123456789abcdef"),
                (state::STANDBY_OBJECTS.key(ObjectName::DomainKey(DomainId(1))), b"ko\x02\0\0\0\0\0\0\0\x01"),
                (state::STANDBY_SCRUB.key(), b"kp"),
                (tasks::BACKUP_TASKS.key(tasks::TaskKind::Check, one.0), b"kt\x010123456789abcdef"),
                (tasks::BACKUP_TASKS_REVISION.key(), b"kw"),
                (outstanding::OUTSTANDING_OBJECTS.key(), b"kq"),
                (markers::SOURCE_MARKER.key(), b"ws"),
                (markers::TARGET_MARKER.key(), b"wt"),
                (markers::MIGRATED_OBJECTS.key(body), b"wo\x000123456789abcdef"),
                (markers::MIGRATION_UPLOADS.key(body), b"wu\x000123456789abcdef"),
                (markers::RESTORE_PLAN.key(), b"wr"),
                (markers::RESTORE_PARTS.key(1), b"wq\0\0\0\x01"),
                (phases::LAST_MOVE.key(), b"wc"),
                (phases::MOVE_HOLD.key(), b"wh"),
                (phases::MOVE_PROBLEM.key(), b"we"),
                (phases::MOVE_LEASE.key(), b"wl"),
                (phases::PREPARED_PROCESSES.key(b"N1"), b"wnN1"),
                (hand_over_tables::CONFIRMING_STANDBYS.key(1), b"os\0\0\0\0\0\0\0\x01"),
                (
                    hand_over_tables::CONFIRMATION_REQUESTS.key(1, one),
                    b"or\0\0\0\0\0\0\0\x010123456789abcdef",
                ),
                (hand_over_tables::BODY_ORIGINS.key(one), b"ow0123456789abcdef"),
                (
                    hand_over_tables::LONG_DERIVATIONS.key(one, 1, other),
                    b"ol0123456789abcdef\0\0\0\0\0\0\0\x01ghijklmnopqrstuv",
                ),
                (
                    hand_over_tables::DERIVATION_PARTS.key(one, 1, other, 2),
                    b"oe0123456789abcdef\0\0\0\0\0\0\0\x01ghijklmnopqrstuv\0\0\0\0\0\0\0\x02",
                ),
                (
                    hand_over_tables::DERIVATIONS.key(one, 1, other),
                    b"od0123456789abcdef\0\0\0\0\0\0\0\x01ghijklmnopqrstuv",
                ),
                (held_mail::HELD_COPIES.key(one), b"oc0123456789abcdef"),
                (held_mail::KEPT_MESSAGES.key(one), b"ok0123456789abcdef"),
            ],
        );
    }

    #[test]
    fn tables_of_all_crates_are_disjoint() {
        assert_eq!(problems(&ALL_TABLES), [""; 0]);
    }

    /// Adds path and text of the product's source files below a folder of the repository.
    fn add_sources(path: &str, found: &mut Vec<(String, String)>) {
        let whole = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path);
        if let Ok(entries) = fs::read_dir(&whole) {
            for name in entries.map(|entry| entry.expect("readable").file_name()) {
                add_sources(&format!("{path}/{}", name.display()), found);
            }
        } else if path.ends_with(".rs") && !path.contains("/tests") {
            found.push((path.to_owned(), fs::read_to_string(whole).expect("readable")));
        }
    }

    fn sources() -> Vec<(String, String)> {
        let mut found = Vec::new();
        ["storage", "gateway", "node"].into_iter().for_each(|folder| add_sources(folder, &mut found));
        found
    }

    #[test]
    fn every_declaration_is_listed() {
        let tables = ALL_TABLES.to_vec();
        let declaring = sources().into_iter().filter(|(_, text)| text.contains("\ntables! {"));
        let (listed, unlisted): (Vec<_>, Vec<_>) = declaring
            .map(|(path, _)| path)
            .partition(|path| tables.iter().any(|table| table.file.ends_with(path)));
        assert!(
            !listed.is_empty() && unlisted.is_empty(),
            "the crate's `TABLES` lacks those of {unlisted:?}"
        );
    }

    #[test]
    #[ignore = "slow: .ci/test runs it"]
    fn fates_name_existing_functions_and_tables() {
        let sources = sources();
        // A method must be in a file that implements its type.
        let exists = |name: &str| {
            let (owner, function) = name.rsplit_once("::").unwrap_or(("", name));
            let starts = [format!("fn {function}("), format!("fn {function}<")];
            let implements =
                |line: &str| line.starts_with("impl") && line.split([' ', '<']).any(|word| word == owner);
            sources.iter().any(|(_, text)| {
                starts.iter().any(|start| text.contains(start))
                    && (owner.is_empty() || text.lines().any(implements))
            })
        };
        let tables = ALL_TABLES.to_vec();
        let mut unknown = Vec::new();
        for table in &tables {
            let Fates { restore, merge, deletion, undelete, rename, rotation, .. } = table.fates;
            macro_rules! names {
                ($variant:ident) => {
                    [
                        if let Restore::$variant(name) = restore { Some(name) } else { None },
                        if let Merge::$variant(name) = merge { Some(name) } else { None },
                        if let Deletion::$variant(name) = deletion { Some(name) } else { None },
                        if let Undelete::$variant(name) = undelete { Some(name) } else { None },
                        if let Rename::$variant(name) = rename { Some(name) } else { None },
                        if let Rotation::$variant(name) = rotation { Some(name) } else { None },
                    ]
                    .into_iter()
                    .flatten()
                };
            }
            unknown.extend(names!(By).filter(|name| !exists(name)));
            unknown.extend(names!(Derived).filter(|name| tables.iter().all(|other| other.name != *name)));
        }
        assert_eq!(unknown, [""; 0]);
    }
}
