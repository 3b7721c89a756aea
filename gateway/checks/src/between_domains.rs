//! Applies a domain's rules and phishing checks to mail that another domain of this system passes on to it, by a
//! script or a group, after [`Judge`](crate::Judge) has judged it for its first recipients.

use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_message::offload;
use sterna_storage_directory::{Directory, Domain, RuleAction};
use sterna_storage_types::{Address, Error, Result, boxed};

use super::decision::{Judgement, Signal, Subject};
use super::phishing::{self, Inspector, PassedSenders};
use super::policy::PolicyConfig;
use super::rules::{MatchedRule, RuleView, Senders};
use super::spam_fields::spam_status;
use super::verdict::{Action, DomainVerdict, Verdict};

/// Checks mail between the domains of this system. Cheap to clone.
#[derive(Clone)]
pub struct DomainChecks(Arc<Inner>);

struct Inner {
    policy: PolicyConfig,
    inspector: Inspector,
}

/// A message from another domain of this system.
#[derive(Debug, Clone)]
pub struct PassedMessage {
    /// The message.
    pub octets: Bytes,
    /// The envelope sender.
    pub sender: Option<Address>,
    /// Whether a login, SPF or DMARC confirms `sender`.
    pub is_sender_confirmed: bool,
}

#[boxed]
impl DomainChecks {
    /// Returns `None` if the settings switch these checks off.
    pub fn new(policy: &PolicyConfig) -> Option<Self> {
        let inner = || Inner { policy: policy.clone(), inspector: Inspector::new(&[]) };
        (policy.enabled && policy.checks_between_domains).then(|| Self(Arc::new(inner())))
    }

    /// Returns whether a domain has asked for any check.
    pub fn concern(domain: &Domain) -> bool {
        !domain.rules.is_empty() || domain.phishing_checks || domain.hold_executables
    }

    /// Returns a new verdict for each domain that finds something against the message. Each domain comes with its
    /// verdict so far, which is never made milder.
    pub async fn judge(
        &self,
        directory: &Directory,
        message: PassedMessage,
        domains: Vec<(Arc<Domain>, Verdict)>,
    ) -> Result<Vec<DomainVerdict>> {
        let PassedMessage { octets, sender, is_sender_confirmed } = message;
        let (domains, verdicts): (Vec<_>, Vec<_>) = domains.into_iter().unzip();
        let sender_domain = sender.as_ref().map(|sender| sender.domain().clone());
        let confirmed = sender_domain.clone().filter(|_| is_sender_confirmed);
        let passed = PassedSenders { sender: sender_domain, confirmed };
        let signs = self.0.inspector.inspect_passed(directory, &domains, &octets, passed).await?;
        let senders = Senders {
            envelope: sender,
            is_envelope_confirmed: is_sender_confirmed,
            confirmed_author_domain: None,
        };
        let ruling = domains.clone();
        let rules = offload::run(octets, move |octets| {
            let view = RuleView::new(octets, &senders);
            ruling.iter().map(|domain| view.match_in(domain)).collect::<Vec<_>>()
        });
        let rules = rules.await.map_err(|_| Error::Unavailable("cannot apply the domains' rules".into()))?;
        let mut found = Vec::new();
        for ((domain, verdict), rule) in domains.iter().zip(verdicts).zip(rules) {
            let junk_score_tenths = self.0.policy.of_domain(&domain.policy()).junk_score_tenths();
            let before = Judgement { verdict, signals: Vec::new(), junk_score_tenths };
            let Some(ruled) = with_rule(before, rule) else { continue };
            let judgement = phishing::apply(&signs, domain.id, ruled);
            if !judgement.signals.is_empty() {
                let spam_status = spam_status(&judgement);
                found.push(DomainVerdict { domain: domain.id, verdict: judgement.verdict, spam_status });
            }
        }
        Ok(found)
    }
}

/// Returns the judgement after a rule, or `None` if the rule accepts the message.
fn with_rule(mut judgement: Judgement, rule: Option<MatchedRule>) -> Option<Judgement> {
    let Some(MatchedRule { action, code }) = rule else { return Some(judgement) };
    judgement.verdict.action = match action {
        RuleAction::Accept => return None,
        RuleAction::Junk | RuleAction::Quarantine => Action::Junk,
        RuleAction::Refuse => Action::Refuse,
    };
    let score_tenths = judgement.junk_score_tenths;
    judgement.verdict.reason.clone_from(&code);
    judgement.verdict.score_tenths += score_tenths;
    judgement.signals.push(Signal { code, score_tenths, subject: Subject::Rule });
    Some(judgement)
}
