//! Decides what becomes of the copies that this node keeps for other nodes. It drops a copy only if the
//! primary region shows that the message is safe (invariant I11 in docs/develop/architecture.md), or if the
//! message was withdrawn. If the accepting node is silent or has lost the message, this node hands it over.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures::{StreamExt, stream};
use parking_lot::Mutex;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::Entry;
use sterna_storage_transfer::standby::{HeldCopy, Kept, Original, Protection, Receipt};
use sterna_storage_types::{BodyId, Result};
use tokio::time::Instant;

use super::accept::{BackupMx, Inner, Orphans};
use super::hand_over::{HAND_OVERS_PARALLEL, HELD_CHECK_INTERVAL, PRIMARY_PROBE_INTERVAL};
use super::peers::{self, OriginalState, Request};
use crate::deliver::Envelope;

/// Shortest interval at which a backup node checks its copies.
const COPIES_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node may be silent before the others hand over its mail. A hand-over is idempotent, so this
/// delay only saves uploads during a restart.
const TAKE_OVER_SILENCE: Duration = Duration::from_secs(15);

/// What the checks remember until the node restarts.
#[derive(Default)]
struct History {
    /// For each node that does not answer, the time of the first question that it has left unanswered.
    silent: BTreeMap<u64, Instant>,
    /// The bodies of copies that are damaged, or that the primary region has refused. A repaired copy has a new body.
    refused: Mutex<HashSet<BodyId>>,
}

