//! The life cycle of a node: starts its parts in order, serves, and shuts down in order.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures::FutureExt;
use sterna_gateway_checks::BlockedSenders;
use sterna_gateway_checks::spam::{Advisor, Intake};
use sterna_gateway_delivery::deliver::{Deliverer, DelivererParts};
use sterna_gateway_delivery::inbound::probing_limit::ProbingLimit;
use sterna_gateway_delivery::inbound::rate_limits::RateLimits;
use sterna_gateway_delivery::reports::Observer;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::client_tls::verified as verified_tls;
use sterna_node_cluster::merge::merge_changes::prepare_merges;
use sterna_node_cluster::merge::own_past::OwnPast;
use sterna_node_cluster::merge::region_merge::RegionMerge;
use sterna_node_cluster::readiness::{Readiness, STORES_CHECK_INTERVAL};
use sterna_node_cluster::stores::{Metadata, Stores};
use sterna_node_cluster::{ClusterNode, Restart, formation};
use sterna_node_config::{Config, LiveConfig, data_folder};
use sterna_node_jmap::web_push::{PushClient, VapidKey};
use sterna_node_operations::acme::Acme;
use sterna_node_operations::backups::{BackupService, read_uncopied_in_backup};
use sterna_node_operations::guarded_client::guarded_client;
use sterna_storage_auxiliary::statistics::StatisticsStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_kv::shards::WorkSharing;
use sterna_storage_types::{Error, boxed};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::api_state::administration;
use super::backup_region::{BackupParts, BackupRegion};
use super::client_admission::ClientAdmission;
use super::configuration::Configuration;
use super::context::{NodeContext, SessionResources};
use super::judge::{judge, judge_settings};
use super::listeners::{self, BoundListener};
use super::monitoring::MonitoringPorts;
use super::{
    core_dumps, formerly_held, logins, mail_delivery, old_copy, open_files, recovery, service_manager,
    services, tls_files,
};
use crate::{background, groupware};

/// A running node.
pub struct Node {
    context: NodeContext,
    configuration: Configuration,
    /// The backup MX, if this node is in a backup region.
    backup: Option<BackupRegion>,
    workers: Workers,
    signals: Signals,
    monitoring: MonitoringPorts,
}

/// A node whose stores are not open yet.
struct NodeStart {
    configuration: Configuration,
    cluster: Option<Arc<ClusterNode>>,
    sessions: SessionResources,
    clients: Arc<ClientAdmission>,
}

/// Returns whether an error may come from a database that cannot be reached.
fn is_outage(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(Error::Unavailable(_) | Error::CommitUnknown))
}

/// Signals from the operator. The handlers are installed before the stores open, because opening may take a
/// long time. Without handlers, a server that is PID 1 of a container would ignore signals during that time.
struct Signals {
    end: ShutdownSignals,
    hangup: Signal,
}

/// SIGTERM and SIGINT.
struct ShutdownSignals {
    terminate: Signal,
    interrupt: Signal,
}

/// Background tasks of the stores. Sessions need these tasks, so the tasks stop only after all sessions end.
struct Workers {
    sharing: WorkSharing,
    tasks: TaskTracker,
    stop: CancellationToken,
    /// Cancelled if the data folder of a single server turns out to be an old copy.
    outdated: CancellationToken,
}

