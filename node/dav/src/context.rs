//! State that all DAV requests of a node share.

use sterna_gateway_login::Authenticator;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::ip_network::Network;
use sterna_node_driver::Permits;
use sterna_node_groupware::Groupware;
use sterna_storage_directory::Directory;
use sterna_storage_groupware::GroupwareStore;
use sterna_storage_types::{AccountId, DomainName, Live};

/// Maximum concurrent requests of one account on one node.
///
/// Past the limit: further requests of the account wait, then get `503`.
const DAV_CONCURRENT_REQUESTS: usize = 8;

/// DAV settings.
#[derive(Debug, Clone)]
pub struct DavConfig {
    /// Networks from which logins without TLS are allowed.
    pub trusted_networks: Vec<Network>,
    /// The other server to which the public port leads clients, if there is one.
    pub calendar_host: Option<DomainName>,
}

/// The parts of a node that DAV uses.
pub struct DavServices {
    /// Calendars and contacts.
    pub groupware: Groupware,
    /// Knows the usage of accounts.
    pub store: GroupwareStore,
    /// Collects the acts of users for the audit log.
    pub directory: Directory,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// Memory budget of all sessions of the node.
    pub budget: Budget,
    /// Lets requests finish in a graceful shutdown.
    pub drain: Drain,
}

/// State shared by all requests.
pub struct DavContext {
    pub(crate) services: DavServices,
    pub(crate) config: Live<DavConfig>,
    pub(crate) requests: Permits<AccountId>,
}

impl DavContext {
    /// Creates the state.
    pub fn new(services: DavServices, config: impl Into<Live<DavConfig>>) -> Self {
        Self { services, config: config.into(), requests: Permits::new(DAV_CONCURRENT_REQUESTS) }
    }
}
