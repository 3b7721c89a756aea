//! Repairs this node's damaged messages from the copies of the other nodes (invariant I14 in
//! docs/develop/architecture.md). A damaged copy counts as missing, so the accepting node sends it again.

use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{Result, boxed};

use super::accept::{BackupMx, Inner};
use super::hand_over::HAND_OVER_BATCH;
use super::peers::{self, PEER_CALL_TIMEOUT, Request};

#[boxed]
impl BackupMx {
    /// Repairs the messages that have a finding, if one of `nodes` has a sound copy.
    pub(super) async fn repair_damaged(&self, nodes: &[u64]) -> Result<()> {
        let store = &self.inner.store;
        let damaged = store.reported_bodies().await?;
        if damaged.is_empty() || nodes.is_empty() {
            return Ok(());
        }
        let mut after = None;
        loop {
            let page = store.page(after, HAND_OVER_BATCH).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after = Some(last.id);
            for entry in &page {
                // A finding can outlast the repair. A read error confirms it.
                if !damaged.contains(&entry.body)
                    || !store.bodies().is_damaged(entry.body).await.unwrap_or(true)
                {
                    continue;
                }
                for node in nodes {
                    let Err(error) = self.repair_from(*node, entry).await else { break };
                    tracing::debug!(node, id = %entry.id, %error, "damaged held message not repaired");
                }
            }
        }
    }

    async fn repair_from(&self, node: u64, entry: &Entry) -> Result<()> {
        let Inner { store, peers, .. } = &*self.inner;
        let _memory = self.reserve(entry.body_size).await?;
        let mut message: Vec<u8> = Vec::with_capacity(entry.body_size as usize);
        while (message.len() as u64) < entry.body_size {
            let request = Request::Read { body: entry.body, offset: message.len() as u64 };
            let ((), part) =
                peers::call(&**peers, node, peers::encode(request, &[]), PEER_CALL_TIMEOUT).await?;
            if part.is_empty() {
                break;
            }
            message.extend_from_slice(&part);
        }
        store.bodies().rewrite(entry.body, &message).await?;
        // Meaning: a backup node has repaired a message that was damaged on its disk.
        // Remedy: check the disk.
        tracing::warn!(id = %entry.id, node, "damaged held message repaired from another node");
        // The damage may have failed a hand-over.
        if entry.held { self.retry(entry.id).await } else { Ok(()) }
    }
}
