//! State that all handlers of the HTTP port share.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

use axum::extract::{FromRef, State};
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_gateway_login::Authenticator;
use sterna_gateway_net::budget::Budget;
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::mail_hosts::{MailHostSource, MailHosts};
use sterna_node_cluster::readiness::Readiness;
use sterna_node_config::LiveConfig;
use sterna_node_dav::DavContext;
use sterna_node_driver::browser::BrowserSessions;
use sterna_node_groupware::Groupware;
use sterna_node_jmap::JmapContext;
use sterna_node_operations::dkim::KeyManager;
use sterna_node_operations::doctor::Doctor;
use sterna_node_provision::SyncService;
use sterna_node_provision::administration::Administration;
use sterna_node_webmail::Webmail;
use sterna_storage_auxiliary::domain_moves::DomainMoveStore;
use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_bodies::BodyStore;
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::Worker;
use sterna_storage_mail::mailstore::{MailStore, max_stored_octets};
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::{Result, Secret};
use tokio::sync::{Semaphore, watch};

use super::recovery::Recovery;
use super::subjects::{Logs, Maintenance, PublicEndpoints};
use crate::mail_imports::{ImportState, MailImports};

/// Documents that all searches across accounts and recalls of a node read at once, each in a process of up to 256 MiB.
const SEARCH_CONVERSIONS: usize = 2;

/// State shared by all handlers. Dereferences to [`ApiServices`].
// The trait object shortens the build. Without it, the compiler would prove `Send` and `Sync` for every type
// inside `ApiServices`, and would repeat that proof several times for each route.
pub struct ApiState {
    services: Box<dyn Borrow<ApiServices> + Send + Sync>,
    /// Has a permit for each of the [`SEARCH_CONVERSIONS`].
    pub(in crate::http) conversions: Semaphore,
}

/// The stores and services that many subjects use, and the state of each subject.
pub struct ApiServices {
    /// The running configuration of this node.
    pub config: LiveConfig,
    /// Domains, accounts, aliases.
    pub directory: Directory,
    /// Checks and makes the changes of accounts, aliases and groups.
    pub administration: Administration,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// Serves JMAP clients; `None` in tests of the API.
    pub jmap: Option<Arc<JmapContext>>,
    /// Serves CalDAV and CardDAV; `None` in tests of the API.
    pub dav: Option<Arc<DavContext>>,
    /// Serves the webmail; `None` if it is off.
    pub webmail: Option<Arc<Webmail>>,
    /// Calendars and contacts.
    pub groupware: Groupware,
    /// Mailboxes, which are created together with accounts.
    pub mail: MailStore,
    /// The mail queue.
    pub queue: Queue,
    /// Message bodies.
    pub bodies: BodyStore,
    /// The sources that accounts follow.
    pub sync: SyncService,
    /// Memory budget of all sessions. Imported messages count against it too.
    pub budget: Budget,
    /// This process as a cluster node, if it is one.
    pub cluster: Option<Arc<ClusterNode>>,
    /// The node's region.
    pub region: RegionState,
    /// Whether the node is ready.
    pub readiness: Readiness,
    /// Changes the states of DKIM keys, and knows the zones that the server may change.
    pub dkim: KeyManager,
    /// Runs the checks of `sterna doctor`.
    pub doctor: Arc<Doctor>,
    /// The imports of mail that this node runs.
    pub imports: Arc<MailImports>,
    /// The moves of domains from other mail servers.
    pub domain_moves: DomainMoveStore,
    /// Webhooks.
    pub webhooks: sterna_node_operations::webhooks::Webhooks,
    /// The admin token. It grants access to everything.
    pub token: Secret<String>,
    /// Recovery addresses and forgotten passwords; `None` in tests of the API.
    pub recovery: Option<Recovery>,
    /// Trace, audit log, reports and statistics.
    pub logs: Logs,
    /// What the spam filter has learned.
    pub spam: SpamStore,
    /// How others reach this installation.
    pub public: PublicEndpoints,
    /// Backups, merges, key rotation and moves.
    pub maintenance: Maintenance,
}

impl Deref for ApiState {
    type Target = ApiServices;

    fn deref(&self) -> &ApiServices {
        (*self.services).borrow()
    }
}

impl ApiState {
    /// Returns the state for these services.
    pub fn new(services: ApiServices) -> Arc<Self> {
        Arc::new(Self { services: Box::new(services), conversions: Semaphore::new(SEARCH_CONVERSIONS) })
    }

