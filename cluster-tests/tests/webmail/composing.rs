//! Writing without waiting for the server, and templates.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn drafts_open_and_leave_at_once() {
    require!(needs());
    run("composing");
}

#[test]
fn templates_are_saved_inserted_and_edited() {
    require!(needs());
    run("templates");
}
