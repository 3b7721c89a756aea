//! Judges a message, by whichever way it has arrived: gathers facts, decides, and writes the header fields that record the
//! results.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_message::header;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_smtp::codec::{MailDomain, ReversePath, SmtpAddress};
use sterna_storage_directory::{Directory, Domain, QuarantineDigest, RuleAction};
use sterna_storage_kv::Database;
use sterna_storage_types::{AccountId, DomainId, DomainName, Result, Timestamp, boxed};
use tokio::time::Instant;

use super::arrival::{Arrival, Check};
use super::blocklist::Blocklists;
use super::decision::{
    Judgement, after, decide_with_advice, decide_with_rule, fails_dmarc_elsewhere, is_author_confirmed,
};
use super::domain_names::is_same_or_below;
use super::domain_verdicts::combine;
use super::facts::{Addressees, Facts, ReverseName};
use super::gateway_facts::Vouching;
use super::gateways::{Entry, Passage};
use super::gather::{CHECKS_TIMEOUT, Inquiry, MessageToCheck, Sources, author_domains, gather, reverse_name};
use super::observation::{Observation, observe};
use super::phishing::{self, Inspector, Sign};
use super::policy::{DomainPolicy, Greylisting, PolicyConfig, UnforwardedAction};
use super::rules::MatchedRule;
use super::ruling::{self, RuleMatch, Rulings, Scope};
use super::signatures::{self, Service, SignatureResult};
use super::spam::{Acquaintance, Advice, Advisor, Forwarders, Sender, has_failed_dmarc};
use super::spf::SpfResult;
use super::verdict::{AccountVerdict, Action, DomainVerdict, Verdict, VirusScan};
use super::{account_verdicts, gateway_facts, greylist, header_fields, spam_fields};
use crate::filters::{Filters, FiltersConfig, Scan};
use crate::gather::AUTHOR_DOMAINS;

/// Timeout for the lookup of a client's name, for which filters and milters wait.
const CLIENT_NAME_TIMEOUT: Duration = Duration::from_secs(10);

/// Addresses of this system through which a message is followed back. Each round may use another node.
const OWN_HOPS: usize = 4;

/// Labels of the longest domain of this system whose subdomains are recognized in the mail of a private address.
const OWN_LABELS: usize = 8;

/// How long a message waits for its recipients' blocked senders. The spam filter's advice has the same timeout.
const BLOCKED_SENDERS_TIMEOUT: Duration = Duration::from_secs(1);

/// Judges mail. Cheap to clone.
#[derive(Clone)]
pub struct Judge {
    sources: Arc<Sources>,
    inspector: Arc<Inspector>,
    directory: Directory,
    policy: Arc<PolicyConfig>,
    /// Whether the spam filters see the mail of accounts.
    filters_outgoing: bool,
    /// Host names of this server. The first one is used in the header fields that the server adds.
    names: Vec<DomainName>,
    advisor: Option<Advisor>,
}

/// A judged message.
#[derive(Debug, Clone, PartialEq)]
pub struct Judged {
    /// The verdict.
    pub verdict: Verdict,
    /// The verdict of each recipient domain whose verdict differs from `verdict`.
    pub domain_verdicts: Vec<DomainVerdict>,
    /// The verdicts of the accounts whose verdict differs from that of their domain.
    pub account_verdicts: Vec<AccountVerdict>,
    /// The words that weigh most, with their weights, if the classifier has counted against the message.
    pub features: Vec<(String, f32)>,
    /// The recipient whose models have given `features`: an account in a domain, or the domain's other addresses.
    pub features_owner: Option<(DomainId, Option<AccountId>)>,
    /// Header fields for the message, each with its CRLF.
    pub header: String,
    /// The client's PTR name, if that name resolves back to the client's address.
    pub client_name: Option<String>,
    /// Whether SPF, DKIM or a trusted ARC sealer confirms the domain in From.
    pub is_author_confirmed: bool,
    /// Whether a forwarded copy would fail DMARC. That happens if the domain in From has a policy of
    /// quarantine or reject, and no aligned DKIM signature is valid.
    pub fails_dmarc_elsewhere: bool,
    /// Data for the DMARC report to the domain in From; `None` if that domain requests no reports.
    pub observation: Option<Observation>,
    /// The signs of phishing that were found.
    pub signs: Vec<Sign>,
    /// The results of the external filters.
    pub scans: Vec<Scan>,
    /// The rules that the delivery has to carry out. Empty before the message is accepted.
    pub matches: Vec<RuleMatch>,
    /// The sender's domain, if its company refuses the message.
    pub stopped_by: Option<DomainName>,
}

