//! Combines the checks of hosts, domains and this machine. Both the command line and the server use it.

use std::net::SocketAddr;
use std::path::PathBuf;

use futures::future::join_all;
use sterna_gateway_checks::blocklist::BlocklistConfig;
use sterna_gateway_message::documents::DocumentConverter;
use sterna_gateway_net::ServerTls;
use sterna_gateway_net::dns::{DnsConfig, DnsError, Resolver};
use sterna_gateway_net::ip_network::Network;
use sterna_node_api::finding::{ADDRESS, Finding, SERVER, State};
use sterna_node_api::{DnsRecord, RelayTarget, Text, text};
use sterna_node_config::Config;
use sterna_storage_types::{DomainName, Timestamp, boxed};

use super::blocklists::{check_listings, check_networks};
use super::caa::Orders;
use super::domain::check_domain;
use super::host::{check_host, check_outbound};
use super::lookup::addresses;
use super::machine::{awaiting_order, check_certificates, check_clock, check_disk, check_sandbox};
use super::order_states::OrderStates;
use super::strict::check_tlsa;
use super::tls_ports::{ClientPort, TlsClient};
use super::web::WebClient;
use crate::dns_advice::{Enforcement, sending_networks};

/// The parts of the configuration that the checks need.
#[derive(Clone)]
pub struct CheckSettings {
    /// Name servers.
    pub dns: DnsConfig,
    /// The server's certificates; `None` if the checks do not run in the server process.
    pub tls: Option<ServerTls>,
    /// The certificate orders of this node; empty if the checks do not run in the server process.
    pub order_states: OrderStates,
    /// Port of mail hosts: 25, except in tests.
    mail_port: u16,
    host_name: DomainName,
    public_names: Vec<DomainName>,
    /// The host name that mail programs connect to. If `None`, they connect to the first mail host.
    client_host: Option<DomainName>,
    client_ports: Vec<ClientPort>,
    calendar_host: Option<DomainName>,
    is_self_signed: bool,
    has_acme: bool,
    has_automatic_names: bool,
    orders: Orders,
    blocklists: Vec<BlocklistConfig>,
    /// Addresses from which mail is sent, in addition to the addresses of the mail hosts.
    public_addresses: Vec<Network>,
    outbound_domain: Option<DomainName>,
    time_server: Option<SocketAddr>,
    authority: Option<PathBuf>,
    data: PathBuf,
    is_trial: bool,
    /// `None` if this node reads no documents.
    converter: Option<DocumentConverter>,
}

impl CheckSettings {
    /// Takes the settings from the configuration.
    pub fn of(config: &Config) -> Self {
        Self {
            dns: config.dns.dns_config(&config.outbound),
            tls: None,
            order_states: OrderStates::default(),
            mail_port: config.outbound.port,
            host_name: config.host_name(),
            public_names: config.public_names(),
            client_host: config.public.host_name.clone(),
            client_ports: ClientPort::all_of(config),
            calendar_host: config.public.calendar_host.clone(),
            is_self_signed: !config.acme.enabled && config.tls.certificate.is_none(),
            has_acme: config.acme.enabled,
            has_automatic_names: config.acme.enabled
                && config.acme.automatic_names
                && !config.public.https.is_empty(),
            orders: Orders::of(config),
            blocklists: config.policy.dnsbl.clone(),
            public_addresses: sending_networks(config),
            outbound_domain: config.doctor.outbound_domain.clone(),
            time_server: config.doctor.time_server,
            authority: config.doctor.authority.clone(),
            data: config.server.data.clone(),
            is_trial: config.is_trial,
            converter: config.search.document_converter().filter(|_| config.search.index),
        }
    }
}

/// Runs checks. All of them share one resolver, which caches its answers.
pub struct Checker {
    resolver: Resolver,
    settings: CheckSettings,
    enforcement: Enforcement,
}

#[boxed]
impl Checker {
    /// Creates the checker, without sending any queries.
    pub fn new(settings: &CheckSettings) -> Result<Self, DnsError> {
        Ok(Self {
            resolver: Resolver::new(&settings.dns)?,
            settings: settings.clone(),
            enforcement: Enforcement::default(),
        })
    }

    /// Returns the resolver, so that the DNS advice and the checks see the same answers.
    pub fn resolver(&self) -> &Resolver {
        &self.resolver
    }

    /// Returns the advice on DMARC policies, so that a run reads the reports only once.
    pub fn enforcement(&self) -> &Enforcement {
        &self.enforcement
    }