    /// Returns the worker that runs the moves of domains. It must run only in the primary region.
    pub fn move_worker(self: Arc<Self>) -> Worker {
        crate::domain_move::worker::move_worker(Box::new(move || self.importing()))
    }

    /// Returns the audit log, unless it is off.
    pub(in crate::http) fn audit(&self) -> Option<&TraceStore> {
        self.config.current().audit.is_on().then_some(&self.logs.audit)
    }

    /// Returns the size of the largest message that can be imported.
    pub(in crate::http) fn message_octets(&self) -> u64 {
        max_stored_octets(self.config.current().smtp.message_octets)
    }

    /// Returns whether the spam filter learns.
    pub(in crate::http) fn learns(&self) -> bool {
        self.config.current().policy.learns()
    }

    /// Returns what imports and moves use, with the present limits.
    pub(in crate::http) fn importing(&self) -> Arc<ImportState> {
        Arc::new(ImportState {
            directory: self.directory.clone(),
            authenticator: self.authenticator.clone(),
            groupware: self.groupware.clone(),
            mail: self.mail.clone(),
            queue: self.queue.clone(),
            bodies: self.bodies.clone(),
            budget: self.budget.clone(),
            message_octets: self.message_octets(),
            imports: self.imports.clone(),
            domain_moves: self.domain_moves.clone(),
            spam: self.learns().then(|| self.spam.clone()),
        })
    }

    /// Returns the sessions of browsers.
    pub(in crate::http) fn browser_sessions(&self) -> BrowserSessions {
        BrowserSessions {
            directory: self.directory.clone(),
            authenticator: self.authenticator.clone(),
            allows_passwords: self.config.current().login.console_passwords.into(),
        }
    }

    /// Returns whether callers can have a role on this port. They cannot if it serves the API only for the webmail.
    pub(in crate::http) fn has_roles(&self, listener: ListenerKind) -> bool {
        listener == ListenerKind::Private || self.public.has_console || !self.public.has_webmail
    }

    /// Returns the names of the installation's mail servers. Fails with `Invalid` if no node of the primary
    /// region has announced a name.
    pub(in crate::http) async fn mail_hosts(&self) -> Result<MailHosts> {
        self.mail_host_source().hosts().await
    }

    /// Returns what provides these names.
    pub(in crate::http) fn mail_host_source(&self) -> MailHostSource {
        MailHostSource { public_names: self.public.names.clone(), cluster: self.cluster.clone() }
    }
}

/// State of the region handlers. A node in a backup region serves their routes even while the primary region
/// does not answer.
#[derive(Clone)]
pub struct RegionState {
    /// This process as a cluster node, if it is one.
    pub cluster: Option<Arc<ClusterNode>>,
    /// Accepts mail for the primary region, if this node is in a backup region.
    pub backup: Option<BackupMx>,
    /// Has the mail that this node has held before its region became the primary one, as long as any is left.
    pub formerly_held: watch::Sender<Option<BackupMx>>,
    /// Domains, accounts, aliases.
    pub directory: Directory,
}

impl RegionState {
    /// Returns the owner of this node's held mail, if it can have any.
    pub(crate) fn holder(&self) -> Option<BackupMx> {
        self.backup.clone().or_else(|| self.formerly_held.borrow().clone())
    }
}

/// The listener through which a request has reached the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum ListenerKind {
    /// Through the API's own port, which is not encrypted.
    Private,
    /// Through the public HTTPS port, which does not accept the admin token.
    Public,
}

/// The admin token, for the handlers that check it.
#[derive(Clone)]
pub(in crate::http) struct AdminToken(pub(in crate::http) Secret<String>);

impl FromRef<Arc<ApiState>> for AdminToken {
    fn from_ref(state: &Arc<ApiState>) -> Self {
        Self(state.token.clone())
    }
}

impl FromRef<Arc<ApiState>> for RegionState {
    fn from_ref(state: &Arc<ApiState>) -> Self {
        state.region.clone()
    }
}

impl FromRef<Arc<ApiState>> for Maintenance {
    fn from_ref(state: &Arc<ApiState>) -> Self {
        state.maintenance.clone()
    }
}

/// The shared state in the form of a handler's argument.
pub(in crate::http) type Context = State<Arc<ApiState>>;