impl Judged {
    /// Returns whether the message is junk for recipients in this domain.
    pub fn is_junk(&self, domain: DomainId) -> bool {
        self.verdict_for(domain).action == Action::Junk
    }

    /// Returns the verdict for recipients in this domain.
    pub fn verdict_for(&self, domain: DomainId) -> &Verdict {
        let own = self.domain_verdicts.iter().find(|one| one.domain == domain);
        own.map_or(&self.verdict, |own| &own.verdict)
    }

    /// Returns whether the message is junk for an account in this domain.
    pub fn is_junk_for(&self, account: AccountId, domain: DomainId) -> bool {
        let own = self.account_verdicts.iter().find(|one| one.accounts.contains(&account));
        own.map_or_else(|| self.is_junk(domain), |own| own.verdict.action == Action::Junk)
    }

    /// Returns the result for a message that a milter has put into quarantine: all recipients get it as junk.
    pub fn quarantined(judged: Option<Self>) -> Self {
        let verdict = Verdict {
            action: Action::Junk,
            reason: "milter-quarantine".to_owned(),
            score_tenths: PolicyConfig::default().junk_score_tenths(),
            is_sender_confirmed: false,
            virus_scan: VirusScan::NotScanned,
        };
        let Some(mut judged) = judged else {
            return Self { header: spam_fields::quarantined("", &verdict), ..Self::unchecked(verdict) };
        };
        // Each recipient keeps its own reasons, because those of another are private.
        let hold = |own: &mut Verdict, fields: &mut String| {
            own.action = Action::Junk;
            own.reason.clone_from(&verdict.reason);
            own.score_tenths = own.score_tenths.max(verdict.score_tenths);
            *fields = spam_fields::quarantined(fields.as_str(), own);
        };
        hold(&mut judged.verdict, &mut judged.header);
        for one in &mut judged.domain_verdicts {
            hold(&mut one.verdict, &mut one.spam_status);
        }
        for one in &mut judged.account_verdicts {
            hold(&mut one.verdict, &mut one.spam_status);
        }
        judged
    }

    /// Returns the result for a message that has a verdict although no checks have run.
    pub fn unchecked(verdict: Verdict) -> Self {
        Self {
            header: String::new(),
            verdict,
            domain_verdicts: Vec::new(),
            account_verdicts: Vec::new(),
            features: Vec::new(),
            features_owner: None,
            client_name: None,
            is_author_confirmed: false,
            fails_dmarc_elsewhere: false,
            observation: None,
            signs: Vec::new(),
            scans: Vec::new(),
            matches: Vec::new(),
            stopped_by: None,
        }
    }
}

/// The spam filter's results for one message.
#[derive(Default)]
struct Consulted {
    /// The advice for each of the message's `accounts`.
    advice: Vec<Advice>,
    features: Vec<(String, f32)>,
    features_owner: Option<(DomainId, Option<AccountId>)>,
}

impl Consulted {
    /// Removes what the classifier and the reputation hold against a message.
    fn remove_learned(&mut self, message: MessageToCheck<'_>) {
        self.features.clear();
        let own = message.arrival.login().map(|login| login.account);
        for (one, (_, account)) in self.advice.iter_mut().zip(message.accounts) {
            (one.margin, one.starting_margin) = (None, None);
            one.standing.take_if(|standing| standing.is_junk);
            // Users may block their own domain and still write to themselves.
            one.is_allowed.take_if(|_| own.is_some() && own == *account);
        }
    }
}

/// How far the names in a message count.
struct Claim {
    /// Whether an author is in a domain of this system.
    is_own_domain: bool,
    /// Whether a private address names an author in a subdomain of one.
    is_below_own_domain: bool,
    /// See [`Judge::exceeds_gateway_domains`].
    is_for_others: bool,
    /// Whether the client's address, and what the gateways say, may count in the message's favour.
    is_believed: bool,
    /// Whether a user of a gateway has sent it from a domain of this system.
    is_from_user: bool,
}

