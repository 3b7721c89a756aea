//! State that all handlers of the HTTP port share.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

use axum::extract::{FromRef, State};
use sterna_gateway_checks::PolicyConfig;
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_login::Authenticator;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::ip_network::Network;
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::keys::key_rotation::KeyRotation;
use sterna_node_cluster::mail_hosts::{MailHostSource, MailHosts};
use sterna_node_cluster::merge::region_merge::RegionMerge;
use sterna_node_cluster::readiness::Readiness;
use sterna_node_config::ScimSection;
use sterna_node_jmap::JmapContext;
use sterna_node_operations::backups::BackupService;
use sterna_node_operations::client_setup::ClientSetup;
use sterna_node_operations::dkim::KeyManager;
use sterna_node_operations::doctor::Doctor;
use sterna_node_operations::host_records::HostRecords;
use sterna_node_provision::SyncService;
use sterna_node_provision::administration::Administration;
use sterna_storage_auxiliary::reports::ReportStore;
use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_auxiliary::statistics::StatisticsStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_bodies::BodyStore;
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::Queue;
use sterna_storage_transfer::migrate::online::OnlineMove;
use sterna_storage_types::{DomainName, Result, Secret};

/// State shared by all handlers. Dereferences to [`ApiServices`].
// The trait object shortens the build. Without it, the compiler would prove `Send` and `Sync` for every type
// inside `ApiServices`, and would repeat that proof several times for each route.
pub struct ApiState(Box<dyn Borrow<ApiServices> + Send + Sync>);

/// The stores, services and settings that handlers use.
pub struct ApiServices {
    /// Domains, accounts, aliases.
    pub directory: Directory,
    /// Checks and makes the changes of accounts, aliases and groups.
    pub administration: Administration,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// Serves JMAP clients; `None` in tests of the API.
    pub jmap: Option<Arc<JmapContext>>,
    /// Mailboxes, which are created together with accounts.
    pub mail: MailStore,
    /// The mail queue.
    pub queue: Queue,
    /// The message trace: what has happened to each message.
    pub trace: TraceStore,
    /// Reports received from other mail systems.
    pub reports: ReportStore,
    /// Counts of mail, and samples of queue and storage.
    pub statistics: StatisticsStore,
    /// The audit log of changes by administrators and users; `None` if the audit log is off.
    pub audit: Option<TraceStore>,
    /// Records what administrators do with queued messages.
    pub recorder: Trace,
    /// What the spam filter has learned.
    pub spam: SpamStore,
    /// The settings for mail from other servers.
    pub policy: PolicyConfig,
    /// Message bodies.
    pub bodies: BodyStore,
    /// Backups; `None` in a backup region.
    pub backups: Option<BackupService>,
    /// The sources that accounts follow.
    pub sync: SyncService,
    /// Merges a former primary region; `None` on a single server and in a backup region.
    pub merge: Option<RegionMerge>,
    /// Rotates the cluster key; `None` in a backup region.
    pub key_rotation: Option<KeyRotation>,
    /// The move that `metadata.move_to` prepares.
    pub moving: Option<OnlineMove>,
    /// Memory budget of all sessions. Imported messages count against it too.
    pub budget: Budget,
    /// Largest message that can be imported.
    pub message_octets: u64,
    /// This process as a cluster node, if it is one.
    pub cluster: Option<Arc<ClusterNode>>,
    /// The node's region.
    pub region: RegionState,
    /// Whether the node is ready.
    pub readiness: Readiness,
    /// The server's host name.
    pub host_name: DomainName,
    /// Names for MX and SRV records, at least one.
    pub public_names: Vec<DomainName>,
    /// Addresses for SPF records, in addition to the addresses of the hosts in the MX records.
    pub public_addresses: Vec<Network>,
    /// Optional DNS records for the server's own host names: addresses, PTR, CAA and TLSA.
    pub host_records: HostRecords,
    /// Ports on which this installation accepts mail from other servers.
    pub mx_ports: Vec<u16>,
    /// Services for mail programs, with their ports, for SRV records.
    pub mail_services: Vec<(&'static str, u16)>,
    /// Whether mail programs can request their settings from this server (`public.https`).
    pub has_client_setup: bool,
    /// The settings that mail programs can request.
    pub client_setup: ClientSetup,
    /// Host name of the server for calendars and contacts, for SRV records.
    pub calendar_host: Option<DomainName>,
    /// Changes the states of DKIM keys, and knows the zones that the server may change.
    pub dkim: KeyManager,
    /// Runs the checks of `sterna doctor`.
    pub doctor: Arc<Doctor>,
    /// Networks from which accounts may log in without TLS. Logins from this machine never need TLS.
    pub trusted_networks: Vec<Network>,
    /// What SCIM providers may do.
    pub scim: ScimSection,
    /// Whether accounts may log in with a password.
    pub console_passwords: bool,
    /// Whether `mail_access` is also needed to destroy or change mail, and to see what derives from its content.
    pub strict_mail_access: bool,
    /// Whether API tokens get the rights that their account gains later.
    pub tokens_gain_rights: bool,
    /// The imports of mail that this node runs.
    pub imports: crate::mail_imports::MailImports,
    /// Webhooks.
    pub webhooks: sterna_node_operations::webhooks::Webhooks,
    /// The admin token. It grants access to everything.
    pub token: Secret<String>,
}

impl Deref for ApiState {
    type Target = ApiServices;

    fn deref(&self) -> &ApiServices {
        (*self.0).borrow()
    }
}

impl ApiState {
    /// Returns the state for these services.
    pub fn new(services: ApiServices) -> Arc<Self> {
        Arc::new(Self(Box::new(services)))
    }

    /// Returns the names of the installation's mail servers. Fails with `Invalid` if no node of the primary
    /// region has announced a name.
    pub(in crate::http) async fn mail_hosts(&self) -> Result<MailHosts> {
        self.mail_host_source().hosts().await
    }

    /// Returns what provides these names.
    pub(in crate::http) fn mail_host_source(&self) -> MailHostSource {
        MailHostSource { public_names: self.public_names.clone(), cluster: self.cluster.clone() }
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
    /// Domains, accounts, aliases.
    pub directory: Directory,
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

/// The shared state in the form of a handler's argument.
pub(in crate::http) type Context = State<Arc<ApiState>>;
