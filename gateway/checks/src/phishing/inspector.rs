//! Looks for the signs of phishing in a message. It reads the message only if a recipient's domain or a block
//! list needs that.

use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use sterna_gateway_message::{header, outline, unwrap};
use sterna_gateway_net::budget;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Domain};
use sterna_storage_types::{DomainName, Result};
use tokio::time::Instant;

use super::display_name::person_keys;
use super::files;
use super::links::{LINKED_TEXT_OCTETS, Links};
use super::lookalike::{ComparedName, site};
use super::own_names::{OwnNames, OwnNamesCache};
use super::services::Originators;
use super::signs::{Origin, Sign};
use crate::arrival::Check;
use crate::blocklist::{BlocklistConfig, Blocklists};
use crate::domain_verdicts::DOMAIN_VERDICTS;
use crate::gather::MessageToCheck;
use crate::sign_codes::{COLLEAGUE_NAME, COMPANY_NAME, Findings, LOOKALIKE_DOMAIN};

/// Maximum names of one message that are looked up in each domain block list.
///
/// Past the limit: further names of a message are not looked up in domain block lists.
const LISTED_NAMES: usize = 30;
/// Timeout for these lookups.
const DOMAIN_LISTS_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a message in which opaque signatures and `winmail.dat` are opened, in octets.
///
/// Past the limit: the links and files within these are not checked for phishing.
const LINKED_WRAPPER_OCTETS: usize = 1 << 20;
/// Size from which a message is read beside the async workers, in octets.
const LONG_READ_OCTETS: usize = 32 * 1024;
/// Number of own domains and aliases from which a message is compared with them beside the async workers.
const LONG_COMPARISON_DOMAINS: usize = 5;
/// Length of the senders' display names and local parts from which that is done too, in octets.
const LONG_COMPARISON_NAME_OCTETS: usize = 200;

/// Finds signs of phishing.
pub(crate) struct Inspector {
    lists: Blocklists,
    own_names: OwnNamesCache,
}

/// What the checks need to know of a message.
#[derive(Default)]
struct Content {
    originators: Originators,
    /// The domains of the senders, then the hosts of the links.
    names: Vec<(ComparedName, Origin)>,
    /// The signs in the senders that are the same for all recipients.
    of_senders: Findings,
    /// The signs in links, forms and files.
    of_body: Findings,
    /// The keys of the recipient's name, if the message has only one.
    reader: HashSet<u64>,
}

/// Calls `work`, and returns the default if it panics. Short work stays on this thread, since two switches between
/// threads would cost more than the work.
async fn compute<T: Default + Send + 'static>(is_long: bool, work: impl FnOnce() -> T + Send + 'static) -> T {
    if is_long {
        return budget::spawn_compute(work).await.unwrap_or_default();
    }
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_default()
}

impl Content {
    async fn of(directory: &Directory, octets: Bytes, sender: Option<DomainName>) -> Self {
        let is_long = octets.len() >= LONG_READ_OCTETS;
        let mut content = compute(is_long, move || Self::read(&octets, sender)).await;
        // The domains of this server neither pose as each other nor are looked up in a block list.
        for one in std::mem::take(&mut content.names) {
            let Ok(name) = site(&one.0.name).parse::<DomainName>() else { continue };
            if !matches!(directory.domain(&name).await, Ok(Some(_))) {
                content.names.push(one);
            }
        }
        content
    }

    /// Returns the signs for each of the domains.
    async fn compare(self, domains: Vec<Arc<Domain>>, own_names: Vec<Arc<OwnNames>>) -> Vec<Sign> {
        let own_domains: usize = own_names.iter().map(|own| own.domains.len()).sum();
        let is_long = own_domains >= LONG_COMPARISON_DOMAINS
            || self.originators.name_octets() >= LONG_COMPARISON_NAME_OCTETS;
        let compare = move || {
            let known = domains.iter().zip(own_names);
            known.flat_map(|(domain, own)| self.signs(domain, &own)).collect::<Vec<_>>()
        };
        compute(is_long, compare).await
    }

