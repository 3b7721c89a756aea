//! Removes from a trace what derives from the content of its message, or from the lists and scripts of its
//! recipients. The lists here name what stays, so that a new detail or reason is hidden until it is added.

use sterna_gateway_delivery::trace::steps::MAILBOX_ID;
use sterna_storage_auxiliary::trace::Step;

use super::trace_scope::detail;

/// Stands for a reason or a folder that the caller may not see.
pub const HIDDEN: &str = "(hidden)";
/// The details that tell who has sent the message to whom, and how it has travelled.
const PLAIN_DETAILS: &str = "account account_id author client copies copies_left discarded domain for gateway group helo \
    host judged_separately login members message_id not_applied not_recorded_before protocol recipient recipients report report_about \
    retry_after_seconds script sender sent_on_from size_octets status stopped_by tls to verdict";
/// The beginnings of the reason codes that follow from the client and the sender's addresses alone.
const PLAIN_CODES: [&str; 13] = [
    "none",
    "dmarc-",
    "own-domain",
    "spf-",
    "from-invalid",
    "no-sender-domain",
    "no-reverse-dns",
    "reverse-dns-",
    "gateway-unreadable",
    "dnsbl-",
    "dnswl-",
    "sender-rule-",
    "recipient-rule-",
];
/// The steps whose `reason` is a reason code. The others have fixed texts.
const JUDGING_STEPS: [&str; 6] =
    ["accepted", "refused", "judged", "suspected", "quarantined", "rule_matched"];
/// The status with which a script rejects a message.
const REJECTED: &str = "5.7.1";

/// Returns whether everybody who sees a message may see this reason code.
pub fn is_plain(code: &str) -> bool {
    PLAIN_CODES.iter().any(|start| code.starts_with(start))
}

/// Returns whether the text of a failure may be a script's. `host` is the server that has replied.
pub fn may_be_rejection(status: &str, host: Option<&str>) -> bool {
    host.is_none() && status == REJECTED
}

/// Returns a step without what its message's content has decided, except for the verdict as such.
pub fn without_content(step: &Step) -> Step {
    let is_filtered = detail(step, "reason") == Some("mail filter");
    let codes = || detail(step, "reasons").into_iter().flat_map(|reasons| reasons.split(", "));
    let mut details = Vec::with_capacity(step.details.len());
    for (name, value) in &step.details {
        let shown = match name.as_str() {
            "reason" if JUDGING_STEPS.contains(&step.name.as_str()) && !is_plain(value) => HIDDEN.to_owned(),
            "reasons" => match codes().filter(|code| is_plain(code)).collect::<Vec<_>>().join(", ") {
                plain if plain.is_empty() => continue,
                plain => plain,
            },
            "score" if !codes().all(is_plain) => continue,
            // A script may name a folder after the subject.
            MAILBOX_ID if is_filtered => {
                details.push(("folder".to_owned(), HIDDEN.to_owned()));
                continue;
            }
            "reply" => reply(step, value),
            "reason" | "score" | MAILBOX_ID => value.clone(),
            other if PLAIN_DETAILS.split(' ').any(|plain| plain == other) => value.clone(),
            _ => continue,
        };
        details.push((name.clone(), shown));
    }
    Step { at: step.at, name: step.name.clone(), details }
}

/// Returns a reply, without its text if a script, a rule or a scanner may have written that.
fn reply(step: &Step, text: &str) -> String {
    if step.name != "refused" {
        let status = detail(step, "status").unwrap_or_default();
        return if may_be_rejection(status, detail(step, "host")) { HIDDEN } else { text }.to_owned();
    }
    let has_read_message = detail(step, "size_octets").is_some();
    let has_plain_reason =
        detail(step, "verdict") == Some("refuse") && detail(step, "reason").is_some_and(is_plain);
    if !has_read_message || has_plain_reason || text.starts_with('4') {
        return text.to_owned();
    }
    let is_of_code = |one: char| one.is_ascii_digit() || one == '.';
    let words = text.split([' ', '-']).take(2).filter(|word| word.chars().all(is_of_code));
    words.chain([HIDDEN]).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Timestamp;

    use super::*;

    /// Reads and writes details like `name:value|name:value`.
    fn shown(name: &str, details: &str) -> String {
        let pairs = details.split('|').filter_map(|pair| pair.split_once(':'));
        let details = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let step = without_content(&Step { at: Timestamp::from_millis(0), name: name.to_owned(), details });
        step.details.iter().map(|(name, value)| format!("{name}:{value}")).collect::<Vec<_>>().join("|")
    }

    #[test]
    fn only_what_content_decides_is_hidden() {
        for (step, details) in [
            ("accepted", "verdict:junk|reason:dmarc-fail|score:7|reasons:dmarc-fail=5.0, spf-fail=2.0"),
            ("refused", "reply:550 5.1.1 No such user"),
            ("refused", "size_octets:9|verdict:refuse|reason:dnsbl-x|reply:550 5.7.1 Listed"),
            ("failed", "host:mx.test|status:5.7.1|reply:550 Go away"),
            ("filed", "reason:default|account_id:1|mailbox_id:2"),
        ] {
            assert_eq!(shown(step, details), details);
        }
        for (step, details, expected) in [
            (
                "judged",
                "reason:classifier|score:7|reasons:spf-fail=2.0, classifier=5.0|features:word|new:word",
                "reason:(hidden)|reasons:spf-fail=2.0",
            ),
            ("refused", "size_octets:9|reply:550-5.7.1 word", "size_octets:9|reply:550 5.7.1 (hidden)"),
            ("failed", "status:5.7.1|reply:word", "status:5.7.1|reply:(hidden)"),
            ("filed", "reason:mail filter|mailbox_id:2", "reason:mail filter|folder:(hidden)"),
        ] {
            assert_eq!(shown(step, details), expected);
        }
    }
}
