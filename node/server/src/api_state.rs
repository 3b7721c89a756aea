//! Builds the state that the admin API and the console need from the node.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_node_admin::client_setup::ClientSetup;
use sterna_node_admin::doctor::{CheckSettings, Doctor, run_daily};
use sterna_node_admin::host_records::HostRecords;
use sterna_node_admin::http::{ApiServices, ApiState, RegionState, auth};
use sterna_node_cluster::region_merge::RegionMerge;
use sterna_node_config::{Config, MetadataEngine};
use sterna_node_jmap::JmapContext;
use sterna_storage_stores::auxiliary::doctor::DoctorStore;
use sterna_storage_stores::auxiliary::reports::ReportStore;
use sterna_storage_stores::auxiliary::trace::TraceStore;
use sterna_storage_types::Secret;

use super::context::NodeContext;

/// Builds the state of the admin API. On a node in a backup region, `backup` is the MX that accepts mail for
/// the primary region.
pub(super) fn api_state(
    config: &Config,
    runtime: &NodeContext,
    backup: Option<BackupMx>,
    jmap: Arc<JmapContext>,
) -> anyhow::Result<Arc<ApiState>> {
    let directory = runtime.stores.directory.clone();
    let is_primary = backup.is_none();
    let region = RegionState { cluster: runtime.cluster.clone(), backup, directory };
    let merge = runtime
        .cluster
        .clone()
        .filter(|_| is_primary)
        .map(|cluster| RegionMerge::new(config, runtime.stores.clone(), cluster, runtime.trace.clone()));
    Ok(ApiState::new(ApiServices {
        directory: runtime.stores.directory.clone(),
        jmap: Some(jmap),
        mail: runtime.stores.mail.clone(),
        queue: runtime.stores.queue.clone(),
        trace: TraceStore::new(runtime.stores.mail_db.clone()),
        reports: ReportStore::new(runtime.stores.mail_db.clone()),
        audit: config.audit.is_on().then(|| TraceStore::audit(runtime.stores.mail_db.clone())),
        recorder: runtime.trace.clone(),
        bodies: runtime.stores.bodies.clone(),
        backups: runtime.backups.clone(),
        merge,
        budget: runtime.budget.clone(),
        message_octets: config.smtp.message_octets,
        authenticator: runtime.authenticator.clone(),
        cluster: runtime.cluster.clone(),
        region,
        readiness: runtime.health.clone(),
        host_name: config.host_name(),
        public_names: config.public_names(),
        public_addresses: config.outbound.public_addresses.clone(),
        host_records: HostRecords::of(config),
        // Port 25 is always included, because a load balancer may listen there.
        mx_ports: config.smtp.mx.iter().map(SocketAddr::port).chain([25]).collect(),
        mail_services: config.mail_services(),
        has_client_setup: !config.public.https.is_empty(),
        client_setup: ClientSetup {
            servers: config.public.mail_servers(&config.public_names()),
            tls: Some(runtime.tls.clone()),
        },
        calendar_host: config.public.calendar_host.clone(),
        doctor: doctor(config, runtime),
        trusted_networks: config.login.trusted_networks.clone(),
        password_characters: config.login.password_characters,
        token: admin_token(config)?,
    }))
}

fn doctor(config: &Config, runtime: &NodeContext) -> Arc<Doctor> {
    let mut settings = CheckSettings::of(config);
    settings.tls = Some(runtime.tls.clone());
    let node = runtime.cluster.as_ref().map(|cluster| cluster.identity().node.0);
    let is_alone = config.metadata.engine == MetadataEngine::Local;
    Doctor::new(DoctorStore::new(runtime.stores.mail_db.clone()), settings, node, is_alone)
}

/// Starts the daily run of the `sterna doctor` checks, which use the state of the admin API. In a backup
/// region the checks do not run, because the primary region runs them.
pub(super) fn spawn_doctor(config: &Config, runtime: &NodeContext, admin: &Arc<ApiState>) {
    if admin.region.backup.is_some() {
        return;
    }
    let hour = config.doctor.daily.then_some(config.doctor.hour);
    runtime.drain.spawn_until_shutdown(Box::pin(run_daily(admin.doctor.clone(), admin.clone(), hour)));
}

/// Reads the admin token, or creates one.
pub(super) fn admin_token(config: &Config) -> anyhow::Result<Secret<String>> {
    let file = config.token_file();
    auth::load_or_create(&file).with_context(|| format!("reading the admin token from {}", file.display()))
}