impl BackupMx {
    /// Checks the copies at intervals, and never returns.
    pub(super) async fn check_copies_forever(&self) {
        let mut history = History::default();
        loop {
            let begun = Instant::now();
            let pause = match self.check_copies(&mut history).await {
                Ok(()) => (begun.elapsed() * 4).clamp(COPIES_CHECK_INTERVAL, HELD_CHECK_INTERVAL),
                Err(error) => {
                    // Meaning: the primary region or this node's disk did not answer; the copies stay.
                    // Remedy: nothing, unless it repeats.
                    tracing::warn!(%error, "cannot check the copies of other nodes' held mail, retrying");
                    PRIMARY_PROBE_INTERVAL
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Checks each copy once. A failure for one copy does not stop the checks of the others.
    async fn check_copies(&self, history: &mut History) -> Result<()> {
        let mut unanswered = HashSet::new();
        let mut orphans = Orphans::default();
        let mut outcome = Ok(());
        let mut after = None;
        loop {
            let page = self.inner.store.copy_page(after).await?;
            let Some(last) = page.last() else { break };
            after = Some(last.original.body);
            // The accepting nodes are asked first. A message that one of them has released by then has its
            // receipt in the primary region, and is not uploaded again.
            let states = self.original_states(&page, history, &mut unanswered).await;
            let protections = self.protections(&page).await?;
            let mut checks = Vec::new();
            for copy in page {
                let state = states.get(&copy.original.body).copied().unwrap_or(OriginalState::Held);
                if state == OriginalState::Gone && copy.receipt.is_none() {
                    orphans.messages += 1;
                    orphans.oldest = orphans.oldest.max(self.now().since(copy.original.created));
                }
                checks.push((copy, state, protections.get(&copy.original.body).copied()));
            }
            let refused = &history.refused;
            let mut results = stream::iter(checks)
                .map(|(copy, state, protection)| Box::pin(self.check_copy(copy, state, protection, refused)))
                .buffer_unordered(HAND_OVERS_PARALLEL);
            while let Some(result) = results.next().await {
                outcome = outcome.and(result);
            }
        }
        history.silent.retain(|node, _| unanswered.contains(node));
        *self.inner.orphans.lock() = orphans;
        outcome
    }

    /// Asks the accepting nodes about the originals, except the nodes in `unanswered`. The messages of a node
    /// that has been silent for long are `Gone`; those of other silent nodes are left out.
    async fn original_states(
        &self,
        page: &[HeldCopy],
        history: &mut History,
        unanswered: &mut HashSet<u64>,
    ) -> HashMap<BodyId, OriginalState> {
        let mut by_node = BTreeMap::<u64, Vec<_>>::new();
        for HeldCopy { node, original, .. } in page {
            by_node.entry(*node).or_default().push((original.id, original.body));
        }
        let mut states = HashMap::new();
        for (node, originals) in by_node {
            let bodies: Vec<BodyId> = originals.iter().map(|(_, body)| *body).collect();
            let asked = Instant::now();
            if !unanswered.contains(&node) {
                let request = Request::States(originals);
                match peers::ask::<Vec<OriginalState>>(&*self.inner.peers, node, request).await {
                    Ok(answers) => {
                        states.extend(bodies.into_iter().zip(answers));
                        continue;
                    }
                    Err(error) => tracing::debug!(node, %error, "cannot ask a node about its held mail"),
                }
                unanswered.insert(node);
            }
            if history.silent.entry(node).or_insert(asked).elapsed() >= TAKE_OVER_SILENCE {
                states.extend(bodies.into_iter().map(|body| (body, OriginalState::Gone)));
            }
        }
        states
    }

    /// Returns the protection of the copies that have a receipt, if the primary region is available.
    async fn protections(&self, page: &[HeldCopy]) -> Result<HashMap<BodyId, Protection>> {
        let primary = &self.inner.primary;
        if !primary.is_available() {
            return Ok(HashMap::new());
        }
        let receipts: Vec<_> =
            page.iter().filter_map(|copy| Some((copy.original.body, copy.receipt?))).collect();
        let protections = self.note_outage(primary.protection(&receipts).await)?;
        Ok(receipts.into_iter().map(|(body, _)| body).zip(protections).collect())
    }

    async fn check_copy(
        &self,
        copy: HeldCopy,
        state: OriginalState,
        protection: Option<Protection>,
        refused: &Mutex<HashSet<BodyId>>,
    ) -> Result<()> {
        let Inner { store, primary, .. } = &*self.inner;
        let Original { id, body: original, .. } = copy.original;
        if state == OriginalState::Withdrawn {
            return store.drop_copy(&copy).await;
        }
        if let Some((receipt, protection)) = copy.receipt.zip(protection) {
            return self.release_copy(&copy, receipt, protection).await;
        }
        if copy.receipt.is_some() || !primary.is_available() {
            return Ok(());
        }
        let receipt = match self.note_outage(primary.receipt(original).await)? {
            Some(receipt) => receipt,
            None if state == OriginalState::Held || refused.lock().contains(&copy.body) => return Ok(()),
            None => match self.hand_over_copy(&copy).await {
                Ok(receipt) => receipt,
                Err(error) if error.is_temporary() => return Err(error),
                Err(error) => {
                    // Meaning: the primary region refuses the message, or the copy is damaged.
                    // Remedy: see [undeliverable messages](docs/operate/regions.md#undeliverable-messages).
                    tracing::error!(%id, %error, "cannot hand over the copy of a held message, keeping it here");
                    refused.lock().insert(copy.body);
                    return Ok(());
                }
            },
        };
        match receipt.is_awaited {
            true => store.set_copy_receipt(&copy, Some(receipt)).await,
            false => store.drop_copy(&copy).await,
        }
    }

    /// Hands a copy over, under the operation id of its original.
    async fn hand_over_copy(&self, copy: &HeldCopy) -> Result<Receipt> {
        let Original { id, created, body, body_size } = copy.original;
        let payload = self.inner.store.read(copy.body, body_size..u64::MAX).await?;
        let envelope = Envelope { holds_on_failure: true, ..Envelope::decode(&payload)? };
        let _memory = self.reserve(body_size).await?;
        // Another node may have handed the message over during the wait for memory.
        if let Some(receipt) = self.note_outage(self.inner.primary.receipt(body).await)? {
            return Ok(receipt);
        }
        let message = self.inner.store.read(copy.body, 0..body_size).await?;
        let receipt =
            self.commit(&Entry::new(id, created, body, body_size, payload), envelope, &message).await?;
        // Meaning: the backup node that had accepted the message is silent or has lost it.
        // Remedy: nothing.
        tracing::info!(%id, node = copy.node, "held message of another node handed over");
        Ok(receipt)
    }

    /// Drops the copy of a message that was handed over, if its protection allows that.
    async fn release_copy(&self, copy: &HeldCopy, receipt: Receipt, protection: Protection) -> Result<()> {
        let Inner { store, primary, .. } = &*self.inner;
        let Original { id, body: original, body_size, .. } = copy.original;
        match protection {
            Protection::Missing | Protection::Staged => return Ok(()),
            Protection::Safe => {}
            Protection::AfterLoss if primary.has_hand_over(original, receipt).await? => {
                Box::pin(self.supply_body(&Kept { id, body: copy.body, body_size, receipt })).await?;
            }
            Protection::AfterLoss => return store.set_copy_receipt(copy, None).await,
        }
        store.drop_copy(copy).await
    }
}
