//! Decides what happens to a message. The decision is a pure function of facts and settings.

use std::cmp::Reverse;

use sterna_storage_directory::RuleAction;
use sterna_storage_types::CompactSort;

use super::dmarc::{DmarcResult, Policy};
use super::domain_names::{are_related, is_same_or_below};
use super::facts::{Addressees, Facts, ReverseName};
use super::policy::{FailureAction, ListedAction, MalwareAction, PolicyConfig, UnforwardedAction};
use super::rules::MatchedRule;
use super::signatures::{ArcResult, SignatureResult};
use super::spam::Advice;
use super::spf::SpfResult;
use super::verdict::{Action, Verdict, VirusScan};
use crate::filters::{Scan, ScanResult};
use crate::gather::AUTHOR_DOMAINS;

/// The code for [`Facts::has_hidden_client`].
const HIDDEN_CLIENT: &str = "gateway-unreadable";

/// The code for a failed lookup whose answer could have made the message junk.
const DNS_FAILURE: &str = "dns-failure";

/// A fact that raises or lowers the spam score of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signal {
    /// The signal's code, as listed in docs/reference/verdicts.md.
    pub code: String,
    /// The signal's contribution to the spam score, in tenths.
    pub score_tenths: u32,
    /// The signal's category.
    pub subject: Subject,
}

/// The category of a signal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// The sender is not authenticated. Such signals are not independent of each other: forwarding causes
    /// several at once.
    Sender {
        /// Whether the message is refused if a signal of another category also counts against it.
        is_refusable: bool,
    },
    /// The signal concerns the SMTP client.
    Client,
    /// The signal concerns the message's content.
    Content,
    /// The built-in spam filter has learned the signal. It is never the second reason for a refusal.
    Learned,
    /// The client is on an allow list. The signal's score is subtracted.
    AllowList,
    /// The message matches a rule of the recipient's domain.
    Rule,
}

/// A verdict with all signals that led to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judgement {
    /// The verdict.
    pub verdict: Verdict,
    /// The signals: a matching rule first, then the others by descending score, and allow lists last.
    pub signals: Vec<Signal>,
    /// Score at or above which the message is junk, in tenths.
    pub junk_score_tenths: u32,
}

/// Decides what happens to a message. `rule` is the first of the domain's rules that the message matches.
pub fn decide_with_rule(facts: &Facts, policy: &PolicyConfig, rule: Option<MatchedRule>) -> Judgement {
    decide_with_advice(facts, policy, rule, &Advice::default())
}

/// Like [`decide_with_rule`], for a recipient with this advice from the built-in spam filter. A user's lists choose
/// only between INBOX and Junk, and a rule that junks comes before the allowed senders.
pub fn decide_with_advice(
    facts: &Facts,
    policy: &PolicyConfig,
    rule: Option<MatchedRule>,
    advice: &Advice,
) -> Judgement {
    let mut judgement = weigh(facts, policy, advice);
    let listed = |is_allowed, action| {
        let code = advice.list_code().filter(|_| advice.is_allowed == Some(is_allowed))?;
        Some(MatchedRule { action, code: code.to_owned() })
    };
    let is_accepted = judgement.verdict.action != Action::Refuse;
    if let Some(code) = advice.list_code().filter(|_| advice.is_forwarder_allowed && is_accepted) {
        apply_rule(&mut judgement, MatchedRule { action: RuleAction::Accept, code: code.to_owned() }, facts);
        // The author is still unknown, so the signs of phishing count. They would not after a rule.
        for signal in judgement.signals.iter_mut().filter(|signal| signal.subject == Subject::Rule) {
            signal.subject = Subject::Learned;
        }
    }
    let allowed = listed(true, RuleAction::Accept).filter(|_| is_accepted);
    for rule in [allowed, rule, listed(false, RuleAction::Junk)].into_iter().flatten() {
        apply_rule(&mut judgement, rule, facts);
    }
    let is_refused = facts.addressees == Addressees::WithoutMailbox
        && policy.junk_without_mailbox == UnforwardedAction::Refuse;
    if is_refused && judgement.verdict.action == Action::Junk {
        judgement.verdict.action = Action::Refuse;
    }
    judgement
}

/// Adds the verdict that a message has had before it reached a further domain.
pub(super) fn after(earlier: &Verdict, mut judgement: Judgement) -> Judgement {
    let Verdict { action, reason, score_tenths, .. } = judgement.verdict;
    judgement.verdict = Verdict { score_tenths: earlier.score_tenths + score_tenths, ..earlier.clone() };
    if action != Action::Accept {
        (judgement.verdict.action, judgement.verdict.reason) = (action, reason);
    }
    judgement
}

