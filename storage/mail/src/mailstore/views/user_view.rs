//! An open mailbox as one user sees it. In a shared mailbox, the user may have `\Seen` flags that are
//! separate from the owner's.

use std::sync::Arc;

use sterna_storage_types::{AccountId, Error, ModSeq, Result, boxed};
use tokio::sync::watch;

use super::own_seen::OwnSeen;
use super::view::View;
use crate::mailstore::snapshots::snapshot::Snapshot;

/// Maximum number of times that a mailbox is read while other sessions of the user keep changing it.
const ATTEMPTS: usize = 20;

/// A view for one user; cheap to clone.
#[derive(Debug, Clone)]
pub struct UserView {
    view: Arc<View>,
    own: Option<Arc<OwnSeen>>,
}

#[boxed]
impl UserView {
    /// Returns the view of a user that sees the common flags.
    pub fn common(view: Arc<View>) -> Self {
        Self { view, own: None }
    }

    /// Returns the view of a user that has `\Seen` flags of its own in this mailbox.
    pub(in crate::mailstore) fn with_own_seen(view: Arc<View>, user: AccountId) -> Self {
        let own = Some(view.own_seen(user));
        Self { view, own }
    }

    /// Returns the user if it has `\Seen` flags of its own.
    pub fn own_seen(&self) -> Option<AccountId> {
        self.own.as_ref().map(|own| own.user)
    }

    /// Returns a receiver that is notified of each new HIGHESTMODSEQ and of the mailbox's deletion. Commits
    /// of other nodes are watched for as long as the receiver exists. Must be called within a Tokio runtime.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.view.subscribe()
    }

    /// Returns a number that is equal for the views that share their memory, for as long as they exist.
    pub fn address(&self) -> usize {
        self.own.as_ref().map_or_else(|| Arc::as_ptr(&self.view).addr(), |own| Arc::as_ptr(own).addr())
    }

    /// Estimates the memory that the view takes. A user's own flags add a snapshot, and the common one from
    /// which it was derived.
    pub fn octets(&self) -> u64 {
        self.view.octets() + self.own.as_ref().map_or(0, |_| 2 * self.snapshot().octets())
    }

    /// Returns the newest snapshot in memory, without reading the store.
    pub fn snapshot(&self) -> Arc<Snapshot> {
        let own = self.own.as_ref().and_then(|own| own.current.load_full());
        own.unwrap_or_else(|| self.view.snapshot())
    }

    /// Returns whether [`Self::snapshot`] has all changes that the receivers of [`Self::subscribe`] were notified of.
    pub fn has_notified_changes(&self) -> bool {
        self.own.is_none() && !self.view.is_behind() && !self.view.is_gone()
    }

    /// Returns a snapshot that includes all commits up to `modseq`. Reads the store only if necessary.
    pub async fn including(&self, modseq: ModSeq) -> Result<Arc<Snapshot>> {
        match self.view.snapshot() {
            common if self.own.is_none() && common.highest_modseq >= modseq => Ok(common),
            _ => self.refresh().await,
        }
    }

    /// Returns a snapshot that includes every commit acknowledged before the call. Fails with `NotFound` if
    /// the mailbox was deleted.
    pub async fn refresh(&self) -> Result<Arc<Snapshot>> {
        let Some(own) = &self.own else { return self.view.refresh().await };
        let mut loaded = own.loaded.lock().await;
        for _ in 0..ATTEMPTS {
            let common = self.view.refresh().await?;
            loaded.load(&mut self.view.db.begin(), self.view.mailbox, own.user).await?;
            // The flags were read after the common snapshot. If the user's last change is not newer than that
            // snapshot, no change happened between the two reads. So flags and snapshot both show the state
            // at the snapshot's HIGHESTMODSEQ.
            if loaded.modseq() > common.highest_modseq.0 {
                continue;
            }
            if let Some(newer) = loaded.derive(common) {
                own.current.store(Some(newer));
            }
            return Ok(self.snapshot());
        }
        Err(Error::Overloaded("a mailbox changes faster than it can be read".into()))
    }
}