/// What the verdicts on a message rest on.
struct Evidence {
    facts: Facts,
    signs: Vec<Sign>,
    consulted: Consulted,
    rulings: Rulings,
    is_author_confirmed: bool,
}

#[boxed]
impl Judge {
    /// Creates a judge. `names` are the host names of this server. The first one is used in the fields that
    /// the judge adds. An incoming Authentication-Results field with any of these names is forged.
    pub fn new(
        resolver: Resolver,
        directory: Directory,
        policy: PolicyConfig,
        filters: &FiltersConfig,
        names: Vec<DomainName>,
    ) -> Self {
        let blocklists = Blocklists::new(&policy.dnsbl);
        let allow_lists = Blocklists::new(&policy.dnswl);
        let filters_outgoing = filters.outgoing;
        let filters = Filters::new(filters);
        let checks_sender_domains = policy.unknown_sender_tenths() > 0;
        let sources = Arc::new(Sources { resolver, blocklists, allow_lists, filters, checks_sender_domains });
        let inspector = Arc::new(Inspector::new(&policy.dbl));
        Self {
            sources,
            inspector,
            directory,
            policy: Arc::new(policy),
            filters_outgoing,
            names,
            advisor: None,
        }
    }

    /// Makes the judge apply the users' lists, and what the built-in spam filter has learned.
    #[must_use]
    pub fn with_spam_filter(self, advisor: Advisor) -> Self {
        Self { advisor: Some(advisor), ..self }
    }

    /// Retests the DNS lists that were switched off after an error.
    pub async fn retest_lists(&self) {
        let Sources { resolver, blocklists, allow_lists, .. } = &*self.sources;
        tokio::join!(blocklists.test_switched_off(resolver), allow_lists.test_switched_off(resolver));
        self.inspector.lists().test_switched_off(resolver).await;
    }

    /// Returns what a client of port 25 is.
    pub fn arrival(&self, client: IpAddr) -> Arrival {
        self.policy.arrival(client)
    }

    /// Returns whether the table and the settings ask for a check.
    pub fn runs(&self, arrival: Arrival, check: Check) -> bool {
        let is_filtered = arrival.login().is_some() && self.filters_outgoing;
        let is_on = match (arrival, check) {
            (_, Check::Viruses) => {
                (self.policy.enabled || is_filtered) && self.sources.filters.has_virus_scanner()
            }
            (Arrival::Account(_), Check::SpamFilters) => is_filtered,
            (Arrival::PrivateAddress, Check::Rules) => {
                self.policy.enabled && self.policy.rules_for_private_networks
            }
            _ => self.policy.enabled,
        };
        is_on && arrival.has(check)
    }

    /// Returns whether [`Self::judge`] has anything to do. Whatever has another check has one of these too.
    pub fn has_checks(&self, arrival: Arrival) -> bool {
        [Check::Viruses, Check::SpamFilters, Check::BlockedSenders]
            .into_iter()
            .any(|check| self.runs(arrival, check))
    }

    /// Returns whether the only domain in From has signed a message; `None` if a key could not be looked up.
    pub async fn is_signed_by_author(&self, message: &Bytes, now: Timestamp) -> Option<bool> {
        let authors = author_domains(message);
        let [author] = authors.as_slice() else { return Some(false) };
        let deadline = Instant::now() + CHECKS_TIMEOUT;
        let mut found =
            signatures::verify_dkim(&self.sources.resolver, message, Service::Mail, now, deadline).await;
        found.retain(|signature| is_same_or_below(author.as_str(), &signature.domain));
        let is_signed = found.iter().any(|signature| signature.result == SignatureResult::Pass);
        let has_failed =
            found.iter().any(|signature| matches!(signature.result, SignatureResult::TempError(_)));
        (is_signed || !has_failed).then_some(is_signed)
    }

    /// Returns whether this client is a declared gateway.
    pub fn is_gateway(&self, client: IpAddr) -> bool {
        self.policy.is_gateway(client)
    }

