//! Metrics of verdicts and deliveries. They are recorded through the `metrics` crate, which drops them if
//! the process has no recorder. Labels have fixed values and never contain text from a client.

use metrics::{counter, describe_counter};
use sterna_gateway_checks::Action;

use crate::deliver::envelope::DeliveryTarget;

const DELIVERIES: &str = "sterna_deliveries_total";
const VERDICTS: &str = "sterna_verdicts_total";
const RATE_LIMITED: &str = "sterna_rate_limit_refusals_total";
const SENDING_LIMIT: &str = "sterna_sending_limit_refusals_total";
const OUTGOING_SPAM: &str = "sterna_outgoing_spam_total";
const SUSPENDED: &str = "sterna_spam_suspensions_total";
const HANDED_OVER: &str = "sterna_messages_handed_over_total";

/// Describes the metrics to the recorder. Metrics that might otherwise never be recorded are also registered
/// with the value zero.
pub fn describe() {
    describe_counter!(DELIVERIES, "Results of delivery attempts, one for each recipient and attempt");
    describe_counter!(VERDICTS, "Messages from other servers that were judged, by action");
    describe_counter!(RATE_LIMITED, "Recipients of incoming mail that a rate limit has deferred");
    for limit in ["client", "network", "sender", "sender_domain"] {
        counter!(RATE_LIMITED, "limit" => limit).increment(0);
    }
    describe_counter!(
        SENDING_LIMIT,
        "Messages refused, deferred or held because of a daily or hourly limit of recipients"
    );
    counter!(SENDING_LIMIT).increment(0);
    describe_counter!(OUTGOING_SPAM, "Messages of accounts that the filters called spam or malware");
    describe_counter!(SUSPENDED, "Accounts that could not send for a while because they had sent spam");
    counter!(OUTGOING_SPAM).increment(0);
    counter!(SUSPENDED).increment(0);
    describe_counter!(HANDED_OVER, "Messages that this node of a backup region handed over to the primary");
    for action in [Action::Accept, Action::Junk, Action::Defer, Action::Refuse] {
        counter!(VERDICTS, "action" => action.name()).increment(0);
    }
    for destination in ["local", "remote"] {
        for result in ["delivered", "deferred", "bounced"] {
            counter!(DELIVERIES, "destination" => destination, "result" => result).increment(0);
        }
    }
}

/// Counts the verdict on a message from another server.
pub(crate) fn judged(action: Action) {
    counter!(VERDICTS, "action" => action.name()).increment(1);
}

/// Counts a recipient that a rate limit has refused. `limit` is one of the label values that [`describe`]
/// lists.
pub(crate) fn rate_limit_reached(limit: &'static str) {
    counter!(RATE_LIMITED, "limit" => limit).increment(1);
}

/// Counts a delivery to one recipient.
pub(crate) fn delivered(target: &DeliveryTarget) {
    count_delivery(target, "delivered");
}

/// Counts a failed attempt for one recipient. The attempt is retried if the failure is temporary.
pub(crate) fn not_delivered(target: &DeliveryTarget, is_temporary: bool) {
    count_delivery(target, if is_temporary { "deferred" } else { "bounced" });
}

fn count_delivery(target: &DeliveryTarget, result: &'static str) {
    let destination = match target {
        DeliveryTarget::Local { .. } => "local",
        DeliveryTarget::Remote => "remote",
    };
    counter!(DELIVERIES, "destination" => destination, "result" => result).increment(1);
}

/// Counts a message that was refused because the sending account has reached its daily limit of recipients.
pub(crate) fn sending_limit_reached() {
    counter!(SENDING_LIMIT).increment(1);
}

/// Counts a submitted message that the filters classify as spam or malware.
pub(crate) fn outgoing_spam() {
    counter!(OUTGOING_SPAM).increment(1);
}

/// Counts an account that was suspended for sending too much spam.
pub(crate) fn account_suspended() {
    counter!(SUSPENDED).increment(1);
}

/// Counts a message that the primary region has taken over from this backup region.
pub(crate) fn handed_over() {
    counter!(HANDED_OVER).increment(1);
}

#[cfg(test)]
mod tests {
    use sterna_gateway_smtp::session::metrics::{REFUSALS, refusal};
    use sterna_gateway_smtp::session::replies;

    use crate::deliver::storage_reply;
    use crate::inbound::recipients;

    #[test]
    fn refusals_have_listed_classes() {
        let full = sterna_storage_types::Error::OverQuota("".into());
        for (reply, expected) in [
            (recipients::RELAYING_DENIED, "not_allowed"),
            (storage_reply::TRY_AGAIN, "unavailable"),
            (storage_reply::reply_for(&full), "no_space"),
            (replies::NO_MEMORY, "no_space"),
            (replies::TOO_LARGE, "too_large"),
            (replies::TOO_MANY_RECIPIENTS, "busy"),
            (replies::SHUTTING_DOWN, "busy"),
            (replies::LOGIN_FIRST, "not_logged_in"),
            (replies::UNKNOWN_COMMAND, "malformed"),
            (replies::NO_RECIPIENTS, "other"),
        ] {
            assert_eq!(refusal(&reply), expected, "{reply}");
            assert!(REFUSALS.contains(&expected));
        }
    }
}
