//! Evaluates SPF records: the function `check_host` of RFC 7208 §4, with its limits on lookups.

use std::net::IpAddr;

use futures::FutureExt;
use futures::future::BoxFuture;
use sterna_gateway_net::dns::{LookupError, Resolver};
use sterna_storage_types::boxed;

use super::macros::{MacroString, Values};
use super::record::{Directive, Mechanism, PrefixLengths, Qualifier, Record, is_in_network, is_spf};
use crate::domain_names::is_same_or_below;

/// Maximum number of SPF terms that cause DNS lookups, across all records of an evaluation (RFC 7208 §4.6.4).
///
/// Past the limit: the SPF result is `permerror`.
const SPF_TERMS: usize = 10;
/// Maximum number of hosts that are looked up for one `mx` term. The same limit applies to the client names
/// for one `ptr` term (RFC 7208 §4.6.4).
const SPF_HOSTS: usize = 10;
/// Maximum number of lookups in an SPF evaluation that find no records (RFC 7208 §4.6.4).
///
/// Past the limit: the SPF result is `permerror`.
const SPF_VOID_LOOKUPS: usize = 2;

/// Result of an evaluation (RFC 7208 §2.6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpfResult {
    /// There is no record, or no domain to check.
    None,
    /// The domain states nothing about the client.
    Neutral,
    /// The client is authorized to send mail for the domain.
    Pass,
    /// The client is not authorized to send mail for the domain.
    Fail,
    /// The client is probably not authorized to send mail for the domain.
    SoftFail,
    /// A DNS lookup failed.
    TempError,
    /// The record is invalid.
    PermError,
}

impl SpfResult {
    /// Returns the result's name for `Authentication-Results` (RFC 8601 §2.7.2).
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Neutral => "neutral",
            Self::Pass => "pass",
            Self::Fail => "fail",
            Self::SoftFail => "softfail",
            Self::TempError => "temperror",
            Self::PermError => "permerror",
        }
    }
}

/// The arguments of an SPF evaluation.
#[derive(Debug, Clone, Copy)]
pub struct SpfRequest<'a> {
    /// The client's address.
    pub client: IpAddr,
    /// The name that the client gave in HELO or EHLO.
    pub helo_name: &'a str,
    /// The domain to check: the sender's domain, or the HELO name.
    pub domain: &'a str,
    /// Local part of the sender. If it is empty, the evaluation uses `postmaster`.
    pub local_part: &'a str,
}

/// Evaluates the domain's SPF record for the client. The caller must apply a timeout.
#[boxed]
pub async fn check_host(resolver: &Resolver, request: SpfRequest<'_>) -> SpfResult {
    evaluate(resolver, request, None).await.result
}

/// The outcome of [`try_record`].
#[derive(Debug, Clone, Copy)]
pub struct SpfTrial {
    /// The result for the client.
    pub result: SpfResult,
    /// Number of evaluated terms that count against the limit of RFC 7208 §4.6.4.
    pub lookups: usize,
}

/// Evaluates `text` as if it were the domain's SPF record. The caller must apply a timeout.
#[boxed]
pub async fn try_record(resolver: &Resolver, request: SpfRequest<'_>, text: &[u8]) -> SpfTrial {
    evaluate(resolver, request, Some(text.to_vec())).await
}

async fn evaluate(resolver: &Resolver, request: SpfRequest<'_>, given: Option<Vec<u8>>) -> SpfTrial {
    let domain = request.domain.strip_suffix('.').unwrap_or(request.domain);
    let is_name = domain.contains('.')
        && domain.len() <= 253
        && domain.split('.').all(|label| (1..=63).contains(&label.len()));
    // Address literals and names without a top-level domain cannot be looked up (RFC 7208 §4.3).
    if !is_name || domain.starts_with('[') {
        return SpfTrial { result: SpfResult::None, lookups: 0 };
    }
    let local_part = if request.local_part.is_empty() { "postmaster" } else { request.local_part };
    let mut evaluation = Evaluation {
        resolver,
        request: SpfRequest { client: request.client.to_canonical(), ..request },
        sender: format!("{local_part}@{domain}"),
        given,
        terms: 0,
        void_lookups: 0,
    };
    let result = match evaluation.check(domain.to_owned()).await {
        Ok(result) => result,
        Err(Abort::Temporary) => SpfResult::TempError,
        Err(Abort::Permanent) => SpfResult::PermError,
    };
    SpfTrial { result, lookups: evaluation.terms }
}