    /// Returns what the gateways say about a message from `peer`, or `None` if that is no gateway.
    /// If a gateway has got the message from this system, this system's own Received field is believed too.
    pub async fn passage(&self, peer: IpAddr, message: &[u8]) -> Option<Passage> {
        if !self.is_gateway(peer) {
            return None;
        }
        let read = |own: &[IpAddr]| {
            let arrival =
                |address| if own.contains(&address) { Arrival::OwnMachine } else { self.arrival(address) };
            Passage::read(&self.policy.gateway, arrival, peer, message)
        };
        let mut own = Vec::new();
        let mut passage = read(&own)?;
        for _ in 0..OWN_HOPS {
            let Some(address) = self.own_address(&passage.entry).await else { break };
            own.push(address);
            match read(&own) {
                Some(earlier) if !earlier.is_from_shared_service() => passage = earlier,
                _ => break,
            }
        }
        Some(passage)
    }

    /// Returns the client's address, if it has greeted with a name of this server that resolves to that address.
    async fn own_address(&self, entry: &Entry) -> Option<IpAddr> {
        let Entry::Client { address, helo_name } = entry else { return None };
        let name = self.names.iter().find(|name| name.as_str().eq_ignore_ascii_case(helo_name))?;
        let lookup = self.sources.resolver.host_addresses(name.as_str(), address.is_ipv6());
        let addresses = tokio::time::timeout(CLIENT_NAME_TIMEOUT, lookup).await.ok()?.ok()?;
        addresses.contains(address).then_some(*address)
    }

    /// Returns whether the filters need the result of [`Self::client_name`].
    pub fn needs_client_name(&self) -> bool {
        self.policy.enabled && self.sources.filters.use_client_name()
    }

    /// Returns the client's PTR name, if that name resolves back to the client's address.
    pub async fn client_name(&self, client: IpAddr) -> Option<String> {
        match tokio::time::timeout(CLIENT_NAME_TIMEOUT, reverse_name(&self.sources.resolver, client)).await {
            Ok(ReverseName::Confirmed(name)) if name.bytes().all(|octet| octet.is_ascii_graphic()) => {
                Some(name)
            }
            _ => None,
        }
    }

    /// Returns whether the client must send a judged message again later. The greylist is kept in `store`.
    pub async fn greylists(
        &self,
        store: &Database,
        judged: &Judged,
        client: IpAddr,
        sender: &ReversePath,
    ) -> bool {
        self.policy.greylisting == Greylisting::Suspicious
            && greylist::is_suspicious(&judged.verdict)
            && greylist::must_wait(store, client, sender).await
    }

    /// Judges a message. Returns `None` if its From is believed and nothing counts against it. Fails only if the
    /// directory cannot return the policy, the rules or the names of a recipient domain, or a recipient's lists of
    /// senders.
    pub async fn judge(&self, message: MessageToCheck<'_>) -> Result<Option<Judged>> {
        let runs = |check| self.runs(message.arrival, check);
        let authors = author_domains(message.octets);
        let claim = Box::pin(self.claim(message, &authors)).await?;
        let guarded = self.guarded_domains(message).await?;
        let inquiry = Inquiry {
            authors: &authors,
            is_believed: claim.is_believed,
            is_below_own_domain: claim.is_below_own_domain,
            finds_spam: runs(Check::SpamFilters),
        };
        let (mut facts, signs) =
            tokio::join!(gather(&self.sources, message, inquiry), self.inspect(message, &guarded));
        let mut signs = signs?;
        self.add_claim(&mut facts, &claim, message.passage, &authors);
        let is_author_confirmed = is_author_confirmed(&facts, &self.policy);
        if is_author_confirmed {
            phishing::excuse_authenticated(&mut signs);
        }
        // Contacts and allowed senders excuse signs. Few messages have one, so only they pay for that advice.
        let may_be_excused = is_author_confirmed && !signs.is_empty() && message.earlier.is_none();
        let mut consulted = if runs(Check::Learned) || may_be_excused {
            Box::pin(self.consult(&facts, message)).await?
        } else {
            Box::pin(self.consult_blocked_senders(message, is_author_confirmed)).await?
        };
        if !runs(Check::Learned) {
            consulted.remove_learned(message);
        }
        if claim.is_from_user {
            // The content of a colleague's mail is not judged, on whichever server it is submitted.
            consulted.advice.iter_mut().for_each(|one| one.acquaintance = Some(Acquaintance::Contact));
            consulted.features.clear();
        }
        let checks_executables = runs(Check::Rules);
        let scope = Scope { guarded: if checks_executables { &guarded } else { &[] }, checks_executables };
        let rulings = match self.policy.enabled {
            true => ruling::apply(&self.directory, message, &facts, scope).await?,
            false => Rulings::default(),
        };
        self.conclude(message, Evidence { facts, signs, consulted, rulings, is_author_confirmed }).await
    }

