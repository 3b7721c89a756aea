//! Tells a backup node when a message that it has handed over would survive the loss of the primary region
//! (`docs/develop/decisions.md#backup-mx`). The hand-over's transaction also writes a request to each standby. The
//! standby finds the request in its replica, and deletes it once it has the message for good.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::{body_after, has_body, is_queued, withdraw_standby};
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::table::Value;
use sterna_storage_kv::{Database, Pager, RangeOptions, Transaction, data_loss};
use sterna_storage_types::{BodyId, Result, boxed};

use super::body_copy::{STANDBY_PAGE, is_copied};
use super::derived::{self, DerivedBody};
use super::hand_over_tables::{
    CONFIRMATION_REQUESTS, CONFIRMING_STANDBYS, DERIVATION_PARTS, DERIVATIONS, LONG_DERIVATIONS, Request,
};
use crate::backup::Findings;

/// Interval at which a standby looks whether its replica has applied its own answers.
const APPLIED_INTERVAL: Duration = Duration::from_millis(200);
/// The wait for the replica ends after this many looks, a minute, since a request may be written again.
const APPLIED_LOOKS: usize = 300;

/// What the primary region has made of a held message. Stored inside other records, so it must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// Id of the message's body in the primary region.
    pub body: BodyId,
    /// Whether a standby was asked to confirm the message.
    pub is_awaited: bool,
    /// Number of data losses before the hand-over.
    losses: u64,
}

#[boxed]
impl Receipt {
    /// Returns whether the message's body is still recorded in the database.
    pub async fn has_body(&self, tx: &mut Transaction) -> Result<bool> {
        has_body(tx, self.body).await
    }
}

/// How well a message is protected against the loss of the primary region, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protection {
    /// The database has lost commits since the hand-over, as in a promotion. The message, or only its body,
    /// may be gone.
    AfterLoss,
    /// A standby lacks the hand-over or the body.
    Missing,
    /// The standbys have the message, but one has the body only in its replica. Packing will move the body to
    /// a segment, and does not always wait until the standby has copied that segment. Or the message is still
    /// queued, or a standby lacks a further body that delivery has made from it.
    Staged,
    /// The standbys have the message for good, or the message was deleted.
    Safe,
}

/// The standbys for which a backup node keeps its mail. By default there are none.
#[derive(Clone, Default)]
pub struct Standbys {
    own: Option<u64>,
    is_member: Option<Arc<dyn Fn(u64) -> bool + Send + Sync>>,
}

#[boxed]
impl Standbys {
    /// Selects all registered standbys that are still nodes of the cluster, as `is_member` decides. `own` is
    /// this node if it is a standby: it counts even before it has registered.
    pub fn new(own: Option<u64>, is_member: impl Fn(u64) -> bool + Send + Sync + 'static) -> Self {
        Self { own, is_member: Some(Arc::new(is_member)) }
    }

    /// Asks each standby to confirm the message. `tx` must be the transaction of the hand-over, or a later
    /// one. `held` and `body` are the ids of the body on the backup node and in the primary region.
    pub async fn request(&self, tx: &mut Transaction, held: BodyId, body: BodyId) -> Result<Receipt> {
        let nodes = self.nodes(tx).await?;
        for node in &nodes {
            CONFIRMATION_REQUESTS.at(*node, held).set(tx, &Request { body, is_staged: false });
        }
        let is_awaited = !nodes.is_empty();
        if is_awaited {
            derived::track(tx, held, body, nodes);
        }
        let losses = if is_awaited { data_loss::count(tx).await? } else { 0 };
        Ok(Receipt { body, is_awaited, losses })
    }

    /// Returns the protection of each message. `messages` must be sorted by the id of the held body, and `tx`
    /// must have begun after their hand-overs.
    pub async fn protection(
        &self,
        tx: &mut Transaction,
        messages: &[(BodyId, Receipt)],
    ) -> Result<Vec<Protection>> {
        let (Some((first, _)), Some((last, _))) = (messages.first(), messages.last()) else {
            return Ok(Vec::new());
        };
        let losses = data_loss::count(tx).await?;
        let at_best = |receipt: &Receipt| match receipt.losses == losses {
            true => Protection::Safe,
            false => Protection::AfterLoss,
        };
        let mut found: HashMap<_, _> =
            messages.iter().map(|(held, receipt)| (*held, at_best(receipt))).collect();
        for node in self.nodes(tx).await? {
            let requests = CONFIRMATION_REQUESTS.of(node).between(*first, *last);
            let mut open = tx.range(requests, RangeOptions::SNAPSHOT);
            while let Some((key, value)) = open.next().await? {
                // The range also contains the requests of other backup nodes.
                let (_, held) = CONFIRMATION_REQUESTS.parse(&key)?;
                let Some(protection) = found.get_mut(&held) else { continue };
                let is_staged = Request::from_value(&value)?.is_staged;
                *protection =
                    (*protection).min(if is_staged { Protection::Staged } else { Protection::Missing });
            }
        }
        Ok(messages.iter().map(|(held, _)| found[held]).collect())
    }