/// Parses arbitrary input as a record and expands its macros, for fuzzing.
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(crate) fn parse_any(text: &[u8]) {
    let _ = is_spf(text);
    let Ok(record) = Record::parse(text) else { return };
    let client = IpAddr::from([192, 0, 2, 1]);
    let sender = "a.b@x.test";
    let domain = "x.test";
    let helo_name = "mx";
    let client_name = "unknown";
    let targets = record.directives.iter().filter_map(|directive| match &directive.mechanism {
        Mechanism::Include(target) | Mechanism::Exists(target) => Some(target),
        _ => None,
    });
    for target in targets.chain(&record.redirect) {
        let name = target.expand_name(&Values { sender, domain, client, helo_name, client_name });
        assert!(name.len() <= 253);
    }
}

/// An error that ends the whole evaluation, even if it occurs in an included record.
enum Abort {
    Temporary,
    Permanent,
}

impl From<LookupError> for Abort {
    fn from(_: LookupError) -> Self {
        Self::Temporary
    }
}

struct Evaluation<'a> {
    resolver: &'a Resolver,
    request: SpfRequest<'a>,
    sender: String,
    /// The record to evaluate first, in place of the published one.
    given: Option<Vec<u8>>,
    /// Number of terms so far that caused DNS lookups, counted across all records.
    terms: usize,
    /// Number of terms so far whose lookups found no records.
    void_lookups: usize,
}