    /// Returns how far the names in a message count, by the way on which it has come.
    async fn claim(&self, message: MessageToCheck<'_>, authors: &[DomainName]) -> Result<Claim> {
        let MessageToCheck { arrival, passage, .. } = message;
        let is_own_domain = self.runs(arrival, Check::Signatures) && self.has_own_author(authors).await?;
        let is_for_others = self.exceeds_gateway_domains(message, authors).await?;
        // A private address can write the fields below its own, but must not pass for a domain of this system.
        let is_private = arrival == Arrival::PrivateAddress
            || passage.is_some_and(|passage| passage.is_below_private_address);
        let is_below_own_domain = is_private && !is_own_domain && self.is_in_own_tree(authors).await?;
        let claims_own_name = is_private
            && (is_own_domain
                || is_below_own_domain
                || self.is_in_own_tree(sender_domain(message).as_slice()).await?);
        let is_believed = !is_for_others && !claims_own_name && passage.is_none_or(Passage::is_reliable);
        let is_from_user = match (passage, authors) {
            (Some(passage), [author]) => {
                // A user of this system can choose From by resending or by a script, but not the envelope sender.
                let sender = message.sender.as_ref().and_then(SmtpAddress::address);
                is_believed
                    && is_own_domain
                    && passage.is_from_user_in(author)
                    && (!passage.was_relayed || sender.is_some_and(|sender| sender.domain() == author))
            }
            _ => false,
        };
        Ok(Claim { is_own_domain, is_below_own_domain, is_for_others, is_believed, is_from_user })
    }

    /// Corrects the facts by the claim, and by what the gateways have found.
    fn add_claim(&self, facts: &mut Facts, claim: &Claim, passage: Option<&Passage>, authors: &[DomainName]) {
        let is_protected = claim.is_own_domain || (claim.is_below_own_domain && facts.dmarc.is_protected);
        facts.is_own_domain = (facts.is_own_domain || is_protected) && self.policy.enabled;
        if let Some(passage) = passage {
            let vouching = match (claim.is_believed, claim.is_from_user) {
                (false, _) => Vouching::Nothing,
                (true, false) => Vouching::Origin,
                (true, true) => Vouching::User,
            };
            gateway_facts::add(facts, passage, authors, vouching);
        }
        if claim.is_for_others {
            // The gateway may be a trusted sealer.
            facts.arc.sealed_results.clear();
        }
    }

    /// Returns the signs of phishing for those of the `guarded` domains that have not seen the message.
    async fn inspect(&self, message: MessageToCheck<'_>, guarded: &[DomainId]) -> Result<Vec<Sign>> {
        if !self.runs(message.arrival, Check::Phishing) {
            return Ok(Vec::new());
        }
        let is_due = |id: &&DomainId| guarded.contains(id) && !message.is_checked_in(**id);
        let domains: Vec<DomainId> = message.domains.iter().filter(is_due).copied().collect();
        let message = MessageToCheck { domains: &domains, ..message };
        Box::pin(self.inspector.inspect(&self.sources.resolver, &self.directory, message)).await
    }

