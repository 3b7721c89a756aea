//! Looks for automatic names that DNS leads to this installation, and for certificates of such names that are due.
//! It only makes tasks for `renewal`, so that a slow name server delays no order.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_gateway_net::is_valid_for;
use sterna_node_config::{AcmeSection, Config};
use sterna_storage_auxiliary::certificates::IssuedCertificate;
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{DomainName, Error, Result, Timestamp, boxed};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::automatic_names::{ACME_AUTOMATIC_NAMES, NameTask, NameTasks, PAGE_LABELS, is_page};
use super::renewal::{ACME_STORE_RETRY, CERTIFICATES_INTERVAL};
use super::renewal_info::RenewalInfo;
use super::schedule;
use super::stored::StoredCertificates;
use crate::doctor::addresses;

/// Number of domains, and of domain aliases, that a node looks up for automatic names each minute, and after
/// a change.
///
/// Past the limit: further ones wait for a later round.
const ACME_SEARCH_DOMAINS: usize = 32;
/// Lets one round follow a series of changes of the directory.
const ACME_SEARCH_DELAY: Duration = Duration::from_secs(1);

/// The search of one node.
pub(super) struct NameSearch {
    settings: AcmeSection,
    dns: DnsConfig,
    /// The installation's public names. An automatic name must share an address with one of them.
    hosts: Vec<DomainName>,
    directory: Directory,
    certificates: StoredCertificates,
    tasks: Arc<NameTasks>,
    /// Notified when an operator asks for a retry.
    retry: Arc<Notify>,
    is_asked: bool,
    info: RenewalInfo,
    /// The resolver, and when it was created.
    resolver: Option<(Resolver, Instant)>,
    /// The domain and the domain alias after which the next round goes on.
    last_domain: Option<DomainName>,
    last_alias: Option<DomainName>,
}

#[boxed]
impl Work for NameSearch {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let (mut stored, _) = self.certificates.store.certificates().await?;
        // The host's own certificate comes first.
        if !stored.iter().any(|one| self.certificates.wanted.first() == Some(&one.id())) {
            return Ok(Outcome::CAUGHT_UP.next_in(ACME_STORE_RETRY));
        }
        stored.retain(|one| self.certificates.automatic.owns(one));
        let is_asked = std::mem::take(&mut self.is_asked);
        let resolver = self.current_resolver(is_asked)?;
        let Some(own) = self.own_addresses(&resolver).await else { return Ok(Outcome::CAUGHT_UP) };
        let mut room = ACME_AUTOMATIC_NAMES.saturating_sub(stored.len());
        for (name, chain) in self.candidates(&stored, is_asked).await? {
            if chain.is_none() && room == 0 {
                continue;
            }
            let has_use = self.is_served(&name).await? && !self.has_other_certificate(&name, chain.is_some());
            let is_needed = has_use && {
                let Ok(found) = addresses(&resolver, &name).await else { continue };
                found.iter().any(|address| own.contains(address))
            };
            if is_needed || chain.is_some() {
                room -= usize::from(chain.is_none());
                self.tasks.add(name, NameTask { chain, is_needed, is_asked });
            }
        }
        Ok(Outcome::CAUGHT_UP)
    }

    async fn woken(&mut self) {
        self.retry.notified().await;
        self.is_asked = true;
    }
}

impl NameSearch {
    /// Returns the worker that searches.
    pub(super) fn worker(
        config: &Config,
        directory: Directory,
        certificates: StoredCertificates,
        tasks: Arc<NameTasks>,
        retry: Arc<Notify>,
    ) -> Worker {
        let changes = directory.subscribe();
        let search = Self {
            settings: config.acme.clone(),
            dns: config.dns.dns_config(&config.outbound),
            hosts: config.public_names(),
            directory,
            certificates,
            tasks,
            retry,
            is_asked: true,
            info: RenewalInfo::default(),
            resolver: None,
            last_domain: None,
            last_alias: None,
        };
        Worker::new("certificate_names", CERTIFICATES_INTERVAL, Box::new(search))
            .woken_by(changes)
            .with_wake_delay(ACME_SEARCH_DELAY)
            .on_failure(FailureLog::Debug("cannot look for names that need a certificate, retrying"))
    }

