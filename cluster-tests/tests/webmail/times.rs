//! Formats, time zones, and what the calendar shows of an event.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn formats_zones_and_event_details_hold() {
    require!(needs());
    run("times");
}
