//! The background work of a node: the list of its workers and conversions, and the duties that it takes part in. The
//! holding store of a backup region has its own list, in `backup_region.rs`, because it opens before the other stores.

mod devices;
mod following;
mod mailbox_upkeep;
mod orphans;
mod probes;
mod remnants;
mod repair;
mod sampling;
mod snooze;
mod spared_accounts;

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_checks::spam::{Intake, SpamTrainer};
use sterna_gateway_delivery::scripts::Notices;
use sterna_gateway_delivery::withheld::Digests;
use sterna_node_admin::http::{ApiState, CheckedInstallation, limit_notice_worker, provisioner};
use sterna_node_admin::metrics;
use sterna_node_cluster::keys::key_rotation::KeyRotation;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, LiveConfig, MetadataEngine};
use sterna_node_jmap::push_worker;
use sterna_node_mailbox::search::Indexer;
use sterna_node_operations::audited_acts::AuditedActs;
use sterna_node_operations::dkim::{KeyManager, dkim_worker};
use sterna_node_operations::webhooks::{Owners, WebhookEvents, Webhooks};
use sterna_node_operations::{backups, doctor};
use sterna_node_provision::administration::Administration;
use sterna_node_provision::{SyncService, ldap_sources};
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_auxiliary::sync_status::SyncStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_auxiliary::webhooks::WebhookStore;
use sterna_storage_bodies::ScrubConfig;
use sterna_storage_kv::shards::{Conversion, Duty, Outcome, Shards, WorkSharing, Worker};
use sterna_storage_mail::mailstore::RepackConfig;

use self::following::following;
use crate::cleanup::Retentions;
use crate::context::NodeContext;
use crate::sendmail::pickup;
use crate::{cleanup, mail_delivery, tls_files};

/// Returns the workers that run until all sessions have ended.
pub(crate) fn workers(
    config: &Config,
    context: &NodeContext,
    sharing: &WorkSharing,
    is_backup: bool,
) -> Vec<Worker> {
    let mut workers = store_workers(config, context, sharing);
    let stores = &context.stores;
    // Serving needs neither of these, and each can take hours: they go through all commits or all bodies.
    let long = [stores.mail.outbox_conversion(), cleanup::domains::shared_keys_conversion(stores)];
    workers.extend(conversions(stores).into_iter().chain(long).map(Conversion::worker));
    workers.extend(sterna_node_cluster::damage::workers(config, &context.stores, context.cluster.as_ref()));
    workers.extend(following_workers(context, sharing, is_backup));
    workers.extend(buffer_workers(context));
    workers.extend(operation_workers(config, context));
    workers.extend(probes::workers(config, context, is_backup));
    if !is_backup {
        workers.extend(primary_workers(config, context));
        workers.extend(damage_workers(config, context));
        workers.push(repair::worker(context, sharing));
        workers.push(referrers_worker(stores));
        workers.extend(context.backups.clone().filter(|_| scrubs(context)).map(backups::restore_worker));
        // A backup region has other addresses than those to which the domains' names lead.
        workers.extend(
            context.acme.as_ref().and_then(|acme| acme.name_worker(config, &context.stores.directory)),
        );
    }
    workers
}

