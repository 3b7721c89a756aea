//! Hands over the mail that this node held while its region was a backup region. Once the region has become
//! the primary one, that mail goes to the node's own stores.

use std::time::Duration;

use sterna_gateway_delivery::backup_mx::{BackupMx, HoldingStore, Primary};
use sterna_node_cluster::merge::region_merge::CLEANUP_BATCH;
use sterna_node_config::Config;
use sterna_storage_kv::durable_fs;
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::{Error, Result};
use tokio::sync::watch;
use tokio_util::task::TaskTracker;

use super::backup_region;
use super::context::NodeContext;

/// Interval at which a node of a former backup region checks whether all mail that it held is delivered.
const FORMERLY_HELD_INTERVAL: Duration = Duration::from_secs(1);

/// Longest time for which the start waits for bodies that are written from held mail. The background task
/// writes the remaining ones.
const MISSING_BODIES_TIMEOUT: Duration = Duration::from_secs(15);

/// Writes the missing bodies of held messages, then starts a background task that hands over the mail that is
/// still in the holding store. Does nothing if there is no holding store. `for_api` has the store while it is open.
pub(super) async fn hand_over(
    config: &Config,
    context: &NodeContext,
    tasks: &TaskTracker,
    for_api: watch::Sender<Option<BackupMx>>,
) -> anyhow::Result<()> {
    let Some(cluster) = &context.cluster else { return Ok(()) };
    let folder = config.server.data.join(backup_region::FOLDER);
    if !folder.exists() {
        return Ok(());
    }
    let store = backup_region::open_store(config, cluster).await?;
    record_ids(&store, &context.stores.queue).await?;
    let primary = Primary::new(context.trace.clone(), cluster.standbys());
    let drain = context.drain.clone();
    let mx =
        BackupMx::new(store, primary, cluster.former_region_peers(), context.budget.clone(), drain.clone());
    let answering = cluster.answer_with(mx.clone());
    mx.primary().opened(context.stores.for_hand_over());
    let completed = tokio::time::timeout(MISSING_BODIES_TIMEOUT, Box::pin(mx.complete_promotion())).await;
    if let Ok(Err(error)) = completed {
        tracing::warn!(%error, "cannot check the mail that is kept for the standby, retrying");
    }
    for_api.send_replace(Some(mx.clone()));
    tasks.spawn(async move {
        let is_empty = tokio::select! {
            () = mx.clone().run(drain) => false,
            () = emptied(&mx) => true,
        };
        for_api.send_replace(None);
        drop(answering);
        mx.store().database().close().await;
        if is_empty && let Err(error) = durable_fs::remove_folder_async(&folder).await {
            // Meaning: an unused folder stays.
            // Remedy: delete `folder`.
            tracing::warn!(%error, folder = %folder.display(), "cannot delete the empty holding store");
        }
    });
    Ok(())
}

/// Records which messages this node has held, so that `sterna region merge` does not add them again. The
/// former primary region may have the same messages, if the connection was lost during the hand-over.
async fn record_ids(held: &HoldingStore, queue: &Queue) -> Result<()> {
    held.record_copied_ids(queue).await?;
    let mut after = None;
    loop {
        let page = held.queue().list(after, CLEANUP_BATCH).await?;
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.entry.id);
        queue.add_known_ids(&page.iter().map(|listed| listed.entry.id).collect::<Vec<_>>()).await?;
    }
}

/// Waits until the holding store is empty. A refused message stays in it until an operator acts.
async fn emptied(mx: &BackupMx) {
    let mut logged = 0;
    loop {
        let store = mx.store();
        // A message that was handed over is recorded as kept before it leaves the queue.
        let counted = async {
            Ok::<_, Error>((store.counts().await?, store.count_kept().await? + store.count_copies().await?))
        };
        match counted.await {
            Ok((held, 0)) if held.messages == 0 => return,
            Ok((held, _)) if held.refused != logged => {
                logged = held.refused;
                if held.refused > 0 {
                    // Meaning: this former backup node has mail that the primary region has refused.
                    // `messages` is the number of messages.
                    // Remedy: see [undeliverable messages](docs/operate/regions.md#undeliverable-messages).
                    tracing::error!(
                        messages = held.refused,
                        "held messages cannot be delivered, see `sterna region held` on this node"
                    );
                }
            }
            Ok(_) => {}
            // Meaning: this former backup node cannot tell whether it has handed over all mail.
            // Remedy: nothing, unless it repeats.
            Err(error) => tracing::warn!(%error, "cannot count the held mail, retrying"),
        }
        tokio::time::sleep(FORMERLY_HELD_INTERVAL).await;
    }
}
