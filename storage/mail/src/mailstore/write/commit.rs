//! Runs commits and updates the views of this node. If the outcome of a commit is unknown, marks the views
//! stale instead.

use parking_lot::Mutex;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::database::TransactionFn;
use sterna_storage_types::{Error, MailboxKey, Result};

use crate::mailstore::MailStore;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::cache::ViewCache;

impl MailStore {
    /// Runs and commits an idempotent closure. The closure itself must record the results of its operations.
    /// Updates the views of the mailboxes in `scope` before it returns.
    pub(in crate::mailstore) async fn commit_idempotent<T, F>(
        &self,
        scope: &[MailboxKey],
        body: F,
    ) -> Result<T>
    where
        T: Send,
        F: AsyncFn(&mut Transaction) -> Result<(T, CommitDeltas)>
            + for<'t> TransactionFn<'t, (T, CommitDeltas)>,
    {
        self.update_views_after(scope, self.inner.db.run_idempotent(body)).await
    }

    /// Like [`Self::commit_idempotent`], for closures that do not record their results. Applies the closure
    /// only once, even if a commit's outcome is unknown.
    pub(in crate::mailstore) async fn commit_exactly_once<T, F>(
        &self,
        scope: &[MailboxKey],
        body: F,
    ) -> Result<T>
    where
        T: Send,
        F: AsyncFn(&mut Transaction) -> Result<(T, CommitDeltas)>
            + for<'t> TransactionFn<'t, (T, CommitDeltas)>,
    {
        self.update_views_after(scope, self.run_exactly_once(body)).await
    }

    pub(in crate::mailstore) async fn update_views_after<T>(
        &self,
        scope: &[MailboxKey],
        commit: impl Future<Output = Result<(T, CommitDeltas)>>,
    ) -> Result<T> {
        let doubt = StaleViewGuard { views: &self.inner.views, scope };
        let outcome = commit.await;
        doubt.finish(&outcome);
        let (value, deltas) = outcome?;
        self.inner.views.push(deltas);
        Ok(value)
    }

    /// Runs a closure and applies it only once, even if a commit's outcome is unknown. Updates no views.
    pub async fn run_exactly_once<T, F>(&self, body: F) -> Result<T>
    where
        T: Send,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T>,
    {
        // Holds the result of the last attempt that ran the closure. This result is correct even if the
        // attempt that was committed is an earlier one. In that case the last attempt read the same state as
        // the committed attempt, and then failed with a conflict on the committed writes. The same state
        // gives the same result, provided that the closure uses no clocks or random numbers.
        let last = Mutex::new(None);
        let once = async |tx: &mut Transaction| {
            let result = body.call(tx).await?;
            *last.lock() = Some(result);
            Ok(())
        };
        self.inner.db.run_marked(once).await?;
        Ok(last.into_inner().expect("a new operation id has no stored result, so the closure ran"))
    }
}

/// Marks views stale when it is dropped, unless the commit's outcome is known. Using a guard ensures that the
/// views are also marked if the caller is cancelled.
struct StaleViewGuard<'a> {
    views: &'a ViewCache,
    scope: &'a [MailboxKey],
}

impl StaleViewGuard<'_> {
    fn finish<T>(self, outcome: &Result<T>) {
        if !matches!(outcome, Err(Error::CommitUnknown)) {
            std::mem::forget(self);
        }
    }
}

impl Drop for StaleViewGuard<'_> {
    fn drop(&mut self) {
        for mailbox in self.scope {
            self.views.doubt(*mailbox);
        }
    }
}
