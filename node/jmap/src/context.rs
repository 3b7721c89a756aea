//! State that all JMAP requests of a node share.

use serde_json::Value;
use sterna_gateway_checks::filters::learning::FilterTrainer;
use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_gateway_login::Authenticator;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::ip_network::Network;
use sterna_node_driver::Permits;
use sterna_node_driver::browser::BrowserSessions;
use sterna_node_groupware::Groupware;
use sterna_node_mailbox::columns::ColumnCache;
use sterna_node_mailbox::context::MailboxContext;
use sterna_storage_bodies::BodyStore;
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::{MailStore, max_stored_octets};
use sterna_storage_types::{AccountId, Cache, Live};
use tokio::sync::OwnedSemaphorePermit;

use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::request_budget::JMAP_WAIT;
use crate::store::folder_cache::FolderCache;
use crate::web_push::PushClient;

/// Maximum concurrent requests of one account on one node.
///
/// Past the limit: further requests wait for 30 seconds before their body is read, then get `503`.
pub(crate) const JMAP_CONCURRENT_REQUESTS: usize = 8;
/// Maximum concurrent uploads of one account on one node.
pub(crate) const JMAP_CONCURRENT_UPLOADS: usize = 4;
/// Maximum number of WebSockets of one account on one node.
///
/// Past the limit: further WebSockets of the account get `429`.
const JMAP_SOCKETS: usize = 32;
/// Maximum number of event streams of one account on one node. The tabs of a browser share one.
///
/// Past the limit: further event streams of the account get `429`.
const JMAP_EVENT_STREAMS: usize = 32;
/// Number of states of session objects that a node caches. Each takes about 200 octets.
const CACHED_SESSION_STATES: u64 = 10_000;

/// JMAP settings. Their ranges are checked when the configuration is loaded.
#[derive(Debug, Clone)]
pub struct JmapConfig {
    /// Host name for Received fields.
    pub host_name: String,
    /// Maximum recipients of a message.
    pub recipients: usize,
    /// Maximum size of a message, and of an upload, in octets.
    pub message_octets: u64,
    /// Whether queries use the search index.
    pub search_index: bool,
    /// Whether a user may list the accounts and groups of its domain.
    pub list_principals: bool,
    /// Networks from which logins without TLS are allowed.
    pub trusted_networks: Vec<Network>,
    /// Origins of web pages that count as this site when they upload a file.
    pub upload_origins: Vec<String>,
    /// Origins of web pages that count as this site. Unless the list is empty, other pages are refused.
    pub cors_origins: Vec<String>,
}

/// The parts of a node that JMAP uses.
pub struct JmapServices {
    /// Mailboxes and messages.
    pub store: MailStore,
    /// Storage for the bodies of new Emails and uploads.
    pub bodies: BodyStore,
    /// Accounts, domains and their quotas.
    pub directory: Directory,
    /// Contacts and calendars.
    pub groupware: Groupware,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// Verifies the webmail's cookie; `None` if the webmail is off.
    pub browser_sessions: Option<BrowserSessions>,
    /// Memory budget of all sessions of the node.
    pub budget: Budget,
    /// Signals a graceful shutdown.
    pub drain: Drain,
    /// Receives the messages that users move, mark and upload; `None` unless spam filters learn from these.
    pub trainer: Option<FilterTrainer>,
    /// The node's cache of the header fields that searches compare.
    pub columns: ColumnCache,
    /// Sends messages.
    pub submission: Live<Submission>,
    /// Verifies push subscriptions; `None` if push is turned off.
    pub push: Option<PushClient>,
}

/// State shared by all requests.
pub struct JmapContext {
    pub(crate) services: JmapServices,
    pub(crate) config: Live<JmapConfig>,
    /// The states of session objects, by a hash of their inputs.
    pub(crate) session_states: Cache<[u8; 32], Value>,
    pub(crate) folders: FolderCache,
    requests: Permits<AccountId>,
    uploads: Permits<AccountId>,
    sockets: Permits<AccountId>,
    event_streams: Permits<AccountId>,
}

impl JmapContext {
    /// Creates the state.
    pub fn new(services: JmapServices, config: impl Into<Live<JmapConfig>>) -> Self {
        Self {
            services,
            config: config.into(),
            session_states: Cache::new(CACHED_SESSION_STATES),
            folders: FolderCache::new(),
            requests: Permits::new(JMAP_CONCURRENT_REQUESTS),
            uploads: Permits::new(JMAP_CONCURRENT_UPLOADS),
            sockets: Permits::new(JMAP_SOCKETS),
            event_streams: Permits::new(JMAP_EVENT_STREAMS),
        }
    }

    /// Returns how many of this node's watches for push subscriptions are in use, in percent.
    pub fn push_watch_percent(&self) -> usize {
        self.services.push.as_ref().map_or(0, |push| push.watches.percent())
    }

    /// Returns the parts through which mailboxes are read.
    pub(crate) fn mailboxes(&self) -> MailboxContext<'_> {
        let JmapServices { store, budget, columns, .. } = &self.services;
        MailboxContext { store, budget, columns, search_index: self.config.load().search_index }
    }

    /// Waits until the account may run another request.
    pub(crate) async fn request_permit(&self, account: AccountId) -> MethodResult<OwnedSemaphorePermit> {
        acquire(&self.requests, account).await
    }

    /// Waits until the account may upload another file.
    pub(crate) async fn upload_permit(&self, account: AccountId) -> MethodResult<OwnedSemaphorePermit> {
        acquire(&self.uploads, account).await
    }

    /// Returns the permit for another WebSocket of the account, or `None` if the account already has the
    /// maximum number.
    pub(crate) fn socket_permit(&self, account: AccountId) -> Option<OwnedSemaphorePermit> {
        self.sockets.of(account).try_acquire_owned().ok()
    }

    /// Like [`Self::socket_permit`], for an event stream.
    pub(crate) fn event_stream_permit(&self, account: AccountId) -> Option<OwnedSemaphorePermit> {
        self.event_streams.of(account).try_acquire_owned().ok()
    }

    /// Maximum size of a message that is composed or sent, in octets.
    pub(crate) fn message_octets(&self) -> u64 {
        self.config.load().message_octets
    }

    /// Maximum size of an upload, which may be a message that was received, in octets.
    pub(crate) fn upload_octets(&self) -> u64 {
        max_stored_octets(self.config.load().message_octets)
    }
}

async fn acquire(permits: &Permits<AccountId>, account: AccountId) -> MethodResult<OwnedSemaphorePermit> {
    match tokio::time::timeout(JMAP_WAIT, permits.of(account).acquire_owned()).await {
        Ok(Ok(permit)) => Ok(permit),
        _ => Err(MethodError::described(ErrorType::ServerUnavailable, "too many requests at the same time")),
    }
}
