//! The parts of the API's state that each belong to one subject.

use std::sync::Arc;

use sterna_gateway_delivery::trace::Trace;
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::keys::key_rotation::KeyRotation;
use sterna_node_cluster::merge::region_merge::RegionMerge;
use sterna_node_operations::backups::BackupService;
use sterna_node_operations::client_setup::ClientSetup;
use sterna_storage_auxiliary::reports::ReportStore;
use sterna_storage_auxiliary::statistics::StatisticsStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_transfer::migrate::online::OnlineMove;
use sterna_storage_types::DomainName;

/// The records of what has happened.
pub struct Logs {
    /// The message trace: what has happened to each message.
    pub trace: TraceStore,
    /// Adds to the trace what administrators do with queued messages.
    pub recorder: Trace,
    /// The audit log of changes by administrators and users. Handlers use `ApiState::audit`.
    pub audit: TraceStore,
    /// Reports received from other mail systems.
    pub reports: ReportStore,
    /// Counts of mail, and samples of queue and storage.
    pub statistics: StatisticsStore,
}

/// The names and services under which others reach this installation.
pub struct PublicEndpoints {
    /// The server's host name.
    pub host_name: DomainName,
    /// Names for MX and SRV records, at least one.
    pub names: Vec<DomainName>,
    /// Ports on which this installation accepts mail from other servers.
    pub mx_ports: Vec<u16>,
    /// Services for mail programs, with their ports, for SRV records.
    pub mail_services: Vec<(&'static str, u16)>,
    /// Whether mail programs can request their settings from this server (`public.https`).
    pub has_client_setup: bool,
    /// The settings that mail programs can request.
    pub client_setup: ClientSetup,
    /// URL of the webmail: `public.webmail_url`, or else the own one on the public port.
    pub webmail_url: Option<String>,
    /// Whether the node serves its own webmail (`public.webmail`).
    pub has_webmail: bool,
    /// Whether users keep their calendars and contacts here.
    pub has_calendars: bool,
    /// Whether the public HTTPS port serves the console.
    pub has_console: bool,
}

/// State of the handlers that work on all data of the installation. Cheap to clone.
#[derive(Clone, Default)]
pub struct Maintenance {
    /// This process as a cluster node, if it is one.
    pub cluster: Option<Arc<ClusterNode>>,
    /// Backups; `None` in a backup region.
    pub backups: Option<BackupService>,
    /// Merges a former primary region; `None` on a single server and in a backup region.
    pub merge: Option<RegionMerge>,
    /// Rotates the cluster key; `None` in a backup region.
    pub key_rotation: Option<KeyRotation>,
    /// The move that `metadata.move_to` prepares.
    pub moving: Option<OnlineMove>,
}
