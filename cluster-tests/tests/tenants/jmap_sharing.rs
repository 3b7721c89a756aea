//! What a share gives through JMAP, and what it does not.

use sterna_cluster_tests::{needs, require};

use crate::support::jmap_scripts::scenario;

#[test]
fn shared_account_gives_only_what_was_granted() {
    require!(needs::program("python3"));
    scenario("shared_folders", "");
}

#[test]
fn other_customer_reaches_no_account_or_principal() {
    require!(needs::program("python3"));
    scenario("other_customer", "");
}

#[test]
fn unlisted_principals_are_found_only_by_address() {
    require!(needs::program("python3"));
    scenario("unlisted_principals", "[sharing]\nlist_principals = false\n");
}
