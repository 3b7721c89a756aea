//! Looks for the signs of phishing in a message. It reads the message only if a recipient's domain or a block
//! list needs that.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use sterna_gateway_message::address::{self, HeaderAddress};
use sterna_gateway_message::{authors, encoded_word, header};
use sterna_gateway_net::budget;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Domain};
use sterna_storage_types::DomainName;
use tokio::time::Instant;

use super::links::Links;
use super::lookalike::{ComparedName, site};
use super::own_names::{OwnNames, OwnNamesCache, person_key};
use super::signs::{COLLEAGUE_NAME, LINK_MISMATCH, LOOKALIKE_DOMAIN, Sign};
use crate::blocklist::{BlocklistConfig, Blocklists};
use crate::domain_names::is_same_or_below;
use crate::domain_verdicts::DOMAIN_VERDICTS;
use crate::gather::{AUTHOR_DOMAINS, MessageToCheck};

/// Maximum names of one message that are looked up in each domain block list.
const LISTED_NAMES: usize = 30;
/// Timeout for these lookups.
const DOMAIN_LISTS_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest display name that is compared, in octets.
const DISPLAY_NAME_OCTETS: usize = 1_000;

/// Finds signs of phishing.
pub(crate) struct Inspector {
    lists: Blocklists,
    own_names: OwnNamesCache,
}

/// What the checks need to know of a message.
#[derive(Default)]
struct Content {
    /// The display name and the domain of each author.
    authors: Vec<(String, Option<DomainName>)>,
    /// The domains of the senders, then the hosts of the links.
    names: Vec<ComparedName>,
    links: Links,
}

impl Content {
    async fn of(directory: &Directory, octets: Bytes, sender: Option<DomainName>) -> Self {
        let mut content =
            budget::spawn_compute(move || Self::read(&octets, sender)).await.unwrap_or_default();
        // The domains of this server neither pose as each other nor are looked up in a block list.
        for one in std::mem::take(&mut content.names) {
            let Ok(name) = site(&one.name).parse::<DomainName>() else { continue };
            if !matches!(directory.domain(&name).await, Ok(Some(_))) {
                content.names.push(one);
            }
        }
        content
    }

    /// Returns the signs for those of the domains whose names are known.
    async fn compare(self, domains: Vec<Arc<Domain>>, own_names: Vec<Option<Arc<OwnNames>>>) -> Vec<Sign> {
        let compare = move || {
            let known = domains.iter().zip(own_names).filter_map(|(domain, own)| Some((domain, own?)));
            known.flat_map(|(domain, own)| self.signs(domain, &own)).collect::<Vec<_>>()
        };
        budget::spawn_compute(compare).await.unwrap_or_default()
    }

    fn read(message: &[u8], sender: Option<DomainName>) -> Self {
        let section = &message[..header::length(message)];
        let domain =
            |one: &HeaderAddress<'_>| str::from_utf8(one.host.as_deref()?).ok()?.parse::<DomainName>().ok();
        let author = |one: &HeaderAddress<'_>| {
            let name =
                one.name.as_deref().filter(|name| name.len() <= DISPLAY_NAME_OCTETS).unwrap_or_default();
            (encoded_word::decode(name).into_owned(), domain(one))
        };
        let authors: Vec<_> =
            authors::authors(section).from.iter().take(AUTHOR_DOMAINS).map(author).collect();
        let reply_to = header::fields(section).find(|field| field.is("Reply-To"));
        let reply_to = reply_to.map(|field| address::parse(field.value)).unwrap_or_default();
        let senders = authors.iter().filter_map(|(_, domain)| domain.clone()).chain(sender);
        let senders = senders.chain(reply_to.iter().take(AUTHOR_DOMAINS).filter_map(domain));
        let links = Links::of(message);
        let hosts = senders.chain(links.hosts.iter().cloned());
        let hosts = hosts.filter(|host| host.as_str().parse::<Ipv4Addr>().is_err());
        let names = hosts.map(|host| ComparedName::new(host.as_str())).collect();
        Self { authors, names, links }
    }

    fn signs(&self, domain: &Domain, own: &OwnNames) -> Vec<Sign> {
        let is_own = |name: &str| own.domains.iter().any(|one| is_same_or_below(name, &one.name));
        let mut outside =
            self.authors.iter().filter(|(_, from)| !from.as_ref().is_some_and(|one| is_own(one.as_str())));
        let colleague = outside.find(|(name, _)| {
            let is_own_address =
                name.rsplit_once('@').is_some_and(|(_, end)| is_own(end.trim_end_matches(['>', ')', '\''])));
            is_own_address || person_key(name).is_some_and(|key| own.people.contains(&key))
        });
        let colleague = colleague.map(|(name, _)| (COLLEAGUE_NAME, format!("{name:?} writes from outside")));
        let lookalike = self.names.iter().filter(|one| !is_own(&one.name)).find_map(|one| {
            let resembled = own.domains.iter().find(|own| one.resembles(own))?;
            Some((LOOKALIKE_DOMAIN, format!("{} resembles {}", one.name, resembled.name)))
        });
        let mismatch = self.links.mismatch.as_ref();
        let mismatch = mismatch
            .map(|(named, host)| (LINK_MISMATCH, format!("a link shows {named} and leads to {host}")));
        let found = [colleague, lookalike, mismatch].into_iter().flatten();
        found.map(|(kind, evidence)| Sign::new(domain.id, kind, evidence)).collect()
    }
}