/// Overrides the judgement with the action of a rule. A rule cannot force the acceptance of malware, or of
/// mail that a filter has deferred or that is too large for it.
fn apply_rule(judgement: &mut Judgement, rule: MatchedRule, facts: &Facts) {
    let Judgement { verdict, signals, junk_score_tenths } = judgement;
    let is_deferred = facts.scans.iter().any(|scan| defers(&scan.result));
    let (action, score_tenths) = match rule.action {
        RuleAction::Copy | RuleAction::Redirect => return,
        RuleAction::Accept if verdict.virus_scan == VirusScan::Infected => return,
        RuleAction::Accept if exceeded_filter(facts).is_some() => return,
        RuleAction::Accept if is_deferred => {
            verdict.action = Action::Defer;
            return;
        }
        RuleAction::Accept => {
            signals.retain(|signal| signal.score_tenths == 0);
            verdict.score_tenths = 0;
            (Action::Accept, 0)
        }
        RuleAction::Refuse if facts.addressees != Addressees::Roles => (Action::Refuse, *junk_score_tenths),
        _ if matches!(verdict.action, Action::Refuse | Action::Defer) => return,
        RuleAction::Junk | RuleAction::Quarantine | RuleAction::Refuse => (Action::Junk, *junk_score_tenths),
    };
    (verdict.action, verdict.reason) = (action, rule.code.clone());
    verdict.score_tenths += score_tenths;
    signals.insert(0, Signal { code: rule.code, score_tenths, subject: Subject::Rule });
}

/// Judges a message by its spam score and the settings, without the domain's rules and the user's lists.
fn weigh(facts: &Facts, policy: &PolicyConfig, advice: &Advice) -> Judgement {
    let mut signals = Vec::new();
    // Sender signals count only if neither this server nor a trusted ARC sealer has authenticated the author.
    if !is_author_confirmed(facts, policy) {
        signals.extend(sender_signals(facts, policy));
    }
    signals.extend(client_signals(facts, policy));
    // Mail that the recipient expects is never spam by its content, but may still have malware.
    let counts = |scan: &&Scan| advice.acquaintance.is_none() || !matches!(scan.result, ScanResult::Spam(_));
    signals.extend(facts.scans.iter().filter(counts).filter_map(|scan| content_signal(scan, policy)));
    let learned = |(code, score_tenths): (&str, u32)| Signal {
        code: code.to_owned(),
        score_tenths,
        subject: Subject::Learned,
    };
    signals.extend(advice.scores(policy.junk_score_tenths()).into_iter().map(learned));
    signals.compact_sort_by_key(|signal| Reverse(signal.score_tenths));
    let mut score_tenths: u32 = signals.iter().map(|signal| signal.score_tenths).sum();
    for list in facts.allowances.iter().filter(|_| virus_scan(facts) != VirusScan::Infected) {
        score_tenths = score_tenths.saturating_sub(list.score_tenths);
        let code = format!("dnswl-{}", list.name);
        let score_tenths = list.score_tenths;
        signals.push(Signal { code, score_tenths, subject: Subject::AllowList });
    }
    let (action, reason) = action(&signals, score_tenths, facts, policy);
    let verdict = Verdict {
        action,
        reason: reason.map_or("none", |signal| &signal.code).to_owned(),
        score_tenths,
        is_sender_confirmed: is_sender_confirmed(facts),
        virus_scan: virus_scan(facts),
    };
    Judgement { verdict, signals, junk_score_tenths: policy.junk_score_tenths() }
}