#[boxed]
impl Node {
    /// Opens the monitoring port and then the stores, binds all other ports and starts to serve. Returns
    /// `None` if a signal ends the process before the stores are open.
    pub async fn start(live: LiveConfig) -> anyhow::Result<Option<Self>> {
        // Until the cluster's settings are read, this has only those of the file.
        let config = &*live.current();
        core_dumps::prevent();
        open_files::raise();
        sterna_node_groupware::time_zones::load();
        let mut signals = Signals::listen()?;
        let readiness = Readiness::default();
        let start_reports = service_manager::follow_start(&readiness);
        let monitoring = MonitoringPorts::open(&live, &readiness)?;
        let data = &config.server.data;
        data_folder::make_folder(data)
            .with_context(|| format!("creating the data folder {}", data.display()))?;
        data_folder::finish_removals(data);
        sterna_node_cluster::damage::restore_node_files(data);
        let tls = tls_files::load_or_create(config)?;
        let cluster = match config.cluster.listen.is_empty() {
            true => None,
            false => {
                readiness.set_startup_phase("joining the cluster");
                tokio::select! {
                    formed = formation::start::ensure_member(config, &readiness) => formed?,
                    () = signals.end.recv() => {
                        tracing::info!("shutdown requested before this node had a cluster");
                        return Ok(None);
                    }
                }
                // Any other start finishes opening the groups, and closes them in order.
                let given_up = async {
                    readiness.wait_blocked().await;
                    signals.end.recv().await;
                };
                tokio::select! {
                    started = ClusterNode::start(config, readiness.clone()) => Some(started?),
                    () = given_up => {
                        tracing::info!("shutdown requested while this node waited for the bucket");
                        return Ok(None);
                    }
                }
            }
        };
        let budget = Budget::new(config.limits.session_octets)
            .with_shared_sources(live.map(|config| config.login.shared_sources.clone()));
        let drain = Drain::new();
        let sessions = SessionResources { config: live.clone(), tls, budget, drain, readiness };
        let clients = Arc::new(ClientAdmission::new(&live)?);
        let start = NodeStart { configuration: Configuration::new(live), cluster, sessions, clients };
        let node = start.run(signals, monitoring).await?;
        drop(start_reports);
        if node.is_some() {
            service_manager::report_ready();
        }
        Ok(node)
    }

    /// Serves until SIGTERM or SIGINT, then shuts down in order: readiness becomes false, listeners close
    /// after the configured delay, sessions finish their current command, background tasks stop, Raft
    /// leadership is transferred, and the stores close. SIGHUP reloads the files. Fails with
    /// [`Restart`] after the same steps if the node's role has changed.
    pub async fn run(mut self) -> anyhow::Result<()> {
        let cluster = self.context.cluster.clone();
        let mut broken = std::pin::pin!(restart_required(cluster.as_ref()));
        let outcome = loop {
            tokio::select! {
                () = self.signals.end.recv() => break Ok(()),
                reason = &mut broken => break Err(reason),
                () = self.workers.outdated.cancelled() => {
                    break Err(anyhow::Error::new(Restart("the data folder is an old copy")));
                }
                _ = self.signals.hangup.recv() => self.reload_files().await,
            }
        };
        self.context.readiness.shutting_down();
        if outcome.is_ok() {
            service_manager::report_stopping();
        }
        let closing_delay = Duration::from_secs(self.context.config.current().server.closing_delay_seconds);
        if outcome.is_ok() && !closing_delay.is_zero() {
            // Meaning: the node has received SIGTERM, and `server.closing_delay_seconds` is set.
            tracing::info!(
                delay_s = closing_delay.as_secs(),
                "node marked not ready, shutdown begins after the closing delay"
            );
            // A second signal cuts the delay short.
            let _ = tokio::time::timeout(closing_delay, self.signals.end.recv()).await;
        }
        let mut signals = self.shutdown().await;
        outcome.or_else(|reason| signals.unless_stopped(reason))
    }

    /// Reads the certificates and the configuration file again, and retries failed ACME orders.
    async fn reload_files(&self) {
        tls_files::reload(&self.context.tls).await;
        self.configuration.reload();
        if let Some(acme) = &self.context.acme {
            acme.retry();
        }
    }

    async fn shutdown(self) -> ShutdownSignals {
        let grace = Duration::from_secs(self.context.config.current().server.shutdown_grace_seconds);
        tracing::info!(grace_s = grace.as_secs(), "shutting down");
        let finishing = async {
            if !self.context.drain.shut_down(grace).await {
                // Remedy: nothing; or raise `server.shutdown_grace_seconds`.
                tracing::warn!("grace period expired, remaining sessions closed");
            }
            self.workers.shutdown().await;
        };
        tokio::select! {
            () = finishing => {}
            () = quorum_lost(self.context.cluster.as_ref()) => {
                // Meaning: logged when the last nodes of a cluster shut down.
                tracing::info!("quorum lost, shutting down without waiting for sessions and workers");
            }
        }
        if let Some(backup) = self.backup {
            backup.close().await;
        }
        match &self.context.cluster {
            Some(cluster) => cluster.shutdown().await,
            None => self.context.stores.mail_db.close().await,
        }
        self.monitoring.close().await;
        tracing::info!("stopped");
        self.signals.end
    }
}

