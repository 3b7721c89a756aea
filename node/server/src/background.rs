//! The background work that a node takes part in.

use sterna_gateway_checks::spam::SpamTrainer;
use sterna_node_admin::http::provisioner;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, LdapSection, MetadataEngine};
use sterna_node_operations::dkim::{KeyManager, run_dkim_tasks};
use sterna_node_operations::webhooks::{Owners, WebhookEvents, Webhooks};
use sterna_node_provision::SyncService;
use sterna_storage_auxiliary::sync_status::SyncStore;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_auxiliary::webhooks::WebhookStore;
use sterna_storage_kv::shards::{Duty, WorkSharing};
use sterna_storage_kv::{Lease, in_background};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::context::NodeContext;
use crate::sampling;

/// Returns this node's share. A node in a backup region has none, because it is far from the stores.
pub(crate) fn share(config: &Config, context: &NodeContext, is_backup: bool) -> WorkSharing {
    let takes_part = |duty: &Duty| match duty {
        _ if is_backup => false,
        Duty::Indexing => config.search.index,
        Duty::SpamLearning => config.policy.learns(),
        Duty::Push => context.push.is_some(),
        Duty::DirectorySync => config.login.ldap.iter().any(|table| table.source().is_some()),
        Duty::Backup => {
            config.backup.location().is_some()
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
}

/// Starts the task that keeps the index of accounts current.
pub(crate) fn spawn_account_index(
    stores: &Stores,
    sharing: &WorkSharing,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let indexing = Box::pin(stores.mail.account_index().run(sharing.shards(Duty::AccountIndex)));
    tasks.spawn(stop.clone().run_until_cancelled_owned(in_background(indexing)));
}

/// Starts the tasks with which the spam filter learns, unless it is off.
pub(crate) fn spawn_learning(
    context: &NodeContext,
    sharing: &WorkSharing,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let Some(intake) = context.intake.clone() else { return };
    tasks.spawn(intake.run(stop.clone()));
    let Stores { spam: store, mail, directory, .. } = context.stores.clone();
    let trainer = SpamTrainer { store, mail, directory, budget: context.budget.clone() };
    let learning = in_background(trainer.run(sharing.shards(Duty::SpamLearning)));
    tasks.spawn(stop.clone().run_until_cancelled_owned(learning));
}

/// Starts the tasks that store the counts and the samples of the statistics.
pub(crate) fn spawn_statistics(
    context: &NodeContext,
    sharing: &WorkSharing,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    tasks.spawn(context.trace.tally().clone().run(stop.clone()));
    let samples = in_background(sampling::run(context.stores.clone(), sharing.shards(Duty::Expiry)));
    tasks.spawn(stop.clone().run_until_cancelled_owned(samples));
}

/// Returns the task that activates, rotates and deletes DKIM keys.
pub(crate) fn dkim_keys(
    config: &Config,
    stores: &Stores,
    sharing: &WorkSharing,
) -> impl Future<Output = ()> + use<> {
    let manager = KeyManager::new(config, stores.directory.clone());
    let audit = config.audit.is_on().then(|| TraceStore::audit(stores.mail_db.clone()));
    in_background(Box::pin(run_dkim_tasks(manager, audit, sharing.shards(Duty::DkimKeys))))
}

/// Returns the service that sends the events of webhooks.
pub(crate) fn webhooks(config: &Config, stores: &Stores) -> anyhow::Result<Webhooks> {
    Webhooks::new(config, WebhookStore::new(stores.mail_db.clone(), stores.cluster_key.clone()))
}

/// Starts the tasks that create and send the events of webhooks.
pub(crate) fn spawn_webhooks(
    config: &Config,
    context: &NodeContext,
    sharing: &WorkSharing,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let Stores { mail_db: database, directory, mail, .. } = context.stores.clone();
    let hides_content = config.http.strict_mail_access;
    let events =
        WebhookEvents { hides_content, webhooks: context.webhooks.clone(), database, directory, mail };
    let shards = sharing.shards(Duty::Webhooks);
    tasks.spawn(stop.clone().run_until_cancelled_owned(in_background(events.run(shards.clone()))));
    let owners =
        Owners { directory: context.stores.directory.clone(), authenticator: context.authenticator.clone() };
    let sending = context.webhooks.clone().run(owners, shards);
    tasks.spawn(stop.clone().run_until_cancelled_owned(sending));
}

/// Returns the leases under which releases up to eec89f5c do this work.
pub(crate) fn former_leases(stores: &Stores) -> Vec<(Duty, Lease)> {
    vec![
        (Duty::Packing, stores.bodies.former_lease()),
        (Duty::Indexing, stores.mail.former_index_lease()),
        (Duty::Push, stores.mail.former_push_lease()),
    ]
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
pub(crate) fn sync_service(config: &Config, stores: &Stores) -> SyncService {
    let audit = config.audit.is_on().then(|| TraceStore::audit(stores.mail_db.clone()));
    let provisioner = provisioner(stores.directory.clone(), stores.mail.clone(), audit);
    let sources = config.login.ldap.iter().filter_map(LdapSection::source).collect();
    SyncService::new(provisioner, SyncStore::new(stores.mail_db.clone()), sources)
}
