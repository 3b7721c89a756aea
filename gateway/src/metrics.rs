//! Metrics of mail, logins and commands. They are recorded through the `metrics` crate, which drops them if
//! the process has no recorder. Labels have fixed values and never contain text from a client.

use std::time::Duration;

use metrics::{counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram};

use crate::checks::Action;
use crate::deliver::envelope::DeliveryTarget;
use crate::documents::Conversion;
use crate::login::LoginError;
use crate::login::sasl::Accepted;
use crate::smtp::codec::{EnhancedCode, Reply};
use crate::smtp::session::Role;

const ACCEPTED: &str = "sterna_messages_accepted_total";
const REFUSED: &str = "sterna_smtp_refusals_total";
const DELIVERIES: &str = "sterna_deliveries_total";
const VERDICTS: &str = "sterna_verdicts_total";
const RATE_LIMITED: &str = "sterna_rate_limit_refusals_total";
const DNS_LISTS_OFF: &str = "sterna_dns_lists_off";
const DOCUMENTS: &str = "sterna_search_documents_total";
const LOGINS: &str = "sterna_logins_total";
const SENDING_LIMIT: &str = "sterna_sending_limit_refusals_total";
const OUTGOING_SPAM: &str = "sterna_outgoing_spam_total";
const SUSPENDED: &str = "sterna_spam_suspensions_total";
const HANDED_OVER: &str = "sterna_messages_handed_over_total";
const COMMAND_SECONDS: &str = "sterna_command_duration_seconds";

const REFUSALS: [&str; 9] = [
    "busy",
    "malformed",
    "no_space",
    "not_allowed",
    "not_logged_in",
    "other",
    "too_large",
    "unavailable",
    "unknown_recipient",
];

/// Describes the metrics to the recorder. Metrics that might otherwise never be recorded are also registered
/// with the value zero.
pub fn describe() {
    describe_counter!(ACCEPTED, "Messages accepted over SMTP and LMTP");
    describe_counter!(REFUSED, "Negative replies to SMTP and LMTP clients, by class of reason");
    describe_counter!(DELIVERIES, "Results of delivery attempts, one for each recipient and attempt");
    describe_counter!(VERDICTS, "Messages from other servers that were judged, by action");
    describe_counter!(RATE_LIMITED, "Recipients of incoming mail that a rate limit has deferred");
    for limit in ["client", "network", "sender", "sender_domain"] {
        counter!(RATE_LIMITED, "limit" => limit).increment(0);
    }
    describe_gauge!(
        DNS_LISTS_OFF,
        "DNS block and allow lists that are switched off because their answers are wrong"
    );
    gauge!(DNS_LISTS_OFF).increment(0);
    describe_counter!(DOCUMENTS, "Attached documents whose text was read for the search index, by result");
    for result in ["read", "unreadable"] {
        counter!(DOCUMENTS, "result" => result).increment(0);
    }
    describe_counter!(LOGINS, "Login attempts. Those refused after too many failed logins count as locked");
    describe_counter!(
        SENDING_LIMIT,
        "Messages refused because an account has reached its daily limit of recipients"
    );
    counter!(SENDING_LIMIT).increment(0);
    describe_counter!(OUTGOING_SPAM, "Messages of accounts that the filters called spam or malware");
    describe_counter!(SUSPENDED, "Accounts that could not send for a while because they had sent spam");
    counter!(OUTGOING_SPAM).increment(0);
    counter!(SUSPENDED).increment(0);
    describe_counter!(HANDED_OVER, "Messages that this node of a backup region handed over to the primary");
    describe_histogram!(
        COMMAND_SECONDS,
        "Duration of commands of clients by protocol and command, including the sending of long responses"
    );
    for role in [Role::Mx, Role::Submission, Role::Lmtp] {
        counter!(ACCEPTED, "service" => service(role)).increment(0);
        for reason in REFUSALS {
            counter!(REFUSED, "service" => service(role), "reason" => reason).increment(0);
        }
    }
    for action in [Action::Accept, Action::Junk, Action::Defer, Action::Refuse] {
        counter!(VERDICTS, "action" => action.name()).increment(0);
    }
    for destination in ["local", "remote"] {
        for result in ["delivered", "deferred", "bounced"] {
            counter!(DELIVERIES, "destination" => destination, "result" => result).increment(0);
        }
    }
    for protocol in ["smtp", "imap", "pop3", "managesieve", "http", "jmap"] {
        for result in ["ok", "refused", "locked", "unavailable"] {
            counter!(LOGINS, "protocol" => protocol, "result" => result).increment(0);
        }
    }
}

/// Counts an attached document that was read for the search index.
pub(crate) fn document_read(conversion: Conversion) {
    let result = match conversion {
        Conversion::Read => "read",
        Conversion::Unreadable => "unreadable",
    };
    counter!(DOCUMENTS, "result" => result).increment(1);
}

fn service(role: Role) -> &'static str {
    match role {
        Role::Mx => "mx",
        Role::Submission => "submission",
        Role::Lmtp => "lmtp",
    }
}

/// Counts an accepted message.
pub(crate) fn message_accepted(role: Role) {
    counter!(ACCEPTED, "service" => service(role)).increment(1);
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

/// Updates the number of DNS lists that are switched off, after one list was switched on or off.
pub(crate) fn dns_list_switched(is_on: bool) {
    gauge!(DNS_LISTS_OFF).increment(if is_on { -1 } else { 1 });
}

/// Counts a reply if it is negative.
pub(crate) fn replied(role: Role, reply: &Reply) {
    if reply.code() >= 400 {
        counter!(REFUSED, "service" => service(role), "reason" => refusal(reply)).increment(1);
    }
}

/// Returns the value of the `reason` label for a negative reply.
fn refusal(reply: &Reply) -> &'static str {
    let EnhancedCode(_, subject, detail) = reply.enhanced().unwrap_or(EnhancedCode(0, 0, 0));
    match (reply.code(), subject, detail) {
        (421, ..) | (452, 5, 3) => "busy",
        (452, ..) => "no_space",
        (454 | 530 | 535 | 538, ..) => "not_logged_in",
        (400..=499, ..) => "unavailable",
        (550, 1, 1) => "unknown_recipient",
        (550..=559, 7, _) => "not_allowed",
        (552, ..) => "too_large",
        (500..=504 | 555, ..) | (554, 6, _) => "malformed",
        _ => "other",
    }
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

/// Counts a login attempt. `protocol` is one of the label values that [`describe`] lists.
pub fn login_ended(protocol: &'static str, outcome: &Result<Accepted, LoginError>) {
    let result = match outcome {
        Ok(Accepted::Continue(_)) => return,
        Ok(Accepted::Account(..)) => "ok",
        Err(LoginError::Invalid | LoginError::Disabled | LoginError::AppPasswordNeeded) => "refused",
        Err(LoginError::Locked { .. }) => "locked",
        Err(LoginError::Unavailable) => "unavailable",
    };
    counter!(LOGINS, "protocol" => protocol, "result" => result).increment(1);
}

/// Records the duration of a command. Both labels are fixed names, never the client's text.
pub fn command_ended(protocol: &'static str, command: &'static str, duration: Duration) {
    histogram!(COMMAND_SECONDS, "protocol" => protocol, "command" => command).record(duration);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deliver::storage_reply;
    use crate::inbound::recipients;
    use crate::smtp::session::replies;

    #[test]
    fn refusals_have_listed_classes() {
        let full = sterna_storage::Error::OverQuota("".into());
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