    /// Decides, and writes the header fields. Returns what [`Self::judge`] does.
    async fn conclude(&self, message: MessageToCheck<'_>, evidence: Evidence) -> Result<Option<Judged>> {
        let (judgement, domain_verdicts, account_verdicts) = self.decide_for(message, &evidence).await?;
        let Evidence { facts, signs, consulted, rulings, is_author_confirmed } = evidence;
        let is_clean = |verdict: &Verdict| verdict.action == Action::Accept && verdict.score_tenths == 0;
        let header = if self.runs(message.arrival, Check::Signatures) {
            let host = self.names.first().map_or("localhost", DomainName::as_str);
            header_fields::fields(host, &facts, &judgement)
        } else if !is_clean(&judgement.verdict) {
            spam_fields::spam_status(&judgement)
        } else if domain_verdicts.iter().all(|one| is_clean(&one.verdict))
            && account_verdicts.is_empty()
            && rulings.matches.is_empty()
        {
            return Ok(None);
        } else {
            String::new()
        };
        let Judgement { verdict, .. } = judgement;
        let observation = observe(&facts, verdict.action, message.octets);
        let fails_dmarc_elsewhere = fails_dmarc_elsewhere(&facts);
        let client_name = match facts.reverse_name {
            ReverseName::Confirmed(name) => Some(name),
            _ => None,
        };
        Ok(Some(Judged {
            verdict,
            domain_verdicts,
            account_verdicts,
            features: consulted.features,
            features_owner: consulted.features_owner,
            header,
            client_name,
            is_author_confirmed,
            fails_dmarc_elsewhere,
            observation,
            signs,
            scans: facts.scans,
            matches: rulings.matches,
            stopped_by: rulings.stopped_by,
        }))
    }

    /// Returns whether this system receives the mail for the domain of an author.
    async fn has_own_author(&self, authors: &[DomainName]) -> Result<bool> {
        for author in authors.iter().take(AUTHOR_DOMAINS) {
            match self.directory.receiving_domain(author).await {
                Ok(Some(_)) => return Ok(true),
                // The replica of a node that is cut off cannot confirm that a domain is foreign.
                Err(error) if error.is_temporary() && !self.directory.is_cut_off() => return Err(error),
                Ok(None) | Err(_) => {}
            }
        }
        Ok(false)
    }

