//! Gathers the facts about a message. The lookups run in parallel and share one deadline.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{OptionFuture, join_all};
use sterna_gateway_message::{authors, header};
use sterna_gateway_net::NegotiatedTls;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_smtp::codec::{MailDomain, ReversePath, SmtpAddress};
use sterna_storage_types::spans::span;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Timestamp};
use tokio::time::{Instant, timeout, timeout_at};
use tracing::Instrument;

use super::arrival::{Arrival, Check};
use super::blocklist::Blocklists;
use super::dmarc::{self, DmarcOutcome, DmarcResult, Identifier};
use super::domain_names::are_related;
use super::facts::{Addressees, Facts, ReverseName, SpfFact};
use super::gateways::Passage;
use super::signatures::{self, ArcChain, DkimSignature, Service, SignatureResult};
use super::spf::{self, SpfRequest, SpfResult};
use super::verdict::Verdict;
use crate::filters::{Filters, ScanRequest};

/// Timeout for the DNS lookups about an incoming message (RFC 7208 §4.6.4: at least 20 seconds). A client
/// waits ten minutes for the reply (RFC 5321 §4.5.3.2.6).
///
/// Past the limit: the results that are missing do not count.
pub(super) const CHECKS_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for the DMARC lookups, which follow the other lookups.
///
/// Past the limit: the results that are missing do not count.
pub(super) const DMARC_TIMEOUT: Duration = Duration::from_secs(5);
/// Time in which a working name server answers from its cache.
const RESOLVER_TEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of domains in From that are checked. A well-formed message has one.
pub(super) const AUTHOR_DOMAINS: usize = 4;
/// Maximum PTR names of a client that are checked by a forward lookup.
const CLIENT_NAMES: usize = 3;

/// The way to one recipient, as rules see it.
#[derive(Debug, Clone)]
pub struct Leg {
    /// The addresses through which the message gets there, ending with the recipient's own.
    pub addresses: Vec<Address>,
    /// The recipient's domain; `None` at another system.
    pub domain: Option<DomainId>,
    /// Its account, if the message is stored here.
    pub account: Option<AccountId>,
    /// The domain whose alias or forward passes the message to it.
    pub passer: Option<DomainId>,
    /// The domain whose group or script has added it, or that alias or forward.
    pub adder: Option<DomainId>,
}

impl Leg {
    /// Returns the address that a group or a script has added, if the recipient is an account or is behind it.
    pub fn added_forwarder(&self) -> Option<&Address> {
        self.adder.and(self.passer).and(self.addresses.iter().rev().nth(1))
    }
}

/// What the checks on arrival have found about a message with [`Arrival::Accepted`].
#[derive(Debug, Clone, Copy)]
pub struct Earlier<'a> {
    /// The verdict, which no further domain makes milder.
    pub verdict: &'a Verdict,
    /// Whether the address in From is authenticated.
    pub is_author_confirmed: bool,
    /// The domain of the account that has sent it.
    pub submitter: Option<DomainId>,
    /// The domains that have given their verdicts.
    pub checked: &'a [DomainId],
}

/// A message, and what its way in knows about it.
#[derive(Debug, Clone, Copy)]
pub struct MessageToCheck<'a> {
    /// The queue id.
    pub id: &'a str,
    /// Who has sent the message.
    pub arrival: Arrival,
    /// Set for [`Arrival::Accepted`].
    pub earlier: Option<Earlier<'a>>,
    /// The domain whose account or program sends it.
    pub sending_domain: Option<DomainId>,
    /// The ways to its recipients.
    pub legs: &'a [Leg],
    /// Whether it announces a change that colleagues' calendars get directly. Only a refusal prevents that.
    pub is_meeting: bool,
    /// The address of the account that has logged in.
    pub login: Option<&'a str>,
    /// The client's address. For mail through a gateway, this and the client's names are those in `passage`, if it
    /// has them.
    pub client: IpAddr,
    /// What the gateways say, if the message comes from one.
    pub passage: Option<&'a Passage>,
    /// Whether the quarantine replaces a refusal that could cause a bounce to a forged address.
    pub holds_refused: bool,
    /// The client's confirmed name, if a filter uses it.
    pub client_name: Option<&'a str>,
    /// The negotiated TLS parameters, if the client uses TLS.
    pub tls: Option<&'a NegotiatedTls>,
    /// This server's name.
    pub host: &'a str,
    /// The name that the client gave in HELO or EHLO.
    pub helo_name: &'a str,
    /// The envelope sender.
    pub sender: &'a ReversePath,
    /// The recipients.
    pub recipients: &'a [SmtpAddress],
    /// The local domains of the recipients, without duplicates.
    pub domains: &'a [DomainId],
    /// The accounts among the recipients, ascending and without duplicates. An entry without an account stands for
    /// the groups and other addresses of its domain. Members of these groups follow.
    pub accounts: &'a [(DomainId, Option<AccountId>)],
    /// Number of the entries of `accounts` before the members.
    pub addressed: usize,
    /// Whether a recipient is at another system.
    pub has_outside_recipient: bool,
    /// What the recipients have in common.
    pub addressees: Addressees,
    /// What the message is used for.
    pub service: Service,
    /// This server's Received field.
    pub received_field: &'a str,
    /// The message.
    pub octets: &'a Bytes,
    /// When the message arrived.
    pub received: Timestamp,
}

