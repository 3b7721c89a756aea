//! Passes other nodes' calls about held mail to the backup MX, which starts after the cluster port opens.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_gateway_delivery::backup_mx::{BackupMx, NO_HOLDING_STORE};
use sterna_storage_raft::NodeId;

/// The backup MX that answers, if this node has one. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct HoldingCalls(Arc<Mutex<Option<BackupMx>>>);

/// Guard under which a backup MX answers the calls of other nodes.
#[must_use]
pub struct Answering(HoldingCalls);

impl HoldingCalls {
    pub(crate) fn answer_with(&self, mx: BackupMx) -> Answering {
        *self.0.lock() = Some(mx);
        Answering(self.clone())
    }

    pub(crate) async fn answer(&self, from: NodeId, request: &Bytes) -> Bytes {
        let mx = self.0.lock().clone();
        match mx {
            Some(mx) => mx.answer(from.0, request).await,
            None => BackupMx::refusal(NO_HOLDING_STORE),
        }
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        self.0.0.lock().take();
    }
}
