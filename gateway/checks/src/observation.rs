//! Collects the data about a message that goes into a DMARC report (RFC 9990).

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use sterna_gateway_message::header;

use super::dmarc::{DmarcResult, Policy};
use super::facts::Facts;
use super::verdict::Action;

/// Maximum number of DKIM signatures per message that are listed in a DMARC report.
const OBSERVED_SIGNATURES: usize = 4;

/// What a receiver did with a message. This type is stored, so new variants must be added at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Disposition {
    /// The message was delivered.
    Delivered,
    /// The message was delivered as junk.
    Quarantined,
    /// The message was refused.
    Rejected,
}

/// Messages with the same source and results (RFC 9990 §3.1.1.7). This type is stored, so a change of its
/// fields needs a new record version.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ObservedMessage {
    /// The client's address.
    pub source: IpAddr,
    /// The domain in From.
    pub author: String,
    /// The domain for which SPF was checked.
    pub sender: String,
    /// The SPF result, as in `Authentication-Results`.
    pub spf: String,
    /// Whether SPF passed for a domain that is aligned with the domain in From.
    pub spf_aligned: bool,
    /// Whether a valid DKIM signature is aligned with the domain in From.
    pub dkim_aligned: bool,
    /// The signatures: domain, selector and result.
    pub signatures: Vec<(String, String, String)>,
    /// What happened to the messages.
    pub disposition: Disposition,
    /// Whether the disposition differs from what the domain's DMARC policy asks for.
    pub is_overridden: bool,
}

/// An observed message, and the domain that gets a report about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The domain that publishes the DMARC record and receives the report.
    pub domain: String,
    /// What the report says about the message.
    pub message: ObservedMessage,
}

/// Returns what to report about the message, or `None` if the domain requests no reports. Also returns `None`
/// if the message is itself a report, because reports must not cause further reports.
pub(super) fn observe(facts: &Facts, action: Action, message: &[u8]) -> Option<Observation> {
    let reported = facts.dmarc.reported.as_ref()?;
    let requested = match facts.dmarc.result {
        DmarcResult::Pass => None,
        DmarcResult::Fail => facts.dmarc.policy,
        DmarcResult::None | DmarcResult::TempError => return None,
    };
    let disposition = match (requested, action) {
        (_, Action::Defer) => return None,
        (None, _) | (_, Action::Accept) => Disposition::Delivered,
        (_, Action::Junk) => Disposition::Quarantined,
        (_, Action::Refuse) => Disposition::Rejected,
    };
    if is_report(message) {
        return None;
    }
    let is_overridden = requested.is_some_and(|policy| disposition != asked_for(policy));
    let signatures = facts.dkim.iter().filter(|signature| !signature.domain.is_empty());
    let signatures = signatures.take(OBSERVED_SIGNATURES).map(|signature| {
        (plain(&signature.domain), plain(&signature.selector), signature.result.name().0.to_owned())
    });
    let message = ObservedMessage {
        source: facts.client.to_canonical(),
        author: plain(&facts.dmarc.domain),
        sender: plain(&facts.spf.domain),
        spf: facts.spf.result.name().to_owned(),
        spf_aligned: facts.dmarc.is_aligned_by_spf,
        dkim_aligned: facts.dmarc.is_aligned_by_dkim,
        signatures: signatures.collect(),
        disposition,
        is_overridden,
    };
    Some(Observation { domain: reported.clone(), message })
}

fn asked_for(policy: Policy) -> Disposition {
    match policy {
        Policy::None => Disposition::Delivered,
        Policy::Quarantine => Disposition::Quarantined,
        Policy::Reject => Disposition::Rejected,
    }
}

/// Returns whether a message is a DMARC or TLS report. Both kinds have the same subject prefix
/// (RFC 9990 §3.5.2, RFC 8460 §5.3).
fn is_report(message: &[u8]) -> bool {
    const START: &[u8] = b"Report Domain:";
    let section = &message[..header::length(message)];
    let subject = header::fields(section).find(|field| field.is("Subject"));
    subject.is_some_and(|subject| {
        let start = subject.value.trim_ascii_start().get(..START.len());
        start.is_some_and(|start| start.eq_ignore_ascii_case(START))
    })
}

/// Keeps only the visible ASCII characters of a name, at most 255.
fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_graphic).take(255).collect()
}

#[cfg(test)]
mod tests {
    use super::super::dmarc::DmarcOutcome;
    use super::super::facts::{ReverseName, SpfFact};
    use super::super::signatures::{ArcChain, DkimSignature, SignatureResult};
    use super::super::spf::SpfResult;
    use super::*;

    fn facts(result: DmarcResult) -> Facts {
        let is_aligned = result == DmarcResult::Pass;
        let signature =
            |result, domain: &str| DkimSignature { result, domain: domain.into(), selector: "s1".into() };
        Facts {
            client: "192.0.2.7".parse().expect("an address"),
            reverse_name: ReverseName::Missing,
            spf: SpfFact { result: SpfResult::Pass, domain: "list.example".into(), is_helo: false },
            dkim: vec![
                signature(SignatureResult::Pass, "mail.far.example"),
                signature(SignatureResult::Fail("changed"), "far.example"),
            ],
            listings: Vec::new(),
            allowances: Vec::new(),
            addressees: crate::facts::Addressees::Other,
            has_unknown_sender: false,
            has_hidden_client: false,
            scans: Vec::new(),
            arc: ArcChain::default(),
            dmarc: DmarcOutcome {
                result,
                domain: "far.example".into(),
                policy: Some(Policy::Reject),
                is_aligned,
                is_aligned_by_spf: false,
                is_aligned_by_dkim: is_aligned,
                is_protected: true,
                is_policy_missed: false,
                reported: Some("far.example".into()),
            },
            author_domains: 1,
            is_own_domain: false,
        }
    }

    #[test]
    fn observations_state_results_and_action() {
        let observed = |result, action| {
            let observation = observe(&facts(result), action, b"Subject: x\r\n\r\n")?;
            let ObservedMessage { spf_aligned, dkim_aligned, disposition, is_overridden, .. } =
                observation.message;
            Some((spf_aligned, dkim_aligned, disposition, is_overridden))
        };
        use Disposition::{Delivered, Quarantined, Rejected};
        assert_eq!(observed(DmarcResult::Pass, Action::Accept), Some((false, true, Delivered, false)));
        // The message was refused for a reason other than DMARC, such as its content.
        assert_eq!(observed(DmarcResult::Pass, Action::Refuse), Some((false, true, Delivered, false)));
        assert_eq!(observed(DmarcResult::Fail, Action::Junk), Some((false, false, Quarantined, true)));
        assert_eq!(observed(DmarcResult::Fail, Action::Refuse), Some((false, false, Rejected, false)));
        assert_eq!(observed(DmarcResult::Fail, Action::Defer), None);
        assert_eq!(observed(DmarcResult::TempError, Action::Accept), None);
        let report = b"Subject: Report Domain: us.example\r\n\r\n";
        assert_eq!(observe(&facts(DmarcResult::Pass), Action::Accept, report), None);
    }
}
