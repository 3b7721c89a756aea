//! What a share gives through JMAP, and what it does not.

use serde_json::json;
use sterna_cluster_tests::server::{TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::jmap_objects::{call, client};
use crate::support::jmap_scripts::scenario;

#[test]
fn shared_account_gives_only_what_was_granted() {
    require!(needs::program("python3"));
    scenario("shared_folders", "");
}

#[test]
fn threads_reveal_no_hidden_mail() {
    require!(needs::program("python3"));
    scenario("hidden_threads", "");
}

#[test]
fn pages_of_changes_end_with_shared_mailbox() {
    require!(needs::program("python3"));
    scenario("changes_in_pages", "");
}

#[test]
fn forged_state_adds_no_hidden_mailbox() {
    require!(needs::program("python3"));
    scenario("forged_state", "");
}

#[test]
fn forged_state_reaches_no_mail_from_before_share() {
    require!(needs::program("python3"));
    scenario("states_from_before_share", "");
}

#[test]
fn old_state_reaches_no_mail_from_before_share() {
    require!(needs::program("python3"));
    scenario("old_states_after_share", "");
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

#[test]
fn state_of_principals_follows_only_own_domain() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let state = || call(&ann, "Principal/get", json!({ "ids": [] }))["state"].take();
    let mut before = state();
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["alias", "add", "eve@other.test", "eve@far.test"]);
    assert_eq!(state(), before);
    let bob = address("bob");
    let changes: [&[&str]; 3] = [
        &["account", "set", &bob, "--name", "Bob Baker"],
        &["group", "add", &address("staff"), "--owner", &address("ann")],
        &["account", "delete", &bob, "--yes"],
    ];
    for change in changes {
        server.cli(change);
        let now = state();
        assert_ne!(now, before, "{change:?}");
        before = now;
    }
}
