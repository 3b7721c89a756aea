//! Finds the domains whose rules a message meets on its way to each recipient, and what these rules decide.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use sterna_gateway_message::offload;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Domain, MailRule, RuleAction, RuleDirection};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, Result, boxed};

use super::decision::is_sender_confirmed;
use super::facts::Facts;
use super::gather::{Leg, MessageToCheck};
use super::rules::{MatchedRule, RuleView, Senders};

/// The reason code of mail that [`Domain::hold_executables`] puts into quarantine.
const HELD_EXECUTABLE: &str = "attachment-rule-executable-quarantine";
/// The reason code of mail that an account may not send because of [`Domain::hold_executables`].
const SENT_EXECUTABLE: &str = "executable-attachment";

/// A rule that gives no verdict, and that the delivery has to carry out: a trial, a copy, a redirect, or the refusal of
/// outgoing mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleMatch {
    /// The domain that has the rule.
    pub domain: DomainId,
    /// The rule.
    pub rule: MailRule,
    /// Its reason code.
    pub code: String,
    /// The positions in [`MessageToCheck::legs`] for which it matches.
    pub legs: Vec<usize>,
}

/// What the rules have decided about a message.
#[derive(Default)]
pub(super) struct Rulings {
    /// The rule by which the sender's own company refuses the whole message.
    pub(super) refusal: Option<MatchedRule>,
    /// The sender's domain, if there is such a rule.
    pub(super) stopped_by: Option<DomainName>,
    /// The rule for the recipients of a domain that `of_accounts` does not list.
    pub(super) of_domains: HashMap<DomainId, MatchedRule>,
    pub(super) of_accounts: HashMap<AccountId, Option<MatchedRule>>,
    pub(super) matches: Vec<RuleMatch>,
}

/// What the table of the checks and the settings say about a message.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    /// The domains for which it is incoming mail.
    pub(super) guarded: &'a [DomainId],
    /// Whether the check for executables applies.
    pub(super) checks_executables: bool,
}

/// The rules of one domain in one direction, on the way to one recipient.
struct Ruler {
    domain: Arc<Domain>,
    direction: RuleDirection,
    /// The addresses of the recipient that these rules see.
    addresses: Vec<Address>,
    /// Whether the domain is in the sender's company.
    is_senders: bool,
    /// Whether the rules give the recipient its verdict.
    gives_verdict: bool,
}

/// A recipient with its rulers, in the order in which the message meets them.
struct Way {
    domain: Option<DomainId>,
    account: Option<AccountId>,
    rulers: Vec<Ruler>,
    is_added: bool,
    /// Whether the recipient's domain has given its verdict before.
    is_checked: bool,
    /// Whether the sender may not send executables there.
    bars_executables: bool,
}

/// The rule that gives a recipient its verdict.
#[derive(Clone, PartialEq)]
struct Decided {
    rule: MatchedRule,
    tests_recipient: bool,
}

/// All that the rules need beside the message.
struct Case {
    ways: Vec<Way>,
    sending: Option<Arc<Domain>>,
    is_accepted: bool,
    is_meeting: bool,
}

/// Applies the rules. Fails if the directory does.
#[boxed]
pub(super) async fn apply(
    directory: &Directory,
    message: MessageToCheck<'_>,
    facts: &Facts,
    scope: Scope<'_>,
) -> Result<Rulings> {
    let sending = match message.sending_domain {
        Some(id) => directory.domain_by_id(id).await?,
        None => None,
    };
    let is_accepted = message.earlier.is_some();
    let holds_executables =
        scope.checks_executables && !is_accepted && sending.as_ref().is_some_and(|one| one.hold_executables);
    let mut ways = Vec::with_capacity(message.legs.len());
    for leg in message.legs {
        ways.push(Way {
            domain: leg.domain,
            account: leg.account,
            rulers: rulers(directory, message.sending_domain, scope.guarded, leg).await?,
            is_added: leg.adder.is_some(),
            is_checked: leg.domain.is_some_and(|id| message.is_checked_in(id)),
            // A domain holds the programs that it gets from the users of `sendmail`.
            bars_executables: holds_executables
                && (message.arrival.login().is_some() || leg.domain.is_none()),
        });
    }
    if ways.iter().all(|way| way.rulers.is_empty() && !way.bars_executables) {
        return Ok(Rulings::default());
    }
    let is_author_aligned = facts.dmarc.is_aligned && facts.author_domains == 1;
    let senders = Senders {
        envelope: message.sender.as_ref().and_then(SmtpAddress::address),
        is_envelope_confirmed: is_sender_confirmed(facts),
        confirmed_author_domain: is_author_aligned.then(|| facts.dmarc.domain.clone()),
        account: message.login.and_then(|login| login.parse().ok()),
    };
    let case = Case { ways, sending, is_accepted, is_meeting: message.is_meeting };
    let decide = move |octets: &[u8]| case.decide(&RuleView::new(octets, &senders));
    let rulings = offload::run(message.octets.clone(), decide).await;
    rulings.map_err(|_| Error::Unavailable("cannot apply the domains' rules".into()))
}

