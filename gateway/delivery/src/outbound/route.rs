//! Finds the hosts for a recipient: the MX hosts of its domain, its address literal, or a relay host.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use sterna_gateway_net::TlsError;
use sterna_gateway_net::dns::{MailHost, MailHosts, Resolver, RouteError};
use sterna_gateway_smtp::codec::MailDomain;
use sterna_storage_types::DomainName;

use super::config::OutboundConfig;
use super::route_config::RelayConfig;
use super::route_rules::{RouteRule, RouteRules};

/// Where a recipient's mail is sent. Recipients can share a transaction only if they have the same
/// destination.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Destination {
    /// The mail hosts of a domain.
    Domain(MailDomain),
    /// The relay host of the route with this id, for all domains of the route.
    Relay(usize),
    /// The server that has the mailboxes of one of this system's relay domains. MX records are not used.
    MailboxServer {
        /// The domain, which selects the settings for TLS and source addresses.
        domain: DomainName,
        /// Name or address of the server.
        host: String,
        /// The server's port.
        port: u16,
    },
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Domain(domain) => domain.fmt(f),
            Self::Relay(id) => write!(f, "relay host {id}"),
            Self::MailboxServer { host, port, .. } => write!(f, "{host} port {port}"),
        }
    }
}

/// A mail host with its port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteHost {
    /// The host's name.
    pub name: String,
    /// The host's addresses, in the order in which they are tried.
    pub addresses: Vec<SocketAddr>,
}

/// The hosts of a destination, in the order in which they are tried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailRoute {
    /// The hosts; never empty.
    pub hosts: Vec<RouteHost>,
    /// Whether `hosts` contains all hosts of the destination.
    pub is_complete: bool,
}

/// Finds the hosts of destinations.
#[derive(Clone)]
pub struct Router {
    resolver: Resolver,
    rules: RouteRules,
    /// This server's name, by which it recognizes itself in MX records.
    own_name: String,
    /// Port of MX hosts.
    port: u16,
}

impl Router {
    /// Creates a router. Fails if a CA certificate of a route cannot be read.
    pub fn new(resolver: Resolver, config: &OutboundConfig) -> Result<Self, TlsError> {
        let own_name = config.host.trim_end_matches('.').to_owned();
        Ok(Self { resolver, rules: RouteRules::new(config)?, own_name, port: config.port })
    }

    pub(crate) fn resolver(&self) -> &Resolver {
        &self.resolver
    }

    /// Returns the destination for recipients of a domain.
    pub fn destination(&self, domain: &MailDomain) -> Destination {
        let rule = self.rules.for_domain(domain);
        match rule.config.relay {
            Some(_) => Destination::Relay(rule.id),
            None => Destination::Domain(domain.clone()),
        }
    }

    /// Returns the name of a destination for people.
    pub(crate) fn name(&self, destination: &Destination) -> String {
        match (destination, &self.rule(destination).config.relay) {
            (Destination::Relay(_), Some(relay)) => format!("relay host {}", relay.host),
            _ => destination.to_string(),
        }
    }

    /// Returns whether a destination accepts a From outside this system's domains.
    pub(crate) fn takes_foreign_authors(&self, destination: &Destination) -> bool {
        self.rule(destination).config.relay.as_ref().is_none_or(|relay| relay.takes_foreign_authors)
    }

    /// Returns the settings for a destination.
    pub(super) fn rule(&self, destination: &Destination) -> &Arc<RouteRule> {
        match destination {
            Destination::Domain(domain) => self.rules.for_domain(domain),
            Destination::Relay(id) => self.rules.by_id(*id),
            Destination::MailboxServer { domain, .. } => self.rules.without_relay_host(domain),
        }
    }

    /// Looks up the hosts of a destination.
    pub(super) async fn route(
        &self,
        destination: &Destination,
        rule: &RouteRule,
    ) -> Result<MailRoute, RouteError> {
        let all = |target| MailHosts { targets: vec![target], is_complete: true };
        let (MailHosts { targets, is_complete }, port) = match (&rule.config.relay, destination) {
            (_, Destination::MailboxServer { host, port, .. }) => {
                // A 5xx greeting is a permanent failure only on a complete route. Mark this route as
                // incomplete so that the mail is retried, because an operator may still fix the mailbox
                // server.
                let hosts = MailHosts { is_complete: false, ..all(self.resolver.host(host).await?) };
                (hosts, *port)
            }
            (Some(RelayConfig { host, port, .. }), _) => (all(self.resolver.host(host).await?), *port),
            (None, Destination::Domain(MailDomain::Name(domain))) => {
                let is_own = |host: &str| host.eq_ignore_ascii_case(&self.own_name);
                (self.resolver.route(domain, is_own).await?, self.port)
            }
            (None, Destination::Domain(MailDomain::Literal(address))) => {
                let host = destination.to_string();
                if !self.resolver.is_usable(*address) {
                    let text = format!("delivery to the address {host} is not allowed");
                    return Err(RouteError::Permanent { status: "5.1.2", text });
                }
                (all(MailHost { host, addresses: vec![*address] }), self.port)
            }
            (None, Destination::Relay(_)) => {
                let text = "the route has no relay host".into();
                return Err(RouteError::Temporary { status: "4.3.5", text });
            }
        };
        let sockets = |target: MailHost| {
            let usable = rule.usable_addresses(target.addresses);
            let addresses = usable.into_iter().map(|address| SocketAddr::new(address, port)).collect();
            RouteHost { name: target.host, addresses }
        };
        let hosts = targets.into_iter().map(sockets).filter(|host| !host.addresses.is_empty());
        let hosts: Vec<RouteHost> = hosts.collect();
        if hosts.is_empty() {
            // The failure is temporary, because an operator can correct the route.
            let text = "no mail host has an address in the same family as the route's source addresses";
            return Err(RouteError::Temporary { status: "4.4.4", text: text.into() });
        }
        Ok(MailRoute { hosts, is_complete })
    }
}