impl Evaluation<'_> {
    /// Evaluates the record of a domain.
    fn check(&mut self, domain: String) -> BoxFuture<'_, Result<SpfResult, Abort>> {
        async move {
            let mut records = match self.given.take() {
                Some(text) => vec![text],
                None => self.resolver.txt(&domain).await?,
            };
            records.retain(|text| is_spf(text));
            let record = match records.as_slice() {
                [] => return Ok(SpfResult::None),
                [only] => Record::parse(only).map_err(|_| Abort::Permanent)?,
                _ => return Err(Abort::Permanent),
            };
            for Directive { qualifier, mechanism } in &record.directives {
                if self.matches(mechanism, &domain).await? {
                    return Ok(match qualifier {
                        Qualifier::Pass => SpfResult::Pass,
                        Qualifier::Fail => SpfResult::Fail,
                        Qualifier::SoftFail => SpfResult::SoftFail,
                        Qualifier::Neutral => SpfResult::Neutral,
                    });
                }
            }
            let Some(redirect) = &record.redirect else { return Ok(SpfResult::Neutral) };
            self.count_term()?;
            let target = self.expand(redirect, &domain).await;
            match self.check(target).await? {
                SpfResult::None => Err(Abort::Permanent),
                result => Ok(result),
            }
        }
        .boxed()
    }

    async fn matches(&mut self, mechanism: &Mechanism, domain: &str) -> Result<bool, Abort> {
        let client = self.request.client;
        match mechanism {
            Mechanism::All => Ok(true),
            Mechanism::Network { address, length } => Ok(is_in_network(*address, client, *length)),
            Mechanism::Include(target) => {
                self.count_term()?;
                let target = self.expand(target, domain).await;
                match self.check(target).await? {
                    SpfResult::None => Err(Abort::Permanent),
                    result => Ok(result == SpfResult::Pass),
                }
            }
            Mechanism::Address { domain: target, lengths } => {
                self.count_term()?;
                let target = self.target(target.as_ref(), domain).await;
                let addresses = self.resolver.host_addresses(&target, client.is_ipv6()).await?;
                self.count_if_void(addresses.is_empty())?;
                Ok(addresses.into_iter().any(|address| lengths.match_addresses(address, client)))
            }
            Mechanism::Mx { domain: target, lengths } => {
                self.count_term()?;
                let target = self.target(target.as_ref(), domain).await;
                self.matches_mx(&target, *lengths).await
            }
            Mechanism::Ptr(target) => {
                self.count_term()?;
                let target = self.target(target.as_ref(), domain).await;
                let names = self.validated_names().await;
                Ok(names.iter().any(|name| is_same_or_below(name, &target)))
            }
            Mechanism::Exists(target) => {
                self.count_term()?;
                let target = self.expand(target, domain).await;
                // `exists` always looks up an A record, even if the client uses IPv6 (RFC 7208 §5.7).
                let found = self.resolver.host_addresses(&target, false).await?;
                self.count_if_void(found.is_empty())?;
                Ok(!found.is_empty())
            }
        }
    }

    async fn matches_mx(&mut self, target: &str, lengths: PrefixLengths) -> Result<bool, Abort> {
        let hosts = self.resolver.mx_hosts(target).await?;
        if hosts.len() > SPF_HOSTS {
            return Err(Abort::Permanent);
        }
        let client = self.request.client;
        let mut is_void = true;
        for host in hosts {
            let addresses = self.resolver.host_addresses(&host, client.is_ipv6()).await?;
            is_void &= addresses.is_empty();
            if addresses.into_iter().any(|address| lengths.match_addresses(address, client)) {
                return Ok(true);
            }
        }
        // The limit on void lookups counts terms, not hosts (RFC 7208 §4.6.4).
        self.count_if_void(is_void)?;
        Ok(false)
    }

    /// Returns the client's PTR names that resolve back to its address. Failed lookups are skipped
    /// (RFC 7208 §5.5).
    async fn validated_names(&self) -> Vec<String> {
        let client = self.request.client;
        let names = self.resolver.host_names(client).await.unwrap_or_default();
        let mut validated = Vec::new();
        for name in names.into_iter().take(SPF_HOSTS) {
            let addresses = self.resolver.host_addresses(&name, client.is_ipv6()).await;
            if addresses.is_ok_and(|addresses| addresses.contains(&client)) {
                validated.push(name);
            }
        }
        validated
    }

    async fn target(&self, target: Option<&MacroString>, domain: &str) -> String {
        match target {
            Some(target) => self.expand(target, domain).await,
            None => domain.to_owned(),
        }
    }

    async fn expand(&self, text: &MacroString, domain: &str) -> String {
        let mut client_name = None;
        if text.needs_client_name() {
            // RFC 7208 §7.3: prefer the domain itself, then a subdomain of it, then any validated name.
            let names = self.validated_names().await;
            let exact = names.iter().find(|name| name.eq_ignore_ascii_case(domain));
            let below = || names.iter().find(|name| is_same_or_below(name, domain));
            client_name = exact.or_else(below).or(names.first()).cloned();
        }
        text.expand_name(&Values {
            sender: &self.sender,
            domain,
            client: self.request.client,
            helo_name: self.request.helo_name,
            client_name: client_name.as_deref().unwrap_or("unknown"),
        })
    }

    fn count_term(&mut self) -> Result<(), Abort> {
        self.terms += 1;
        if self.terms > SPF_TERMS { Err(Abort::Permanent) } else { Ok(()) }
    }

    fn count_if_void(&mut self, is_void: bool) -> Result<(), Abort> {
        self.void_lookups += usize::from(is_void);
        if self.void_lookups > SPF_VOID_LOOKUPS { Err(Abort::Permanent) } else { Ok(()) }
    }
}