async fn are_colleagues(
    directory: &Directory,
    one: Option<DomainId>,
    other: Option<DomainId>,
) -> Result<bool> {
    match one.zip(other) {
        Some((one, other)) => directory.are_colleagues(one, other).await,
        None => Ok(false),
    }
}

/// Returns the rulers that have anything to test. A recipient that a group or a script has added is met only by those
/// after that group or script.
async fn rulers(
    directory: &Directory,
    sending: Option<DomainId>,
    guarded: &[DomainId],
    leg: &Leg,
) -> Result<Vec<Ruler>> {
    use RuleDirection::{Incoming, Internal, Outgoing};
    let all = leg.addresses.as_slice();
    let (before, last) = all.split_at(all.len().saturating_sub(1));
    // Each hop has its sender and its receiver. The sender does not see where its receiver forwards to.
    let passer = leg.passer.filter(|_| leg.passer != leg.domain && leg.passer != leg.adder);
    let added = &before[before.len().saturating_sub(1)..];
    let hops = match (leg.adder, passer) {
        (None, None) => vec![(sending, all, leg.domain, all)],
        (None, Some(_)) => vec![(sending, before, passer, before), (passer, last, leg.domain, all)],
        (Some(_), None) => vec![(leg.adder, last, leg.domain, all)],
        (Some(_), Some(_)) => vec![(leg.adder, added, passer, before), (passer, last, leg.domain, all)],
    };
    let mut found = Vec::new();
    for (from, sent_to, to, received_as) in hops {
        let mut wanted = Vec::new();
        if from.is_some() && !are_colleagues(directory, from, to).await? {
            let is_senders = are_colleagues(directory, sending, from).await?;
            wanted.push((sending.filter(|_| is_senders && sending != from), Outgoing, sent_to, true));
            wanted.push((from, Outgoing, sent_to, is_senders));
        }
        if are_colleagues(directory, sending, to).await? {
            wanted.push((sending.filter(|_| sending != to), Internal, received_as, true));
            wanted.push((to, Internal, received_as, true));
        }
        wanted.push((to.filter(|id| guarded.contains(id)), Incoming, received_as, false));
        for (id, direction, addresses, is_senders) in wanted {
            let Some(id) = id else { continue };
            let Some(domain) = directory.domain_by_id(id).await? else { continue };
            if domain.rules.iter().any(|rule| rule.direction == direction)
                || (direction == Incoming && domain.hold_executables)
            {
                let gives_verdict = direction != Outgoing && to == leg.domain;
                found.push(Ruler {
                    domain,
                    direction,
                    addresses: addresses.to_vec(),
                    is_senders,
                    gives_verdict,
                });
            }
        }
    }
    Ok(found)
}

impl Ruler {
    /// Returns the verdict of the final rule that has matched. `hold_executables` comes after the rules, but before those
    /// that junk: a sender could match one on purpose, to get a program to the user.
    fn verdict(&self, view: &RuleView<'_>, last: Option<(usize, &MailRule)>) -> Option<Decided> {
        let is_incoming = self.direction == RuleDirection::Incoming;
        let last = last
            .filter(|(_, rule)| rule.target.is_none() && (is_incoming || rule.action != RuleAction::Accept));
        if is_incoming
            && self.domain.hold_executables
            && last.is_none_or(|(_, rule)| rule.action == RuleAction::Junk)
            && view.has_executable()
        {
            let rule = MatchedRule { action: RuleAction::Quarantine, code: HELD_EXECUTABLE.to_owned() };
            return Some(Decided { rule, tests_recipient: false });
        }
        last.map(|(at, rule)| Decided {
            rule: MatchedRule::of(rule, at),
            tests_recipient: rule.tests_recipient(),
        })
    }
}

impl Case {
    fn decide(&self, view: &RuleView<'_>) -> Rulings {
        let mut rulings = Rulings::default();
        let mut matches = BTreeMap::new();
        let mut by_domain: HashMap<DomainId, Vec<(bool, Option<Decided>)>> = HashMap::new();
        for (leg, way) in self.ways.iter().enumerate() {
            let mut note = |domain: &Domain, at: usize| {
                let rule = &domain.rules[at];
                let code = || MatchedRule::of(rule, at).code;
                let new =
                    || RuleMatch { domain: domain.id, rule: rule.clone(), code: code(), legs: Vec::new() };
                let legs = &mut matches.entry((domain.id, at)).or_insert_with(new).legs;
                if legs.last() != Some(&leg) {
                    legs.push(leg);
                }
            };
            let decided = self.follow(view, way, &mut rulings.refusal, &mut note);
            if let Some(account) = way.account {
                let own = rulings.of_accounts.entry(account).or_default();
                let rules = own.take().into_iter().chain(decided.clone().map(|one| one.rule));
                *own = rules.max_by_key(|rule| rule.action);
            }
            if let Some(domain) = way.domain.filter(|_| !way.is_checked) {
                by_domain.entry(domain).or_default().push((way.account.is_some(), decided));
            }
        }
        rulings.stopped_by = rulings.refusal.as_ref().and(self.sending.as_ref()).map(|one| one.name.clone());
        let usual = by_domain.into_iter().filter_map(|(id, all)| Some((id, self.usual_rule(all)?)));
        Rulings { of_domains: usual.collect(), matches: matches.into_values().collect(), ..rulings }
    }

