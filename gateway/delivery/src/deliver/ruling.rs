//! Passes the recipients of an accepted message to the judge, each one once, and carries out what it decides: the
//! verdicts for those that a group or a script has added, and the rules that give no verdict.

use std::collections::{BTreeSet, HashMap};
use std::net::Ipv4Addr;
use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_checks::facts::Addressees;
use sterna_gateway_checks::rules::QUARANTINE_SUFFIX;
use sterna_gateway_checks::signatures::Service;
use sterna_gateway_checks::{Arrival, DOMAIN_VERDICTS, Earlier, Judge, Judged, Leg, MessageToCheck, Verdict};
use sterna_gateway_smtp::codec::{ReversePath, SmtpAddress};
use sterna_storage_directory::{Account, Directory, Domain, MailRule, RuleAction, RuleDirection};
use sterna_storage_types::{Address, DomainId, QueueId, Result, boxed};

use super::accept::Deliverer;
use super::envelope::{AuthorCheck, DeliveryTarget, Envelope, LOCAL_PROTOCOL};
use super::paths::DeliveryPath;
use super::routes::Route;
use super::rule_actions::{self, Actions};

/// Asks the judge about accepted mail.
#[derive(Clone, Copy)]
pub(crate) struct Ruling<'a> {
    pub(crate) deliverer: &'a Deliverer,
    pub(crate) directory: &'a Directory,
}

/// What the judge is asked about the message of an envelope.
struct Question<'a> {
    legs: &'a [Leg],
    octets: &'a Bytes,
    /// See [`Earlier`].
    checked: &'a [DomainId],
    submitter: Option<DomainId>,
}

/// Returns the domain of this system that receives the mail for an address.
pub(crate) async fn local_domain(
    directory: &Directory,
    address: Option<&Address>,
) -> Result<Option<DomainId>> {
    let Some(address) = address else { return Ok(None) };
    match directory.receiving_domain(address.domain()).await {
        // The replica of a node that is cut off cannot confirm that a domain is foreign.
        Err(error) if error.is_temporary() && !directory.is_cut_off() => Err(error),
        found => Ok(found.ok().flatten().map(|domain| domain.id)),
    }
}

/// Returns the domain that sends a message: that of its `submitter`, or for `sendmail` that of its sender or else the
/// default domain.
#[boxed]
pub(crate) async fn sending_domain(
    directory: &Directory,
    submitter: Option<DomainId>,
    protocol: &str,
    sender: &ReversePath,
) -> Result<Option<DomainId>> {
    if protocol != LOCAL_PROTOCOL {
        return Ok(submitter);
    }
    let own = local_domain(directory, sender.as_ref().and_then(SmtpAddress::address).as_ref()).await?;
    Ok(own.or(directory.settings().await?.default_domain))
}

/// Returns whether a domain's verdict on a message is all that this rule needs.
fn is_plain(rule: &MailRule) -> bool {
    rule.direction == RuleDirection::Incoming
        && !rule.is_trial
        && rule.target.is_none()
        && !rule.tests_recipient()
}

fn earlier_verdict(envelope: &Envelope) -> Verdict {
    let verdict = envelope.verdict.clone().unwrap_or_else(Verdict::of_submitted);
    let is_confirmed = envelope.verdict.as_ref().is_some_and(|verdict| verdict.is_sender_confirmed);
    Verdict { is_sender_confirmed: is_confirmed || envelope.sending_account().is_some(), ..verdict }
}