/// Returns the action for the message, and the signal that is given as its reason.
fn action<'a>(
    signals: &'a [Signal],
    score_tenths: u32,
    facts: &Facts,
    policy: &PolicyConfig,
) -> (Action, Option<&'a Signal>) {
    let find = |matches: &dyn Fn(&Signal) -> bool| signals.iter().find(|signal| matches(signal));
    if policy.malware == MalwareAction::Refuse && virus_scan(facts) == VirusScan::Infected {
        return (Action::Refuse, find(&|signal| signal.code == "malware"));
    }
    if let Some(filter) = exceeded_filter(facts) {
        return (Action::Refuse, find(&|signal| signal.code.starts_with(filter)));
    }
    let allowance = find(&|signal| signal.subject == Subject::AllowList);
    let may_be_listed = !facts.listings.is_empty() || (facts.has_hidden_client && !policy.dnsbl.is_empty());
    if policy.listed_clients == ListedAction::Refuse && may_be_listed && allowance.is_none() {
        return (
            Action::Refuse,
            find(&|signal| signal.code.starts_with("dnsbl-") || signal.code == HIDDEN_CLIENT),
        );
    }
    let refusable = find(&|signal| signal.subject == Subject::Sender { is_refusable: true });
    let second = find(&|signal| {
        signal.score_tenths > 0 && !matches!(signal.subject, Subject::Sender { .. } | Subject::Learned)
    });
    if refusable.is_some() && second.is_some() && allowance.is_none() {
        return (Action::Refuse, refusable);
    }
    if let Some(scan) = facts.scans.iter().find(|scan| defers(&scan.result)) {
        return (Action::Defer, find(&|signal| signal.code.starts_with(scan.filter)));
    }
    match find(&|signal| signal.code == DNS_FAILURE) {
        _ if score_tenths >= policy.junk_score_tenths() => (Action::Junk, signals.first()),
        Some(failure) => (Action::Defer, Some(failure)),
        None => (Action::Accept, allowance.or(signals.first())),
    }
}

/// Returns whether a filter's result requires the message to be deferred.
fn defers(result: &ScanResult) -> bool {
    matches!(result, ScanResult::Defer | ScanResult::NotScanned { defers: true, .. })
}

/// Returns the name of a filter for which the message is too large.
fn exceeded_filter(facts: &Facts) -> Option<&'static str> {
    facts.scans.iter().find(|scan| matches!(scan.result, ScanResult::TooLarge(_))).map(|scan| scan.filter)
}

/// Returns the result of the virus scanner.
fn virus_scan(facts: &Facts) -> VirusScan {
    match facts.scans.iter().find(|scan| scan.filter == "clamd").map(|scan| &scan.result) {
        Some(ScanResult::Infected(_)) => VirusScan::Infected,
        Some(ScanResult::Suspicious(_)) => VirusScan::Suspicious,
        Some(ScanResult::Clean) => VirusScan::Clean,
        _ => VirusScan::NotScanned,
    }
}

/// Returns whether SPF or DMARC confirms the envelope sender.
pub(super) fn is_sender_confirmed(facts: &Facts) -> bool {
    let is_author = facts.dmarc.is_aligned && facts.spf.domain == facts.dmarc.domain;
    !facts.spf.is_helo && (facts.spf.result == SpfResult::Pass || is_author)
}

/// Returns whether the domain in From is confirmed, either by this server or by a trusted ARC sealer.
pub fn is_author_confirmed(facts: &Facts, policy: &PolicyConfig) -> bool {
    (facts.dmarc.is_aligned && !has_unchecked_author(facts)) || has_trusted_seal(facts, policy)
}

/// Returns whether From has more domains than DMARC checks. The others may be forged (RFC 9989 §11.5).
fn has_unchecked_author(facts: &Facts) -> bool {
    facts.author_domains > AUTHOR_DOMAINS
}

/// Returns whether a forwarded copy would be quarantined or rejected for DMARC at the next server. That
/// happens if the author's domain has a policy of quarantine or reject, and no valid DKIM signature is
/// aligned with that domain.
pub fn fails_dmarc_elsewhere(facts: &Facts) -> bool {
    facts.dmarc.is_protected && !facts.dmarc.is_aligned_by_dkim
}

/// Returns whether a trusted ARC sealer recorded a DMARC pass before it changed the message.
fn has_trusted_seal(facts: &Facts, policy: &PolicyConfig) -> bool {
    let is_trusted =
        policy.arc_sealers.iter().any(|trusted| is_same_or_below(&facts.arc.sealer, trusted.as_str()));
    let found_pass =
        || facts.arc.sealed_results.split(';').any(|result| result.trim_start().starts_with("dmarc=pass"));
    facts.arc.result == ArcResult::Pass && is_trusted && found_pass()
}

/// Returns whether a lookup has failed that could have confirmed the author. A forger controls the DNS of other domains.
fn has_failed_lookup(facts: &Facts) -> bool {
    let is_related = |domain: &str| are_related(domain, &facts.dmarc.domain);
    facts.dmarc.result == DmarcResult::TempError
        || (facts.spf.result == SpfResult::TempError && is_related(&facts.spf.domain))
        || facts
            .dkim
            .iter()
            .any(|one| matches!(one.result, SignatureResult::TempError(_)) && is_related(&one.domain))
}

