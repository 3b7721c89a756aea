//! The tools of the webmail's list. Each test runs a script of `cluster-tests/clients/webmail`.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn list_sorts_mutes_and_needs_no_answer() {
    require!(needs());
    run("mail_tools");
}

#[test]
fn snoozed_mail_returns_to_top() {
    require!(needs());
    run("snooze");
}
