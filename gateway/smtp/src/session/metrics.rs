//! Metrics of the SMTP and LMTP servers.

use metrics::{counter, describe_counter};

use super::Role;
use crate::codec::{EnhancedCode, Reply};

const ACCEPTED: &str = "sterna_messages_accepted_total";
const REFUSED: &str = "sterna_smtp_refusals_total";

/// Values of the `reason` label.
pub const REFUSALS: [&str; 9] = [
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
    for role in [Role::Mx, Role::Submission, Role::Lmtp] {
        counter!(ACCEPTED, "service" => service(role)).increment(0);
        for reason in REFUSALS {
            counter!(REFUSED, "service" => service(role), "reason" => reason).increment(0);
        }
    }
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

/// Counts a reply if it is negative.
pub(crate) fn replied(role: Role, reply: &Reply) {
    if reply.code() >= 400 {
        counter!(REFUSED, "service" => service(role), "reason" => refusal(reply)).increment(1);
    }
}

/// Returns the value of the `reason` label for a negative reply.
pub fn refusal(reply: &Reply) -> &'static str {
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