    fn read(message: &[u8], sender: Option<DomainName>) -> Self {
        let originators = Originators::of(&message[..header::length(message)]);
        let of_senders = originators.findings();
        let (links, of_body) = read_body(message);
        let senders = originators.domains().cloned().chain(sender).map(|host| (host, Origin::Sender));
        let hosts = senders.chain(links.hosts.iter().map(|host| (host.clone(), Origin::Content)));
        let hosts = hosts.filter(|(host, _)| host.as_str().parse::<Ipv4Addr>().is_err());
        let names = hosts.map(|(host, origin)| (ComparedName::new(host.as_str()), origin)).collect();
        Self { originators, names, of_senders, of_body, reader: HashSet::new() }
    }

    fn signs(&self, domain: &Domain, own: &OwnNames) -> Vec<Sign> {
        let colleague = self.originators.colleague(own, &self.reader);
        let borrowed = colleague
            .map(|(name, origin)| (COLLEAGUE_NAME, origin, name))
            .or_else(|| Some((COMPANY_NAME, Origin::Sender, self.originators.company(own)?)))
            .map(|(kind, origin, name)| (kind, origin, format!("{name:?}")));
        let mut outside = self.names.iter().filter(|(one, _)| !own.has_host(&one.name));
        let lookalike = outside.find_map(|(one, origin)| {
            let resembled = own.domains.iter().find(|own| one.resembles(own))?;
            Some((LOOKALIKE_DOMAIN, *origin, format!("{} resembles {}", one.name, resembled.name)))
        });
        let mut signs = Vec::new();
        for (kind, origin, evidence) in [borrowed, lookalike].into_iter().flatten() {
            signs.push(Sign::new(domain.id, kind, origin, &evidence));
        }
        for (found, origin) in [(&self.of_senders, Origin::Sender), (&self.of_body, Origin::Content)] {
            signs
                .extend(found.0.iter().map(|(kind, evidence)| Sign::new(domain.id, *kind, origin, evidence)));
        }
        signs
    }
}

/// Reads the parts of a message, and those that the webmail unwraps.
fn read_body(message: &[u8]) -> (Links, Findings) {
    let mut links = Links::default();
    let mut found = Findings::default();
    let mut read = |entity: &[u8]| {
        let Some(structure) = outline(entity, 8, &|_| true) else { return false };
        files::inspect(entity, &structure, &mut found);
        links.add_texts(entity, &structure, &mut found);
        sterna_gateway_message::files::wrappers(&structure).next().is_some()
    };
    if read(message) && message.len() <= LINKED_WRAPPER_OCTETS {
        read(&unwrap::within(message, LINKED_TEXT_OCTETS));
    }
    (links, found)
}

impl Inspector {
    pub(crate) fn new(lists: &[BlocklistConfig]) -> Self {
        Self { lists: Blocklists::of_domains(lists), own_names: OwnNamesCache::default() }
    }

    /// Returns the domain block lists.
    pub(crate) fn lists(&self) -> &Blocklists {
        &self.lists
    }

    /// Returns the signs in a message. A block list that does not answer gives none. Fails if the directory does.
    pub(crate) async fn inspect(
        &self,
        resolver: &Resolver,
        directory: &Directory,
        message: MessageToCheck<'_>,
    ) -> Result<Vec<Sign>> {
        let mut domains: Vec<Arc<Domain>> = Vec::new();
        for id in message.domains.iter().take(DOMAIN_VERDICTS) {
            domains.extend(directory.domain_by_id(*id).await?.filter(|one| one.phishing_checks));
        }
        // A block list must not learn the links in an account's mail.
        let asks_lists = !self.lists.is_empty() && message.arrival.has(Check::Signatures);
        if domains.is_empty() && !asks_lists {
            return Ok(Vec::new());
        }
        let sender = message.sender.as_ref().and_then(SmtpAddress::address).map(|one| one.domain().clone());
        let mut content = Content::of(directory, message.octets.clone(), sender).await;
        if let [(_, Some(only))] = message.accounts
            && let Some(account) = directory.account(*only).await?
        {
            content.reader.extend(person_keys(&account.name).into_iter().flatten());
        }
        let own_names = join_all(domains.iter().map(|domain| self.own_names.of(directory, domain)));
        let listings =
            async { if asks_lists { self.listings(resolver, &content).await } else { Vec::new() } };
        let (own_names, mut signs) = tokio::join!(own_names, listings);
        let own_names = own_names.into_iter().collect::<Result<Vec<_>>>()?;
        signs.extend(content.compare(domains, own_names).await);
        Ok(signs)
    }

