//! Judges a message from another server: gathers facts, decides, and writes the header fields that record the
//! results.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_message::{header, offload};
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::ip_network::Network;
use sterna_gateway_smtp::codec::{MailDomain, ReversePath, SmtpAddress};
use sterna_storage_directory::{Directory, Domain, QuarantineDigest, RuleAction};
use sterna_storage_kv::Database;
use sterna_storage_types::{AccountId, DomainId, DomainName, Result, boxed};

use super::blocklist::Blocklists;
use super::decision::{
    Judgement, decide_with_advice, decide_with_rule, fails_dmarc_elsewhere, is_author_confirmed,
    is_sender_confirmed,
};
use super::domain_verdicts::combine;
use super::facts::{Addressees, Facts, ReverseName};
use super::gateway_facts::Vouching;
use super::gateways::{Entry, Passage};
use super::gather::{MessageToCheck, Sources, author_domains, gather, reverse_name};
use super::observation::{Observation, observe};
use super::phishing::{self, Inspector, Sign};
use super::policy::{DomainPolicy, Greylisting, PolicyConfig, UnforwardedAction};
use super::rules::{MatchedRule, RuleView, Senders};
use super::signatures::SignatureResult;
use super::spam::{Acquaintance, Advice, Advisor, Forwarders, Sender, has_failed_dmarc};
use super::spf::SpfResult;
use super::verdict::{AccountVerdict, Action, DomainVerdict, Verdict, VirusScan};
use super::{account_verdicts, gateway_facts, greylist, header_fields, spam_fields};
use crate::filters::{Filters, FiltersConfig};
use crate::gather::AUTHOR_DOMAINS;

/// Timeout for the lookup of a client's name, for which filters and milters wait.
const CLIENT_NAME_TIMEOUT: Duration = Duration::from_secs(10);

/// Addresses of this system through which a message is followed back. Each round may use another node.
const OWN_HOPS: usize = 4;

/// How long mail from the operator's machines waits for its recipients' lists. Other mail waits as long.
const BLOCKED_SENDERS_TIMEOUT: Duration = Duration::from_secs(1);

/// Judges mail from other servers.
#[derive(Clone)]
pub struct Judge {
    sources: Arc<Sources>,
    inspector: Arc<Inspector>,
    directory: Directory,
    policy: PolicyConfig,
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