fn sender_signals(facts: &Facts, policy: &PolicyConfig) -> Vec<Signal> {
    let signal = |code: &str, score_tenths, is_refusable| Signal {
        code: code.to_owned(),
        score_tenths,
        subject: Subject::Sender { is_refusable },
    };
    let failure = |code: &str, action: FailureAction, may_refuse: bool| match action {
        FailureAction::Accept => signal(code, 10, false),
        FailureAction::Junk => signal(code, policy.junk_score_tenths(), false),
        FailureAction::Refuse => signal(code, policy.junk_score_tenths(), may_refuse),
    };
    let may_be_enforced = facts.dmarc.is_policy_missed
        || matches!(facts.dmarc.policy, Some(Policy::Quarantine | Policy::Reject));
    let could_be_junk = (facts.is_own_domain && policy.own_domain_unauthenticated != FailureAction::Accept)
        || (may_be_enforced && policy.dmarc_fail != FailureAction::Accept);
    let mut signals = Vec::new();
    match (facts.dmarc.result, facts.dmarc.policy) {
        // A strict policy must not protect an own domain less than none does.
        (DmarcResult::Fail, Some(domain @ (Policy::Quarantine | Policy::Reject)))
            if !facts.is_own_domain || policy.dmarc_fail != FailureAction::Accept =>
        {
            signals.push(failure("dmarc-fail", policy.dmarc_fail, domain == Policy::Reject));
        }
        _ if could_be_junk && has_failed_lookup(facts) => signals.push(signal(DNS_FAILURE, 0, false)),
        _ if facts.is_own_domain => {
            signals.push(failure("own-domain", policy.own_domain_unauthenticated, true));
        }
        (DmarcResult::Fail, _) => signals.push(signal("dmarc-fail-unenforced", 10, false)),
        _ => {}
    }
    match facts.spf.result {
        SpfResult::Fail => signals.push(signal("spf-fail", 20, false)),
        SpfResult::SoftFail => signals.push(signal("spf-softfail", 10, false)),
        _ => {}
    }
    if has_unchecked_author(facts) {
        signals.push(failure("dmarc-incomplete", policy.dmarc_fail, true));
    }
    if facts.author_domains != 1 {
        signals.push(signal("from-invalid", 30, false));
    }
    if facts.has_unknown_sender {
        signals.push(signal("no-sender-domain", policy.unknown_sender_tenths(), false));
    }
    signals
}

fn client_signals(facts: &Facts, policy: &PolicyConfig) -> Vec<Signal> {
    let signal =
        |code: &str, score_tenths| Signal { code: code.to_owned(), score_tenths, subject: Subject::Client };
    let mut signals: Vec<Signal> = facts
        .listings
        .iter()
        .filter(|_| policy.listed_clients != ListedAction::Ignore)
        .map(|list| signal(&format!("dnsbl-{}", list.name), list.score_tenths))
        .collect();
    if facts.has_hidden_client {
        signals.push(signal(HIDDEN_CLIENT, policy.junk_score_tenths()));
    }
    match facts.reverse_name {
        ReverseName::Missing => signals.push(signal("no-reverse-dns", 10)),
        ReverseName::Mismatch => signals.push(signal("reverse-dns-mismatch", 5)),
        ReverseName::Confirmed(_) | ReverseName::TempError => {}
    }
    signals
}

