//! `Email/set` and `Mailbox/set`: patches, atomicity, and calls of which only the final state is valid.

use sterna_cluster_tests::{needs, require};

use crate::support::jmap_scripts::scenario;

#[test]
fn email_changes_wholly_or_not_at_all() {
    require!(needs::program("python3"));
    scenario("atomic_emails", "");
}

#[test]
fn patches_change_only_settable_properties() {
    require!(needs::program("python3"));
    scenario("patches", "");
}

#[test]
fn mailbox_set_needs_only_valid_final_state() {
    require!(needs::program("python3"));
    scenario("mailbox_set", "");
}
