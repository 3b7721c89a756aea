//! The parts of the node that listeners and background tasks use.

use std::sync::Arc;

use sterna_gateway_checks::spam::Intake;
use sterna_gateway_delivery::deliver::Deliverer;
use sterna_gateway_delivery::inbound::probing_limit::ProbingLimit;
use sterna_gateway_delivery::inbound::rate_limits::RateLimits;
use sterna_gateway_delivery::reports::Observer;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_login::Authenticator;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::{Drain, ServerTls};
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::readiness::Readiness;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::LiveConfig;
use sterna_node_driver::browser::BrowserSessions;
use sterna_node_groupware::Groupware;
use sterna_node_jmap::web_push::PushClient;
use sterna_node_operations::acme::Acme;
use sterna_node_operations::backups::BackupService;
use sterna_node_operations::webhooks::Webhooks;
use sterna_node_provision::SyncService;

/// The resources that sessions need apart from the stores. They are available before the stores open.
#[derive(Clone)]
pub struct SessionResources {
    /// The running configuration.
    pub config: LiveConfig,
    /// Certificates for TLS.
    pub tls: ServerTls,
    /// Memory budget of all sessions.
    pub budget: Budget,
    /// Signals the shutdown to all sessions.
    pub drain: Drain,
    /// Readiness of the node.
    pub readiness: Readiness,
}

/// The state that all listeners and background tasks of a node share.
#[derive(Clone)]
pub struct NodeContext {
    /// The running configuration.
    pub config: LiveConfig,
    /// The open stores of this node.
    pub stores: Stores,
    /// Accepts messages. A node has only one `Deliverer`, because the `Deliverer` passes new queue entries
    /// directly to the node's queue worker.
    pub deliverer: Deliverer,
    /// Calendars and contacts, for all protocols.
    pub groupware: Groupware,
    /// Checks logins.
    pub authenticator: Authenticator,
    /// Certificates for TLS.
    pub tls: ServerTls,
    /// The ACME client, which orders certificates; `None` unless configured.
    pub acme: Option<Acme>,
    /// Memory budget of all sessions.
    pub budget: Budget,
    /// This process as a cluster node; `None` on a single server.
    pub cluster: Option<Arc<ClusterNode>>,
    /// Signals the shutdown to all sessions.
    pub drain: Drain,
    /// Readiness of the node.
    pub readiness: Readiness,
    /// Records what happens to messages.
    pub trace: Trace,
    /// Backups; `None` in a backup region.
    pub(crate) backups: Option<BackupService>,
    /// The sources that accounts follow.
    pub(crate) sync: SyncService,
    /// Counts the unknown recipients that each client tries.
    pub probing: ProbingLimit,
    /// Counts the messages that other servers send, for rate limits.
    pub rates: RateLimits,
    /// Collects the data for the reports that are sent to other domains.
    pub observer: Observer,
    /// Posts to push services; `None` if web push is disabled.
    pub push: Option<PushClient>,
    /// Sends the events of webhooks.
    pub webhooks: Webhooks,
    /// Takes what the spam filter learns from users; `None` if it does not learn.
    pub intake: Option<Intake>,
}

impl NodeContext {
    /// Returns the sessions of browsers.
    pub(crate) fn browser_sessions(&self) -> BrowserSessions {
        BrowserSessions {
            directory: self.stores.directory.clone(),
            authenticator: self.authenticator.clone(),
            allows_passwords: self.config.map(|config| config.login.console_passwords),
        }
    }

    /// Returns the resources that sessions need apart from the stores.
    pub fn sessions(&self) -> SessionResources {
        let Self { config, tls, budget, drain, readiness, .. } = self.clone();
        SessionResources { config, tls, budget, drain, readiness }
    }
}