impl NodeStart {
    /// Opens the stores, binds the ports and serves. A node in a backup region starts to accept mail before
    /// the stores are open.
    async fn run(self, mut signals: Signals, monitoring: MonitoringPorts) -> anyhow::Result<Option<Node>> {
        let early = match self.backup_parts() {
            Some(parts) => {
                let mut backup = BackupRegion::start(&parts).await?;
                backup.iter_mut().try_for_each(|backup| backup.open_api(&parts))?;
                backup
            }
            None => None,
        };
        let opened = tokio::select! {
            opened = self.await_stores(early.is_some()) => Some(opened?),
            reason = restart_required(self.cluster.as_ref()) => {
                if reason.is::<Restart>() {
                    self.shut_down(early).await;
                }
                return signals.end.unless_stopped(reason).map(|()| None);
            }
            () = signals.end.recv() => None,
        };
        let Some((stores, late)) = opened else {
            tracing::info!("shutdown requested before the stores were open");
            self.shut_down(early).await;
            return Ok(None);
        };
        let backup = early.or(late);
        if let Some(cluster) = &self.cluster {
            cluster.tell_progress(stores.directory.applied());
        }
        let configuration = self.configuration.clone();
        let config = &*configuration.live.current();
        let clients = Arc::clone(&self.clients);
        let mut context = self.node_context(stores, backup.is_some()).await?;
        let queue_runs = mail_delivery::queue_worker(config, &context)?;
        let early = backup.as_ref().map(BackupRegion::opened);
        let (ports, api_state) = services::bind(config, &mut context, &clients, early)?;
        let mut connections: Vec<_> = ports.iter().map(BoundListener::connections).collect();
        connections.extend(backup.iter().flat_map(BackupRegion::connections));
        monitoring.measure(config, &context, connections);
        let workers = Workers::start(config, &context, backup.is_some());
        let reporting = configuration.clone().report(context.clone());
        workers.tasks.spawn(workers.stop.clone().run_until_cancelled_owned(reporting));
        if backup.is_none() {
            configuration.follow(context.stores.directory.clone(), &context.drain);
            let for_api = api_state.region.formerly_held.clone();
            let opening = formerly_held::hand_over(config, &context, &workers.tasks, for_api);
            opening.await.context("opening the holding store")?;
        }
        listeners::serve(ports, &context.drain);
        match &backup {
            Some(backup) => backup.connect(&context.stores),
            // Only a node of the primary region works on the queue, so a backup region sends no delivery
            // reports.
            None => {
                let drain = context.drain.clone();
                context.drain.spawn(async move { queue_runs.run(drain).await });
                for worker in background::sending_workers(config, &context, api_state)? {
                    context.drain.spawn(workers.sharing.run_worker(worker, context.drain.token()));
                }
            }
        }
        context.readiness.serving();
        Ok(Some(Node { context, configuration, backup, workers, signals, monitoring }))
    }