impl Inspector {
    pub(crate) fn new(lists: &[BlocklistConfig]) -> Self {
        Self { lists: Blocklists::of_domains(lists), own_names: OwnNamesCache::default() }
    }

    /// Returns the domain block lists.
    pub(crate) fn lists(&self) -> &Blocklists {
        &self.lists
    }

    /// Returns the signs in a message. A check that cannot be completed finds none.
    pub(crate) async fn inspect(
        &self,
        resolver: &Resolver,
        directory: &Directory,
        message: MessageToCheck<'_>,
    ) -> Vec<Sign> {
        let mut domains: Vec<Arc<Domain>> = Vec::new();
        for id in message.domains.iter().take(DOMAIN_VERDICTS) {
            domains
                .extend(directory.domain_by_id(*id).await.ok().flatten().filter(|one| one.phishing_checks));
        }
        if domains.is_empty() && self.lists.is_empty() {
            return Vec::new();
        }
        let sender = message.sender.as_ref().and_then(SmtpAddress::address).map(|one| one.domain().clone());
        let content = Content::of(directory, message.octets.clone(), sender).await;
        let own_names = join_all(domains.iter().map(|domain| self.own_names.of(directory, domain)));
        let (own_names, mut signs) = tokio::join!(own_names, self.listings(resolver, &content));
        signs.extend(content.compare(domains, own_names).await);
        signs
    }

    /// Returns the signs in a message from another domain of this system. Block lists are not asked.
    pub(crate) async fn inspect_passed(
        &self,
        directory: &Directory,
        domains: &[Arc<Domain>],
        octets: &Bytes,
        sender: Option<DomainName>,
    ) -> Vec<Sign> {
        let domains: Vec<_> = domains.iter().filter(|domain| domain.phishing_checks).cloned().collect();
        if domains.is_empty() {
            return Vec::new();
        }
        let content = Content::of(directory, octets.clone(), sender).await;
        let own_names = join_all(domains.iter().map(|domain| self.own_names.of(directory, domain))).await;
        content.compare(domains, own_names).await
    }

    /// Looks up the sites in the domain block lists, and then the hosts below them.
    async fn listings(&self, resolver: &Resolver, content: &Content) -> Vec<Sign> {
        let mut names: Vec<String> = Vec::new();
        let hosts = || content.names.iter().map(|one| one.name.as_str());
        for name in hosts().map(site).chain(hosts()) {
            if names.len() < LISTED_NAMES && !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
        let listed =
            self.lists.listed_names_until(resolver, &names, Instant::now() + DOMAIN_LISTS_TIMEOUT).await;
        let signs = listed.into_iter().map(|(list, name)| Sign {
            domain: None,
            code: format!("dbl-{}", list.name),
            score_tenths: list.score_tenths,
            evidence: format!("{name} is listed"),
        });
        signs.collect()
    }
}
