//! Describes verdicts for the message trace. A verdict shows the lists, rules and models of its recipients, so
//! recipients that are judged differently get separate steps.

use sterna_gateway_checks::{Action, Judged, Verdict, spam_fields};
use sterna_gateway_smtp::session::Transaction;
use sterna_storage_types::{AccountId, DomainId, Timestamp};

use super::recipients::Admission;
use crate::deliver::forwarding::TRACE_RECIPIENTS;
use crate::trace::steps::{self, StepBuilder};

/// An account in a domain, or the domain's other addresses.
type Party = (DomainId, Option<AccountId>);

/// A verdict as the trace shows it.
#[derive(PartialEq)]
pub(super) struct TracedVerdict {
    verdict: Verdict,
    reasons: Option<String>,
    features: Option<String>,
}

impl TracedVerdict {
    /// Returns the overall verdict, which is that of the first recipient domain.
    pub(super) fn overall(judged: &Judged) -> Self {
        Self::new(&judged.verdict, &judged.header, &judged.features)
    }

    fn of(judged: &Judged, party: Party) -> Self {
        let (domain, account) = party;
        let features = if judged.features_owner == Some(party) { &judged.features[..] } else { &[] };
        let of_account =
            judged.account_verdicts.iter().find(|one| account.is_some_and(|id| one.accounts.contains(&id)));
        let of_domain = judged.domain_verdicts.iter().find(|one| one.domain == domain);
        match (of_account, of_domain) {
            (Some(own), _) => Self::new(&own.verdict, &own.spam_status, features),
            (None, Some(own)) => Self::new(&own.verdict, &own.spam_status, features),
            (None, None) => Self::new(&judged.verdict, &judged.header, features),
        }
    }

    fn new(verdict: &Verdict, fields: &str, features: &[(String, f32)]) -> Self {
        let features: Vec<_> = features.iter().map(|(word, weight)| format!("{word} {weight:+.2}")).collect();
        Self {
            verdict: verdict.clone(),
            reasons: spam_fields::reasons(fields.as_bytes()).filter(|reasons| reasons != "none"),
            features: (!features.is_empty()).then(|| features.join(", ")),
        }
    }

    /// Adds the details that [`steps::VERDICT_DETAILS`] names.
    pub(super) fn add_to(self, step: StepBuilder) -> StepBuilder {
        step.with("verdict", self.verdict.action.name())
            .with("reason", self.verdict.reason)
            .with("score", (f64::from(self.verdict.score_tenths) / 10.0).to_string())
            .with_some("reasons", self.reasons)
            .with_some("features", self.features)
    }
}

/// Returns a `judged` step for each different verdict, or nothing if the overall verdict is that of all recipients.
pub(super) fn separate(
    judged: &Judged,
    transaction: &Transaction<Admission>,
    at: Timestamp,
) -> Vec<StepBuilder> {
    let parties = parties(transaction);
    // The verdict of a deferred message is one domain's, whatever the others say.
    let is_common = judged.domain_verdicts.is_empty()
        && judged.account_verdicts.is_empty()
        && judged.features.is_empty()
        && judged.verdict.action != Action::Defer;
    if is_common || parties.len() < 2 {
        return Vec::new();
    }
    let mut groups: Vec<(TracedVerdict, Vec<String>)> = Vec::new();
    for (party, address) in parties {
        let own = TracedVerdict::of(judged, party);
        match groups.iter_mut().find(|(verdict, _)| *verdict == own) {
            Some((_, addresses)) => addresses.push(address),
            None => groups.push((own, vec![address])),
        }
    }
    let step = |(verdict, addresses): (TracedVerdict, Vec<String>)| {
        verdict.add_to(steps::step_at(steps::JUDGED, at).with("recipients", addresses.join(", ")))
    };
    groups.into_iter().map(step).collect()
}

/// Returns the first recipients that are judged, each with its address.
fn parties(transaction: &Transaction<Admission>) -> Vec<(Party, String)> {
    let mut found: Vec<(Party, String)> = Vec::new();
    for Admission { wanted, domain } in transaction.recipients.iter().map(|recipient| &recipient.admission) {
        let accounts = wanted.accounts.iter().chain(&wanted.external.accounts);
        let has_others = accounts.clone().next().is_none() || !wanted.groups.is_empty();
        let others = domain.filter(|_| has_others).map(|domain| ((domain, None), wanted.address.to_string()));
        let accounts =
            accounts.map(|account| ((account.domain, Some(account.id)), account.address.to_string()));
        for party in accounts.chain(others) {
            if found.len() == TRACE_RECIPIENTS {
                return found;
            }
            if !found.contains(&party) {
                found.push(party);
            }
        }
    }
    found
}