    /// Returns the strictest verdict on the way to a recipient. Calls `note` for each [`RuleMatch`].
    fn follow(
        &self,
        view: &RuleView<'_>,
        way: &Way,
        refusal: &mut Option<MatchedRule>,
        note: &mut dyn FnMut(&Domain, usize),
    ) -> Option<Decided> {
        let mut verdicts = Vec::new();
        let mut bars_executables = way.bars_executables;
        let mut is_stopped = false;
        for ruler in &way.rulers {
            let Domain { id, rules, .. } = &*ruler.domain;
            let is_outgoing = ruler.direction == RuleDirection::Outgoing;
            let found = view.matching(*id, rules, ruler.direction, &ruler.addresses);
            for at in found.iter().filter(|_| self.is_accepted) {
                let rule = &rules[*at];
                let is_due = rule.is_trial
                    || rule.target.is_some()
                    || (is_outgoing && rule.action == RuleAction::Refuse);
                // The group or the account that has added the recipient has met the other rules.
                let is_new =
                    !(ruler.gives_verdict && way.is_added && way.is_checked) || rule.tests_recipient();
                if is_due && is_new && !is_stopped {
                    note(&ruler.domain, *at);
                    is_stopped = rule.is_final();
                }
            }
            let last = found.last().map(|at| (*at, &rules[*at])).filter(|(_, rule)| rule.is_final());
            if let Some((at, rule)) = last.filter(|_| ruler.is_senders && !self.is_accepted) {
                if rule.action == RuleAction::Accept {
                    bars_executables = false;
                } else if rule.action == RuleAction::Refuse || (self.is_meeting && !is_outgoing) {
                    refusal.get_or_insert(MatchedRule {
                        action: RuleAction::Refuse,
                        ..MatchedRule::of(rule, at)
                    });
                }
            }
            verdicts.extend(ruler.gives_verdict.then(|| ruler.verdict(view, last)).flatten());
        }
        if bars_executables && refusal.is_none() && view.has_executable() && !self.accepts_sender(view) {
            *refusal = Some(MatchedRule { action: RuleAction::Refuse, code: SENT_EXECUTABLE.to_owned() });
        }
        let is_new =
            |one: &Decided| way.is_added && one.tests_recipient && one.rule.action != RuleAction::Accept;
        verdicts.into_iter().filter(|one| !way.is_checked || is_new(one)).max_by_key(|one| one.rule.action)
    }

    /// Returns whether the sender's own domain would accept the message from outside.
    fn accepts_sender(&self, view: &RuleView<'_>) -> bool {
        self.sending.as_ref().is_some_and(|domain| {
            let found = view.matching(domain.id, &domain.rules, RuleDirection::Incoming, &[]);
            let last = found.last().map(|at| &domain.rules[*at]);
            last.is_some_and(|rule| rule.is_final() && rule.action == RuleAction::Accept)
        })
    }

    /// Returns the rule for a domain, from those of its recipients, each with whether it is an account. The others, such
    /// as groups and relayed addresses, share the domain's verdict. The domain refuses only if all recipients do.
    fn usual_rule(&self, mut all: Vec<(bool, Option<Decided>)>) -> Option<MatchedRule> {
        let is_refused =
            |one: &Option<Decided>| one.as_ref().is_some_and(|one| one.rule.action == RuleAction::Refuse);
        let is_common =
            all.iter().all(|(_, one)| *one == all[0].1) || all.iter().all(|(_, one)| is_refused(one));
        if is_common && !self.is_accepted {
            return Some(all.into_iter().next()?.1?.rule);
        }
        let has_others = all.iter().any(|(is_account, _)| !is_account);
        all.retain(|(is_account, one)| match has_others {
            true => !is_account,
            false => one.as_ref().is_some_and(|one| !one.tests_recipient),
        });
        let rules = all.into_iter().map(|(_, one)| one.map(|one| one.rule));
        // A recipient without a rule ranks between `Accept` and `Junk`.
        let severity = |one: &Option<MatchedRule>| {
            one.as_ref().map_or((RuleAction::Accept, true), |rule| (rule.action, false))
        };
        let rule = rules.max_by_key(severity)??;
        Some(match rule.action {
            RuleAction::Refuse => MatchedRule { action: RuleAction::Junk, ..rule },
            _ => rule,
        })
    }
}
