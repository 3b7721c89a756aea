//! Keeps the newest snapshot of an open mailbox. Commits of this node are applied directly; missing commits
//! are read from the change log.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use sterna_storage_kv::{Database, Transaction, Watch};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, ModSeq, Result, boxed};
use tokio::sync::watch;
use tokio::time::Instant;

use super::load::{
    VIEW_CATCH_UP_COMMITS, load, read_changes, read_changes_ahead, read_counters, read_keywords,
};
use super::own_seen::OwnSeen;
use crate::mailstore::records::flag_ranges::KEYWORD_TABLES;
use crate::mailstore::records::mailbox::MAILBOX_COUNTERS;
use crate::mailstore::snapshots::commit_delta::CommitDelta;
use crate::mailstore::snapshots::snapshot::Snapshot;
use crate::mailstore::snapshots::update::{apply_commit, replay};

/// Memory of a view without its messages, in octets.
pub(crate) const VIEW_OCTETS: u64 = 2 * 1024;
/// Maximum commit deltas that a view buffers because they arrived before the delta of an earlier commit.
const VIEW_PENDING_PUSHES: usize = 64;

/// The newest snapshot of a mailbox, shared by all sessions of this node that have it open.
pub struct View {
    pub(super) db: Database,
    pub(super) mailbox: MailboxKey,
    current: ArcSwap<Snapshot>,
    pub(super) modseq_updates: watch::Sender<u64>,
    // Deltas that wait for an earlier delta, keyed by the MODSEQ that they start from. The lock also
    // serializes changes of `current`.
    pending: Mutex<BTreeMap<u64, CommitDelta>>,
    // Set if the view may lack commits for which no delta will arrive.
    stale: AtomicBool,
    // Set once a commit may land at any later time without a delta. Each refresh then reads the store.
    is_doubted: AtomicBool,
    invalidated: AtomicBool,
    catching_up: tokio::sync::Mutex<()>,
    // True if only this node commits to the store.
    pub(super) single_node: bool,
    // Whether a task watches for commits of other nodes.
    pub(super) follows_others: AtomicBool,
    // When this node last sent the leader a change whose reply updates the view.
    pub(super) last_call: Mutex<Option<Instant>>,
    pub(in crate::mailstore) last_used: AtomicU64,
    // State of each user that has the mailbox open with its own `\Seen` flags.
    own_seen: Mutex<HashMap<AccountId, Weak<OwnSeen>>>,
}

impl std::fmt::Debug for View {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("View").field("mailbox", &self.mailbox).finish()
    }
}

#[boxed]
impl View {
    /// Creates an empty view. Deltas are queued until [`Self::catch_up`] has read the mailbox.
    pub(in crate::mailstore) fn new(db: Database, mailbox: MailboxKey, single_node: bool) -> Self {
        Self {
            db,
            mailbox,
            current: ArcSwap::from_pointee(Snapshot::empty(0)),
            modseq_updates: watch::Sender::new(0),
            pending: Mutex::default(),
            stale: AtomicBool::new(true),
            is_doubted: AtomicBool::new(false),
            invalidated: AtomicBool::new(false),
            catching_up: tokio::sync::Mutex::default(),
            single_node,
            follows_others: AtomicBool::new(false),
            last_call: Mutex::default(),
            last_used: AtomicU64::new(0),
            own_seen: Mutex::default(),
        }
    }

    /// The account that owns the mailbox.
    pub fn account(&self) -> AccountId {
        self.mailbox.account
    }

    /// Id of the mailbox.
    pub fn mailbox(&self) -> MailboxId {
        self.mailbox.mailbox
    }

    /// Returns the user's own `\Seen` flags, which all sessions of that user share.
    pub(super) fn own_seen(&self, user: AccountId) -> Arc<OwnSeen> {
        let mut users = self.own_seen.lock();
        if let Some(known) = users.get(&user).and_then(Weak::upgrade) {
            return known;
        }
        users.retain(|_, known| known.strong_count() > 0);
        let new = Arc::new(OwnSeen::new(user));
        users.insert(user, Arc::downgrade(&new));
        new
    }

