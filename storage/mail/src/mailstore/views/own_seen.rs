//! The `\Seen` flags that a user has in another user's open mailbox, and the snapshots that include these
//! flags.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxKey, Result};
use tokio::sync::Mutex;

use crate::mailstore::records::own_seen::{self, OWN_SEEN_BLOCKS, OWN_SEEN_STATES, OwnSeenState, SeenBlock};
use crate::mailstore::snapshots::own_seen::SeenOverlay;
use crate::mailstore::snapshots::snapshot::Snapshot;

/// A user's own `\Seen` flags in an open mailbox, shared by all sessions of that user.
#[derive(Debug)]
pub(super) struct OwnSeen {
    pub(super) user: AccountId,
    pub(super) current: ArcSwapOption<Snapshot>,
    pub(super) loaded: Mutex<LoadedSeen>,
}

/// The user's `\Seen` flags as they were last read from the store.
#[derive(Debug, Default)]
pub(super) struct LoadedSeen {
    is_loaded: bool,
    state: OwnSeenState,
    overlay: SeenOverlay,
    /// The common snapshot from which the user's current snapshot was derived, and the MODSEQ of the user's
    /// flags at that time.
    source: Option<(Arc<Snapshot>, u64)>,
}

impl OwnSeen {
    pub(super) fn new(user: AccountId) -> Self {
        Self { user, current: ArcSwapOption::empty(), loaded: Mutex::default() }
    }
}

impl LoadedSeen {
    /// MODSEQ of the user's last change.
    pub(super) fn modseq(&self) -> u64 {
        self.state.modseq
    }

    /// Reads what the user has changed since the previous read.
    pub(super) async fn load(
        &mut self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        user: AccountId,
    ) -> Result<()> {
        let Some(state) = OWN_SEEN_STATES.at(mailbox, user).get_snapshot(tx).await? else { return Ok(()) };
        if self.is_loaded && state == self.state {
            return Ok(());
        }
        let is_same_kind = self.is_loaded && state.is_suspended == self.state.is_suspended;
        let changed = if is_same_kind { state.changed_since(self.state.modseq) } else { (0, u32::MAX) };
        let blocks = own_seen::blocks(mailbox, user, changed);
        let pairs = tx.range(blocks, RangeOptions::SNAPSHOT).collect().await?;
        let block =
            |(key, value): &(Bytes, Bytes)| Ok((OWN_SEEN_BLOCKS.parse(key)?.2, SeenBlock::decode(value)?));
        self.overlay.replace_blocks(changed, pairs.iter().map(block).collect::<Result<_>>()?);
        self.overlay.is_suspended = state.is_suspended;
        (self.state, self.is_loaded) = (state, true);
        Ok(())
    }

    /// Derives the user's snapshot from `common`. Returns `None` if nothing has changed since the last call.
    pub(super) fn derive(&mut self, common: Arc<Snapshot>) -> Option<Arc<Snapshot>> {
        let modseq = self.state.modseq;
        let is_same = |(known, at): &(Arc<Snapshot>, u64)| Arc::ptr_eq(known, &common) && *at == modseq;
        if self.source.as_ref().is_some_and(is_same) {
            return None;
        }
        let snapshot = Arc::new(self.overlay.apply(&common));
        self.source = Some((common, modseq));
        Some(snapshot)
    }
}
