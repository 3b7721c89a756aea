//! Metrics of webhooks.

use metrics::{counter, describe_counter, describe_gauge, gauge};

const EVENTS: &str = "sterna_webhook_events_total";
const FAILING: &str = "sterna_webhooks_failing";

/// Describes the metrics to the recorder, and registers them.
pub fn describe_metrics() {
    describe_counter!(EVENTS, "Events of webhooks. A failed one is sent again; a dropped one is given up");
    describe_gauge!(FAILING, "Webhooks of this node whose events wait because their last attempt has failed");
    for result in ["delivered", "failed", "dropped"] {
        count_events(result, 0);
    }
    set_failing(0);
}

/// Counts events with one of the results that [`describe_metrics`] lists.
pub(super) fn count_events(result: &'static str, events: u64) {
    counter!(EVENTS, "result" => result).increment(events);
}

pub(super) fn set_failing(webhooks: usize) {
    gauge!(FAILING).set(webhooks as f64);
}
