//! Updates a view after commits of other nodes. Runs only while sessions of this node wait for changes of the
//! mailbox; all these sessions share one watch.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use sterna_storage_types::{Error, ModSeq, Result, spawn_detached};
use tokio::sync::watch;
use tokio::time::Instant;

use super::view::View;

/// While sessions wait for changes from other nodes, the store is checked at least this often, in case a
/// watch does not fire.
const VIEW_WATCH_LONGEST: Duration = Duration::from_secs(60);
/// Delay before the next check after the store was unavailable.
const VIEW_WATCH_BACKOFF: Duration = Duration::from_secs(1);
/// After a node without a replica has sent a change to the leader, it sets no new watch for this long.
const VIEW_WATCH_PAUSE: Duration = Duration::from_millis(250);

impl View {
    /// Returns a receiver that is notified of each new HIGHESTMODSEQ and of the mailbox's deletion. Commits
    /// of other nodes are watched for as long as the receiver exists. Must be called within a Tokio runtime.
    pub fn subscribe(self: &Arc<Self>) -> watch::Receiver<u64> {
        let told = self.modseq_updates.subscribe();
        if !self.single_node && !self.follows_others.swap(true, Ordering::AcqRel) {
            spawn_detached(watch_remote_commits(Arc::clone(self)));
        }
        told
    }

    /// Notes that this node sends a change to the leader, and will update the view from the reply.
    pub(in crate::mailstore) fn note_call(&self) {
        *self.last_call.lock() = Some(Instant::now());
    }

    /// Waits while this node's calls keep updating the view. Their replies also bring the commits of other nodes,
    /// so a watch would only report the same again.
    async fn wait_during_calls(&self) {
        loop {
            let end = self.last_call.lock().map(|at| at + VIEW_WATCH_PAUSE);
            let Some(end) = end.filter(|end| *end > Instant::now()) else { return };
            let before = self.snapshot().highest_modseq;
            tokio::time::sleep_until(end).await;
            if self.snapshot().highest_modseq == before {
                return;
            }
        }
    }

    /// Returns whether the task that watches other nodes may end, now that its last receiver was dropped. The
    /// task may end if no session has subscribed since then, or if a new task has taken over.
    fn stop_watching(&self) -> bool {
        self.follows_others.store(false, Ordering::Release);
        self.modseq_updates.is_closed() || self.follows_others.swap(true, Ordering::AcqRel)
    }
}

/// Runs until all receivers are dropped or the mailbox is deleted.
async fn watch_remote_commits(view: Arc<View>) {
    let mut has_changed = false;
    let mut updated = None;
    loop {
        tokio::select! {
            () = view.modseq_updates.closed() => {
                if view.stop_watching() {
                    return;
                }
            }
            outcome = update_and_wait(&view, has_changed, &mut updated) => match outcome {
                Ok(changed) => has_changed = changed,
                Err(Error::NotFound(_)) => return,
                Err(error) => {
                    tracing::debug!(%error, ?view, "cannot watch for commits of other nodes, will retry");
                    has_changed = false;
                    tokio::time::sleep(VIEW_WATCH_BACKOFF).await;
                }
            },
        }
    }
}

/// Updates the view, then waits until the mailbox may have changed again. Returns whether the watch has ended the
/// wait; `has_changed` is that result of the previous call, and `updated` the HIGHESTMODSEQ at which it began to wait.
async fn update_and_wait(view: &View, has_changed: bool, updated: &mut Option<ModSeq>) -> Result<bool> {
    let is_updated = *updated != Some(view.snapshot().highest_modseq);
    // The future is boxed, because the task spends nearly all its time waiting.
    let update = Box::pin(view.catch_up_and_watch(has_changed && !is_updated));
    // If a command has just updated the view, its version suffices: the feed reports each change after it.
    let is_fresh = view.db.has_change_feed() && is_updated;
    *updated = Some(view.snapshot().highest_modseq);
    let watch = match (is_fresh, has_changed) {
        (true, _) => view.db.optimistic(update).await?,
        (false, true) => view.db.after_watch(update).await?,
        (false, false) => view.db.command(update).await?,
    };
    *updated = Some(view.snapshot().highest_modseq);
    if view.db.has_change_feed() {
        watch.await?;
        view.wait_during_calls().await;
        return Ok(true);
    }
    // A watch may be lost, so check after a timeout anyway.
    match tokio::time::timeout(VIEW_WATCH_LONGEST, watch).await {
        Ok(outcome) => outcome.map(|()| true),
        Err(_) => Ok(false),
    }
}
