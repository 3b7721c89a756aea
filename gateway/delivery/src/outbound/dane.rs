//! Finds out which mail hosts must be authenticated by their TLSA records (DANE, RFC 7672).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use hickory_resolver::proto::rr::rdata::TLSA;
use hickory_resolver::proto::rr::{RData, RecordType};
use rustls_pki_types::ServerName;
use sterna_gateway_net::client_tls as tls;
use sterna_gateway_net::dns::{LookupError, Resolver, RouteError, ValidatedAnswer};
use sterna_gateway_smtp::codec::MailDomain;
use sterna_storage_types::DomainName;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::dane_verifier::{DaneVerifier, is_usable};
use super::route::{Destination, MailRoute, RouteHost};
use super::route_config::TlsPolicy;
use super::route_rules::{RouteRule, TlsRequirement};

/// If the name servers do not validate DNSSEC, DANE stays off for this time before the name servers are
/// probed again.
const DANE_PROBE_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Timeout of that probe if the operator has not asked for DANE. Deliveries wait for the probe.
const DANE_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Rules for individual hosts, by host name. Such a rule replaces the rule of the destination.
pub(super) type HostRules = HashMap<String, Arc<RouteRule>>;

/// What the TLSA records of a host require.
enum TlsaAnswer {
    /// No requirement: the host has no TLSA records, or its zone is not signed.
    None,
    /// TLS is required, with a certificate that matches one of these records.
    Records(Vec<TLSA>),
}

/// Names of mail hosts from a DNS answer that is signed with DNSSEC.
struct SignedHosts(Vec<String>);

impl SignedHosts {
    /// Uses `hosts`, or the domain itself if it has no MX records (RFC 5321 §5.1).
    fn of(domain: &DomainName, hosts: Vec<String>) -> Self {
        Self(if hosts.is_empty() { vec![domain.to_string()] } else { hosts })
    }

    fn contains(&self, host: &str) -> bool {
        self.0.iter().any(|signed| signed.eq_ignore_ascii_case(host))
    }
}

/// Looks up the TLSA records of mail hosts.
pub(super) struct DaneRoutes {
    resolver: Resolver,
    /// Whether the operator has asked for DANE, and so trusts name servers on other machines too.
    is_requested: bool,
    /// Whether the name servers validate DNSSEC, and when that was last checked.
    validation: Mutex<Option<(bool, Instant)>>,
}

impl DaneRoutes {
    pub(super) fn new(resolver: Resolver, is_requested: bool) -> Self {
        Self { resolver, is_requested, validation: Mutex::default() }
    }

    /// Returns whether the name servers validate DNSSEC. If they do not, they are asked again after some
    /// time. A positive result is kept permanently, so that an attacker cannot switch the checks off later.
    pub(super) async fn is_active(&self) -> bool {
        if !self.is_requested && !self.resolver.is_local().await {
            return false;
        }
        let mut known = self.validation.lock().await;
        match &*known {
            Some((true, _)) => return true,
            Some((false, asked)) if asked.elapsed() < DANE_PROBE_INTERVAL => return false,
            _ => {}
        }
        let validates = match self.is_requested {
            true => self.probe_or_warn().await,
            false => matches!(timeout(DANE_PROBE_TIMEOUT, self.resolver.validates()).await, Ok(Ok(true))),
        };
        *known = Some((validates, Instant::now()));
        validates
    }

    async fn probe_or_warn(&self) -> bool {
        match self.resolver.validates().await {
            Ok(true) => true,
            Ok(false) => {
                // Meaning: mail is sent without DANE.
                // Remedy: use name servers that validate DNSSEC.
                tracing::warn!("outbound.dane has no effect: the name servers do not validate DNSSEC");
                false
            }
            Err(error) => {
                // Meaning: mail is sent without DANE.
                // Remedy: check `dns.servers` or `/etc/resolv.conf`.
                tracing::warn!(%error, "outbound.dane has no effect: cannot find out whether the name servers validate DNSSEC");
                false
            }
        }
    }

    /// Returns the rules for the hosts with TLSA records. Removes a host from the route if its TLSA lookup
    /// fails, because an attacker may be suppressing the records. Applies only to routes with opportunistic
    /// TLS, and to domains with signed MX records.
    pub(super) async fn apply(
        &self,
        destination: &Destination,
        rule: &RouteRule,
        route: Result<MailRoute, RouteError>,
    ) -> (HostRules, Result<MailRoute, RouteError>) {
        let none = HostRules::new;
        let Destination::Domain(MailDomain::Name(domain)) = destination else { return (none(), route) };
        let mut found = match route {
            Ok(found) if rule.config.tls == TlsPolicy::Opportunistic && self.is_active().await => found,
            route => return (none(), route),
        };
        let signed = match self.signed_hosts(domain, &found).await {
            Ok(Some(signed)) => signed,
            Ok(None) => return (none(), Ok(found)),
            Err(error) => return (none(), Err(not_found_out(&error))),
        };
        let lookups = found.hosts.into_iter().map(async |host| {
            let rule = match signed.contains(&host.name) {
                true => self.rule_for(&host, domain, rule).await,
                // The signed MX records do not list this host, so the route comes from a forged or outdated
                // answer.
                false => Err(LookupError { name: host.name.clone() }),
            };
            (host, rule)
        });
        let mut rules = none();
        let mut hosts = Vec::new();
        let mut failure = None;
        for (host, rule) in join_all(lookups).await {
            match rule {
                Ok(own) => {
                    rules.extend(own.map(|own| (host.name.clone(), own)));
                    hosts.push(host);
                }
                Err(error) => {
                    tracing::info!(host = host.name, %error, "cannot look up TLSA records, host skipped");
                    failure = Some(error);
                }
            }
        }
        found.is_complete &= failure.is_none();
        found.hosts = hosts;
        match failure {
            Some(error) if found.hosts.is_empty() => (rules, Err(not_found_out(&error))),
            _ => (rules, Ok(found)),
        }
    }