impl MessageToCheck<'_> {
    /// Returns whether a domain has given its verdict before.
    pub(super) fn is_checked_in(&self, domain: DomainId) -> bool {
        self.earlier.is_some_and(|earlier| earlier.checked.contains(&domain))
    }
}

/// Returns the distinct domains in From, at most `AUTHOR_DOMAINS` + 1. The extra domain is counted,
/// but not checked.
pub(super) fn author_domains(message: &[u8]) -> Vec<DomainName> {
    let mut domains: Vec<DomainName> = Vec::new();
    for author in authors::authors(&message[..header::length(message)]).from {
        let domain = author.host.and_then(|host| std::str::from_utf8(&host).ok()?.parse().ok());
        domains.extend(domain.filter(|domain| !domains.contains(domain)));
        if domains.len() > AUTHOR_DOMAINS {
            break;
        }
    }
    domains
}

/// The services that are queried for facts.
pub(super) struct Sources {
    pub(super) resolver: Resolver,
    pub(super) blocklists: Blocklists,
    pub(super) allow_lists: Blocklists,
    pub(super) filters: Filters,
    /// Whether the domains of senders are looked up.
    pub(super) checks_sender_domains: bool,
}

/// What [`gather`] is told beside the message.
#[derive(Clone, Copy)]
pub(super) struct Inquiry<'a> {
    /// The domains in From.
    pub(super) authors: &'a [DomainName],
    /// Whether SPF is evaluated for the client's address.
    pub(super) is_believed: bool,
    /// Whether a private address writes from a subdomain of this system. A failure of DMARC then counts.
    pub(super) is_below_own_domain: bool,
    /// Whether the spam filters get the message, and not only the virus scanner.
    pub(super) finds_spam: bool,
}

/// Gathers the facts for the checks that apply. A lookup that is not finished after `CHECKS_TIMEOUT` counts as failed.
pub(super) async fn gather(sources: &Sources, message: MessageToCheck<'_>, inquiry: Inquiry<'_>) -> Facts {
    let Inquiry { authors, is_believed, is_below_own_domain, finds_spam } = inquiry;
    let deadline = Instant::now() + CHECKS_TIMEOUT;
    let Sources { resolver, blocklists, allow_lists, filters, .. } = sources;
    let MessageToCheck { arrival, client, octets, service, received, .. } = message;
    let of_address = arrival.has(Check::Address).then(|| {
        Box::pin(async {
            tokio::join!(
                timeout_at(deadline, reverse_name(resolver, client))
                    .instrument(span("check", "reverse name")),
                blocklists.listings_until(resolver, client, deadline).instrument(span("check", "blocklists")),
                allow_lists
                    .listings_until(resolver, client, deadline)
                    .instrument(span("check", "allow lists")),
                spf(resolver, message, is_believed, deadline).instrument(span("check", "spf")),
                timeout_at(deadline, Box::pin(has_unknown_sender(sources, message.sender, authors))),
            )
        })
    });
    let of_signatures = arrival.has(Check::Signatures).then_some(async {
        tokio::join!(
            signatures::verify_dkim(resolver, octets, service, received, deadline)
                .instrument(span("check", "dkim")),
            signatures::verify_arc(resolver, octets, received, deadline).instrument(span("check", "arc")),
        )
    });
    let (scans, of_address, of_signatures) = tokio::join!(
        // Each filter has a timeout of its own.
        OptionFuture::from(
            arrival.has(Check::Viruses).then(|| filters.scan(scan_request(message), finds_spam))
        ),
        OptionFuture::from(of_address),
        OptionFuture::from(of_signatures),
    );
    let mut facts = Facts { scans: scans.unwrap_or_default(), ..stated_facts(message, authors) };
    let Some((dkim, arc)) = of_signatures else { return facts };
    (facts.dkim, facts.arc) = (dkim, arc);
    if let Some((reverse_name, listings, allowances, spf, has_unknown_sender)) = of_address {
        facts.reverse_name = reverse_name.unwrap_or(ReverseName::TempError);
        (facts.listings, facts.allowances, facts.spf) = (listings, allowances, spf);
        facts.has_unknown_sender = has_unknown_sender.unwrap_or(false);
        facts.dmarc = dmarc(resolver, authors, &facts).await;
    } else if is_below_own_domain || facts.dkim.iter().any(|one| one.result == SignatureResult::Pass) {
        // SPF might have passed, so a failure says nothing.
        let outcome = dmarc(resolver, authors, &facts).await;
        if is_below_own_domain || outcome.is_aligned || outcome.result == DmarcResult::TempError {
            let is_policy_missed = outcome.is_policy_missed && is_below_own_domain;
            facts.dmarc = DmarcOutcome { reported: None, is_policy_missed, ..outcome };
        }
    }
    facts
}

