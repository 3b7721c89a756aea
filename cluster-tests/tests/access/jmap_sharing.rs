//! Team mailboxes, `shareWith` and copies between accounts in JMAP.

use sterna_cluster_tests::{needs, require};

use crate::support::jmap_scripts::scenario;

#[test]
fn team_mailbox_is_further_account() {
    require!(needs::program("python3"));
    scenario("team_mailbox", "");
}

#[test]
fn share_with_changes_rights_and_notifies() {
    require!(needs::program("python3"));
    scenario("share_with", "");
}

#[test]
fn emails_are_copied_across_domains() {
    require!(needs::program("python3"));
    scenario("across_domains", "[sharing]\nacross_domains = true\n");
}