    /// Returns the mail hosts of a domain if their names are authenticated by DNSSEC. If the cached answer
    /// lacks a host of the route, looks the records up again, because the domain may have added hosts.
    async fn signed_hosts(
        &self,
        domain: &DomainName,
        route: &MailRoute,
    ) -> Result<Option<SignedHosts>, LookupError> {
        let read = |answer: &ValidatedAnswer| SignedHosts::of(domain, answer.mail_hosts());
        let mut answer = self.resolver.validated(domain.as_str(), RecordType::MX).await?;
        if answer.is_secure && !route.hosts.iter().all(|host| read(&answer).contains(&host.name)) {
            answer = self.resolver.validated_now(domain.as_str(), RecordType::MX).await?;
        }
        Ok(answer.is_secure.then(|| read(&answer)))
    }

    /// Returns whether the names of a domain's mail hosts are authenticated by DNSSEC.
    pub(super) async fn has_signed_hosts(&self, domain: &DomainName) -> Result<bool, RouteError> {
        if !self.is_active().await {
            return Ok(false);
        }
        let answer = self.resolver.validated(domain.as_str(), RecordType::MX).await;
        answer.map(|answer| answer.is_secure).map_err(|error| not_found_out(&error))
    }

    async fn rule_for(
        &self,
        host: &RouteHost,
        domain: &DomainName,
        rule: &RouteRule,
    ) -> Result<Option<Arc<RouteRule>>, LookupError> {
        let (base, records) = match self.records(host).await? {
            (_, TlsaAnswer::None) => return Ok(None),
            (base, TlsaAnswer::Records(records)) => (base, records),
        };
        // The certificate may contain either the host's name or the domain's name (RFC 7672 §3.2.2).
        let names = [base.as_str(), domain.as_str()].map(|name| ServerName::try_from(name.to_owned()).ok());
        let mut tlsa: Vec<String> = records.iter().map(ToString::to_string).collect();
        tlsa.sort();
        let usable: Vec<TLSA> = records.into_iter().filter(is_usable).collect();
        let failed = |_| LookupError { name: host.name.clone() };
        let (tls, requirement) = match usable.is_empty() {
            // No record is usable. TLS is still required, but any certificate is accepted (RFC 7672 §2.2.3).
            true => (tls::opportunistic().map_err(failed)?, TlsRequirement::DaneUnverified),
            false => {
                let verifier = DaneVerifier::new(usable, names.into_iter().flatten().collect());
                (tls::with_verifier(verifier).map_err(failed)?, TlsRequirement::Dane)
            }
        };
        Ok(Some(Arc::new(RouteRule { tlsa, ..rule.with_dane(tls, requirement) })))
    }

    /// Returns the host's TLSA base domain and the TLSA records found there.
    async fn records(&self, host: &RouteHost) -> Result<(String, TlsaAnswer), LookupError> {
        // Name servers of unsigned zones may fail on TLSA queries. The address lookup therefore comes first,
        // and shows whether the zone is signed (RFC 7672 §2.2.2).
        let kind = match host.addresses.iter().any(|address| address.is_ipv4()) {
            true => RecordType::A,
            false => RecordType::AAAA,
        };
        let address = self.resolver.validated(&host.name, kind).await?;
        if !address.is_secure {
            return Ok((host.name.clone(), TlsaAnswer::None));
        }
        let port = host.addresses.first().map_or(25, std::net::SocketAddr::port);
        let mut names = vec![address.owner, host.name.clone()];
        names.dedup();
        for base in names.into_iter().filter(|name| !name.is_empty()) {
            let answer = self.resolver.validated(&format!("_{port}._tcp.{base}"), RecordType::TLSA).await?;
            let record = |data| match data {
                RData::TLSA(record) => Some(record),
                _ => None,
            };
            let records: Vec<TLSA> = answer.records.into_iter().filter_map(record).collect();
            if answer.is_secure && !records.is_empty() {
                return Ok((base, TlsaAnswer::Records(records)));
            }
        }
        Ok((host.name.clone(), TlsaAnswer::None))
    }
}

fn not_found_out(error: &LookupError) -> RouteError {
    RouteError::Temporary {
        status: "4.7.5",
        text: format!("cannot find out whether TLS is required: {error}"),
    }
}
