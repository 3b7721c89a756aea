//! What each fate promises about the pairs before and after its operation. Each function returns the broken promises.
//! What people have entered is compared in `client_view`.

use std::collections::BTreeSet;

use sterna_storage_kv::table::{
    Backup, Deletion, Export, Merge, Migration, OwnerKind, Rename, Restore, Rotation, Schema, Undelete,
};
use sterna_storage_transfer::ALL_TABLES;

use super::exceptions::{self, Engine, Filled, Operation};
use super::observer::{Contents, Pairs};

/// The pairs before and after an operation.
#[derive(Clone, Copy)]
pub(super) struct Change<'a> {
    pub(super) before: &'a Contents,
    pub(super) after: &'a Contents,
}

impl Change<'_> {
    fn touches(self, table: &Schema) -> bool {
        self.before.of(table.name) != self.after.of(table.name)
    }

    /// Returns the pairs that are the same before and after.
    fn stable(self, table: &Schema) -> Pairs {
        common(&self.before.of(table.name), &self.after.of(table.name))
    }
}

fn each_table(operation: Operation, problem: &dyn Fn(&Schema) -> Option<String>) -> Vec<String> {
    let checked =
        ALL_TABLES.to_vec().into_iter().filter(|table| exceptions::is_checked(operation, table.name));
    let describe = |table: &Schema| {
        Some(format!("{operation:?}, {} in {}: {}", table.name, table.file, problem(table)?))
    };
    checked.filter_map(describe).collect()
}

fn unless(holds: bool, problem: &str) -> Option<String> {
    (!holds).then(|| problem.to_owned())
}

/// Describes pairs that should not be there.
fn none_of(pairs: &Pairs, problem: &str) -> Option<String> {
    let (first, _) = pairs.first_key_value()?;
    Some(format!("{problem}: {}, the first with the key `{}`", pairs.len(), first.escape_ascii()))
}

