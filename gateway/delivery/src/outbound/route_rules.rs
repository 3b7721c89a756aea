//! Chooses the route for a domain, and holds the TLS settings and the login that all deliveries on a route
//! share.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use sterna_gateway_net::dns::interleave;
use sterna_gateway_net::{TlsError, client_tls as tls};
use sterna_gateway_smtp::codec::MailDomain;
use sterna_storage_types::DomainName;

use super::config::OutboundConfig;
use super::relay_login::RelayLogin;
use super::route_config::{AddressFamily, DomainPattern, RouteConfig, SourceAddress, TlsPolicy};
use super::sender_key::SenderKey;

/// A configured route with its runtime state.
pub(super) struct RouteRule {
    /// The route's position in [`RouteRules`]. Connections are reused within a route only.
    pub(super) id: usize,
    pub(super) config: RouteConfig,
    /// `None` if the route uses no TLS.
    pub(super) tls: Option<Arc<rustls::ClientConfig>>,
    /// `None` if the route has no relay host, or if its relay host has no login.
    pub(super) login: Option<RelayLogin>,
    /// Why TLS is required, if the requirement does not come from the configuration.
    pub(super) required_by: Option<TlsRequirement>,
    /// The host's TLSA records as text, for TLS reports.
    pub(super) tlsa: Vec<String>,
}

/// Why a destination requires TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TlsRequirement {
    /// The destination has an MTA-STS policy that requires TLS.
    MtaSts,
    /// The host has TLSA records.
    Dane,
    /// The host has TLSA records, but none of them is usable for verifying its certificate.
    DaneUnverified,
    /// The sender of the message has used REQUIRETLS.
    Sender,
}

impl TlsRequirement {
    /// Returns how a connection under this requirement was verified, for the message trace.
    pub(super) fn summary(self) -> &'static str {
        match self {
            Self::MtaSts => "certificate verified as MTA-STS requires",
            Self::Dane => "certificate verified by DANE",
            Self::Sender => "certificate verified as the sender requires",
            Self::DaneUnverified => "certificate not verified, TLS required by DANE",
        }
    }
}

/// A rule has variants that require TLS: for MTA-STS, DANE and REQUIRETLS. The id of each variant is the
/// rule's id plus a different multiple of this offset.
const REQUIRED_TLS_IDS: usize = 1 << 32;

impl RouteRule {
    pub(super) fn new(id: usize, config: RouteConfig) -> Result<Self, TlsError> {
        let tls = match config.tls {
            TlsPolicy::Off => None,
            TlsPolicy::Opportunistic => Some(tls::opportunistic()?),
            TlsPolicy::Required | TlsPolicy::Implicit => Some(tls::verified(config.authority.as_deref())?),
        };
        let login = config.relay.as_ref().and_then(|relay| relay.login.clone()).map(RelayLogin::new);
        Ok(Self { id, config, tls, login, required_by: None, tlsa: Vec::new() })
    }

    /// Returns the rule for destinations with an MTA-STS policy that requires TLS. `tls` must verify
    /// certificates.
    pub(super) fn with_required_tls(&self, tls: Arc<rustls::ClientConfig>) -> Self {
        self.requiring(tls, REQUIRED_TLS_IDS, TlsRequirement::MtaSts)
    }

    /// Returns the rule for a host with TLSA records.
    pub(super) fn with_dane(&self, tls: Arc<rustls::ClientConfig>, requirement: TlsRequirement) -> Self {
        self.requiring(tls, 2 * REQUIRED_TLS_IDS, requirement)
    }

    /// Returns the rule for messages with REQUIRETLS. Fails if a CA certificate cannot be read.
    pub(super) fn for_sender(&self) -> Result<Self, TlsError> {
        let tls = match self.config.tls {
            TlsPolicy::Implicit => TlsPolicy::Implicit,
            TlsPolicy::Off | TlsPolicy::Opportunistic | TlsPolicy::Required => TlsPolicy::Required,
        };
        let id = self.id + 3 * REQUIRED_TLS_IDS;
        let rule = Self::new(id, RouteConfig { tls, ..self.config.clone() })?;
        Ok(Self { required_by: Some(TlsRequirement::Sender), ..rule })
    }

