//! The handle of the spam filter's store.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use sterna_storage_kv::Database;
use sterna_storage_types::{AccountId, ClusterKey, Result, Timestamp, boxed};
use tokio::sync::watch;

use super::records::Owner;
use super::sealing::Sealer;

/// Maximum owners that a process remembers as outdated. Others are noted again with their next message.
const OUTDATED_OWNERS: usize = 100;
/// Number of counters for changes of sender lists. Accounts share them, so that their memory is fixed.
const LIST_VERSIONS: usize = 1024;

/// Stores examples, models, reputation and lists of senders. Cheap to clone.
#[derive(Clone)]
pub struct SpamStore {
    pub(super) mail: Database,
    pub(super) config: Database,
    pub(super) sealer: Arc<Sealer>,
    /// The owners with models of an earlier release that this process has lately used.
    outdated: Arc<Mutex<HashSet<Owner>>>,
    /// Counts the additions to `outdated`.
    noted: watch::Sender<u64>,
    list_versions: Arc<[AtomicU64; LIST_VERSIONS]>,
}

#[boxed]
impl SpamStore {
    /// Creates the store in the mail database and the directory's database. [`Self::knowledge`] uses only the
    /// latter.
    pub fn new(mail: Database, config: Database, cluster_key: ClusterKey) -> Self {
        Self {
            mail,
            sealer: Arc::new(Sealer::new(config.clone(), cluster_key)),
            config,
            outdated: Arc::default(),
            noted: watch::Sender::new(0),
            list_versions: Arc::new([const { AtomicU64::new(0) }; LIST_VERSIONS]),
        }
    }

    /// Notes in memory that an owner's models lack their languages.
    pub fn note_outdated(&self, owner: Owner) {
        let mut outdated = self.outdated.lock();
        if outdated.len() < OUTDATED_OWNERS && outdated.insert(owner) {
            self.noted.send_modify(|count| *count += 1);
        }
    }

    /// Returns a value that changes when [`Self::take_outdated`] has a further owner.
    pub fn watch_outdated(&self) -> watch::Receiver<u64> {
        self.noted.subscribe()
    }

    /// Returns the noted owners, and forgets them.
    pub fn take_outdated(&self) -> HashSet<Owner> {
        std::mem::take(&mut *self.outdated.lock())
    }

    /// Returns a number that rises at least whenever [`Self::change_sender_lists`] of this handle or its clones has
    /// succeeded for the owner. A cache must take it before it reads the lists.
    pub fn lists_version(&self, owner: Owner) -> u64 {
        match owner {
            Owner::Account(account) => self.list_version_of(account).load(Ordering::Acquire),
            Owner::Domain(_) => 0,
        }
    }

    pub(super) fn raise_lists_version(&self, account: AccountId) {
        self.list_version_of(account).fetch_add(1, Ordering::Release);
    }

    fn list_version_of(&self, account: AccountId) -> &AtomicU64 {
        &self.list_versions[account.0 as usize % LIST_VERSIONS]
    }

    /// Returns the time of the store clock.
    pub async fn now(&self) -> Result<Timestamp> {
        self.mail.now().await
    }

    /// Wraps the keys of all domains with the newest cluster key, and adds a new key to each. Safe to repeat.
    pub async fn renew_keys(&self) -> Result<()> {
        self.sealer.renew_all().await
    }
}
