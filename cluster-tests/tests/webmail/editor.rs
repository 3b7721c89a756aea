//! What the editor makes of pastes and quotes, as the recipient gets it.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn pastes_and_quotes_arrive_whole_and_readable() {
    require!(needs());
    run("editor");
}