    /// Checks the server's machine: its certificates, disk, clock and sandbox, whether it can send mail, and
    /// the addresses from which it sends mail.
    pub async fn machine(&self) -> Vec<Finding> {
        let Self { resolver, settings, .. } = self;
        let (issuers, clock, outbound, listings) = tokio::join!(
            settings.orders.check(resolver),
            check_clock(settings.time_server),
            check_outbound(resolver, settings.outbound_domain.as_ref(), settings.mail_port),
            check_networks(resolver, &settings.blocklists, &settings.public_addresses),
        );
        let certificates = settings.tls.as_ref().map(ServerTls::loaded).unwrap_or_default();
        let mut findings = check_certificates(&certificates, Timestamp::now());
        if settings.has_acme {
            findings = findings.into_iter().map(awaiting_order).collect();
        }
        findings.extend(settings.order_states.findings(settings.host_name.as_str(), Timestamp::now()));
        let records = join_all(
            settings.public_names.iter().map(|host| check_tlsa(resolver, host.as_str(), &certificates)),
        );
        let records = records.await;
        findings.extend(records.into_iter().flatten());
        findings.extend(issuers);
        findings.extend(settings.is_trial.then(|| {
            let text = text!("this is a trial copy from a backup: it sends no mail, and makes no backups");
            Finding::new(SERVER, &text!("trial copy"), State::Problem, text)
        }));
        findings.extend([check_disk(&settings.data), clock, outbound]);
        findings.extend(listings);
        findings.extend(Box::pin(check_sandbox(settings.converter.as_ref())).await);
        findings
    }

    /// Checks mail hosts from the point of view of other mail servers and of mail programs. The first host
    /// must belong to the primary region. It is also checked as the host for mail programs, unless
    /// `public.host_name` is set. Also checks `public.calendar_host`.
    pub async fn hosts(&self, hosts: &[String]) -> Vec<Finding> {
        let Self { resolver, settings, .. } = self;
        let Some(first) = hosts.first() else { return Vec::new() };
        let tls = TlsClient::new(
            settings.host_name.as_str(),
            settings.authority.as_deref(),
            settings.is_self_signed,
            settings.has_acme,
        );
        let client_host = settings.client_host.as_ref().map_or(first.as_str(), DomainName::as_str);
        let ports = async {
            match &tls {
                Ok(_) if settings.client_ports.is_empty() => Vec::new(),
                Ok(tls) => tls.check_ports(resolver, client_host, &settings.client_ports).await,
                Err(error) => {
                    let text = text!("{error}: the certificates of the ports are not checked", error);
                    vec![
                        Finding::new(SERVER, &Text::verbatim("TLS"), State::Problem, text)
                            .with_cure(text!("correct doctor.authority")),
                    ]
                }
            }
        };
        let checks = join_all(hosts.iter().map(|host| self.host(host, tls.as_ref().ok())));
        let calendars = async {
            match (&tls, &settings.calendar_host) {
                (Ok(tls), Some(host)) => tls.check_calendar_host(resolver, host.as_str()).await,
                _ => Vec::new(),
            }
        };
        let (mut findings, ports, calendars) = tokio::join!(checks, Box::pin(ports), Box::pin(calendars));
        match hosts.iter().position(|host| host == client_host) {
            // The host for mail programs is also a mail host, so the check of that mail host has already
            // reported any problem with its addresses.
            Some(position) => findings[position].extend(ports.into_iter().filter(|one| one.check != ADDRESS)),
            None => findings.push(ports),
        }
        findings.push(calendars);
        findings.concat()
    }

    async fn host(&self, host: &str, tls: Option<&TlsClient>) -> Vec<Finding> {
        let Self { resolver, settings, .. } = self;
        let listings = async {
            let found = addresses(resolver, host).await.unwrap_or_default();
            check_listings(resolver, &settings.blocklists, host, &found).await
        };
        let (findings, listings) =
            tokio::join!(check_host(resolver, host, settings.mail_port, tls), listings);
        [findings, listings].concat()
    }

    /// Checks a domain that needs the records `wanted`. `relay_to` is the server that has the domain's
    /// mailboxes, or `None` if this installation has them.
    pub async fn domain(
        &self,
        name: &str,
        wanted: &[DnsRecord],
        relay_to: Option<&RelayTarget>,
    ) -> Vec<Finding> {
        let web = WebClient {
            resolver: &self.resolver,
            authority: self.settings.authority.as_deref(),
            port: 443,
            has_automatic_names: self.settings.has_automatic_names,
        };
        let networks = &self.settings.public_addresses;
        let zone = Box::pin(check_domain(&self.resolver, name, wanted, relay_to, networks));
        if relay_to.is_some() {
            return zone.await;
        }
        let (zone, pages) = tokio::join!(zone, web.check_pages(name, wanted));
        [zone, pages].concat()
    }
}