    /// Returns the resolver. It is replaced at each interval, because its cache hides new records.
    fn current_resolver(&mut self, is_asked: bool) -> Result<Resolver> {
        if let Some((resolver, created)) = &self.resolver
            && !is_asked
            && created.elapsed() < CERTIFICATES_INTERVAL
        {
            return Ok(resolver.clone());
        }
        let resolver =
            Resolver::new(&self.dns).map_err(|error| Error::Unavailable(error.to_string().into()))?;
        self.resolver = Some((resolver.clone(), Instant::now()));
        Ok(resolver)
    }

    /// Returns the installation's addresses, or `None` if DNS does not return them.
    async fn own_addresses(&self, resolver: &Resolver) -> Option<Vec<IpAddr>> {
        let mut own = Vec::new();
        for host in &self.hosts {
            own.extend(addresses(resolver, host.as_str()).await.ok()?);
        }
        (!own.is_empty()).then_some(own)
    }

    /// Returns the names to look at: those of the next domains that have no certificate, and those with a certificate
    /// that is due, together with its chain.
    async fn candidates(
        &mut self,
        stored: &[IssuedCertificate],
        is_asked: bool,
    ) -> Result<BTreeMap<String, Option<String>>> {
        let mut names = BTreeMap::new();
        if self.certificates.automatic.serves_pages {
            for domain in self.next_domains().await? {
                for label in PAGE_LABELS {
                    names.insert(format!("{label}.{domain}"), None);
                }
            }
        }
        if let Some(host) = &self.certificates.automatic.client_host {
            names.insert(host.clone(), None);
        }
        names.retain(|name, _| self.certificates.automatic.includes(name));
        for certificate in stored {
            Box::pin(self.info.refresh(&self.settings, certificate, is_asked)).await;
            let window = self.info.window(certificate);
            let name = &certificate.names[0];
            if schedule::until_renewal(Some(&certificate.chain), window, Timestamp::now()).is_zero() {
                names.insert(name.clone(), Some(certificate.chain.clone()));
            } else {
                names.remove(name);
            }
        }
        Ok(names)
    }

    /// Returns the next domains and domain aliases. After the last ones it begins again.
    async fn next_domains(&mut self) -> Result<Vec<DomainName>> {
        let domains = self.directory.domains(self.last_domain.as_ref(), ACME_SEARCH_DOMAINS).await?;
        let aliases = self.directory.alias_domains(self.last_alias.as_ref(), ACME_SEARCH_DOMAINS).await?;
        self.last_domain = domains.next.as_deref().and_then(|name| name.parse().ok());
        self.last_alias = aliases.next.as_deref().and_then(|name| name.parse().ok());
        let mut names: Vec<DomainName> = domains.items.iter().map(|domain| domain.name.clone()).collect();
        names.extend(aliases.items.into_iter().map(|alias| alias.name));
        Ok(names)
    }

    /// Returns whether the name is that for mail programs, or is among the DNS records that a domain needs.
    async fn is_served(&self, name: &str) -> Result<bool> {
        if self.certificates.automatic.client_host.as_deref() == Some(name) {
            return Ok(true);
        }
        let Some((_, parent)) = name.split_once('.') else { return Ok(false) };
        let Ok(parent) = parent.parse::<DomainName>() else { return Ok(false) };
        let Some(domain) = self.directory.domain(&parent).await? else { return Ok(false) };
        Ok(domain.enabled && domain.relay.is_none())
    }

    /// Returns whether a certificate from a file, or a wildcard, has the name.
    fn has_other_certificate(&self, name: &str, has_own: bool) -> bool {
        let loaded = self.certificates.tls.loaded();
        // The certificates of pages are not among the loaded ones.
        let own = usize::from(has_own && !is_page(name));
        self.certificates.automatic.has_wildcard(name)
            || loaded.iter().filter(|key| is_valid_for(key, name)).count() > own
    }
}
