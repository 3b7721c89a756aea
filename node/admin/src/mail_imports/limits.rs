//! Limits the imports of mail that a node runs itself, and the addresses that they connect to.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use parking_lot::Mutex;
use sterna_gateway_net::budget::Payer;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::guarded_http::GuardedResolver;
use sterna_gateway_net::{Drain, client_tls};
use sterna_node_config::LiveConfig;
use sterna_node_import::imap::{Destinations, Protocol};
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_kv::Database;
use sterna_storage_kv::shards::FairSlots;
use sterna_storage_types::{AccountId, Cache, DomainId, ImportId, Live, boxed};

use crate::stored_texts::StoredTexts;

/// Imports of mail in the console that one caller may run on a node at once.
///
/// Past the limit: `503`.
const PAYER_IMPORTS: usize = 4;
/// Imports into the accounts of one domain that a node runs at once.
///
/// Past the limit: `503`.
const DOMAIN_IMPORTS: usize = 8;
/// Imports that a node runs at once. Each has a thread.
///
/// Past the limit: `503`.
const NODE_IMPORTS: usize = 64;
/// Workbooks that a node reads at once, one for each domain. The memory of their processes is not part of the budget.
///
/// Past the limit: further workbooks wait, and domains take turns.
const WORKBOOK_PROCESSES: usize = 2;
/// Accepted logins at sources that a node remembers.
const ACCEPTED_LOGINS: u64 = 100_000;

type Running = Arc<Mutex<Vec<(Payer, DomainId)>>>;

/// What the imports of a node share.
pub struct MailImports {
    /// The setting `import.authority`.
    pub(crate) authority: Option<PathBuf>,
    pub(crate) counters: SharedCounters,
    pub(crate) drain: Drain,
    pub(crate) destinations: Arc<dyn Destinations>,
    /// The memory that the running imports of each domain have taken from the common limit.
    pub(crate) common_octets: Arc<Mutex<HashMap<DomainId, usize>>>,
    /// The digest of the last login that a source has accepted.
    pub(crate) accepted_logins: Cache<(AccountId, Protocol), ImportId>,
    /// Held while a login is counted, so that concurrent ones cannot pass the limit together.
    pub(crate) login_turn: tokio::sync::Mutex<()>,
    /// Held by a pass of a move that was active in crashes.
    pub(crate) suspects_turn: tokio::sync::Mutex<()>,
    pub(crate) texts: StoredTexts,
    /// Limits the processes that read workbooks.
    pub(crate) workbook_slots: FairSlots,
    running: Running,
}

/// Counts as a running import until it is dropped.
pub(crate) struct Slot(Running, (Payer, DomainId));

impl Drop for Slot {
    fn drop(&mut self) {
        let mut running = self.0.lock();
        if let Some(index) = running.iter().position(|one| *one == self.1) {
            running.swap_remove(index);
        }
    }
}

impl MailImports {
    /// Creates the service. Fails if the resolver or TLS cannot be set up.
    pub fn new(config: &LiveConfig, database: Database, drain: Drain) -> anyhow::Result<Self> {
        let authority = config.current().import.authority.clone();
        if let Some(authority) = &authority {
            client_tls::verified(Some(authority.as_path())).context("reading import.authority")?;
        }
        let dns = config.derive(
            |config| config.outbound.ipv6,
            |config| Ok(Resolver::new(&config.dns.dns_config(&config.outbound))?),
        )?;
        Ok(Self {
            authority,
            counters: SharedCounters::new(database),
            drain,
            destinations: Arc::new(Allowed { config: config.clone(), dns }),
            accepted_logins: Cache::new(ACCEPTED_LOGINS),
            login_turn: tokio::sync::Mutex::new(()),
            suspects_turn: tokio::sync::Mutex::new(()),
            common_octets: Arc::default(),
            texts: StoredTexts::new(),
            workbook_slots: FairSlots::new(WORKBOOK_PROCESSES, 1),
            running: Arc::default(),
        })
    }

    /// Admits an import into an account of `domain`, unless too many are running.
    pub(crate) fn admit(&self, payer: Payer, domain: DomainId) -> Option<Slot> {
        let mut running = self.running.lock();
        let is_free = running.len() < NODE_IMPORTS
            && running.iter().filter(|one| one.0 == payer).count() < PAYER_IMPORTS
            && running.iter().filter(|one| one.1 == domain).count() < DOMAIN_IMPORTS;
        is_free.then(|| {
            running.push((payer, domain));
            Slot(self.running.clone(), (payer, domain))
        })
    }
}

/// The addresses to which imports may connect.
struct Allowed {
    config: LiveConfig,
    dns: Live<Resolver>,
}

#[boxed]
impl Destinations for Allowed {
    /// An unknown name gives the same error as a private one.
    async fn addresses(
        &self,
        host: &str,
        port: u16,
        public_ports: &[u16],
    ) -> Result<Vec<SocketAddr>, String> {
        let config = self.config.current();
        if config.is_trial {
            return Err("a trial copy contacts no other server".to_owned());
        }
        // All ports are allowed in these networks.
        let listed = &config.import.private_networks;
        let dns = Resolver::clone(&self.dns.load());
        let resolver = GuardedResolver::new(dns, listed.clone(), "import.private_networks");
        let mut addresses = resolver.addresses(host).await.unwrap_or_default();
        addresses.retain(|one| {
            public_ports.contains(&port) || listed.iter().any(|network| network.contains(*one))
        });
        if addresses.is_empty() {
            let ports: Vec<String> = public_ports.iter().map(u16::to_string).collect();
            let public = match ports.is_empty() {
                true => "TLS".to_owned(),
                false => format!("a public address and port {}", ports.join(" or ")),
            };
            return Err(format!(
                "the server needs {public}, or an address in the setting import.private_networks"
            ));
        }
        Ok(addresses.into_iter().map(|address| SocketAddr::new(address, port)).collect())
    }
}
