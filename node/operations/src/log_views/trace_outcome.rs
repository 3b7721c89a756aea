//! Sums up the steps of a message as one outcome. If its recipients differ, the one that needs attention most
//! decides.

use std::collections::HashMap;

use sterna_gateway_delivery::trace::steps::COPIES_LEFT;
use sterna_node_api::TraceOutcome as Outcome;
use sterna_storage_auxiliary::trace::Step;

use super::trace_scope::detail;

/// What an outcome is about.
#[derive(PartialEq, Eq, Hash)]
enum About<'s> {
    /// The whole message, until the first attempt at another server or while it is on hold.
    Message,
    /// An address, or a domain whose copies are recalled.
    Recipient(&'s str),
}

/// Returns the outcome, and the position of the step that has caused it.
pub fn of(steps: &[Step]) -> (Outcome, usize) {
    let mut outcomes: HashMap<About<'_>, (Outcome, usize)> = HashMap::new();
    for (position, step) in steps.iter().enumerate() {
        let recipient = detail(step, "recipient");
        let is_in_domain = |about: &About<'_>| match about {
            About::Recipient(address) => address.rsplit_once('@').map(|(_, domain)| domain) == recipient,
            About::Message => false,
        };
        match step.name.as_str() {
            "released" | "restored" if detail(step, COPIES_LEFT).is_some() => {}
            "released" if recipient.is_some() => {
                for (about, outcome) in &mut outcomes {
                    if outcome.0 == Outcome::Quarantined && is_in_domain(about) {
                        *outcome = (Outcome::Delivered, position);
                    }
                }
            }
            "restored" | "redirected" => {
                outcomes.remove(&About::Recipient(recipient.unwrap_or_default()));
            }
            "released" => {
                outcomes.remove(&About::Message);
            }
            "cancelled" => outcomes.retain(|_, (outcome, _)| *outcome != Outcome::Deferred),
            _ => {}
        }
        let Some(outcome) = of_step(step) else { continue };
        let about = recipient.or(detail(step, "group")).map_or(About::Message, About::Recipient);
        let is_attempt =
            matches!(step.name.as_str(), "delivered" | "deferred" | "failed" | "expired" | "expanded");
        if is_attempt && outcomes.get(&About::Message).is_some_and(|(known, _)| *known == Outcome::Pending) {
            outcomes.remove(&About::Message);
        }
        outcomes.insert(about, (outcome, position));
    }
    outcomes.into_values().min().unwrap_or((Outcome::Accepted, 0))
}

fn of_step(step: &Step) -> Option<Outcome> {
    let reason = detail(step, "reason");
    Some(match step.name.as_str() {
        "accepted" if detail(step, "discarded").is_some() => Outcome::Discarded,
        "refused" if detail(step, "reply").is_some_and(|reply| reply.starts_with('4')) => Outcome::Deferred,
        "refused" => Outcome::Refused,
        "filed" if reason == Some("copy of sent mail") => return None,
        "filed" if reason == Some("judged as junk") => Outcome::Junk,
        "filed" | "delivered" | "expanded" => Outcome::Delivered,
        "quarantined" => Outcome::Quarantined,
        "discarded" | "cancelled" | "recalled" => Outcome::Discarded,
        "queued" => Outcome::Pending,
        "deferred" => Outcome::Deferred,
        "failed" | "expired" => Outcome::Failed,
        "held" => Outcome::Held,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Timestamp;

    use super::*;

    /// Reads a step like `failed a@x`.
    fn step(text: &str) -> Step {
        let (name, recipient) = text.split_once(' ').unzip();
        let details = recipient.map(|recipient| ("recipient".to_owned(), recipient.to_owned()));
        let name = name.unwrap_or(text).to_owned();
        Step { at: Timestamp::from_millis(0), name, details: details.into_iter().collect() }
    }

    #[test]
    fn worst_last_result_of_recipients_decides() {
        for (steps, expected) in [
            ("accepted", (Outcome::Accepted, 0)),
            ("accepted,queued,filed a@x", (Outcome::Pending, 1)),
            ("accepted,queued,failed a@x,reported a@x", (Outcome::Failed, 2)),
            ("queued,deferred a@x,delivered b@x", (Outcome::Deferred, 1)),
            ("queued,deferred a@x,delivered a@x", (Outcome::Delivered, 2)),
            ("queued,deferred a@x,held", (Outcome::Held, 2)),
            ("queued,deferred a@x,held,released", (Outcome::Deferred, 1)),
            ("queued,deferred a@x,held,cancelled", (Outcome::Discarded, 3)),
            ("queued,deferred a@x,redirected a@x,delivered b@y", (Outcome::Delivered, 3)),
            ("quarantined a@x,quarantined b@y,released x", (Outcome::Quarantined, 1)),
            ("quarantined a@x,released x", (Outcome::Delivered, 1)),
            ("filed a@x,recalled x", (Outcome::Discarded, 1)),
            ("filed a@x,recalled x,restored x", (Outcome::Delivered, 0)),
        ] {
            assert_eq!(of(&steps.split(',').map(step).collect::<Vec<_>>()), expected, "{steps}");
        }
    }
}
