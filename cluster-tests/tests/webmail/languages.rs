//! Pages and mail in a language that is only a catalogue.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn german_reaches_pages_and_invitations() {
    require!(needs());
    run("languages");
}
