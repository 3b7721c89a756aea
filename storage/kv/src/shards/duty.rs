//! The kinds of background work, and the handle through which a worker learns its shards.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use metrics::{counter, describe_counter, describe_gauge, gauge};
use parking_lot::Mutex;
use sterna_storage_types::boxed;
use tokio::sync::watch;
use tokio::time::Instant;

use super::set::ShardSet;

const SHARDS: &str = "sterna_background_shards";
const DONE: &str = "sterna_background_done_total";
const AGE: &str = "sterna_background_oldest_task_age_seconds";

/// A kind of background work, which any number of workers may share. The numbers are stored in the leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// Packs staged bodies.
    Packing = 0,
    /// Deletes unreferenced bodies and objects.
    GarbageCollection = 1,
    /// Writes the search index.
    Indexing = 2,
    /// Purges expunged messages.
    Purges = 3,
    /// Runs the mail store's other deferred tasks.
    MailboxTasks = 4,
    /// Empties Junk and Trash, and warns of full mailboxes.
    Upkeep = 5,
    /// Notifies push services.
    Push = 6,
    /// Deletes expired records, samples the statistics, and converts old data.
    Expiry = 7,
    /// Makes the scheduled backups.
    Backup = 8,
    /// Trains the spam filter.
    SpamLearning = 9,
    /// Activates, rotates and deletes DKIM keys.
    DkimKeys = 10,
    /// Creates and sends the events of webhooks.
    Webhooks = 11,
    /// Makes accounts follow LDAP directories.
    DirectorySync = 12,
    /// Keeps the index of accounts current.
    AccountIndex = 13,
    /// Scrubs the bodies.
    Scrub = 14,
    /// Repacks older mail by account.
    Repacking = 15,
    /// Copies and verifies the objects of backups.
    BackupCopies = 16,
    /// Copies the objects that a restore has left in the backup.
    Restore = 17,
    /// Moves domains in from other mail servers.
    DomainMoves = 18,
    /// Runs the searches across accounts.
    Searches = 19,
}

impl Duty {
    /// All kinds, in the order of their numbers.
    pub const ALL: [Self; 20] = [
        Self::Packing,
        Self::GarbageCollection,
        Self::Indexing,
        Self::Purges,
        Self::MailboxTasks,
        Self::Upkeep,
        Self::Push,
        Self::Expiry,
        Self::Backup,
        Self::SpamLearning,
        Self::DkimKeys,
        Self::Webhooks,
        Self::DirectorySync,
        Self::AccountIndex,
        Self::Scrub,
        Self::Repacking,
        Self::BackupCopies,
        Self::Restore,
        Self::DomainMoves,
        Self::Searches,
    ];

    pub(super) fn bit(self) -> u32 {
        1 << self as u32
    }

    fn label(self) -> &'static str {
        match self {
            Self::Packing => "packing",
            Self::GarbageCollection => "garbage_collection",
            Self::Indexing => "indexing",
            Self::Purges => "purges",
            Self::MailboxTasks => "mailbox_tasks",
            Self::Upkeep => "upkeep",
            Self::Push => "push",
            Self::Expiry => "expiry",
            Self::Backup => "backup",
            Self::DkimKeys => "dkim_keys",
            Self::SpamLearning => "spam_learning",
            Self::Webhooks => "webhooks",
            Self::DirectorySync => "directory_sync",
            Self::AccountIndex => "account_index",
            Self::Scrub => "scrub",
            Self::Repacking => "repacking",
            Self::BackupCopies => "backup_copies",
            Self::Restore => "restore",
            Self::DomainMoves => "domain_moves",
            Self::Searches => "searches",
        }
    }

    /// Counts items that this node has finished.
    pub fn count_done(self, items: u64) {
        counter!(DONE, "kind" => self.label()).increment(items);
    }
}

/// Describes the metrics to the recorder, and registers them.
pub fn describe_metrics() {
    describe_gauge!(SHARDS, "Shards of background work that this node owns, of 256 for each kind");
    describe_counter!(
        DONE,
        "Bodies, messages, accounts or tasks that this node's background work has handled"
    );
    describe_gauge!(AGE, "Longest time that a due task in this node's shards can have waited for this node");
    for duty in Duty::ALL {
        duty.count_done(0);
        drop([SHARDS, AGE].map(|name| gauge!(name, "kind" => duty.label())));
    }
}

/// This node's shards of one duty; cheap to clone. Two nodes may briefly own the same shard, so each step of
/// the work must check its preconditions in the transaction that commits it.
#[derive(Clone)]
pub struct Shards {
    owned: watch::Sender<ShardSet>,
    /// For each worker, the time up to which it has done all due tasks; `None` while it sleeps, and once it has ended.
    caught_up: Arc<Mutex<Vec<Option<Instant>>>>,
    is_offered: Arc<AtomicBool>,
}

#[boxed]
impl Shards {
    pub(super) fn new(owned: ShardSet) -> Self {
        Self { owned: watch::Sender::new(owned), caught_up: Arc::default(), is_offered: Arc::default() }
    }

    /// Returns a handle with all shards, for work that is not shared with other nodes.
    pub fn all() -> Self {
        Self::new(ShardSet::ALL)
    }

    /// Returns the shards that this node owns now.
    pub fn owned(&self) -> ShardSet {
        *self.owned.borrow()
    }

    /// Waits until this node owns other shards than `known`.
    pub async fn changed_from(&self, known: ShardSet) {
        // This handle holds the sender, so the wait cannot fail.
        let _ = self.owned.subscribe().wait_for(|owned| *owned != known).await;
    }

    /// Sets whether this node takes part in the duty, from the next renewal of its lease on.
    pub fn offer(&self, is_offered: bool) {
        self.is_offered.store(is_offered, Ordering::Relaxed);
    }

    pub(super) fn is_offered(&self) -> bool {
        self.is_offered.load(Ordering::Relaxed)
    }

    /// Begins to watch a worker. Returns its place for [`Self::caught_up`].
    pub(super) fn add_worker(&self) -> usize {
        let mut caught_up = self.caught_up.lock();
        caught_up.push(Some(Instant::now()));
        caught_up.len() - 1
    }

    /// Records that a worker has done all tasks that were due at `time`, or with `None` that none waits for it.
    pub(super) fn caught_up(&self, place: usize, time: Option<Instant>) {
        self.caught_up.lock()[place] = time;
    }

    /// Records that a worker is awake.
    pub(super) fn resume(&self, place: usize) {
        self.caught_up.lock()[place].get_or_insert_with(Instant::now);
    }

    /// Returns the time up to which all workers have caught up.
    pub(super) fn caught_up_to(&self) -> Option<Instant> {
        self.caught_up.lock().iter().flatten().copied().min()
    }

    pub(super) fn assign(&self, shards: ShardSet) {
        self.owned.send_if_modified(|owned| std::mem::replace(owned, shards) != shards);
    }

    pub(super) fn update_metrics(&self, duty: Duty) {
        if self.owned().is_empty() {
            self.caught_up.lock().iter_mut().flatten().for_each(|time| *time = Instant::now());
        }
        let age = self.caught_up_to().map(|time| time.elapsed());
        gauge!(SHARDS, "kind" => duty.label()).set(self.owned().iter().count() as f64);
        gauge!(AGE, "kind" => duty.label()).set(age.unwrap_or_default());
    }
}
