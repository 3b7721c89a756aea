//! Fates that many tables share. Each preset states every fate; a declaration names those in which it differs.

use super::fate::Fates;
use crate::fates;

/// Bookkeeping of the installation that stays valid in a copy, such as the progress of a conversion.
pub const INTERNAL: Fates = fates! {
    backup: Copied, migration: Copied, restore: Unaffected, merge: Dropped("each region keeps its own"),
    deletion: Unaffected, undelete: Kept, rename: Kept, export: Internal, rotation: Plain,
};

/// What describes the nodes and their processes, such as the node list, a heartbeat or a lease.
pub const OF_NODES: Fates = fates! {
    backup: Dropped("a restored installation has other nodes"),
    migration: OnlyLive("the new installation has other nodes"),
    ..INTERNAL
};

/// What has a meaning only in the database that it was written to, such as the state of a migration.
pub const OF_DATABASE: Fates = fates! {
    backup: Dropped("it is valid only in its own database"),
    migration: Dropped("it is valid only in its own database"),
    ..INTERNAL
};

/// Work that is still to do for an account or domain.
pub const TASK: Fates = fates! {
    restore: Dropped("the writes of a restore cause their own tasks"),
    merge: Dropped("the writes of a merge cause their own tasks"),
    deletion: Expires("its work is done"),
    ..INTERNAL
};

/// Returns the fates of an index or a counter that is written together with the table of this name.
pub const fn follows(table: &'static str) -> Fates {
    fates! {
        restore: Derived(table), merge: Derived(table), deletion: Derived(table), undelete: Derived(table),
        rename: Derived(table),
        ..INTERNAL
    }
}