    /// Returns the newest snapshot in memory, without reading the store.
    pub fn snapshot(&self) -> Arc<Snapshot> {
        self.current.load_full()
    }

    /// Returns a snapshot that includes every commit acknowledged before the call. Fails with `NotFound` if
    /// the mailbox was deleted.
    pub async fn refresh(&self) -> Result<Arc<Snapshot>> {
        if self.is_gone() {
            return Err(Error::NotFound("mailbox".into()));
        }
        let gets_all_deltas = self.single_node && !self.is_doubted.load(Ordering::Acquire);
        if !gets_all_deltas || self.stale.load(Ordering::Acquire) || !self.has_snapshot() {
            self.catch_up().await?;
        }
        Ok(self.snapshot())
    }

    /// Whether a first snapshot was read.
    pub(in crate::mailstore) fn has_snapshot(&self) -> bool {
        self.current.load().highest_modseq > ModSeq(0)
    }

    /// Estimates the memory that the view takes.
    pub(in crate::mailstore) fn octets(&self) -> u64 {
        VIEW_OCTETS + self.current.load().octets()
    }

    pub(in crate::mailstore) fn mark_gone(&self) {
        self.invalidated.store(true, Ordering::Release);
        self.modseq_updates.send_modify(|_| {});
    }

    pub(super) fn is_gone(&self) -> bool {
        self.invalidated.load(Ordering::Acquire)
    }

    pub(in crate::mailstore) fn mark_behind(&self) {
        self.stale.store(true, Ordering::Release);
    }

    pub(super) fn doubt(&self) {
        self.is_doubted.store(true, Ordering::Release);
    }

    pub(in crate::mailstore) fn is_behind(&self) -> bool {
        self.stale.load(Ordering::Acquire)
    }

    /// Applies a commit of this node. Returns false if an earlier commit is missing.
    pub(in crate::mailstore) fn apply(&self, push: CommitDelta) -> bool {
        let mut pending = self.pending.lock();
        let mut snapshot = self.current.load_full();
        if push.to <= snapshot.highest_modseq {
            if push.uid_validity == snapshot.uid_validity {
                self.raise_uid_next(&snapshot, push.to, push.uid_next);
            }
            return true;
        }
        if self.has_snapshot() && push.uid_validity != snapshot.uid_validity {
            // Another node renamed INBOX: this id now has another name and UIDVALIDITY.
            self.mark_gone();
            return true;
        }
        if push.from != snapshot.highest_modseq {
            if pending.len() >= VIEW_PENDING_PUSHES {
                pending.clear();
            }
            // A delta without a MODSEQ of its own would have the key of the next one.
            if push.from != push.to {
                pending.insert(push.from.0, push);
            }
            self.stale.store(true, Ordering::Release);
            return false;
        }
        snapshot = apply_commit(&snapshot, push);
        while let Some(next) = pending.remove(&snapshot.highest_modseq.0) {
            snapshot = apply_commit(&snapshot, next);
        }
        let newest = snapshot.highest_modseq.0;
        self.current.store(snapshot);
        self.modseq_updates.send_replace(newest);
        pending.is_empty()
    }

    /// Reads the missing commits from the change log. If the change log does not reach back far enough, reads
    /// the whole mailbox.
    pub(in crate::mailstore) async fn catch_up(&self) -> Result<()> {
        self.catch_up_in(&mut self.db.begin()).await
    }

    /// Like [`Self::catch_up`], and returns a watch for later commits. With `expects_changes`, the changes are
    /// requested together with the counters.
    pub(in crate::mailstore) async fn catch_up_and_watch(&self, expects_changes: bool) -> Result<Watch> {
        let mut tx = self.db.begin();
        if !self.has_snapshot() {
            // A load has transactions of its own, and the watch must not begin at a later version.
            tx.read_version().await?;
        } else if expects_changes {
            read_changes_ahead(&mut tx, self.mailbox, self.snapshot().highest_modseq);
        }
        self.catch_up_in(&mut tx).await?;
        tx.watch(&MAILBOX_COUNTERS.key(self.mailbox)).await
    }