    /// Returns the result for a submitted message whose sender these accounts have blocked.
    pub fn blocked(judged: Option<Self>, accounts: Vec<AccountId>, policy: &PolicyConfig) -> Self {
        let mut judged = judged.unwrap_or_else(|| Self::unchecked(Verdict::of_submitted()));
        let verdict =
            account_verdicts::blocked(accounts, Verdict::of_submitted(), policy.junk_score_tenths());
        judged.account_verdicts.push(verdict);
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
        let filters = Filters::new(filters);
        let checks_sender_domains = policy.unknown_sender_tenths() > 0;
        let sources = Arc::new(Sources { resolver, blocklists, allow_lists, filters, checks_sender_domains });
        let inspector = Arc::new(Inspector::new(&policy.dbl));
        Self { sources, inspector, directory, policy, names, advisor: None }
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

    /// Returns whether mail from this client is judged.
    pub fn applies_to(&self, client: IpAddr) -> bool {
        self.policy.enabled && !self.trusts(client)
    }

    /// Returns whether this client is one of the operator's machines. It is trusted to have checked the mail already.
    pub fn trusts(&self, client: IpAddr) -> bool {
        self.policy.trusts(client)
    }

    /// Returns whether mail from this client goes to [`Self::apply_rules`] instead of being judged.
    pub fn has_only_rules_for(&self, client: IpAddr) -> bool {
        self.policy.has_only_rules_for(client)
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
        let gateways = &self.policy.gateway;
        let mut own_networks = self.policy.own_networks().to_vec();
        let mut passage = Passage::read(gateways, &own_networks, peer, message)?;
        for _ in 0..OWN_HOPS {
            let Some(address) = self.own_address(&passage.entry).await else { break };
            own_networks.extend(address.to_string().parse::<Network>());
            match Passage::read(gateways, &own_networks, peer, message) {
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

    /// Judges a message. A check that cannot be completed does not count against the message. Fails only if
    /// the directory cannot return the policy, the rules or the names of a recipient domain, or a recipient's
    /// lists of senders.
    pub async fn judge(&self, message: MessageToCheck<'_>) -> Result<Judged> {
        let authors = author_domains(message.octets);
        let mut own_domains = Vec::new();
        for author in authors.iter().take(AUTHOR_DOMAINS) {
            let domain = match self.directory.receiving_domain(author).await {
                // The replica of a node that is cut off cannot confirm that a domain is foreign.
                Err(error) if error.is_temporary() && !self.directory.is_cut_off() => return Err(error),
                found => found.ok().flatten(),
            };
            if let Some(domain) = domain {
                own_domains.push(author.clone());
                // A forger chooses a subdomain without an SPF record, so that of its domain counts too.
                if matches!(self.directory.domain(author).await, Ok(None)) {
                    own_domains.push(domain.name.clone());
                }
            }
        }
        let is_for_others = Box::pin(self.exceeds_gateway_domains(message, &authors)).await?;
        let is_believed = !is_for_others && message.passage.is_none_or(Passage::is_reliable);
        let inspect = Box::pin(self.inspector.inspect(&self.sources.resolver, &self.directory, message));
        let (mut facts, signs) =
            tokio::join!(gather(&self.sources, message, &authors, &own_domains, is_believed), inspect);
        let mut signs = signs?;
        let is_from_user = match (message.passage, authors.as_slice()) {
            (Some(passage), [author]) => {
                // A user of this system can choose From by resending or by a script, but not the envelope sender.
                let sender = message.sender.as_ref().and_then(SmtpAddress::address);
                is_believed
                    && !own_domains.is_empty()
                    && passage.is_from_user_in(author)
                    && (!passage.was_relayed || sender.is_some_and(|sender| sender.domain() == author))
            }
            _ => false,
        };
        if let Some(passage) = message.passage {
            let vouching = match (is_believed, is_from_user) {
                (false, _) => Vouching::Nothing,
                (true, false) => Vouching::Origin,
                (true, true) => Vouching::User,
            };
            gateway_facts::add(&mut facts, passage, &authors, vouching);
        }
        if is_for_others {
            // The gateway may be a trusted sealer.
            facts.arc.sealed_results.clear();
        }
        let is_author_confirmed = is_author_confirmed(&facts, &self.policy);
        if is_author_confirmed {
            phishing::excuse_authenticated(&mut signs);
        }
        let Consulted { mut advice, mut features, features_owner } =
            Box::pin(self.consult(&facts, message)).await?;
        if is_from_user {
            // The content of a colleague's mail is not judged, on whichever server it is submitted.
            advice.iter_mut().for_each(|one| one.acquaintance = Some(Acquaintance::Contact));
            features.clear();
        }
        let (judgement, domain_verdicts, account_verdicts) =
            self.decide_for(&facts, &signs, message, &advice).await?;
        let header = header_fields::fields(
            self.names.first().map_or("localhost", DomainName::as_str),
            &facts,
            &judgement,
        );
        let Judgement { verdict, .. } = judgement;
        let observation = observe(&facts, verdict.action, message.octets);
        let fails_dmarc_elsewhere = fails_dmarc_elsewhere(&facts);
        let client_name = match facts.reverse_name {
            ReverseName::Confirmed(name) => Some(name),
            _ => None,
        };
        Ok(Judged {
            verdict,
            domain_verdicts,
            account_verdicts,
            features,
            features_owner,
            header,
            client_name,
            is_author_confirmed,
            fails_dmarc_elsewhere,
            observation,
            signs,
        })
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
        if let Some(MailDomain::Name(name)) = message.sender.as_ref().map(SmtpAddress::domain) {
            names.push(name.clone());
        }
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

    /// Applies only the rules of the recipients' domains and the recipients' blocked senders. Returns `None` if they
    /// find nothing against the message. Fails like [`Self::judge`].
    pub async fn apply_rules(&self, message: MessageToCheck<'_>) -> Result<Option<Judged>> {
        let authors = author_domains(message.octets);
        let author = authors.first().filter(|_| authors.len() == 1).map(DomainName::as_str);
        let facts = Facts::of_own_machine(message.client, author, message.addressees);
        let blocking = self.blocking_accounts(message).await?;
        let advise = |(_, account): &(DomainId, Option<AccountId>)| Advice {
            is_allowed: account.is_some_and(|id| blocking.contains(&id)).then_some(false),
            ..Advice::default()
        };
        let advice: Vec<Advice> = message.accounts.iter().map(advise).collect();
        let (judgement, domain_verdicts, account_verdicts) =
            self.decide_for(&facts, &[], message, &advice).await?;
        let is_clean = judgement.verdict.action == Action::Accept
            && domain_verdicts.iter().all(|one| one.verdict.action == Action::Accept)
            && account_verdicts.is_empty();
        if is_clean {
            return Ok(None);
        }
        let header = spam_fields::spam_status(&judgement);
        let unchecked = Judged::unchecked(judgement.verdict);
        Ok(Some(Judged { domain_verdicts, account_verdicts, header, is_author_confirmed: true, ..unchecked }))
    }

    /// Returns those of the message's `accounts` that have blocked its sender.
    async fn blocking_accounts(&self, message: MessageToCheck<'_>) -> Result<Vec<AccountId>> {
        let Some(advisor) = &self.advisor else { return Ok(Vec::new()) };
        let sender = Sender {
            is_authenticated: true,
            envelope: message.sender.as_ref().and_then(SmtpAddress::address),
            ..Sender::claimed(&message.octets[..header::length(message.octets)])
        };
        let accounts: Vec<AccountId> = message.accounts.iter().filter_map(|(_, account)| *account).collect();
        let blocking =
            tokio::time::timeout(BLOCKED_SENDERS_TIMEOUT, advisor.blocking(&sender, accounts)).await;
        blocking.unwrap_or_else(|_| Ok(Vec::new()))
    }

    /// Returns the spam filter's advice for each of the message's `accounts`, and the words that weigh most.
    async fn consult(&self, facts: &Facts, message: MessageToCheck<'_>) -> Result<Consulted> {
        let Some(advisor) = &self.advisor else { return Ok(Consulted::default()) };
        let section = &message.octets[..header::length(message.octets)];
        let is_authenticated = is_author_confirmed(facts, &self.policy);
        // No list or forwarder vouches for an author of this system, or for one that it has found to be forged.
        let is_suspect = !is_authenticated
            && (facts.is_own_domain || facts.author_domains != 1 || has_failed_dmarc(section, 0));
        let has_client = message.passage.is_none_or(|passage| matches!(passage.entry, Entry::Client { .. }));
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
        facts: &Facts,
        signs: &[Sign],
        message: MessageToCheck<'_>,
        advice: &[Advice],
    ) -> Result<(Judgement, Vec<DomainVerdict>, Vec<AccountVerdict>)> {
        let mut domains = Vec::with_capacity(message.domains.len());
        for id in message.domains {
            domains.push(self.directory.domain_by_id(*id).await?);
        }
        let mut rules = matched_rules(&domains, facts, message).await.into_iter();
        let mut of_accounts = Vec::new();
        let holds_junk = facts.addressees == Addressees::WithoutMailbox
            && self.policy.junk_without_mailbox == UnforwardedAction::Hold;
        let is_own = message.passage.is_none() && self.has_only_rules_for(message.client);
        let decide = |(id, domain): (&DomainId, &Option<Arc<Domain>>)| {
            let mut policy = self
                .policy
                .of_domain(&domain.as_ref().map_or_else(DomainPolicy::default, |domain| domain.policy()));
            let mut rule = rules.next().flatten();
            // Junk that is held, or in a quarantine without digests, expires unseen. Checks that are on by default
            // must not send mail there on a mere suspicion, and one's own machines can be told by a refusal.
            let is_quarantined = rule.as_ref().is_some_and(|rule| rule.action == RuleAction::Quarantine);
            let is_unannounced = |domain: &Arc<Domain>| {
                domain.quarantine_digest == QuarantineDigest::Off
                    && (is_quarantined || domain.quarantine_score.is_some())
            };
            if holds_junk || domain.as_ref().is_some_and(is_unannounced) {
                policy.unknown_sender_score = 0.0;
                if let Some(rule) = rule.as_mut().filter(|rule| is_own && rule.action != RuleAction::Accept) {
                    rule.action = RuleAction::Refuse;
                }
            }
            let decide = |advice: &Advice| {
                let counts = |sign: &&Sign| sign.counts_for(advice) && !(holds_junk && sign.domain.is_some());
                let signs: Vec<Sign> = signs.iter().filter(counts).cloned().collect();
                let judgement =
                    phishing::apply(&signs, *id, decide_with_advice(facts, &policy, rule.clone(), advice));
                if message.holds_refused { gateway_facts::hold_refused(judgement) } else { judgement }
            };
            let recipients = message.accounts.iter().zip(advice).filter(|((domain, _), _)| domain == id);
            let judged: Vec<_> =
                recipients.map(|((_, account), advice)| (*account, decide(advice))).collect();
            // One account's verdict must not reach others, unless all agree with it.
            let usual = match judged.first() {
                Some((None, first)) => first.clone(),
                Some((_, first)) if judged.iter().all(|(_, one)| one == first) => first.clone(),
                _ => decide(&Advice::default()),
            };
            let accounts = judged.into_iter().filter_map(|(account, one)| Some((account?, one))).collect();
            account_verdicts::add(&mut of_accounts, &usual, accounts);
            (*id, usual)
        };
        let judged = message.domains.iter().zip(&domains).map(decide).collect();
        let (judgement, of_domains) =
            combine(judged).unwrap_or_else(|| (decide_with_rule(facts, &self.policy, None), Vec::new()));
        Ok((judgement, of_domains, of_accounts))
    }

    /// Removes header fields that falsely claim to contain this server's check results, and renames the
    /// verdicts of other spam filters.
    pub fn remove_forged_results(&self, message: &mut Vec<u8>) {
        header_fields::remove_forged(message, &self.names);
        spam_fields::rename_foreign(message);
    }
}

fn forwarders(facts: &Facts) -> Forwarders {
    let valid = facts.dkim.iter().filter(|signature| signature.result == SignatureResult::Pass);
    Forwarders {
        has_envelope: facts.spf.result == SpfResult::Pass && !facts.spf.is_helo,
        signers: valid.map(|signature| signature.domain.clone()).collect(),
    }
}

/// Returns, for each domain, the first of its rules that the message matches. The result is empty if no
/// domain has rules.
async fn matched_rules(
    domains: &[Option<Arc<Domain>>],
    facts: &Facts,
    message: MessageToCheck<'_>,
) -> Vec<Option<MatchedRule>> {
    if domains.iter().flatten().all(|domain| domain.rules.is_empty() && !domain.hold_executables) {
        return Vec::new();
    }
    let is_author_aligned = facts.dmarc.is_aligned && facts.author_domains == 1;
    let senders = Senders {
        envelope: message.sender.as_ref().and_then(SmtpAddress::address),
        is_envelope_confirmed: is_sender_confirmed(facts),
        confirmed_author_domain: is_author_aligned.then(|| facts.dmarc.domain.clone()),
    };
    let domains = domains.to_vec();
    let matched = offload::run(message.octets.clone(), move |octets| {
        let view = RuleView::new(octets, &senders);
        domains.iter().map(|domain| view.match_in(domain.as_ref()?)).collect()
    });
    matched.await.unwrap_or_default()
}