    /// Looks up the sites in the domain block lists, and then the hosts below them.
    async fn listings(&self, resolver: &Resolver, content: &Content) -> Vec<Sign> {
        let mut names: Vec<String> = Vec::new();
        let hosts = || content.names.iter().map(|(one, _)| one.name.as_str());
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
            origin: Origin::BlockList,
            evidence: format!("{name} is listed"),
        });
        signs.collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use sterna_storage_directory::NewDomain;
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;

    /// Returns the number of threads that the checks of a message start.
    fn threads(from: &str, text: &str) -> usize {
        let message = Bytes::from(format!("From: {from}\r\n\r\n{text}\r\n"));
        let started = Arc::new(AtomicUsize::new(0));
        let counter = started.clone();
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_all().on_thread_start(move || {
            counter.fetch_add(1, Ordering::SeqCst);
        });
        builder.build().unwrap().block_on(async {
            let directory = Directory::open(Database::new(MemoryEngine::new())).await.unwrap();
            let new = NewDomain::named("a.example".parse().unwrap());
            let domain = directory.create_domain(new).await.unwrap();
            let own = OwnNamesCache::default().of(&directory, &domain).await.unwrap();
            Content::of(&directory, message, None).await.compare(vec![domain], vec![own]).await;
        });
        started.load(Ordering::SeqCst)
    }

    #[test]
    fn only_long_checks_leave_the_thread() {
        let ann = "Ann Miller <ann@far.example>";
        assert_eq!(threads(ann, "See https://far.example/."), 0);
        assert_eq!(threads(ann, &"a".repeat(LONG_READ_OCTETS)), 1);
        let long = "a".repeat(LONG_COMPARISON_NAME_OCTETS);
        assert_eq!(threads(&format!("{long} <ann@far.example>"), "Hello."), 1);
        assert_eq!(threads(&format!("Ann Miller <{long}@far.example>"), "Hello."), 1);
        assert_eq!(threads(&format!("{ann}\r\nReply-To: <{long}@far.example>"), "Hello."), 1);
    }

    const HEADER: &str = "Content-Type: text/html\r\n\r\n";

    fn misleading_host(message: &[u8]) -> Option<String> {
        let (_, evidence) = read_body(message).1.0.pop()?;
        evidence.strip_prefix("bank.com leads to ").map(str::to_owned)
    }

    #[test]
    fn relative_links_lead_to_base() {
        let message = format!("{HEADER}<a href=login>bank.com</a><base href=https://evil.test/>");
        assert_eq!(misleading_host(message.as_bytes()).as_deref(), Some("evil.test"));
        let message = format!("{HEADER}<base href=https://b.test/><a href=mailto:a@bank.com>bank.com</a>");
        assert_eq!(misleading_host(message.as_bytes()), None);
    }

    #[test]
    fn links_within_opaque_signatures_are_read() {
        let entity = format!("{HEADER}<a href=https://evil.test/>bank.com</a>");
        let mut message = b"Content-Type: application/pkcs7-mime\r\n\r\n".to_vec();
        // SignedData, up to the length of its content.
        message.extend(b"\x30\x80\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02\xa0\x80\x30\x80\x02\x01\x01");
        message.extend(b"\x31\x00\x30\x80\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01\xa0\x80\x04");
        message.push(entity.len() as u8);
        message.extend(entity.bytes());
        assert_eq!(misleading_host(&message).as_deref(), Some("evil.test"));
    }
}