/// Returns the worker that completes the index of addresses once after each start. The last start of an upgrade
/// follows all writes of Sterna 1.1.
fn referrers_worker(stores: &Stores) -> Worker {
    Worker::calling("referrers", Duration::from_secs(60), Some(stores.directory.clone()), |pending, _| {
        Box::pin(async move {
            if let Some(directory) = pending.as_ref() {
                directory.complete_referrers().await?;
            }
            *pending = None;
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .in_background()
}

/// Returns the conversions that a node finishes before it serves. Their workers take over if one has failed, or if
/// a node of Sterna 1.1 has removed its marker.
pub(crate) fn conversions(stores: &Stores) -> Vec<Conversion> {
    vec![
        stores.directory.dkim_keys_conversion(),
        stores.directory.alias_index_conversion(),
        stores.mail.email_index_conversion(),
        stores.directory.domain_shards_conversion(),
        stores.mail.quarantine_conversion(),
        stores.directory.referrers_conversion(),
    ]
}

/// Returns the workers that keep the stores and their indexes in order.
fn store_workers(config: &Config, context: &NodeContext, sharing: &WorkSharing) -> Vec<Worker> {
    let stores = &context.stores;
    let mut workers = vec![stores.mail_db.clock_worker()];
    if !stores.directory_db.same_engine(&stores.mail_db) {
        workers.push(stores.directory_db.clock_worker());
    }
    workers.extend(stores.bodies.workers(sharing));
    workers.extend(stores.mail.workers());
    workers.push(stores.groupware().purge_worker());
    workers.extend(stores.mail.account_index().worker());
    if config.search.index {
        let indexer = Indexer::new(stores.mail.clone(), config.search.document_converter());
        workers.extend(indexer.workers(context.budget.clone()));
    }
    workers.extend(sampling::workers(stores, sharing));
    workers.extend(context.authenticator.recent_logins().hint_removal(stores.mail.clone()));
    workers
}

fn spam_trainer(context: &NodeContext) -> SpamTrainer {
    let Stores { spam: store, mail, directory, .. } = context.stores.clone();
    SpamTrainer { store, mail, directory, budget: context.budget.clone() }
}

/// Returns the workers that are replaced when their settings change: the cleanup, DKIM keys, the spam filter's training,
/// the directory sync and repacking.
fn following_workers(context: &NodeContext, sharing: &WorkSharing, is_backup: bool) -> Vec<Worker> {
    let config = &context.config;
    let stores = context.stores.clone();
    let cleanup =
        following(config, sharing, Retentions::of, move |kept| cleanup::workers(&stores, kept).into());

    let manager = KeyManager::new(config, context.stores.directory.clone());
    let audit = TraceStore::audit(context.stores.mail_db.clone());
    let settings = |config: &Config| (config.dkim.clone(), config.audit.is_on());
    let dkim = following(config, sharing, settings, move |(_, is_audited)| {
        vec![dkim_worker(manager.clone(), is_audited.then(|| audit.clone()))]
    });

    let trainer = spam_trainer(context);
    let shards = sharing.shards(Duty::SpamLearning);
    let learns = |config: &Config| config.policy.learns();
    let training = following(config, sharing, learns, move |learns| {
        shards.offer(learns);
        learns.then(|| trainer.clone().worker()).into_iter().collect()
    });

    let service = context.sync.clone();
    let shards = sharing.shards(Duty::DirectorySync);
    let sync = following(config, sharing, ldap_sources, move |sources| {
        shards.offer(!sources.is_empty());
        service.workers(sources)
    });

    let mail = context.stores.mail.clone();
    let settings = |config: &Config| (config.repack_age(), config.repack.octets_per_second);
    let repacking = following(config, sharing, settings, move |(age, octets_per_second)| {
        vec![mail.repack_worker(RepackConfig { age, octets_per_second })]
    });

    let directory = context.stores.directory.clone();
    let settings = |config: &Config| config.policy.device.clone();
    let devices = following(config, sharing, settings, move |declared| {
        (!declared.is_empty()).then(|| devices::worker(directory.clone(), declared)).into_iter().collect()
    });
    let of_primary = [repacking, devices].into_iter().filter(|_| !is_backup);
    [cleanup, dkim, training, sync].into_iter().chain(of_primary).collect()
}

/// Returns the workers that store what sessions have collected in memory.
fn buffer_workers(context: &NodeContext) -> Vec<Worker> {
    let counters = SharedCounters::new(context.stores.mail_db.clone());
    let mut workers = context.rates.workers(&counters);
    workers.push(context.probing.worker(&counters));
    workers.extend(context.trace.worker());
    workers.push(context.trace.tally().worker());
    workers.push(context.authenticator.recent_logins().worker(context.stores.mail.clone()));
    workers.extend(context.intake.clone().map(Intake::worker));
    let Stores { directory, mail, mail_db, .. } = context.stores.clone();
    let is_on = context.config.map(|config| config.audit.is_on());
    workers.push(AuditedActs { directory, mail, audit: TraceStore::audit(mail_db), is_on }.worker());
    workers
}

/// Returns the workers for certificates, time zones, the cluster, backups and metrics.
fn operation_workers(config: &Config, context: &NodeContext) -> Vec<Worker> {
    let stores = &context.stores;
    let mut workers =
        vec![tls_files::worker(context.tls.clone()), sterna_node_groupware::time_zones::worker()];
    if let Some(acme) = &context.acme {
        workers.extend(acme.workers());
    }
    if let Some(cluster) = &context.cluster {
        workers.extend(cluster.workers());
        workers.push(metrics::watch_merges(cluster.clone()));
    }
    workers.extend(context.backups.clone().into_iter().flat_map(backups::workers));
    if !config.monitoring.listen.is_empty() {
        workers.push(metrics::watch_queue(stores.queue.clone()));
        let node = context.cluster.as_ref().map_or(0, |cluster| cluster.identity().node.0);
        workers.push(metrics::watch_damage(stores.mail_db.clone(), node));
        let member = context.cluster.clone().filter(|cluster| !cluster.site().is_frontend);
        workers.extend(member.map(metrics::watch_nodes));
    }
    workers
}

/// Returns the workers that run only in the primary region.
fn primary_workers(config: &Config, context: &NodeContext) -> Vec<Worker> {
    let Stores { mail_db: database, directory, mail, .. } = context.stores.clone();
    let owners = Owners { directory: directory.clone(), authenticator: context.authenticator.clone() };
    let sender = mail_delivery::mail_filter(config, context);
    let remnants = remnants::Remnants { trainer: spam_trainer(context), config: context.config.clone() };
    let services =
        mailbox_upkeep::Services { sender, authenticator: context.authenticator.clone(), remnants };
    vec![
        WebhookEvents { webhooks: context.webhooks.clone(), database, directory, mail }.worker(),
        context.webhooks.clone().worker(owners),
        mailbox_upkeep::worker(context.stores.clone(), context.config.clone(), services),
        snooze::worker(context.stores.clone()),
        digests(config, context).worker(),
        KeyRotation::new(config, context.stores.clone(), context.cluster.clone()).worker(),
    ]
}

/// Returns the workers that find and record damage in the bodies of the primary region.
fn damage_workers(config: &Config, context: &NodeContext) -> Vec<Worker> {
    let bodies = &context.stores.bodies;
    let mut workers = bodies.damage_workers();
    if scrubs(context) {
        workers.push(orphans::worker(context.stores.clone(), context.backups.clone()));
        workers.push(bodies.scrub_worker(ScrubConfig {
            interval: config.scrub.bodies.then(|| config.scrub.interval()),
            octets_per_second: config.scrub.octets_per_second,
            region: config.cluster.region.as_ref().map(ToString::to_string),
        }));
    }
    workers
}

/// Returns whether this node takes part in the scrub, in repacking and in a restore. A frontend in another region is far
/// from the bucket.
fn scrubs(context: &NodeContext) -> bool {
    context.cluster.as_ref().is_none_or(|cluster| cluster.is_in_primary_region())
}

/// Returns the sender of the quarantine's digests.
fn digests(config: &Config, context: &NodeContext) -> Digests {
    let Stores { directory, mail, queue, .. } = context.stores.clone();
    let notices = Notices::new(directory.clone(), context.deliverer.clone(), config.host_name());
    let servers = config.public.mail_servers(&config.public_names());
    let has_own_pages = (config.public.console || config.public.webmail) && !config.public.https.is_empty();
    Digests { directory, mail, queue, notices, console_url: has_own_pages.then(|| servers.url("/")) }
}

/// Returns the workers of the primary region that stop together with the sessions, when the shutdown starts.
pub(crate) fn sending_workers(
    config: &Config,
    context: &NodeContext,
    state: Arc<ApiState>,
) -> anyhow::Result<Vec<Worker>> {
    let Stores { directory, mail, .. } = context.stores.clone();
    let mut workers = vec![
        context.groupware.scheduling_worker(),
        context.groupware.upkeep_worker(),
        state.clone().move_worker(),
        state.clone().search_worker(),
        state.clone().domain_purge_worker(),
        state.notice_worker(),
    ];
    if let Some(client) = context.push.clone() {
        workers.push(push_worker(mail, directory, context.groupware.clone(), client, context.budget.clone()));
    }
    workers.extend(pickup::worker(config, context)?);
    if config.reports.send {
        workers.push(mail_delivery::report_sender(config, context)?.worker(context.drain.clone()));
    }
    Ok(workers)
}

/// Starts the daily run of the `sterna doctor` checks and the notices of the hourly limit, which use the state of the
/// admin API. In a backup region they do not run, because the primary region runs them.
pub(crate) fn spawn_doctor(context: &NodeContext, state: &Arc<ApiState>) {
    if state.region.backup.is_some() {
        return;
    }
    let hour = context.config.map(|config| config.doctor.daily.then_some(config.doctor.hour));
    let installation = Box::new(CheckedInstallation(state.clone()));
    let mut workers = doctor::daily_workers(state.doctor.clone(), installation, hour);
    workers.push(limit_notice_worker(state.clone()));
    for worker in workers {
        context.drain.spawn(worker.run(Shards::all(), context.drain.token()));
    }
}

/// Returns this node's share. A node in a backup region has none, because it is far from the stores.
pub(crate) fn share(config: &Config, context: &NodeContext, is_backup: bool) -> WorkSharing {
    let takes_part = |duty: &Duty| match duty {
        _ if is_backup => false,
        Duty::Indexing => config.search.index,
        // These can begin later. Among other nodes, `following_workers` then offers them.
        Duty::SpamLearning | Duty::DirectorySync if config.metadata.is_alone() => true,
        Duty::SpamLearning => config.policy.learns(),
        Duty::DirectorySync => !ldap_sources(config).is_empty(),
        Duty::Scrub | Duty::Repacking | Duty::Restore | Duty::DomainMoves | Duty::Searches => scrubs(context),
        Duty::Push => context.push.is_some(),
        Duty::BackupCopies => config.backup.location().is_some(),
        Duty::Backup => {
            config.backup.is_enabled()
                && (!config.cluster.frontend || config.metadata.involves(MetadataEngine::FoundationDb))
        }
        _ => true,
    };
    let duties: Vec<_> = Duty::ALL.into_iter().filter(takes_part).collect();
    if config.metadata.is_alone() {
        return WorkSharing::alone(&duties);
    }
    let node_id = context.cluster.as_ref().map(|cluster| cluster.identity().node.0);
    WorkSharing::among_nodes(context.stores.mail_db.clone(), node_id, &duties)
        .carrying(Arc::new(context.stores.queue.clone()))
}

/// Returns the service that sends the events of webhooks.
pub(crate) fn webhooks(config: &LiveConfig, stores: &Stores) -> anyhow::Result<Webhooks> {
    Webhooks::new(config, WebhookStore::new(stores.mail_db.clone(), stores.cluster_key.clone()))
}

/// Takes part in the move that `metadata.move_to` prepares, if it is set.
pub(crate) async fn take_part_in_move(context: NodeContext, is_backup: bool) {
    let Some(moving) = &context.stores.moving else { return };
    if let Some(cluster) = &context.cluster {
        cluster.prepare_groups().await;
    }
    let node = context.cluster.as_ref().map(|cluster| cluster.identity().node.0);
    Box::pin(moving.run(context.stores.queue.heartbeat_key(), node, !is_backup)).await;
}

/// Returns the service that makes accounts follow the configured LDAP directories.
pub(crate) fn sync_service(stores: &Stores, administration: Administration) -> SyncService {
    let provisioner = provisioner(administration, TraceStore::audit(stores.mail_db.clone()));
    SyncService::new(provisioner, SyncStore::new(stores.mail_db.clone()))
}
