//! Nothing of a message changes or vanishes in silence when it is read or printed.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn messages_are_read_and_printed_whole() {
    require!(needs());
    run("fidelity");
}