impl Ruling<'_> {
    /// Judges the recipients that are new. Call it before the domains are asked for their marks. Awaits `message` only if
    /// a domain needs it. Its second part is kept until the message is dropped.
    pub(crate) async fn apply<Memory>(
        self,
        id: QueueId,
        envelope: &mut Envelope,
        message: impl Future<Output = Result<(Bytes, Memory)>>,
    ) -> Result<()> {
        self.apply_to_added(id, envelope, &[], message).await
    }

    /// Like [`Self::apply`]. `added` has positions of recipients in ascending order, each with the member or the target of
    /// the redirect that has led to it.
    pub(super) async fn apply_to_added<Memory>(
        self,
        id: QueueId,
        envelope: &mut Envelope,
        added: &[(usize, SmtpAddress)],
        message: impl Future<Output = Result<(Bytes, Memory)>>,
    ) -> Result<()> {
        let count = envelope.recipients.len() as u32;
        let is_due = envelope.checked_domains.is_some() && envelope.ruled < count;
        let Some(judge) = self.deliverer.judge().filter(|_| is_due) else { return Ok(()) };
        let (positions, legs) = Box::pin(self.due_legs(envelope, added)).await?;
        if !legs.is_empty() {
            let (octets, _memory) = message.await?;
            let actions =
                Actions { directory: self.directory, trace: self.deliverer.trace(), id, octets: &octets };
            Box::pin(self.judge_legs(&judge, actions, envelope, positions.into_iter().zip(legs).collect()))
                .await?;
        }
        envelope.ruled = count;
        Ok(())
    }

    /// Stores the verdicts for addresses that only pass the message on.
    pub(super) async fn add_verdicts(
        self,
        envelope: &mut Envelope,
        octets: &Bytes,
        legs: Vec<Leg>,
    ) -> Result<()> {
        let Some((judge, checked)) = self.deliverer.judge().zip(envelope.checked_domains.clone()) else {
            return Ok(());
        };
        let mut due = Vec::new();
        for leg in legs {
            if self.needs_verdict(envelope, leg.domain).await? || self.has_actions(&[leg.domain]).await? {
                due.push((0, leg));
            }
        }
        while let Some(domain) = next_domains(&due) {
            let legs: Vec<Leg> =
                due.extract_if(.., |(_, leg)| leg.domain <= domain).map(|(_, leg)| leg).collect();
            let question =
                Question { legs: &legs, octets, checked: &checked, submitter: envelope.submitter_domain };
            if let Some(judged) = self.ask(&judge, envelope, question).await? {
                record(envelope, &legs, judged);
            }
        }
        Ok(())
    }

    /// Returns whether a rule for outgoing mail forbids that a script in the domain `from` redirects the message.
    pub(crate) async fn refuses_redirect(
        self,
        envelope: &Envelope,
        octets: &Bytes,
        from: DomainId,
        target: Option<Address>,
    ) -> Result<bool> {
        let Some(judge) = self.deliverer.judge() else { return Ok(false) };
        if !self.has_actions(&[Some(from), self.sending(envelope).await?]).await? {
            return Ok(false);
        }
        let domain = local_domain(self.directory, target.as_ref()).await?;
        let leg =
            Leg { addresses: Vec::from_iter(target), domain, account: None, passer: None, adder: Some(from) };
        let question = Question {
            legs: &[leg],
            octets,
            checked: domain.as_slice(),
            submitter: envelope.submitter_domain,
        };
        let matches = self.ask(&judge, envelope, question).await?.map(|judged| judged.matches);
        Ok(matches.iter().flatten().any(|one| one.rule.is_final() && one.rule.action == RuleAction::Refuse))
    }

    /// Returns whether the domain of one of the `targets` finds something against the message that a script in the domain
    /// `from` has changed.
    pub(crate) async fn objects_to(
        self,
        envelope: &Envelope,
        changed: &Bytes,
        from: DomainId,
        targets: &[&Arc<Account>],
    ) -> Result<bool> {
        let Some(judge) = self.deliverer.judge() else { return Ok(false) };
        let leg = |target: &&Arc<Account>| Leg {
            addresses: vec![target.address.clone()],
            domain: Some(target.domain),
            account: Some(target.id),
            passer: None,
            adder: Some(from),
        };
        let legs: Vec<Leg> = targets.iter().map(leg).collect();
        let question = Question { legs: &legs, octets: changed, checked: &[], submitter: Some(from) };
        let Some(judged) = self.ask(&judge, envelope, question).await? else { return Ok(false) };
        let of_accounts = judged.account_verdicts.iter().map(|one| &one.verdict);
        let mut verdicts = judged.domain_verdicts.iter().map(|one| &one.verdict).chain(of_accounts);
        Ok(verdicts.any(|one| one.score_tenths > judged.verdict.score_tenths))
    }

    async fn sending(self, envelope: &Envelope) -> Result<Option<DomainId>> {
        if rule_actions::is_copy(envelope) {
            return Ok(None);
        }
        sending_domain(self.directory, envelope.submitter_domain, &envelope.origin.protocol, &envelope.sender)
            .await
    }

    async fn domain(self, id: Option<DomainId>) -> Result<Option<Arc<Domain>>> {
        match id {
            Some(id) => self.directory.domain_by_id(id).await,
            None => Ok(None),
        }
    }

    /// Returns whether one of the domains has a rule that is not plain.
    async fn has_actions(self, domains: &[Option<DomainId>]) -> Result<bool> {
        for id in domains {
            if self.domain(*id).await?.is_some_and(|domain| !domain.rules.iter().all(is_plain)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a domain has yet to give its verdict, and has asked for any check.
    async fn needs_verdict(self, envelope: &Envelope, id: Option<DomainId>) -> Result<bool> {
        let id = id.filter(|id| !envelope.checked_domains.iter().flatten().any(|known| known == id));
        let Some(domain) = self.domain(id).await? else { return Ok(false) };
        let is_colleague = match envelope.submitter_domain {
            Some(own) => self.directory.are_colleagues(own, domain.id).await?,
            None => false,
        };
        Ok(!is_colleague && (!domain.rules.is_empty() || domain.phishing_checks || domain.hold_executables))
    }

    /// Returns the positions and the legs of the new recipients that any domain has a check for.
    async fn due_legs(
        self,
        envelope: &Envelope,
        added: &[(usize, SmtpAddress)],
    ) -> Result<(Vec<usize>, Vec<Leg>)> {
        let directory = self.directory;
        let is_sent_under_rules = self.has_actions(&[self.sending(envelope).await?]).await?;
        let forwarders = envelope.forwarders();
        let unstated = Route::new(DeliveryPath::Unstated);
        let usual = envelope.routes.as_ref().map_or(&unstated, |routes| &routes.usual);
        let routes = envelope.routes.as_ref().map_or_else(HashMap::new, |routes| routes.others());
        let mut due = (Vec::new(), Vec::new());
        for (at, recipient) in envelope.recipients.iter().enumerate().skip(envelope.ruled as usize) {
            let route = routes.get(&at).copied().unwrap_or(usual);
            if recipient.is_final() || route.path == DeliveryPath::SentCopy {
                continue;
            }
            let address = recipient.directory_address();
            let named = local_domain(directory, address.as_ref()).await?;
            let (domain, account) = match recipient.target {
                DeliveryTarget::Local { account, domain } => (Some(domain), Some(account)),
                DeliveryTarget::Remote => (named, None),
            };
            let forwarder = forwarders.get(&at).and_then(|one| one.address());
            let adder = match (route.path, route.account) {
                (DeliveryPath::Redirect, Some(id)) => directory.account(id).await?.map(|one| one.domain),
                (DeliveryPath::Members, _) => route.group.map(|(_, domain)| domain),
                _ => None,
            };
            let member = added.binary_search_by_key(&at, |one| one.0).ok().map(|found| &added[found].1);
            let member = member.filter(|one| **one != recipient.address).and_then(SmtpAddress::address);
            let passer = match (adder, account) {
                (None, _) => local_domain(directory, forwarder.as_ref()).await?.or(named),
                (Some(_), None) => local_domain(directory, member.as_ref()).await?,
                (Some(_), Some(_)) => named,
            };
            if !is_sent_under_rules
                && !self.has_actions(&[adder, passer, domain]).await?
                && !self.needs_verdict(envelope, domain).await?
            {
                continue;
            }
            let groups = envelope.groups.iter().flat_map(|groups| &groups.passed).cloned();
            let mut addresses: Vec<Address> = groups.chain(forwarder).chain(member).chain(address).collect();
            if let Some(account) = account {
                addresses.extend(directory.account(account).await?.map(|one| one.address.clone()));
            }
            due.0.push(at);
            due.1.push(Leg { addresses, domain, account, passer, adder });
        }
        Ok(due)
    }

    async fn judge_legs(
        self,
        judge: &Judge,
        actions: Actions<'_>,
        envelope: &mut Envelope,
        mut due: Vec<(usize, Leg)>,
    ) -> Result<()> {
        while let Some(domain) = next_domains(&due) {
            let (positions, legs): (Vec<usize>, Vec<Leg>) =
                due.extract_if(.., |(_, leg)| leg.domain <= domain).unzip();
            let checked = envelope.checked_domains.clone().unwrap_or_default();
            let question = Question {
                legs: &legs,
                octets: actions.octets,
                checked: &checked,
                submitter: envelope.submitter_domain,
            };
            if let Some(mut judged) = self.ask(judge, envelope, question).await? {
                let matches = std::mem::take(&mut judged.matches);
                record(envelope, &legs, judged);
                for one in matches {
                    let matched = one.legs.iter().map(|leg| (positions[*leg], &legs[*leg])).collect();
                    actions.carry_out(envelope, &one, matched).await?;
                }
            }
            let domains: BTreeSet<DomainId> = legs.iter().filter_map(|leg| leg.domain).collect();
            for id in domains.into_iter().filter(|id| !checked.contains(id)) {
                // The verdict of a domain with a condition on the recipient does not hold for further ones.
                if self
                    .domain(Some(id))
                    .await?
                    .is_some_and(|one| !one.rules.iter().any(MailRule::tests_recipient))
                {
                    envelope.checked_domains.get_or_insert_default().push(id);
                }
            }
        }
        Ok(())
    }

    async fn ask(self, judge: &Judge, envelope: &Envelope, question: Question<'_>) -> Result<Option<Judged>> {
        let Question { legs, octets, checked, submitter } = question;
        let parties = legs.iter().filter_map(|leg| Some((leg.domain?, leg.account)));
        let accounts = Vec::from_iter(parties.collect::<BTreeSet<_>>());
        let mut domains: Vec<DomainId> = accounts.iter().map(|(domain, _)| *domain).collect();
        domains.dedup();
        let login = match envelope.origin.account {
            Some(id) => self.directory.account(id).await?.map(|account| account.address.to_string()),
            None => None,
        };
        let verdict = earlier_verdict(envelope);
        let is_author_confirmed =
            matches!(envelope.author_check, AuthorCheck::Confirmed | AuthorCheck::Calendar(_))
                || envelope.origin.protocol == LOCAL_PROTOCOL;
        let message = MessageToCheck {
            id: "",
            arrival: Arrival::Accepted,
            earlier: Some(Earlier { verdict: &verdict, is_author_confirmed, submitter, checked }),
            sending_domain: self.sending(envelope).await?,
            legs,
            is_meeting: false,
            login: login.as_deref(),
            domains: &domains,
            accounts: &accounts,
            addressed: accounts.len(),
            // So no domain can refuse the message any more.
            has_outside_recipient: true,
            service: Service::Mail,
            addressees: Addressees::Other,
            client: Ipv4Addr::UNSPECIFIED.into(),
            passage: None,
            holds_refused: false,
            client_name: None,
            tls: None,
            host: "",
            recipients: &[],
            received_field: "",
            helo_name: "",
            sender: &envelope.sender,
            octets,
            received: envelope.origin.received,
        };
        judge.judge(message).await
    }
}

/// Returns the highest of the first domains in `due`, as many as get verdicts of their own in one judgement.
fn next_domains(due: &[(usize, Leg)]) -> Option<Option<DomainId>> {
    let domains: BTreeSet<Option<DomainId>> = due.iter().map(|(_, leg)| leg.domain).collect();
    domains.into_iter().take(DOMAIN_VERDICTS).next_back()
}

/// Stores the verdicts that are stricter than the earlier one, and those of accounts that differ from their domain's.
fn record(envelope: &mut Envelope, legs: &[Leg], judged: Judged) {
    let parties = || legs.iter().filter_map(|leg| leg.account.zip(leg.domain));
    let junk: BTreeSet<_> =
        parties().filter(|(id, domain)| envelope.is_junk_for(*id, *domain)).map(|(id, _)| id).collect();
    for mut own in judged.account_verdicts {
        match own.verdict.reason.ends_with(QUARANTINE_SUFFIX) {
            // The marks say whether a domain's quarantine is used, so they are made again.
            true => envelope.marks.retain(|marks| parties().all(|(_, domain)| domain != marks.domain)),
            false => own.accounts.retain(|id| !junk.contains(id)),
        }
        if !own.accounts.is_empty() {
            // The first verdict that names an account counts.
            envelope.account_verdicts.insert(0, own);
        }
    }
    for own in judged.domain_verdicts {
        if own.verdict.score_tenths > judged.verdict.score_tenths {
            envelope.marks.retain(|marks| marks.domain != own.domain);
            envelope.domain_verdicts.retain(|known| known.domain != own.domain);
            envelope.domain_verdicts.push(own);
        }
    }
}