fn select(pairs: &Pairs, is_selected: &dyn Fn(&[u8], &[u8]) -> bool) -> Pairs {
    let selected = pairs.iter().filter(|(key, value)| is_selected(key, value));
    selected.map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn has(pairs: &Pairs, key: &[u8], value: &[u8]) -> bool {
    pairs.get(key).is_some_and(|found| found[..] == *value)
}

fn common(pairs: &Pairs, other: &Pairs) -> Pairs {
    select(pairs, &|key, value| has(other, key, value))
}

fn missing(pairs: &Pairs, other: &Pairs) -> Pairs {
    select(pairs, &|key, value| !has(other, key, value))
}

/// Returns the account that owns a pair, if its key tells.
fn account_of(table: &Schema, key: &[u8]) -> Option<u64> {
    table.owner_of(key).filter(|_| table.owner == OwnerKind::Account)
}

fn owned(contents: &Contents, table: &Schema, account: u64) -> Pairs {
    select(&contents.of(table.name), &|key, _| account_of(table, key) == Some(account))
}

/// Returns whether a table has what people have given. Workers do not change that.
fn is_given(table: &Schema) -> bool {
    table.fates.export != Export::Internal
}

/// Returns the fate in a deletion, or that of the table that this one follows.
fn deletion_of(table: &Schema) -> Deletion {
    let Deletion::Derived(name) = table.fates.deletion else { return table.fates.deletion };
    deletion_of(ALL_TABLES.to_vec().into_iter().find(|other| other.name == name).expect("a declared table"))
}

fn is_erased(table: &Schema) -> bool {
    matches!(deletion_of(table), Deletion::Cleared | Deletion::By(_))
}

/// Returns the pairs that only an operation can change once the installation is idle: those of the account except its
/// tasks, and what people have given to domains and to the installation.
pub(super) fn lasting(contents: &Contents, table: &Schema, account: u64) -> Pairs {
    let is_task = !is_given(table) && matches!(deletion_of(table), Deletion::Expires(_));
    select(&contents.of(table.name), &|key, _| match account_of(table, key) {
        Some(owner) => owner == account && !is_task,
        None => is_given(table) && !exceptions::REWRITTEN.contains(&table.name),
    })
}

/// Returns whether a table of tasks has one for the account, or for no account in particular.
pub(super) fn has_task(contents: &Contents, table: &Schema, account: u64) -> bool {
    contents.of(table.name).keys().any(|key| account_of(table, key).is_none_or(|owner| owner == account))
}

fn kept(change: Change, table: &Schema, account: u64) -> Option<String> {
    let changed = missing(&lasting(change.before, table, account), &change.after.of(table.name));
    none_of(&changed, "pairs should stay as they are, but were changed or deleted")
}

/// Demands that the account has had pairs and has lost them, if their keys tell the account.
fn lost(change: Change, table: &Schema, account: u64) -> Option<String> {
    let is_tested = !owned(change.before, table, account).is_empty()
        || change
            .before
            .of(table.name)
            .first_key_value()
            .is_some_and(|(key, _)| account_of(table, key).is_none());
    unless(is_tested, "the account has no pair to lose: give it one in `access` of fill_tables.py")
        .or_else(|| none_of(&owned(change.after, table, account), "pairs of the account remain"))
}

/// Demands that an account that had pairs still has some.
fn survives(change: Change, table: &Schema, account: u64) -> Option<String> {
    let is_emptied =
        owned(change.after, table, account).is_empty() && !owned(change.before, table, account).is_empty();
    unless(!is_emptied, "the account has lost all its pairs")
}

fn copied(source: Change, copy: &Contents, table: &Schema, is_copied: bool) -> Option<String> {
    let stable = source.stable(table);
    match is_copied {
        true => none_of(&missing(&stable, &copy.of(table.name)), "pairs are missing or differ in the copy"),
        false => {
            none_of(&common(&stable, &copy.of(table.name)), "pairs should be dropped, but are in the copy")
        }
    }
}

/// `source` spans the backup, and `restored` is an installation that was restored from it.
pub(super) fn backup(source: Change, restored: &Contents) -> Vec<String> {
    each_table(Operation::Backup, &|table| {
        let is_ended = exceptions::ENDED_BY_RESTORE.contains(&table.name);
        copied(source, restored, table, table.fates.backup == Backup::Copied && !is_ended)
    })
}

/// `source` spans the migration of a stopped installation.
pub(super) fn migration(source: Change, target: &Contents) -> Vec<String> {
    each_table(Operation::Migration, &|table| {
        copied(source, target, table, table.fates.migration == Migration::Copied)
    })
}

/// `source` spans the migration of a running installation.
pub(super) fn live_migration(source: Change, target: &Contents) -> Vec<String> {
    each_table(Operation::Move, &|table| {
        copied(source, target, table, !matches!(table.fates.migration, Migration::Dropped(_)))
    })
}

/// `imported` is a new installation that has got only the exports of `source`.
pub(super) fn export(source: &Contents, imported: &Contents) -> Vec<String> {
    each_table(Operation::Export, &|table| match table.fates.export {
        Export::Mail | Export::Directory if exceptions::is_seen(table.name) => None,
        Export::Mail | Export::Directory => unless(
            source.of(table.name).is_empty() || !imported.of(table.name).is_empty(),
            "the export has nothing of it",
        ),
        Export::Dropped(_) | Export::Reported(_) => {
            none_of(&imported.of(table.name), "pairs should be dropped, but were imported")
        }
        Export::Internal => None,
    })
}

pub(super) fn rotation(change: Change, account: u64) -> Vec<String> {
    each_table(Operation::Rotation, &|table| match table.fates.rotation {
        Rotation::Plain | Rotation::Derived(_) => kept(change, table, account),
        Rotation::Resealed(_) | Rotation::By(_) => {
            unless(change.touches(table) || change.after.of(table.name).is_empty(), "no value has changed")
        }
    })
}

pub(super) fn rename(change: Change, account: u64) -> Vec<String> {
    each_table(Operation::Rename, &|table| match table.fates.rename {
        Rename::Kept => kept(change, table, account),
        Rename::By(_) => {
            unless(change.touches(table), "nothing has changed").or_else(|| survives(change, table, account))
        }
        Rename::Dropped(_) => lost(change, table, account),
        Rename::Derived(_) => None,
    })
}

/// `change` spans a deletion that can be undone.
pub(super) fn deletion(change: Change, account: u64) -> Vec<String> {
    each_table(Operation::Undelete, &|table| match table.fates.undelete {
        Undelete::Kept => kept(change, table, account),
        Undelete::Cleared(_) | Undelete::Dropped(_) => lost(change, table, account),
        Undelete::By(_) | Undelete::Derived(_) => None,
    })
}

/// `change` spans the deletion and the undelete.
pub(super) fn undelete(change: Change, account: u64) -> Vec<String> {
    let mut broken = deletion(change, account);
    broken.extend(each_table(Operation::Undelete, &|table| match table.fates.undelete {
        Undelete::By(_) => survives(change, table, account),
        _ => None,
    }));
    broken
}

/// `change` spans the restore of the account `old`, which gets the id `new`. `saved` is what the backup has.
pub(super) fn restore(saved: &Contents, change: Change, old: u64, new: u64) -> Vec<String> {
    each_table(Operation::Restore, &|table| {
        let former = owned(saved, table, old);
        let returned = owned(change.after, table, new);
        match table.fates.restore {
            Restore::Unaffected => none_of(&former, "the account has pairs"),
            Restore::Copied => {
                let has_returned = |key: &[u8], value: &[u8]| {
                    table.with_owner(key, new).is_some_and(|key| has(&returned, &key, value))
                };
                none_of(
                    &select(&former, &|key, value| !has_returned(key, value)),
                    "pairs are missing or differ",
                )
            }
            Restore::By(_) if exceptions::is_seen(table.name) => None,
            Restore::By(_) if former.is_empty() => unless(change.touches(table), "nothing has changed"),
            Restore::By(_) => unless(!returned.is_empty(), "the restored account has no pair"),
            Restore::Dropped(_) | Restore::Reported(_) if is_given(table) => {
                none_of(&returned, "pairs should be dropped, but have returned")
            }
            // The server may write bookkeeping of its own for the new account.
            Restore::Dropped(_) | Restore::Reported(_) | Restore::Derived(_) => None,
        }
    })
}

/// `change` spans the purge of an account.
pub(super) fn purge(change: Change, account: u64) -> Vec<String> {
    each_table(Operation::Purge, &|table| match deletion_of(table) {
        Deletion::Kept(_) => {
            let after = change.after.of(table.name);
            let gone = select(&owned(change.before, table, account), &|key, _| !after.contains_key(key));
            none_of(&gone, "pairs should stay, but are gone")
        }
        _ if is_erased(table) => none_of(&owned(change.after, table, account), "pairs of the account remain"),
        _ => None,
    })
}

/// `contents` is what is left long after all domains were deleted. This also covers the keys that name no owner.
pub(super) fn extinction(contents: &Contents) -> Vec<String> {
    each_table(Operation::Purge, &|table| {
        // The id 0 stands for the whole server.
        let left = select(&contents.of(table.name), &|key, _| table.owner_of(key) != Some(0));
        none_of(&left, "pairs remain after all owners are deleted").filter(|_| is_erased(table))
    })
}

/// `gap` spans what only the former primary region has changed, and `change` the merge in the promoted one.
pub(super) fn merge(gap: Change, change: Change, report: &[String]) -> Vec<String> {
    each_table(Operation::Merge, &|table| match table.fates.merge {
        Merge::Applied(_) | Merge::Reported(_) if !gap.touches(table) => {
            Some("the former region has not changed it: do so in `gap` of fill_tables.py".to_owned())
        }
        Merge::By(_) if exceptions::is_seen(table.name) => None,
        Merge::Applied(_) | Merge::By(_) => {
            unless(change.touches(table) || !gap.touches(table), "nothing was merged")
        }
        Merge::Reported(_) => match exceptions::REPORT_LINES.iter().find(|(name, _)| *name == table.name) {
            Some((_, text)) => {
                unless(report.iter().any(|line| line.contains(text)), "the report does not name it")
                    .or_else(|| unless(!change.touches(table), "it should only be reported, but was changed"))
            }
            None => Some("add its line to REPORT_LINES".to_owned()),
        },
        Merge::Dropped(_) if is_given(table) => {
            let written = missing(&gap.after.of(table.name), &gap.before.of(table.name));
            none_of(
                &common(&written, &change.after.of(table.name)),
                "pairs should be dropped, but were merged",
            )
        }
        Merge::Dropped(_) | Merge::Derived(_) => None,
    })
}

/// Demands that a merge has changed the pairs of one account in the table of this name.
pub(super) fn merge_of_account(change: Change, name: &str, account: u64) -> Vec<String> {
    each_table(Operation::Merge, &|table| {
        let is_merged = || owned(change.before, table, account) != owned(change.after, table, account);
        unless(table.name != name || is_merged(), "nothing of the account was merged")
    })
}

/// Demands that each table has had a pair, except for those that are listed with a reason.
pub(super) fn coverage(engine: Engine, filled: &BTreeSet<&'static str>) -> Vec<String> {
    let problem = |table: &Schema| match (exceptions::filled(table.name), filled.contains(table.name)) {
        (Filled::On(engines), false) if engines.contains(&engine) => Some(format!(
            "{} in {} stays empty: fill it in cluster-tests/clients/fill_tables.py, or give the reason in UNFILLED",
            table.name, table.file
        )),
        (Filled::On(engines), true) if !engines.contains(&engine) => {
            Some(format!("{} is filled on {engine:?}: correct UNFILLED", table.name))
        }
        _ => None,
    };
    ALL_TABLES.to_vec().into_iter().filter_map(problem).collect()
}