fn content_signal(scan: &Scan, policy: &PolicyConfig) -> Option<Signal> {
    let filter = scan.filter;
    let junk_score = policy.junk_score_tenths();
    let (code, score_tenths) = match &scan.result {
        ScanResult::Clean => return None,
        // Sieve's `spamtest` reads a score in tenths as percent.
        ScanResult::Spam(percent) => (format!("{filter}-spam"), junk_score.max(u32::from(*percent))),
        ScanResult::Defer => (format!("{filter}-defer"), 0),
        ScanResult::Suspicious(_) => (format!("{filter}-suspicious"), 30),
        ScanResult::Infected(_) => ("malware".to_owned(), junk_score * 2),
        ScanResult::TooLarge(_) => (format!("{filter}-too-large"), 0),
        ScanResult::NotScanned { .. } => (format!("{filter}-not-scanned"), 0),
    };
    Some(Signal { code, score_tenths, subject: Subject::Content })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blocklist::Listing;
    use crate::dmarc::DmarcOutcome;
    use crate::facts::SpfFact;
    use crate::signatures::ArcChain;

    /// Returns the facts for mail from a domain without any DNS records, sent by a client that has a PTR
    /// name.
    fn plain() -> Facts {
        Facts {
            client: "192.0.2.1".parse().expect("an address"),
            reverse_name: ReverseName::Confirmed("mx.far.example".into()),
            spf: SpfFact { result: SpfResult::None, domain: "far.example".into(), is_helo: false },
            dkim: Vec::new(),
            listings: Vec::new(),
            allowances: Vec::new(),
            addressees: Addressees::Other,
            scans: Vec::new(),
            arc: ArcChain::default(),
            dmarc: DmarcOutcome { domain: "far.example".into(), ..DmarcOutcome::default() },
            author_domains: 1,
            is_own_domain: false,
            has_unknown_sender: false,
            has_hidden_client: false,
        }
    }

    fn dmarc(result: DmarcResult, policy: Policy) -> DmarcOutcome {
        let is_aligned = result == DmarcResult::Pass;
        DmarcOutcome {
            result,
            domain: "far.example".into(),
            policy: Some(policy),
            is_aligned,
            ..DmarcOutcome::default()
        }
    }

    #[test]
    fn domain_policies_override_settings() {
        use crate::policy::DomainPolicy;
        let settings = PolicyConfig::default();
        let far = || Facts { dmarc: dmarc(DmarcResult::Fail, Policy::Reject), ..plain() };
        let nameless = || Facts { reverse_name: ReverseName::Missing, ..far() };
        let own = || Facts { is_own_domain: true, ..plain() };
        let listed = |score_tenths| {
            let listings = vec![Listing { name: "list.example".into(), score_tenths }];
            Facts { listings, dmarc: dmarc(DmarcResult::Pass, Policy::Reject), ..plain() }
        };
        let as_set = DomainPolicy::default();
        let failing = |action| DomainPolicy { dmarc_fail: Some(action), ..as_set };
        let own_mail = |action| DomainPolicy { own_domain_unauthenticated: Some(action), ..as_set };
        let junk_from = |tenths| DomainPolicy { junk_score_tenths: Some(tenths), ..as_set };
        let lists = |action| DomainPolicy { listed_clients: Some(action), ..as_set };
        for (name, facts, policy, action) in [
            ("as set", far(), as_set, Action::Junk),
            ("DMARC accept", far(), failing(FailureAction::Accept), Action::Accept),
            ("DMARC refuse, one signal", far(), failing(FailureAction::Refuse), Action::Junk),
            ("DMARC refuse, two signals", nameless(), failing(FailureAction::Refuse), Action::Refuse),
            ("own domain", own(), as_set, Action::Junk),
            (
                "own, DMARC accept",
                Facts { is_own_domain: true, ..far() },
                failing(FailureAction::Accept),
                Action::Junk,
            ),
            ("own domain accept", own(), own_mail(FailureAction::Accept), Action::Accept),
            ("high threshold keeps junk settings", far(), junk_from(90), Action::Junk),
            ("listed", listed(40), as_set, Action::Accept),
            ("listed, low threshold", listed(40), junk_from(40), Action::Junk),
            ("listed, high threshold", listed(60), junk_from(70), Action::Accept),
            ("lists ignored", listed(60), lists(ListedAction::Ignore), Action::Accept),
            ("lists refuse", listed(10), lists(ListedAction::Refuse), Action::Refuse),
        ] {
            assert_eq!(decide(&facts, &settings.of_domain(&policy)).verdict.action, action, "{name}");
        }
    }

    #[test]
    fn verdicts_follow_from_facts() {
        use DmarcResult::{Fail, Pass, TempError};
        let defaults = PolicyConfig::default();
        let strict = PolicyConfig {
            dmarc_fail: FailureAction::Refuse,
            own_domain_unauthenticated: FailureAction::Refuse,
            ..PolicyConfig::default()
        };
        let lax = PolicyConfig { dmarc_fail: FailureAction::Accept, ..PolicyConfig::default() };
        let trusting =
            PolicyConfig { arc_sealers: vec!["lists.example".parse().expect("a name")], ..strict.clone() };
        let spf = |result| SpfFact { result, ..plain().spf };
        let nameless = || Facts { reverse_name: ReverseName::Missing, ..plain() };
        let sealed = |sealer: &str, results: &str| ArcChain {
            result: ArcResult::Pass,
            sealer: sealer.into(),
            sealed_results: format!("lists.example; spf=pass; {results} header.from=far.example"),
        };
        let listing = |score_tenths| Listing { name: "list.example".into(), score_tenths };
        let rejected = || Facts { dmarc: dmarc(Fail, Policy::Reject), ..nameless() };
        for (name, facts, policy, action, reason) in [
            ("no records", plain(), &defaults, Action::Accept, "none"),
            ("no name", nameless(), &defaults, Action::Accept, "no-reverse-dns"),
            (
                "SPF fail alone",
                Facts { spf: spf(SpfResult::Fail), ..nameless() },
                &strict,
                Action::Accept,
                "spf-fail",
            ),
            (
                "DMARC pass",
                Facts { dmarc: dmarc(Pass, Policy::Reject), spf: spf(SpfResult::Fail), ..nameless() },
                &strict,
                Action::Accept,
                "no-reverse-dns",
            ),
            ("reject", rejected(), &defaults, Action::Junk, "dmarc-fail"),
            ("reject, strict", rejected(), &strict, Action::Refuse, "dmarc-fail"),
            ("reject, lax", rejected(), &lax, Action::Accept, "dmarc-fail"),
            (
                "quarantine, strict",
                Facts { dmarc: dmarc(Fail, Policy::Quarantine), ..nameless() },
                &strict,
                Action::Junk,
                "dmarc-fail",
            ),
            (
                "forwarded, strict",
                Facts { dmarc: dmarc(Fail, Policy::Reject), spf: spf(SpfResult::Fail), ..plain() },
                &strict,
                Action::Junk,
                "dmarc-fail",
            ),
            (
                "p=none",
                Facts { dmarc: dmarc(Fail, Policy::None), ..plain() },
                &strict,
                Action::Accept,
                "dmarc-fail-unenforced",
            ),
            (
                "DNS failure",
                Facts {
                    dmarc: dmarc(TempError, Policy::Reject),
                    spf: spf(SpfResult::TempError),
                    is_own_domain: true,
                    ..nameless()
                },
                &strict,
                Action::Defer,
                "dns-failure",
            ),
            (
                "DNS failure of the forger's domain",
                Facts {
                    spf: SpfFact { domain: "evil.example".into(), ..spf(SpfResult::TempError) },
                    is_own_domain: true,
                    ..plain()
                },
                &defaults,
                Action::Junk,
                "own-domain",
            ),
            (
                "listed",
                Facts { listings: vec![listing(40)], ..plain() },
                &defaults,
                Action::Accept,
                "dnsbl-list.example",
            ),
            (
                "listed, SPF fail",
                Facts { listings: vec![listing(40)], spf: spf(SpfResult::Fail), ..plain() },
                &defaults,
                Action::Junk,
                "dnsbl-list.example",
            ),
            ("own domain", Facts { is_own_domain: true, ..plain() }, &defaults, Action::Junk, "own-domain"),
            (
                "own domain, strict",
                Facts { is_own_domain: true, ..nameless() },
                &strict,
                Action::Refuse,
                "own-domain",
            ),
            ("two authors", Facts { author_domains: 2, ..plain() }, &strict, Action::Accept, "from-invalid"),
            (
                "trusted seal",
                Facts { arc: sealed("lists.example", "dmarc=pass"), ..rejected() },
                &trusting,
                Action::Accept,
                "no-reverse-dns",
            ),
            (
                "trusted seal of forgery",
                Facts { arc: sealed("lists.example", "dmarc=fail"), ..rejected() },
                &trusting,
                Action::Refuse,
                "dmarc-fail",
            ),
            (
                "unknown seal",
                Facts { arc: sealed("evil.example", "dmarc=pass"), ..rejected() },
                &trusting,
                Action::Refuse,
                "dmarc-fail",
            ),
        ] {
            let verdict = decide(&facts, policy).verdict;
            assert_eq!((verdict.action, verdict.reason.as_str()), (action, reason), "{name}");
            assert_eq!(
                verdict.score_tenths >= policy.junk_score_tenths(),
                matches!(action, Action::Junk | Action::Refuse),
                "{name}"
            );
        }
    }

    #[test]
    fn unchecked_author_domain_makes_message_junk() {
        let policy = PolicyConfig::default();
        let padded = || Facts { author_domains: AUTHOR_DOMAINS + 1, ..plain() };
        // The sender may own all domains that are checked.
        for facts in [padded(), Facts { dmarc: dmarc(DmarcResult::Pass, Policy::Reject), ..padded() }] {
            assert_eq!(decide(&facts, &policy).verdict.action, Action::Junk, "{facts:?}");
            assert!(!is_author_confirmed(&facts, &policy), "{facts:?}");
        }
    }

    #[test]
    fn filters_decide_by_result_and_policy() {
        let defaults = PolicyConfig::default();
        let lenient = PolicyConfig { malware: MalwareAction::Junk, ..PolicyConfig::default() };
        let strict = PolicyConfig { dmarc_fail: FailureAction::Refuse, ..PolicyConfig::default() };
        let infected = || ScanResult::Infected("Eicar".into());
        let skipped = |defers| ScanResult::NotScanned { reason: "unavailable", defers };
        let forged = |scans| Facts { dmarc: dmarc(DmarcResult::Fail, Policy::Reject), scans, ..plain() };
        let scanned = |filter, result| vec![Scan { filter, result }];
        for (facts, policy, action, reason, virus_scan) in [
            (
                Facts { scans: scanned("rspamd", ScanResult::Clean), ..plain() },
                &defaults,
                Action::Accept,
                "none",
                VirusScan::NotScanned,
            ),
            (
                Facts { scans: scanned("rspamd", ScanResult::Spam(40)), ..plain() },
                &defaults,
                Action::Junk,
                "rspamd-spam",
                VirusScan::NotScanned,
            ),
            (
                Facts { scans: scanned("rspamd", ScanResult::Defer), ..plain() },
                &defaults,
                Action::Defer,
                "rspamd-defer",
                VirusScan::NotScanned,
            ),
            (
                Facts { scans: scanned("rspamd", skipped(false)), ..plain() },
                &defaults,
                Action::Accept,
                "rspamd-not-scanned",
                VirusScan::NotScanned,
            ),
            (
                forged(scanned("rspamd", skipped(false))),
                &strict,
                Action::Junk,
                "dmarc-fail",
                VirusScan::NotScanned,
            ),
            (
                forged(scanned("rspamd", ScanResult::Spam(40))),
                &strict,
                Action::Refuse,
                "dmarc-fail",
                VirusScan::NotScanned,
            ),
            (
                Facts { scans: scanned("clamd", skipped(true)), ..plain() },
                &defaults,
                Action::Defer,
                "clamd-not-scanned",
                VirusScan::NotScanned,
            ),
            (
                Facts { scans: scanned("clamd", ScanResult::Clean), ..plain() },
                &defaults,
                Action::Accept,
                "none",
                VirusScan::Clean,
            ),
            (
                Facts { scans: scanned("clamd", infected()), ..plain() },
                &defaults,
                Action::Refuse,
                "malware",
                VirusScan::Infected,
            ),
            (
                Facts { scans: scanned("clamd", infected()), ..plain() },
                &lenient,
                Action::Junk,
                "malware",
                VirusScan::Infected,
            ),
            (
                Facts { scans: scanned("clamd", ScanResult::Suspicious("PUA.x".into())), ..plain() },
                &defaults,
                Action::Accept,
                "clamd-suspicious",
                VirusScan::Suspicious,
            ),
        ] {
            let verdict = decide(&facts, policy).verdict;
            let found = (verdict.action, verdict.reason.as_str(), verdict.virus_scan);
            assert_eq!(found, (action, reason, virus_scan), "{:?}", facts.scans);
        }
    }

    #[test]
    fn allow_lists_lower_score_and_prevent_refusal() {
        let policy = PolicyConfig {
            dmarc_fail: FailureAction::Refuse,
            listed_clients: ListedAction::Refuse,
            malware: MalwareAction::Junk,
            ..PolicyConfig::default()
        };
        let list = |name: &str, score_tenths| vec![Listing { name: name.into(), score_tenths }];
        let allowed = |tenths| Facts { allowances: list("good.example", tenths), ..plain() };
        let forged = |tenths| Facts {
            dmarc: dmarc(DmarcResult::Fail, Policy::Reject),
            reverse_name: ReverseName::Missing,
            ..allowed(tenths)
        };
        let infected = vec![Scan { filter: "clamd", result: ScanResult::Infected("Eicar".into()) }];
        for (facts, expected) in [
            (allowed(30), (Action::Accept, "dnswl-good.example", 0)),
            (forged(30), (Action::Accept, "dnswl-good.example", 30)),
            (forged(10), (Action::Junk, "dmarc-fail", 50)),
            (
                Facts { listings: list("bad.example", 40), ..allowed(10) },
                (Action::Accept, "dnswl-good.example", 30),
            ),
            (Facts { scans: infected, ..allowed(1_000) }, (Action::Junk, "malware", 100)),
        ] {
            let verdict = decide(&facts, &policy).verdict;
            assert_eq!((verdict.action, verdict.reason.as_str(), verdict.score_tenths), expected);
        }
    }

    #[test]
    fn rules_decide_unless_scanner_objects() {
        use RuleAction::{Accept, Junk, Refuse};
        let policy =
            PolicyConfig { junk_without_mailbox: UnforwardedAction::Refuse, ..PolicyConfig::default() };
        let scanned = |filter, result| Facts { scans: vec![Scan { filter, result }], ..plain() };
        let infected = || scanned("clamd", ScanResult::Infected("Eicar".into()));
        let unscanned = || scanned("clamd", ScanResult::NotScanned { reason: "unavailable", defers: true });
        let to = |addressees| Facts { addressees, ..plain() };
        for (facts, rule, action, reason) in [
            (plain(), Junk, Action::Junk, "rule"),
            (plain(), Refuse, Action::Refuse, "rule"),
            (scanned("rspamd", ScanResult::Spam(40)), Accept, Action::Accept, "rule"),
            (infected(), Accept, Action::Refuse, "malware"),
            (infected(), Junk, Action::Refuse, "malware"),
            (unscanned(), Accept, Action::Defer, "clamd-not-scanned"),
            (unscanned(), Junk, Action::Defer, "clamd-not-scanned"),
            (unscanned(), Refuse, Action::Refuse, "rule"),
            (to(Addressees::Roles), Refuse, Action::Junk, "rule"),
            (to(Addressees::WithoutMailbox), Junk, Action::Refuse, "rule"),
            (to(Addressees::WithoutMailbox), Accept, Action::Accept, "rule"),
        ] {
            let matched = MatchedRule { action: rule, code: "rule".into() };
            let verdict = decide_with_rule(&facts, &policy, Some(matched)).verdict;
            assert_eq!((verdict.action, verdict.reason.as_str()), (action, reason), "{rule:?} {facts:?}");
            assert!(action != Action::Accept || verdict.score_tenths == 0);
        }
    }

    #[test]
    fn sender_is_confirmed_by_spf_or_dmarc() {
        let confirmed = |facts: Facts| decide(&facts, &PolicyConfig::default()).verdict.is_sender_confirmed;
        let spf = |result, is_helo| SpfFact { result, is_helo, ..plain().spf };
        assert!(!confirmed(plain()));
        assert!(confirmed(Facts { spf: spf(SpfResult::Pass, false), ..plain() }));
        assert!(!confirmed(Facts { spf: spf(SpfResult::Pass, true), ..plain() }));
        assert!(confirmed(Facts { dmarc: dmarc(DmarcResult::Pass, Policy::None), ..plain() }));
    }

    fn decide(facts: &Facts, policy: &PolicyConfig) -> Judgement {
        weigh(facts, policy, &Advice::default())
    }

    #[test]
    fn advice_chooses_only_between_inbox_and_junk() {
        let policy = PolicyConfig { dmarc_fail: FailureAction::Refuse, ..PolicyConfig::default() };
        let junk = Advice { margin: Some(1.0), ..Advice::default() };
        let known = Advice { acquaintance: Some(crate::spam::Acquaintance::Contact), ..junk };
        let allowed = Advice { is_allowed: Some(true), ..junk };
        let blocked = Advice { is_allowed: Some(false), ..known };
        let scanned = |filter, result| Facts { scans: vec![Scan { filter, result }], ..plain() };
        let infected = || scanned("clamd", ScanResult::Infected("Eicar".into()));
        let forged = Facts { dmarc: dmarc(DmarcResult::Fail, Policy::Reject), ..plain() };
        let forwarded = Advice { is_forwarder_allowed: true, ..junk };
        for (facts, rule, advice, expected) in [
            (forged.clone(), None, forwarded, (Action::Accept, "allowed-sender")),
            (forged.clone(), Some(RuleAction::Junk), forwarded, (Action::Junk, "rule")),
            (infected(), None, forwarded, (Action::Refuse, "malware")),
            (plain(), None, junk, (Action::Junk, "classifier")),
            (forged, None, junk, (Action::Junk, "dmarc-fail")),
            (scanned("rspamd", ScanResult::Spam(90)), None, known, (Action::Accept, "known-sender")),
            (scanned("rspamd", ScanResult::Spam(90)), None, allowed, (Action::Accept, "allowed-sender")),
            (infected(), None, known, (Action::Refuse, "malware")),
            (infected(), None, allowed, (Action::Refuse, "malware")),
            (plain(), Some(RuleAction::Junk), allowed, (Action::Junk, "rule")),
            (plain(), Some(RuleAction::Accept), junk, (Action::Accept, "rule")),
            (plain(), Some(RuleAction::Accept), blocked, (Action::Junk, "blocked-sender")),
        ] {
            let rule = rule.map(|action| MatchedRule { action, code: "rule".to_owned() });
            let verdict = decide_with_advice(&facts, &policy, rule, &advice).verdict;
            assert_eq!((verdict.action, verdict.reason.as_str()), expected);
        }
    }
}
