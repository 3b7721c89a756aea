//! Fates that many tables of the mail store share.

use sterna_storage_kv::fates;
use sterna_storage_kv::table::{Fates, presets};

/// Returns the fates of a table that follows the one of this name, and that the purge of its owner clears.
pub(super) const fn beside(table: &'static str) -> Fates {
    fates! { restore: Derived(table), merge: Derived(table), deletion: Cleared, ..presets::INTERNAL }
}

/// What sessions have noted about an account, and what no user would miss.
pub(super) const OF_SESSIONS: Fates = fates! {
    restore: Dropped("later sessions write their own"), merge: Dropped("later sessions write their own"),
    deletion: Cleared,
    ..presets::INTERNAL
};

/// What is computed from the messages of an account, some time after they have changed.
pub(super) const COMPUTED: Fates = fates! {
    restore: Dropped("it is computed again from the messages"),
    merge: Dropped("it is computed again from the messages"),
    deletion: Cleared,
    ..presets::INTERNAL
};