    fn requiring(&self, tls: Arc<rustls::ClientConfig>, ids: usize, requirement: TlsRequirement) -> Self {
        let config = RouteConfig { tls: TlsPolicy::Required, ..self.config.clone() };
        Self {
            id: self.id + ids,
            config,
            tls: Some(tls),
            login: None,
            required_by: Some(requirement),
            tlsa: Vec::new(),
        }
    }

    /// Returns the addresses to connect from, in the order to try them. If there are none, the operating
    /// system chooses. For a given sender the order is always the same, since greylisting expects a retry to
    /// come from the same address as the first attempt.
    pub(super) fn sources_for(
        &self,
        address: SocketAddr,
        sender: SenderKey,
    ) -> impl Iterator<Item = &SourceAddress> {
        let sources = self.sources_of(AddressFamily::of(address.ip()));
        let count = sources.clone().count();
        sources.cycle().skip(sender.choose(count)).take(count)
    }

    fn sources_of(&self, family: AddressFamily) -> impl Iterator<Item = &SourceAddress> + Clone {
        self.config.source_addresses.iter().filter(move |source| source.family() == family)
    }

    /// Returns the addresses of a host that this route can use, in the order in which they are tried.
    pub(super) fn usable_addresses(&self, addresses: Vec<IpAddr>) -> Vec<IpAddr> {
        let is_usable = |address: &IpAddr| {
            self.config.source_addresses.is_empty()
                || self.sources_of(AddressFamily::of(*address)).next().is_some()
        };
        let is_first = |address: &IpAddr| AddressFamily::of(*address) == self.config.first_family;
        let (first, second) = addresses.into_iter().filter(is_usable).partition(is_first);
        interleave(first, second)
    }

    /// Returns whether this route is configured with a relay host, or configured to require a verified
    /// certificate. On such a route, a 5xx greeting indicates a configuration error, so mail must wait until
    /// the error is corrected.
    pub(super) fn is_configured_host(&self) -> bool {
        self.config.relay.is_some() || (self.config.tls.verifies_hosts() && self.required_by.is_none())
    }
}

/// All routes. The last route is the fallback for domains that match no other route.
#[derive(Clone)]
pub(super) struct RouteRules(Arc<[Arc<RouteRule>]>);

impl RouteRules {
    /// Fails if a CA certificate cannot be read, or the cryptography provider does not support TLS.
    pub(super) fn new(config: &OutboundConfig) -> Result<Self, TlsError> {
        let default = RouteConfig {
            domains: DomainPattern::All,
            relay: None,
            tls: TlsPolicy::Opportunistic,
            authority: None,
            source_addresses: Vec::new(),
            helo_name: None,
            first_family: AddressFamily::Ipv6,
        };
        let all = config.routes.iter().cloned().chain([default]).enumerate();
        let rules: Result<Vec<_>, TlsError> =
            all.map(|(id, config)| Ok(Arc::new(RouteRule::new(id, config)?))).collect();
        Ok(Self(rules?.into()))
    }

    /// Returns the route with the most specific pattern for the domain. If several are equally specific,
    /// returns the first.
    pub(super) fn for_domain(&self, domain: &MailDomain) -> &Arc<RouteRule> {
        let best = self.0.iter().rev().max_by_key(|rule| rule.config.domains.specificity(domain));
        best.expect("the last route matches every domain")
    }

    /// Like [`Self::for_domain`], but considers only routes without a relay host.
    pub(super) fn without_relay_host(&self, domain: &DomainName) -> &Arc<RouteRule> {
        let domain = MailDomain::Name(domain.clone());
        let rules = self.0.iter().rev().filter(|rule| rule.config.relay.is_none());
        let best = rules.max_by_key(|rule| rule.config.domains.specificity(&domain));
        best.expect("the last route has no relay host")
    }

    /// Returns the route with this id, or the last route if the id is unknown.
    pub(super) fn by_id(&self, id: usize) -> &Arc<RouteRule> {
        &self.0[id.min(self.0.len() - 1)]
    }
}
