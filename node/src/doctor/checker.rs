//! Combines the checks of hosts, of a domain and of this machine, for the command line and the server alike.

use std::net::SocketAddr;
use std::path::PathBuf;

use futures::future::join_all;
use sterna_gateway::checks::blocklist::BlocklistConfig;
use sterna_gateway::dns::{DnsConfig, DnsError, Resolver};
use sterna_gateway::net::ServerTls;
use sterna_gateway::net::ip_network::Network;
use sterna_storage::types::{DomainName, Timestamp};

use super::blocklists::{check_listings, check_networks};
use super::domain::check_domain;
use super::finding::Finding;
use super::host::{check_host, check_outbound};
use super::lookup::addresses;
use super::machine::{check_certificates, check_clock, check_disk};
use super::strict::check_tlsa;
use super::web::WebClient;
use crate::config::Config;
use crate::http::types::{DnsRecord, RelayTarget};

/// What the checks need of the configuration.
#[derive(Clone)]
pub struct CheckSettings {
    /// Name servers.
    pub dns: DnsConfig,
    /// The server's certificates; `None` outside the server.
    pub tls: Option<ServerTls>,
    /// Port of mail hosts: 25, except in tests.
    mail_port: u16,
    public_names: Vec<DomainName>,
    blocklists: Vec<BlocklistConfig>,
    /// Addresses from which mail leaves, besides those of the mail hosts.
    public_addresses: Vec<Network>,
    outbound_domain: Option<DomainName>,
    time_server: Option<SocketAddr>,
    authority: Option<PathBuf>,
    data: PathBuf,
}

impl CheckSettings {
    /// Takes them from the configuration.
    pub fn of(config: &Config) -> Self {
        Self {
            dns: config.dns.dns_config(&config.outbound),
            tls: None,
            mail_port: config.outbound.port,
            public_names: config.public_names(),
            blocklists: config.policy.dnsbl.clone(),
            public_addresses: config.outbound.public_addresses.clone(),
            outbound_domain: config.doctor.outbound_domain.clone(),
            time_server: config.doctor.time_server,
            authority: config.doctor.authority.clone(),
            data: config.server.data.clone(),
        }
    }
}

/// Checks with one resolver, which caches its answers.
pub struct Checker {
    resolver: Resolver,
    settings: CheckSettings,
}

impl Checker {
    /// Creates it. Sends no queries.
    pub fn new(settings: &CheckSettings) -> Result<Self, DnsError> {
        Ok(Self { resolver: Resolver::new(&settings.dns)?, settings: settings.clone() })
    }

    /// Checks the machine of the server: certificates, disk, clock, and whether and from where mail can leave.
    pub async fn machine(&self) -> Vec<Finding> {
        let Self { resolver, settings } = self;
        let (clock, outbound, listings) = tokio::join!(
            check_clock(settings.time_server),
            check_outbound(resolver, settings.outbound_domain.as_ref(), settings.mail_port),
            check_networks(resolver, &settings.blocklists, &settings.public_addresses),
        );
        let certificates = settings.tls.as_ref().map(ServerTls::loaded).unwrap_or_default();
        let mut findings = check_certificates(&certificates, Timestamp::now());
        let records = join_all(
            settings.public_names.iter().map(|host| check_tlsa(resolver, host.as_str(), &certificates)),
        );
        let records = records.await;
        findings.extend(records.into_iter().flatten());
        findings.extend([check_disk(&settings.data), clock, outbound]);
        findings.extend(listings);
        findings
    }

    /// Looks at mail hosts as other mail servers do.
    pub async fn hosts(&self, hosts: &[String]) -> Vec<Finding> {
        join_all(hosts.iter().map(|host| self.host(host))).await.concat()
    }

    async fn host(&self, host: &str) -> Vec<Finding> {
        let Self { resolver, settings } = self;
        let listings = async {
            let found = addresses(resolver, host).await.unwrap_or_default();
            check_listings(resolver, &settings.blocklists, host, &found).await
        };
        let (findings, listings) = tokio::join!(check_host(resolver, host, settings.mail_port), listings);
        [findings, listings].concat()
    }

    /// Checks a domain that needs the records `wanted`. `relay_to` is the server with its mailboxes; `None`: they are here.
    pub async fn domain(
        &self,
        name: &str,
        wanted: &[DnsRecord],
        relay_to: Option<&RelayTarget>,
    ) -> Vec<Finding> {
        let web =
            WebClient { resolver: &self.resolver, authority: self.settings.authority.as_deref(), port: 443 };
        let zone = Box::pin(check_domain(&self.resolver, name, wanted, relay_to));
        let (zone, pages) = tokio::join!(zone, web.check_pages(name, wanted));
        [zone, pages].concat()
    }
}