    /// Returns whether one of the names is a domain of this system, or a subdomain of one.
    async fn is_in_own_tree(&self, names: &[DomainName]) -> Result<bool> {
        for name in names.iter().take(AUTHOR_DOMAINS) {
            let name = name.as_str();
            let dots: Vec<usize> = name.rmatch_indices('.').map(|(at, _)| at + 1).take(OWN_LABELS).collect();
            for start in dots.into_iter().skip(1).chain([0]) {
                if self.has_own_author(name[start..].parse().ok().as_slice()).await? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the domains on the message's ways for which the sender is an outsider. Their rules for incoming mail and
    /// their phishing checks apply.
    async fn guarded_domains(&self, message: MessageToCheck<'_>) -> Result<Vec<DomainId>> {
        let login = message.arrival.login().map(|login| login.domain);
        let submitter = login.or(message.earlier.and_then(|earlier| earlier.submitter));
        let passers = message.legs.iter().filter_map(|leg| leg.passer);
        let mut guarded = Vec::new();
        for id in message.domains.iter().copied().chain(passers).collect::<BTreeSet<_>>() {
            let is_guarded = match submitter {
                Some(own) => {
                    self.policy.checks_between_domains && !self.directory.are_colleagues(own, id).await?
                }
                None => {
                    self.policy.checks_between_domains
                        || message.earlier.is_none()
                        || message.is_checked_in(id)
                }
            };
            guarded.extend(is_guarded.then_some(id));
        }
        Ok(guarded)
    }

    /// Returns whether an author or the envelope sender is in or below a domain of this system that a gateway on the
    /// message's way may not confirm.
    async fn exceeds_gateway_domains(
        &self,
        message: MessageToCheck<'_>,
        authors: &[DomainName],
    ) -> Result<bool> {
        let Some(passage) = message.passage.filter(|passage| passage.has_domains()) else { return Ok(false) };
        let mut names = authors.to_vec();
        names.extend(sender_domain(message));
        for name in &names {
            let mut next = Some(name.clone());
            while let Some(nearest) = next {
                next = match self.directory.domain(&nearest).await {
                    Ok(Some(domain)) if passage.may_confirm(&[name, &nearest, &domain.name]) => None,
                    Ok(Some(_)) => return Ok(true),
                    Err(error) if error.is_temporary() && !self.directory.is_cut_off() => return Err(error),
                    _ => nearest.as_str().split_once('.').and_then(|(_, parent)| parent.parse().ok()),
                };
            }
        }
        Ok(false)
    }

    /// Like [`Self::consult`], but reads only the blocked senders.
    async fn consult_blocked_senders(
        &self,
        message: MessageToCheck<'_>,
        is_authenticated: bool,
    ) -> Result<Consulted> {
        let mut blocking = Vec::new();
        if let Some(advisor) =
            self.advisor.as_ref().filter(|_| self.runs(message.arrival, Check::BlockedSenders))
        {
            let sender = Sender {
                is_authenticated,
                envelope: message.sender.as_ref().and_then(SmtpAddress::address),
                ..Sender::claimed(&message.octets[..header::length(message.octets)])
            };
            let accounts = message.accounts.iter().filter_map(|(_, account)| *account).collect();
            let read =
                tokio::time::timeout(BLOCKED_SENDERS_TIMEOUT, advisor.blocking(&sender, accounts)).await;
            blocking = read.unwrap_or_else(|_| Ok(Vec::new()))?;
        }
        let advise = |(_, account): &(DomainId, Option<AccountId>)| Advice {
            is_allowed: account.is_some_and(|id| blocking.contains(&id)).then_some(false),
            ..Advice::default()
        };
        Ok(Consulted { advice: message.accounts.iter().map(advise).collect(), ..Consulted::default() })
    }

    /// Returns the spam filter's advice for each of the message's `accounts`, and the words that weigh most.
    async fn consult(&self, facts: &Facts, message: MessageToCheck<'_>) -> Result<Consulted> {
        let Some(advisor) = &self.advisor else { return Ok(Consulted::default()) };
        let section = &message.octets[..header::length(message.octets)];
        let is_authenticated = is_author_confirmed(facts, &self.policy);
        // No list or forwarder vouches for an author of this system, or for one that it has found to be forged.
        let is_suspect = !is_authenticated
            && (facts.is_own_domain || facts.author_domains != 1 || has_failed_dmarc(section, 0));
        let has_client = message.arrival.has(Check::Address)
            && message.passage.is_none_or(|passage| matches!(passage.entry, Entry::Client { .. }));
        let sender = Sender {
            is_authenticated,
            envelope: message.sender.as_ref().and_then(SmtpAddress::address),
            client: has_client.then_some(message.client),
            forwarders: if is_suspect { Forwarders::default() } else { forwarders(facts) },
            ..Sender::claimed(section)
        };
        let consultation = advisor.consult(message.octets, sender);
        let (addressed, members) = message.accounts.split_at(message.addressed);
        let mut advice = consultation.advise(addressed).await;
        // The trace of a group must not show the words of a member's model.
        let features = consultation.junk_features();
        let features_owner = consultation.features_owner();
        let of_members = consultation.advise(members).await;
        advice.extend(of_members);
        consultation.check_reads()?;
        Ok(Consulted { advice, features, features_owner })
    }

    /// Judges the message by the policy and the rules of each recipient domain, and by the advice for each account.
    async fn decide_for(
        &self,
        message: MessageToCheck<'_>,
        evidence: &Evidence,
    ) -> Result<(Judgement, Vec<DomainVerdict>, Vec<AccountVerdict>)> {
        let Evidence { facts, rulings, .. } = evidence;
        let has_others = has_others(message);
        let mut of_accounts = Vec::new();
        let mut judged = Vec::with_capacity(message.domains.len());
        for id in message.domains {
            let domain = self.directory.domain_by_id(*id).await?;
            let (usual, accounts) = self.decide_in(message, evidence, *id, domain.as_deref());
            account_verdicts::add(&mut of_accounts, &usual, accounts);
            judged.push((*id, usual));
        }
        let without_domain =
            || continued(message, decide_with_rule(facts, &self.policy, rulings.refusal.clone()));
        let is_taken = message.has_outside_recipient
            || judged.iter().any(|(_, one)| one.verdict.action != Action::Refuse);
        let common = (has_others && is_taken).then(without_domain);
        let (judgement, of_domains) =
            combine(judged, common).unwrap_or_else(|| (without_domain(), Vec::new()));
        Ok((judgement, of_domains, of_accounts))
    }

    /// Returns the judgement of one domain, and that of each of its accounts.
    fn decide_in(
        &self,
        message: MessageToCheck<'_>,
        evidence: &Evidence,
        id: DomainId,
        domain: Option<&Domain>,
    ) -> (Judgement, Vec<(AccountId, Judgement)>) {
        let Evidence { facts, signs, consulted: Consulted { advice, .. }, rulings, .. } = evidence;
        let holds_junk = facts.addressees == Addressees::WithoutMailbox
            && self.policy.junk_without_mailbox == UnforwardedAction::Hold;
        let is_own = matches!(message.arrival, Arrival::PrivateAddress | Arrival::LocalUser);
        let mut policy =
            self.policy.of_domain(&domain.map_or_else(DomainPolicy::default, |domain| domain.policy()));
        let rule = rulings.of_domains.get(&id);
        if is_own {
            policy.junk_without_mailbox = UnforwardedAction::Refuse;
        }
        // Junk that is held, or in a quarantine without digests, expires unseen. Checks that are on by default
        // must not send mail there on a mere suspicion, and one's own machines can be told by a refusal.
        let is_quarantined = rule.is_some_and(|rule| rule.action == RuleAction::Quarantine);
        let is_unannounced = |domain: &Domain| {
            domain.quarantine_digest == QuarantineDigest::Off
                && (is_quarantined || domain.quarantine_score.is_some())
        };
        let is_unseen = holds_junk || domain.is_some_and(is_unannounced);
        if is_unseen {
            policy.unknown_sender_score = 0.0;
        }
        let decide = |rule: Option<&MatchedRule>, advice: &Advice| {
            let mut rule = rulings.refusal.as_ref().or(rule).cloned();
            if let Some(rule) =
                rule.as_mut().filter(|rule| is_unseen && is_own && rule.action != RuleAction::Accept)
            {
                rule.action = RuleAction::Refuse;
            }
            let is_spared = |sign: &Sign| holds_junk && sign.domain.is_some() && !sign.is_decisive();
            let counts = |sign: &&Sign| sign.counts_for(advice) && !is_spared(sign);
            let signs: Vec<Sign> = signs.iter().filter(counts).cloned().collect();
            let judgement = continued(message, decide_with_advice(facts, &policy, rule, advice));
            let judgement = phishing::apply(&signs, id, judgement);
            if message.holds_refused { gateway_facts::hold_refused(judgement) } else { judgement }
        };
        let recipients = message.accounts.iter().zip(advice).filter(|((domain, _), _)| *domain == id);
        let judged = recipients.map(|((_, account), advice)| {
            // An alias or a group may lead to another system, for which junk is held unseen.
            let starting_margin = advice.starting_margin.filter(|_| account.is_some() && !is_unseen);
            let own = account.and_then(|account| rulings.of_accounts.get(&account));
            (*account, decide(own.map_or(rule, Option::as_ref), &Advice { starting_margin, ..*advice }))
        });
        let judged: Vec<_> = judged.collect();
        // One account's verdict must not reach others, unless all agree with it.
        let usual = match judged.first().filter(|_| !has_others(message)) {
            Some((None, first)) => first.clone(),
            Some((_, first)) if judged.iter().all(|(_, one)| one == first) => first.clone(),
            _ => decide(rule, &Advice::default()),
        };
        (usual, judged.into_iter().filter_map(|(account, one)| Some((account?, one))).collect())
    }

    /// Removes header fields that falsely claim to contain this server's check results, and renames the
    /// verdicts of other spam filters.
    pub fn remove_forged_results(&self, message: &mut Vec<u8>) {
        header_fields::remove_forged(message, &self.names);
        spam_fields::rename_foreign(message);
    }
}

/// Returns whether the message also reaches recipients that must not get the verdict of one account or domain.
fn has_others(message: MessageToCheck<'_>) -> bool {
    message.arrival.login().is_some() || message.earlier.is_some()
}

/// Adds the verdict on arrival to the judgement of an accepted message.
fn continued(message: MessageToCheck<'_>, judgement: Judgement) -> Judgement {
    match message.earlier {
        Some(earlier) => after(earlier.verdict, judgement),
        None => judgement,
    }
}

fn sender_domain(message: MessageToCheck<'_>) -> Option<DomainName> {
    match message.sender.as_ref()?.domain() {
        MailDomain::Name(name) => Some(name.clone()),
        MailDomain::Literal(_) => None,
    }
}

fn forwarders(facts: &Facts) -> Forwarders {
    let valid = facts.dkim.iter().filter(|signature| signature.result == SignatureResult::Pass);
    Forwarders {
        has_envelope: facts.spf.result == SpfResult::Pass && !facts.spf.is_helo,
        signers: valid.map(|signature| signature.domain.clone()).collect(),
    }
}
