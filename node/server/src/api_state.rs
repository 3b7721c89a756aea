//! Builds the state that the admin API and the console need from the node.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_gateway_delivery::scripts::Notices;
use sterna_gateway_login::Authenticator;
use sterna_gateway_net::client_tls;
use sterna_node_admin::http::{
    ApiServices, ApiState, Logs, Maintenance, PublicEndpoints, Recovery, RegionState, auth,
};
use sterna_node_admin::mail_imports::MailImports;
use sterna_node_cluster::keys::key_rotation::KeyRotation;
use sterna_node_cluster::merge::region_merge::RegionMerge;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, LiveConfig};
use sterna_node_dav::{DavConfig, DavContext, DavServices};
use sterna_node_jmap::JmapContext;
use sterna_node_operations::acme::Acme;
use sterna_node_operations::client_setup::ClientSetup;
use sterna_node_operations::dkim::KeyManager;
use sterna_node_operations::doctor::{CheckSettings, Doctor};
use sterna_node_operations::guarded_client::guarded_client;
use sterna_node_provision::administration::Administration;
use sterna_node_webmail::{Webmail, WebmailServices};
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_auxiliary::doctor::DoctorStore;
use sterna_storage_auxiliary::domain_moves::DomainMoveStore;
use sterna_storage_auxiliary::reports::ReportStore;
use sterna_storage_auxiliary::statistics::StatisticsStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_types::Secret;

use super::context::NodeContext;

/// Builds the state of CalDAV and CardDAV.
fn dav(context: &NodeContext) -> Arc<DavContext> {
    let services = DavServices {
        groupware: context.groupware.clone(),
        store: context.stores.groupware(),
        directory: context.stores.directory.clone(),
        authenticator: context.authenticator.clone(),
        budget: context.budget.clone(),
        drain: context.drain.clone(),
    };
    let settings = context.config.map(|config| DavConfig {
        trusted_networks: config.login.trusted_networks.clone(),
        calendar_host: config.public.calendar_host.clone(),
    });
    Arc::new(DavContext::new(services, settings))
}

/// Builds the state of the webmail.
fn webmail(config: &Config, context: &NodeContext) -> anyhow::Result<Arc<Webmail>> {
    let tls =
        client_tls::verified(config.webhooks.authority.as_deref()).context("reading webhooks.authority")?;
    let client = guarded_client(&context.config, tls, "public.webmail_private_networks", |config| {
        &config.public.webmail_private_networks
    })?;
    Ok(Arc::new(Webmail::new(WebmailServices {
        directory: context.stores.directory.clone(),
        mail: context.stores.mail.clone(),
        sessions: context.browser_sessions(),
        budget: context.budget.clone(),
        client: (!config.is_trial).then_some(client),
        has_public_console: config.public.console,
    })))
}

/// Builds the state of the admin API. On a node in a backup region, `backup` is the MX that accepts mail for
/// the primary region.
pub(super) fn api_state(
    config: &Config,
    context: &NodeContext,
    backup: Option<BackupMx>,
    jmap: Arc<JmapContext>,
) -> anyhow::Result<Arc<ApiState>> {
    let stores = &context.stores;
    let maintenance = maintenance(config, context, backup.is_none());
    let region = RegionState {
        cluster: context.cluster.clone(),
        backup,
        formerly_held: tokio::sync::watch::Sender::new(None),
        directory: stores.directory.clone(),
    };
    Ok(ApiState::new(ApiServices {
        config: context.config.clone(),
        directory: stores.directory.clone(),
        administration: administration(&context.config, stores, &context.authenticator),
        authenticator: context.authenticator.clone(),
        jmap: Some(jmap),
        dav: Some(dav(context)),
        webmail: config.public.webmail.then(|| webmail(config, context)).transpose()?,
        groupware: context.groupware.clone(),
        mail: stores.mail.clone(),
        queue: stores.queue.clone(),
        bodies: stores.bodies.clone(),
        sync: context.sync.clone(),
        budget: context.budget.clone(),
        cluster: context.cluster.clone(),
        region,
        readiness: context.readiness.clone(),
        dkim: KeyManager::new(&context.config, stores.directory.clone()),
        doctor: doctor(config, context),
        imports: MailImports::new(&context.config, stores.mail_db.clone(), context.drain.clone())?.into(),
        domain_moves: DomainMoveStore::new(stores.mail_db.clone(), stores.cluster_key.clone()),
        webhooks: context.webhooks.clone(),
        token: admin_token(config)?,
        recovery: Some(recovery(config, context)),
        logs: logs(context),
        spam: stores.spam.clone(),
        public: public(config, context),
        maintenance,
    }))
}