/// Returns the facts that need no lookup: nothing counts against the message, and its way in may confirm its senders.
fn stated_facts(message: MessageToCheck<'_>, authors: &[DomainName]) -> Facts {
    let login = message.arrival.login();
    let is_believed = !message.arrival.has(Check::Signatures);
    let is_aligned = is_believed
        && authors.len() == 1
        && login.is_none_or(|login| login.is_author_confirmed)
        && message.earlier.is_none_or(|earlier| earlier.is_author_confirmed);
    let (domain, _) = spf_identity(message);
    let spf = match login.is_some() || message.earlier.is_some_and(|one| one.verdict.is_sender_confirmed) {
        true => SpfFact { result: SpfResult::Pass, domain, is_helo: false },
        false => {
            SpfFact { result: SpfResult::None, domain, is_helo: is_believed || message.sender.is_none() }
        }
    };
    let author = authors.first().map_or("", DomainName::as_str).to_owned();
    Facts {
        client: message.client,
        reverse_name: ReverseName::TempError,
        spf,
        dkim: Vec::new(),
        listings: Vec::new(),
        allowances: Vec::new(),
        scans: Vec::new(),
        arc: ArcChain::default(),
        dmarc: DmarcOutcome { domain: author, is_aligned, ..DmarcOutcome::default() },
        author_domains: if is_believed { 1 } else { authors.len() },
        is_own_domain: login.is_some_and(|login| login.names_other_domain),
        has_unknown_sender: false,
        has_hidden_client: false,
        addressees: message.addressees,
    }
}

/// Evaluates DMARC for the authors. It gets its own deadline, so that slow lookups for the envelope sender's domain
/// cannot prevent the lookup of the author's policy.
async fn dmarc(resolver: &Resolver, authors: &[DomainName], facts: &Facts) -> DmarcOutcome {
    let deadline = Instant::now() + DMARC_TIMEOUT;
    let identifiers = identifiers(&facts.spf, &facts.dkim);
    let outcomes = join_all(authors.iter().take(AUTHOR_DOMAINS).map(async |author| {
        let failed = || DmarcOutcome {
            result: DmarcResult::TempError,
            domain: author.as_str().to_owned(),
            ..DmarcOutcome::default()
        };
        let outcome = timeout_at(deadline, dmarc::evaluate(resolver, author, &identifiers)).await;
        let outcome = outcome.unwrap_or_else(|_| failed());
        let confirms =
            |one: &Identifier| one.is_confirmed == Some(true) && are_related(&one.domain, author.as_str());
        let is_policy_missed = outcome.result == DmarcResult::TempError
            && outcome.policy.is_none()
            && !identifiers.iter().any(confirms)
            && timeout(RESOLVER_TEST_TIMEOUT, resolver.is_working()).await.unwrap_or(false);
        DmarcOutcome { is_policy_missed, ..outcome }
    }));
    worst(outcomes.instrument(span("check", "dmarc")).await)
}

/// Returns whether the domain of the envelope sender or of an author cannot get mail.
async fn has_unknown_sender(sources: &Sources, sender: &ReversePath, authors: &[DomainName]) -> bool {
    if !sources.checks_sender_domains {
        return false;
    }
    let mut domains: Vec<&str> = authors.iter().take(AUTHOR_DOMAINS).map(DomainName::as_str).collect();
    if let Some(MailDomain::Name(name)) = sender.as_ref().map(SmtpAddress::domain)
        && !domains.contains(&name.as_str())
    {
        domains.push(name.as_str());
    }
    let lookups: Vec<_> = domains.into_iter().map(|domain| is_unknown(&sources.resolver, domain)).collect();
    join_all(lookups).await.contains(&true)
}