    async fn nodes(&self, tx: &mut Transaction) -> Result<Vec<u64>> {
        let mut nodes = Vec::from_iter(self.own);
        let Some(is_member) = &self.is_member else { return Ok(nodes) };
        let registered = tx.range(CONFIRMING_STANDBYS.all(), RangeOptions::SNAPSHOT).collect().await?;
        for node in CONFIRMING_STANDBYS.keys(&registered)? {
            if is_member(node) && self.own != Some(node) {
                nodes.push(node);
            }
        }
        Ok(nodes)
    }
}

/// Records whether a node is a standby, so that all backup nodes keep their mail for it or stop doing so.
#[boxed]
pub async fn register(metadata: &Database, node: u64, is_standby: bool) -> Result<()> {
    let key = CONFIRMING_STANDBYS.key(node);
    let change = metadata.run_idempotent(async |tx| {
        let was_standby = tx.get(&key).await?.is_some();
        if is_standby && !was_standby {
            tx.set(key.clone(), Bytes::new());
        } else if was_standby && !is_standby {
            tx.clear(key.clone());
            withdraw_standby(tx, node);
        }
        Ok(())
    });
    change.await
}

/// The databases with which a standby answers requests.
pub struct Confirmer<'a> {
    /// The standby's node id.
    pub node: u64,
    /// The metadata, as read and written through the primary region.
    pub metadata: &'a Database,
    /// The standby's replica of the metadata. Whatever it has applied is in the node's log on disk, so a
    /// promotion keeps it.
    pub replica: &'a Database,
    /// Records of the copied objects; `None` if a promotion would use the primary region's bucket.
    pub records: Option<&'a Database>,
}

#[boxed]
impl Confirmer<'_> {
    /// Answers the requests that the replica has now.
    pub async fn answer_requests(&self) -> Result<()> {
        let mut pager = Pager::new(CONFIRMATION_REQUESTS.of(self.node).range(), STANDBY_PAGE);
        while let Some(page) = pager.next(self.replica).await? {
            // Another standby with the same bucket may have found damage in a copy that this one counts.
            let damaged = Findings::new(self.replica, Place::Standby).paths().await?;
            let mut answers = Vec::new();
            for (key, value) in page {
                let request = Request::from_value(&value)?;
                match self.protection(request.body, &damaged).await? {
                    Protection::Safe => answers.push(Answer { key, body: request.body, value: None }),
                    Protection::Staged if !request.is_staged => {
                        let value = Some(Request { is_staged: true, ..request }.to_value());
                        answers.push(Answer { key, body: request.body, value });
                    }
                    _ => {}
                }
            }
            self.send(&answers).await?;
        }
        Ok(())
    }

    async fn protection(&self, body: BodyId, damaged: &BTreeSet<Path>) -> Result<Protection> {
        let Some(records) = self.records else { return Ok(Protection::Safe) };
        let own = self.body_protection(records, body, damaged).await?;
        if own != Protection::Safe {
            return Ok(own);
        }
        let derived = DerivedBody::all(self.replica, body).await?;
        let bodies: Vec<BodyId> = derived.iter().map(|it| it.id).chain([body]).collect();
        for id in bodies {
            // Delivery may make further bodies from one that is queued.
            if is_queued(&mut self.replica.begin(), id).await?
                || self.body_protection(records, id, damaged).await? != Protection::Safe
            {
                return Ok(Protection::Staged);
            }
        }
        let is_complete = DerivedBody::all(self.replica, body).await? == derived;
        Ok(if is_complete { Protection::Safe } else { Protection::Staged })
    }

    async fn body_protection(
        &self,
        records: &Database,
        body: BodyId,
        damaged: &BTreeSet<Path>,
    ) -> Result<Protection> {
        match body_after(&mut self.replica.begin(), body).await?.filter(|(id, _)| *id == body) {
            // The replica has applied the hand-over, so the body was deleted later.
            None => Ok(Protection::Safe),
            Some((_, None)) => Ok(Protection::Staged),
            Some((_, Some(object))) if damaged.contains(&object.path()) => Ok(Protection::Missing),
            Some((_, Some(object))) if is_copied(records, object).await? => Ok(Protection::Safe),
            Some(_) => Ok(Protection::Missing),
        }
    }

    /// Sets or deletes requests, and waits until the replica shows that. Otherwise a lagging standby would
    /// repeat its answers, and thereby lengthen the log that it still has to receive.
    async fn send(&self, answers: &[Answer]) -> Result<()> {
        let Some(last) = answers.last() else { return Ok(()) };
        let write = self.metadata.run_idempotent(async |tx| {
            for Answer { key, body, value } in answers {
                match value {
                    Some(value) => tx.set(key.clone(), value.clone()),
                    None => {
                        tx.clear(key.clone());
                        tx.clear_range(DERIVATIONS.of(*body).and(self.node).range());
                        tx.clear_range(LONG_DERIVATIONS.of(*body).and(self.node).range());
                        tx.clear_range(DERIVATION_PARTS.of(*body).and(self.node).range());
                    }
                }
            }
            Ok(())
        });
        write.await?;
        for _ in 0..APPLIED_LOOKS {
            if self.replica.begin().get_snapshot(&last.key).await? == last.value {
                break;
            }
            tokio::time::sleep(APPLIED_INTERVAL).await;
        }
        Ok(())
    }
}

/// The new state of a request. Without a value, the request is deleted.
struct Answer {
    key: Bytes,
    body: BodyId,
    value: Option<Bytes>,
}
