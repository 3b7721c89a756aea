//! Changes of flags, their results, and the STOREs that wait to share the next commit of their mailbox.

use std::collections::HashMap;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{
    AccountId, FlagMask, Flags, MailboxKey, ModSeq, OperationId, Result, SystemFlag, Uid, UidSet,
};
use tokio::sync::oneshot;

/// Most STOREs in one commit. Further ones wait for the lock themselves.
const SHARED_COMMIT_STORES: usize = 32;

/// A change of flags (RFC 9051 §6.4.6).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlagChange {
    /// `+FLAGS`.
    Add(Flags),
    /// `-FLAGS`.
    Remove(Flags),
    /// `FLAGS`.
    Replace(Flags),
    /// `FLAGS` by a user that may change only the flags in the mask. All other flags stay as they are.
    ReplaceSome(Flags, FlagMask),
}

impl FlagChange {
    pub(in crate::mailstore) fn marks_as_deleted(&self) -> bool {
        match self {
            Self::Add(flags) | Self::Replace(flags) => flags.system.contains(SystemFlag::Deleted),
            Self::ReplaceSome(flags, mask) => mask.restrict(flags).system.contains(SystemFlag::Deleted),
            Self::Remove(_) => false,
        }
    }
}

/// Result of STORE.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoreFlagsResult {
    /// UID and new MODSEQ of each message that had its flags changed, sorted by UID.
    pub changed: Vec<(Uid, ModSeq)>,
    /// Messages that were not changed because their MODSEQ is above `unchanged_since` (MODIFIED, RFC 7162
    /// §3.1.3).
    pub modified: UidSet,
}

pub(in crate::mailstore) struct WaitingStore {
    pub(in crate::mailstore) uids: UidSet,
    pub(in crate::mailstore) change: FlagChange,
    pub(in crate::mailstore) unchanged_since: Option<ModSeq>,
    pub(in crate::mailstore) own_seen: Option<AccountId>,
    /// Set if the leader makes the change for another node.
    pub(in crate::mailstore) operation: Option<OperationId>,
    /// Gets `None` if nothing was committed.
    pub(in crate::mailstore) answer: oneshot::Sender<Result<Option<StoreFlagsResult>>>,
}

/// The STOREs for the next commit of each mailbox, in order of arrival.
#[derive(Default)]
pub(in crate::mailstore) struct WaitingStores(Mutex<HashMap<MailboxKey, Vec<WaitingStore>>>);

impl WaitingStores {
    /// Adds a STORE. Returns whether it is the first one, or `None` if the commit is full.
    pub(in crate::mailstore) fn add(&self, mailbox: MailboxKey, store: WaitingStore) -> Option<bool> {
        let mut all = self.0.lock();
        let waiting = all.entry(mailbox).or_default();
        if waiting.len() == SHARED_COMMIT_STORES {
            return None;
        }
        waiting.push(store);
        Some(waiting.len() == 1)
    }

    /// Removes the STOREs of a mailbox, and returns those that were not cancelled.
    pub(in crate::mailstore) fn take(&self, mailbox: MailboxKey) -> Vec<WaitingStore> {
        let mut waiting = self.0.lock().remove(&mailbox).unwrap_or_default();
        waiting.retain(|store| !store.answer.is_closed());
        waiting
    }
}
