//! Metrics of the DNS lists.

use metrics::{describe_gauge, gauge};

const DNS_LISTS_OFF: &str = "sterna_dns_lists_off";

/// Describes the metrics to the recorder. Metrics that might otherwise never be recorded are also registered
/// with the value zero.
pub fn describe() {
    describe_gauge!(
        DNS_LISTS_OFF,
        "DNS block and allow lists that are switched off because their answers are wrong"
    );
    gauge!(DNS_LISTS_OFF).increment(0);
}

/// Updates the number of DNS lists that are switched off, after one list was switched on or off.
pub(crate) fn dns_list_switched(is_on: bool) {
    gauge!(DNS_LISTS_OFF).increment(if is_on { -1 } else { 1 });
}