    /// Creates the context that listeners and background tasks share.
    async fn node_context(self, stores: Stores, is_backup: bool) -> anyhow::Result<NodeContext> {
        let Self { cluster, sessions, .. } = self;
        let SessionResources { config: live, tls, budget, drain, readiness } = sessions;
        let config = &*live.current();
        let authenticator = logins::authenticator(&live, &stores, cluster.as_ref(), &drain, is_backup)?;
        let acme = Acme::open(config, &stores.certificates, &tls).await;
        let trace = config.trace.recorder();
        trace.connect(TraceStore::new(stores.mail_db.clone()));
        trace.tally().connect(StatisticsStore::new(stores.mail_db.clone()), stores.directory.clone());
        let probing = ProbingLimit::new(live.map(|config| config.policy.unknown_recipients));
        read_uncopied_in_backup(config, &stores);
        let backups = match is_backup {
            true => None,
            false => Some(backup_service(&live, &stores, cluster.as_ref())),
        };
        let Stores { mail_db: database, bodies, mail, queue, spam, .. } = stores.clone();
        let parts =
            DelivererParts { database, bodies, mail, queue, drain: drain.clone(), trace: trace.clone() };
        let push = config.push.enabled.then(|| push_client(&live, &stores)).transpose()?;
        let learns = live.map(|config| config.policy.learns());
        let intake =
            || Intake::new(stores.spam.clone(), stores.mail.clone(), stores.directory.clone(), learns);
        let groupware = groupware::service(&live, &stores, &budget, &trace)?;
        let has_calendars = Some(groupware::has_calendars(&groupware));
        let directory = stores.directory.clone();
        let advisor = Advisor::new(stores.spam.clone(), false);
        let judge = live.derive(judge_settings, move |config| {
            config.policy.enabled.then(|| judge(config, directory.clone(), advisor.clone())).transpose()
        })?;
        Ok(NodeContext {
            sync: background::sync_service(&stores, administration(&live, &stores, &authenticator)),
            intake: config.policy.learning.then(intake),
            webhooks: background::webhooks(&live, &stores)?,
            deliverer: Deliverer::with_settings(
                parts,
                live.map(|config| config.smtp.sending_limits()),
                has_calendars,
            )
            .with_judge(judge)
            .with_blocked_senders(live.map(move |config| BlockedSenders::new(&config.policy, spam.clone()))),
            groupware,
            stores,
            authenticator,
            tls,
            acme,
            budget,
            cluster,
            drain,
            readiness,
            trace,
            backups,
            probing,
            rates: RateLimits::new(live.map(|config| config.policy.messages_per_hour)),
            push,
            observer: if config.reports.send && !is_backup { Observer::new() } else { Observer::default() },
            config: live,
        })
    }

    fn backup_parts(&self) -> Option<BackupParts<'_>> {
        let Self { configuration, cluster, sessions, clients } = self;
        cluster.as_ref().map(|cluster| BackupParts { configuration, cluster, sessions, clients })
    }

    /// Opens the stores. A node whose backup MX `is_accepting` already must outlast a loss of the primary region
    /// during that time, so it tries again.
    async fn await_stores(&self, is_accepting: bool) -> anyhow::Result<(Stores, Option<BackupRegion>)> {
        loop {
            match Box::pin(self.open_stores(!is_accepting)).await {
                Err(error) if is_accepting && is_outage(&error) => {
                    // Meaning: a node of a backup region has lost the primary region while it started. It
                    // goes on accepting mail.
                    // Remedy: restore the primary region.
                    tracing::warn!(error = format!("{error:#}"), "cannot open the stores, will retry");
                }
                opened => return opened,
            }
            tokio::time::sleep(STORES_CHECK_INTERVAL).await;
        }
    }

    /// Opens the stores. Also starts the backup MX if `may_be_backup` is set and this node is in a backup
    /// region.
    async fn open_stores(&self, may_be_backup: bool) -> anyhow::Result<(Stores, Option<BackupRegion>)> {
        let live = &self.configuration.live;
        let metadata = Metadata::open(&live.current(), self.cluster.as_ref()).await?;
        self.sessions.readiness.set_startup_phase("opening the stores");
        let reading = async { self.configuration.start(&metadata.directory().await?).await };
        reading.await.context("reading the cluster's settings")?;
        let config = &*live.current();
        let stores = Stores::open(live, metadata).await?;
        if let Some(cluster) = &self.cluster {
            let prepared = Box::pin(prepare_merges(config, cluster, &stores)).await;
            prepared.context("recording the state after data loss")?;
        }
        // Follows the baseline of a merge, which records the data as it was at the loss.
        self.sessions.readiness.set_startup_phase("converting old data");
        for conversion in background::conversions(&stores) {
            conversion.finish().await;
        }
        self.sessions.readiness.set_startup_phase("opening the stores");
        recovery::protect_unmerged(config, &stores).await.context("recovering after a promotion")?;
        let backups = backup_service(live, &stores, self.cluster.as_ref());
        let checked = old_copy::check(&backups, &stores, &config.server.data).await;
        checked.context("recovering an old copy of the data folder")?;
        recovery::note_losses(config, &stores).await?;
        recovery::end_sessions(config, &stores).await.context("ending the browser sessions")?;
        recovery::skip_lost_ids(&stores).await.context("recovering after data loss")?;
        let backup = match self.backup_parts().filter(|_| may_be_backup) {
            Some(parts) => BackupRegion::start_first(&parts).await?,
            None => None,
        };
        Ok((stores, backup))
    }

    async fn shut_down(self, backup: Option<BackupRegion>) {
        self.sessions.readiness.shutting_down();
        if let Some(backup) = backup {
            self.sessions
                .drain
                .shut_down(Duration::from_secs(self.sessions.config.current().server.shutdown_grace_seconds))
                .await;
            backup.close().await;
        }
        if let Some(cluster) = &self.cluster {
            cluster.shutdown().await;
        }
    }
}