    async fn catch_up_in(&self, tx: &mut Transaction) -> Result<()> {
        let _turn = self.catching_up.lock().await;
        // Clear the flag before reading. If a commit is missed during the read, the flag is then set again.
        self.stale.store(false, Ordering::Release);
        match self.read_missing(tx).await {
            Ok(()) => Ok(()),
            Err(error) => {
                self.stale.store(true, Ordering::Release);
                if matches!(error, Error::NotFound(_)) {
                    self.mark_gone();
                }
                Err(error)
            }
        }
    }

    async fn read_missing(&self, tx: &mut Transaction) -> Result<()> {
        let mailbox = self.mailbox;
        let known = self.current.load().highest_modseq;
        if known > ModSeq(0) {
            let counters = read_counters(tx, self.mailbox).await?;
            let newest = counters.highest_modseq;
            self.check_is_same(counters.uid_validity)?;
            if known >= newest {
                let _pending = self.pending.lock();
                self.raise_uid_next(&self.snapshot(), newest, counters.uid_next);
                return Ok(());
            }
            tx.read_ahead(|| [KEYWORD_TABLES.key(mailbox)]);
            let changes = read_changes(tx, mailbox, known, newest, VIEW_CATCH_UP_COMMITS).await?;
            if let Some(changes) = changes {
                let keywords = Arc::new(read_keywords(tx, self.mailbox).await?);
                let uid_next = counters.uid_next;
                let follow = |current: &Snapshot| {
                    Arc::new(replay(current, &changes, Arc::clone(&keywords), uid_next, newest))
                };
                self.replace_snapshot(follow, newest, uid_next);
                return Ok(());
            }
        }
        let loaded = Arc::new(load(&self.db, mailbox).await?);
        if known > ModSeq(0) {
            self.check_is_same(loaded.uid_validity)?;
        }
        self.replace_snapshot(|_| Arc::clone(&loaded), loaded.highest_modseq, loaded.uid_next);
        Ok(())
    }

    // Returns `NotFound` if another node renamed INBOX (RFC 9051 §6.3.6): for sessions that have INBOX open,
    // the mailbox is gone.
    fn check_is_same(&self, uid_validity: u32) -> Result<()> {
        match self.current.load().uid_validity == uid_validity {
            true => Ok(()),
            false => Err(Error::NotFound("mailbox".into())),
        }
    }

    // Takes over the UIDNEXT that the mailbox had at `modseq`. Hidden records, such as quarantined mail and
    // uploads, take a UID but no MODSEQ. The caller holds the lock of `pending`.
    fn raise_uid_next(&self, current: &Snapshot, modseq: ModSeq, uid_next: u32) {
        if current.highest_modseq == modseq && current.uid_next < uid_next {
            let mut raised = current.clone();
            raised.uid_next = uid_next;
            self.current.store(Arc::new(raised));
        }
    }

    // Replaces the snapshot with a snapshot as of `modseq`, unless the current snapshot is at least as new.
    // Then applies the pending deltas.
    fn replace_snapshot(&self, make: impl Fn(&Snapshot) -> Arc<Snapshot>, modseq: ModSeq, uid_next: u32) {
        let mut pending = self.pending.lock();
        let current = self.current.load_full();
        if current.highest_modseq >= modseq {
            self.raise_uid_next(&current, modseq, uid_next);
            return;
        }
        let mut snapshot = make(&current);
        pending.retain(|_, push| push.to > snapshot.highest_modseq);
        while let Some(next) = pending.remove(&snapshot.highest_modseq.0) {
            snapshot = apply_commit(&snapshot, next);
        }
        if !pending.is_empty() {
            self.stale.store(true, Ordering::Release);
        }
        let newest = snapshot.highest_modseq.0;
        self.current.store(snapshot);
        self.modseq_updates.send_replace(newest);
    }
}
