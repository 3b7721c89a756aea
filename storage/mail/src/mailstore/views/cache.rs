//! Holds this node's views, with limits on their number and memory. Evicts views that no session uses, least
//! recently used first.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use sterna_storage_kv::Database;
use sterna_storage_types::{Error, MailboxKey, Result};

use super::view::View;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;

/// Size of a view after whose load idle views are evicted at once, in octets.
const LARGE_VIEW_OCTETS: u64 = 4 << 20;

pub(in crate::mailstore) struct ViewCache {
    db: Database,
    // Limits on the number of views and on their total octets. Above either limit, idle views are evicted.
    most_views: usize,
    most_octets: u64,
    single_node: bool,
    views: Mutex<HashMap<MailboxKey, Arc<View>>>,
    clock: AtomicU64,
}

impl ViewCache {
    pub(in crate::mailstore) fn new(
        db: Database,
        most_views: usize,
        most_octets: u64,
        single_node: bool,
    ) -> Self {
        let views = Mutex::default();
        let clock = AtomicU64::new(0);
        Self { db, most_views, most_octets, single_node, views, clock }
    }

    /// Returns the mailbox's view, current as of this call.
    pub(in crate::mailstore) async fn open(&self, mailbox: MailboxKey) -> Result<Arc<View>> {
        match self.open_known(mailbox).await {
            // If another node renamed INBOX, the view is invalid although the mailbox still exists. So
            // retry with a new view.
            Err(Error::NotFound(_)) => self.open_known(mailbox).await,
            outcome => outcome,
        }
    }

    async fn open_known(&self, mailbox: MailboxKey) -> Result<Arc<View>> {
        let view = self.entry(mailbox)?;
        let is_loaded = view.has_snapshot();
        let current = if is_loaded { view.refresh().await.map(|_| ()) } else { view.catch_up().await };
        if !is_loaded && view.octets() >= LARGE_VIEW_OCTETS {
            self.trim();
        }
        match current {
            // Only `NotFound` removes the view. After any other error the view stays, because other callers
            // may be waiting for the same view and will try to load it themselves.
            Err(error @ Error::NotFound(_)) => {
                self.forget(&view);
                Err(error)
            }
            current => current.map(|()| view),
        }
    }

    fn entry(&self, key: MailboxKey) -> Result<Arc<View>> {
        let mut views = self.views.lock();
        let now = self.clock.fetch_add(1, Ordering::Relaxed);
        if let Some(view) = views.get(&key) {
            view.last_used.store(now, Ordering::Relaxed);
            return Ok(Arc::clone(view));
        }
        self.ensure_capacity(&mut views)?;
        let view = Arc::new(View::new(self.db.clone(), key, self.single_node));
        view.last_used.store(now, Ordering::Relaxed);
        views.insert(key, Arc::clone(&view));
        Ok(view)
    }

    // Summing up the memory of all views is slow. It happens only in four cases: before every 64th view is
    // added; after a large one is loaded; when the number of views is at its limit; and periodically in the background.
    fn ensure_capacity(&self, views: &mut HashMap<MailboxKey, Arc<View>>) -> Result<()> {
        if views.len() >= self.most_views {
            self.evict_idle(views, self.most_views - self.most_views.div_ceil(8));
        } else if views.len().is_multiple_of(64) {
            self.evict_idle(views, usize::MAX);
        }
        if views.len() >= self.most_views {
            return Err(Error::Overloaded("limit of open mailboxes reached".into()));
        }
        Ok(())
    }

    /// Evicts idle views while all views together exceed the memory limit.
    pub(in crate::mailstore) fn trim(&self) {
        self.evict_idle(&mut self.views.lock(), usize::MAX);
    }

    // Evicts idle views, least recently used first, until the cache holds at most `most` views and is within
    // the memory limit.
    fn evict_idle(&self, views: &mut HashMap<MailboxKey, Arc<View>>, most: usize) {
        let mut octets: u64 = views.values().map(|view| view.octets()).sum();
        if views.len() <= most && octets <= self.most_octets {
            return;
        }
        let mut idle: Vec<_> = views
            .iter()
            .filter(|(_, view)| Arc::strong_count(view) == 1)
            .map(|(key, view)| (view.last_used.load(Ordering::Relaxed), *key, view.octets()))
            .collect();
        idle.sort_unstable_by_key(|(used, ..)| *used);
        for (_, key, of_view) in idle {
            if views.len() <= most && octets <= self.most_octets {
                return;
            }
            views.remove(&key);
            octets -= of_view;
        }
    }

    // Removes this view from the cache, unless another view of the mailbox has already replaced it.
    fn forget(&self, view: &Arc<View>) {
        let mut views = self.views.lock();
        let key = view.mailbox;
        if views.get(&key).is_some_and(|known| Arc::ptr_eq(known, view)) {
            views.remove(&key);
        }
    }

    /// Returns the view if the mailbox is open.
    pub(in crate::mailstore) fn find(&self, mailbox: MailboxKey) -> Option<Arc<View>> {
        self.views.lock().get(&mailbox).cloned()
    }

    /// Applies the deltas of a commit to the views.
    pub(in crate::mailstore) fn push(&self, deltas: CommitDeltas) {
        for push in deltas {
            if let Some(view) = self.find(push.mailbox)
                && !view.apply(push)
            {
                catch_up_soon(view);
            }
        }
    }

    /// Marks the view stale, because it may lack a commit with an unknown outcome.
    pub(in crate::mailstore) fn mark_stale(&self, mailbox: MailboxKey) {
        if let Some(view) = self.find(mailbox) {
            view.mark_behind();
            catch_up_soon(view);
        }
    }

    /// Like [`Self::mark_stale`], for a commit that may still be on its way. A view that is loaded or updated
    /// before that commit lands would miss it on a single node, which otherwise trusts its deltas.
    pub(in crate::mailstore) fn doubt(&self, mailbox: MailboxKey) {
        self.mark_stale(mailbox);
        if self.single_node
            && let Ok(view) = self.entry(mailbox)
        {
            view.doubt();
        }
    }

    /// Invalidates the view after the mailbox was deleted, or renamed from INBOX.
    pub(in crate::mailstore) fn invalidate(&self, mailbox: MailboxKey) {
        if let Some(view) = self.views.lock().remove(&mailbox) {
            view.mark_gone();
        }
    }
}

// The deltas of commits may arrive slightly out of order, so this function first yields to other tasks. If a
// delta is still missing then, it updates the view from the store, so that sessions in IDLE are notified.
fn catch_up_soon(view: Arc<View>) {
    let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
    runtime.spawn(async move {
        tokio::task::yield_now().await;
        if view.is_behind()
            && let Err(error) = view.catch_up().await
        {
            tracing::debug!(%error, account = %view.account(), mailbox = %view.mailbox(), "view update failed");
        }
    });
}