/// Returns the client for push services.
fn push_client(live: &LiveConfig, stores: &Stores) -> anyhow::Result<PushClient> {
    let config = live.current();
    let tls = verified_tls(config.push.authority.as_deref()).context("reading push.authority")?;
    let key = VapidKey::new(&stores.cluster_key, &config.public_names()[0])?;
    let client = guarded_client(live, tls, "push.private_networks", |config| &config.push.private_networks)?;
    Ok(PushClient::new(client, key))
}

/// Returns the service that makes backups of these stores.
fn backup_service(config: &LiveConfig, stores: &Stores, cluster: Option<&Arc<ClusterNode>>) -> BackupService {
    let node_id = cluster.map(|cluster| cluster.identity().node.0);
    let is_alone = config.current().metadata.is_alone();
    BackupService::new(config, stores.clone(), stores.cluster_key.clone(), node_id, is_alone)
}

/// Like [`ClusterNode::restart_required`]; never completes on a single server.
async fn restart_required(cluster: Option<&Arc<ClusterNode>>) -> anyhow::Error {
    match cluster {
        Some(cluster) => cluster.restart_required().await,
        None => std::future::pending().await,
    }
}

/// Like [`ClusterNode::quorum_lost`]; never completes on a single server.
async fn quorum_lost(cluster: Option<&Arc<ClusterNode>>) {
    match cluster {
        Some(cluster) => cluster.quorum_lost().await,
        None => std::future::pending().await,
    }
}

impl Signals {
    fn listen() -> std::io::Result<Self> {
        let end = ShutdownSignals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        };
        Ok(Self { end, hangup: signal(SignalKind::hangup())? })
    }
}

impl ShutdownSignals {
    /// Fails with `reason`, except if that is a [`Restart`] and the operator has stopped the server meanwhile.
    fn unless_stopped(&mut self, reason: anyhow::Error) -> anyhow::Result<()> {
        if reason.is::<Restart>() && self.recv().now_or_never().is_some() { Ok(()) } else { Err(reason) }
    }

    async fn recv(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

impl Workers {
    fn start(config: &Config, context: &NodeContext, is_backup: bool) -> Self {
        let stores = &context.stores;
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let sharing = background::share(config, context, is_backup);
        tasks.spawn(sharing.clone().run(stop.clone()));
        sharing.spawn(background::workers(config, context, &sharing, is_backup), &tasks, &stop);
        let outdated = CancellationToken::new();
        if let Some(backups) = context.backups.clone().filter(BackupService::has_generation) {
            sharing.spawn(vec![old_copy::worker(backups, stores.clone(), outdated.clone())], &tasks, &stop);
        }
        // The remaining tasks do not work in rounds: they follow heartbeats, other nodes and the store's state.
        stores.queue.spawn_heartbeat(&tasks, stop.clone());
        let moving = background::take_part_in_move(context.clone(), is_backup);
        tasks.spawn(stop.clone().run_until_cancelled_owned(moving));
        if let Some(cluster) = &context.cluster {
            cluster.spawn_tasks(&tasks, &stop);
            let merge = RegionMerge::new(
                context.config.clone(),
                stores.clone(),
                cluster.clone(),
                Box::new(context.groupware.clone()),
            );
            let own_past = OwnPast::new(config, stores.clone(), cluster.clone(), merge);
            tasks.spawn(stop.clone().run_until_cancelled_owned(own_past.run()));
        }
        if !is_backup {
            if context.cluster.as_ref().is_none_or(|cluster| cluster.is_in_primary_region()) {
                context.readiness.mark_primary();
            }
            let watching = context.readiness.clone().watch(stores.mail_db.clone());
            tasks.spawn(stop.clone().run_until_cancelled_owned(watching));
        }
        Self { sharing, tasks, stop, outdated }
    }

    async fn shutdown(self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}