/// Returns whether DNS says that the domain does not exist, or has a null MX record. A failed lookup says neither.
async fn is_unknown(resolver: &Resolver, domain: &str) -> bool {
    match resolver.mx_hosts(domain).await {
        Ok(hosts) if hosts.is_empty() => matches!(resolver.exists(domain).await, Ok(false)),
        Ok(hosts) => hosts.iter().all(String::is_empty),
        Err(_) => false,
    }
}

/// Returns the outcome that is least favourable to the message.
fn worst(outcomes: Vec<DmarcOutcome>) -> DmarcOutcome {
    let rank = |outcome: &DmarcOutcome| match outcome.result {
        DmarcResult::Fail => 3,
        DmarcResult::TempError => 2,
        DmarcResult::None if !outcome.is_aligned => 1,
        DmarcResult::None | DmarcResult::Pass => 0,
    };
    outcomes
        .into_iter()
        .max_by_key(|outcome| (rank(outcome), outcome.is_policy_missed, outcome.policy))
        .unwrap_or_default()
}

fn scan_request(message: MessageToCheck<'_>) -> ScanRequest<'_> {
    let MessageToCheck { id, client, helo_name, sender, recipients, received_field, octets, .. } = message;
    let MessageToCheck { client_name, tls, host, .. } = message;
    ScanRequest {
        id,
        client,
        client_name,
        tls,
        host,
        helo_name,
        login: message.login,
        sender,
        recipients,
        received_field,
        message: octets,
    }
}

/// Returns the domain and the local part that SPF checks.
fn spf_identity(message: MessageToCheck<'_>) -> (String, &str) {
    match message.sender {
        Some(sender) => match sender.domain() {
            MailDomain::Name(name) => (name.as_str().to_owned(), sender.local_part()),
            literal @ MailDomain::Literal(_) => (literal.to_string(), sender.local_part()),
        },
        None => (message.helo_name.to_ascii_lowercase(), ""),
    }
}

async fn spf(
    resolver: &Resolver,
    message: MessageToCheck<'_>,
    is_believed: bool,
    deadline: Instant,
) -> SpfFact {
    let MessageToCheck { client, helo_name, sender, .. } = message;
    let (domain, local_part) = spf_identity(message);
    // The gateway's own address is often in the record of the domain that a forger wants to use.
    if !is_believed {
        return SpfFact { result: SpfResult::None, domain, is_helo: sender.is_none() };
    }
    let request = SpfRequest { client, helo_name, domain: &domain, local_part };
    let result =
        timeout_at(deadline, spf::check_host(resolver, request)).await.unwrap_or(SpfResult::TempError);
    SpfFact { result, domain, is_helo: sender.is_none() }
}

/// Returns the domains that SPF and DKIM have checked, each with its result, for the DMARC evaluation.
fn identifiers(spf: &SpfFact, dkim: &[DkimSignature]) -> Vec<Identifier> {
    let is_confirmed = match spf.result {
        SpfResult::Pass => Some(true),
        SpfResult::TempError => None,
        _ => Some(false),
    };
    let mut identifiers = vec![Identifier { domain: spf.domain.clone(), is_spf: true, is_confirmed }];
    identifiers.extend(dkim.iter().map(|signature| Identifier {
        domain: signature.domain.clone(),
        is_spf: false,
        is_confirmed: match signature.result {
            SignatureResult::Pass => Some(true),
            SignatureResult::TempError(_) => None,
            _ => Some(false),
        },
    }));
    identifiers
}

/// Returns the client's PTR name if that name resolves back to the client's address (RFC 8601 §3).
pub(super) async fn reverse_name(resolver: &Resolver, client: IpAddr) -> ReverseName {
    let client = client.to_canonical();
    let Ok(names) = resolver.host_names(client).await else { return ReverseName::TempError };
    if names.is_empty() {
        return ReverseName::Missing;
    }
    let mut result = ReverseName::Mismatch;
    for name in names.into_iter().take(CLIENT_NAMES) {
        match resolver.host_addresses(&name, client.is_ipv6()).await {
            Ok(addresses) if addresses.contains(&client) => return ReverseName::Confirmed(name),
            Ok(_) => {}
            Err(_) => result = ReverseName::TempError,
        }
    }
    result
}