fn recovery(config: &Config, context: &NodeContext) -> Recovery {
    let NodeContext { stores, deliverer, drain, .. } = context;
    let notices = Notices::new(stores.directory.clone(), deliverer.clone(), config.host_name());
    Recovery::new(notices, SharedCounters::new(stores.mail_db.clone()), drain.clone())
}

fn logs(context: &NodeContext) -> Logs {
    let database = &context.stores.mail_db;
    Logs {
        trace: TraceStore::new(database.clone()),
        recorder: context.trace.clone(),
        audit: TraceStore::audit(database.clone()),
        reports: ReportStore::new(database.clone()),
        statistics: StatisticsStore::new(database.clone()),
    }
}

fn public(config: &Config, context: &NodeContext) -> PublicEndpoints {
    PublicEndpoints {
        host_name: config.host_name(),
        names: config.public_names(),
        // Port 25 is always included, because a load balancer may listen there.
        mx_ports: config.smtp.mx.iter().map(SocketAddr::port).chain([25]).collect(),
        mail_services: config.mail_services(),
        has_client_setup: !config.public.https.is_empty(),
        client_setup: ClientSetup {
            servers: config.public.mail_servers(&config.public_names()),
            tls: Some(context.tls.clone()),
        },
        webmail_url: config.public.webmail_link(&config.public_names()),
        has_webmail: config.public.webmail,
        has_calendars: config.public.has_calendars(),
        has_console: config.public.console && !config.public.https.is_empty(),
    }
}

fn maintenance(config: &Config, context: &NodeContext, is_primary: bool) -> Maintenance {
    let NodeContext { cluster, stores, .. } = context;
    Maintenance {
        cluster: cluster.clone(),
        backups: context.backups.clone(),
        merge: cluster.clone().filter(|_| is_primary).map(|cluster| {
            RegionMerge::new(
                context.config.clone(),
                stores.clone(),
                cluster,
                Box::new(context.groupware.clone()),
            )
        }),
        key_rotation: is_primary.then(|| KeyRotation::new(config, stores.clone(), cluster.clone())),
        moving: stores.moving.clone(),
    }
}

/// Returns the rules for administrators, which the API and the directory sync follow.
pub(super) fn administration(
    config: &LiveConfig,
    stores: &Stores,
    authenticator: &Authenticator,
) -> Administration {
    Administration {
        directory: stores.directory.clone(),
        mail: stores.mail.clone(),
        queue: stores.queue.clone(),
        authenticator: authenticator.clone(),
        config: config.clone(),
    }
}

fn doctor(config: &Config, context: &NodeContext) -> Arc<Doctor> {
    let tls = context.tls.clone();
    let order_states = context.acme.as_ref().map(Acme::order_states).unwrap_or_default();
    let settings = context.config.map(move |config| {
        let mut settings = CheckSettings::of(config);
        settings.tls = Some(tls.clone());
        settings.order_states = order_states.clone();
        settings
    });
    let node = context.cluster.as_ref().map(|cluster| cluster.identity().node.0);
    let is_alone = config.metadata.is_alone();
    Doctor::new(DoctorStore::new(context.stores.mail_db.clone()), settings, node, is_alone)
}

/// Reads the admin token, or creates one.
pub(super) fn admin_token(config: &Config) -> anyhow::Result<Secret<String>> {
    let file = config.token_file();
    auth::load_or_create(&file).with_context(|| format!("reading the admin token from {}", file.display()))
}
