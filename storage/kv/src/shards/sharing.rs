//! Each node keeps a lease that lists its duties. All nodes compute the owners of the shards from the leases.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use sterna_storage_types::{Result, boxed};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::duty::{Duty, Shards};
use super::set::{Shard, ShardSet};
use super::worker::Worker;
use crate::liveness::LastSeen;
use crate::table::{Counter, Value, presets};
use crate::{Database, KeyRange, RangeOptions, Transaction, Watch, tables, test_limits};

/// Interval at which a node renews its lease.
const RENEW_INTERVAL: Duration = Duration::from_secs(3);
/// A node removes a lease that has not changed for this long, by that node's monotonic clock.
const LEASE_TIMEOUT: Duration = Duration::from_secs(12);
/// Shortest time between two renewals, since a watch may fail or complete without a change.
const LEAST_INTERVAL: Duration = Duration::from_millis(200);
/// Nodes from which the work is divided into blocks. Fewer nodes save too few keys to pay for the further reads.
const BLOCKS_NODES: usize = 4;
/// Accounts from which it is. With less mail, the blocks of a short time would leave most nodes without work.
const BLOCKS_ACCOUNTS: u64 = 512;

tables! {
    /// A node's duties, one bit for each in four octets; then a number that differs with each renewal.
    pub(crate) WORKER_LEASES: Bytes {
        key: [b"Wl", node: u64],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// Exists once the work is divided into blocks: see [`ShardSet::block_bits`]. It follows the leases, so that one
    /// read returns both.
    pub(crate) BLOCK_BITS: Counter {
        key: [b"Wm"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// Changes when a lease is added or removed, or lists other duties, and with [`BLOCK_BITS`].
    pub(crate) WORKERS_REVISION: Counter {
        key: [b"Wr"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

/// Another sign of life of this node, which the commit of its lease carries.
pub trait Renewal: Send + Sync {
    /// Adds the writes.
    fn write(&self, tx: &mut Transaction);

    /// Notes that they have been committed.
    fn committed(&self);
}

/// A node's share in the background work; cheap to clone.
#[derive(Clone)]
pub struct WorkSharing {
    shards: [Shards; Duty::ALL.len()],

    /// The database and this node's id, if other nodes use the database.
    shared: Option<(Database, u64)>,
    /// The number of leases at the last renewal.
    nodes: Arc<AtomicUsize>,
    carried: Option<Arc<dyn Renewal>>,
}

/// The leases of all nodes, by node id.
type Sightings = BTreeMap<u64, LastSeen<Bytes>>;

#[boxed]
impl WorkSharing {
    /// Gives all shards of these duties to this process, which is the only one that uses its database.
    pub fn alone(duties: &[Duty]) -> Self {
        let owned = |duty| if duties.contains(&duty) { ShardSet::ALL } else { ShardSet::default() };
        Self {
            shards: Duty::ALL.map(|duty| Shards::new(owned(duty))),
            shared: None,
            nodes: Arc::default(),
            carried: None,
        }
    }

    /// Shares these duties with other nodes. This node owns nothing until [`Self::run`] is called. With a
    /// `node_id`, a restarted node still has the lease of its earlier process.
    pub fn among_nodes(database: Database, node_id: Option<u64>, duties: &[Duty]) -> Self {
        let shared = (!duties.is_empty()).then(|| (database, node_id.unwrap_or_else(rand::random)));
        let sharing = Self { shared, ..Self::alone(&[]) };
        duties.iter().for_each(|duty| sharing.shards(*duty).offer(true));
        sharing
    }

    /// Lets each renewal of the lease also write `carried`. A node that is alone or has no duties keeps no lease.
    #[must_use]
    pub fn carrying(self, carried: Arc<dyn Renewal>) -> Self {
        Self { carried: Some(carried), ..self }
    }

    /// Returns the handle for the worker of a duty.
    pub fn shards(&self, duty: Duty) -> Shards {
        self.shards[duty as usize].clone()
    }

    /// Divides the work into blocks if the installation has become large enough, or doubles them so that each shard
    /// has one or two blocks of accounts. Blocks never shrink, because the ids of deleted accounts stay unused.
    pub async fn fit_blocks(&self, accounts: u64) -> Result<()> {
        let Some((database, _)) = &self.shared else { return Ok(()) };
        let present = self.shards(Duty::Expiry).owned().block_bits();
        let wanted = (accounts / 256).max(1).ilog2() as u8;
        if present >= Some(wanted)
            || self.nodes.load(Ordering::Relaxed) < BLOCKS_NODES
            || accounts < test_limits::lowered("blocks_accounts", BLOCKS_ACCOUNTS)
        {
            return Ok(());
        }
        let store = database.run_idempotent(async |tx| {
            tx.max(BLOCK_BITS.key(), wanted.into());
            WORKERS_REVISION.at().add(tx, 1);
            Ok(())
        });
        store.await?;
        // Meaning: the cluster has grown, and [divides its
        // work](docs/reference/rare-operations.md#background-work-in-a-cluster) anew.
        tracing::info!(accounts_per_block = 1_u64 << wanted, "background work divided into blocks");
        Ok(())
    }

    /// Runs a worker in the shards of its duty, until `stop` is cancelled.
    pub fn run_worker(&self, worker: Worker, stop: CancellationToken) -> BoxFuture<'static, ()> {
        let shards = worker.duty.map_or_else(Shards::all, |duty| self.shards(duty));
        worker.run(shards, stop)
    }

    /// Starts a task for each worker.
    pub fn spawn(&self, workers: Vec<Worker>, tasks: &TaskTracker, stop: &CancellationToken) {
        for worker in workers {
            tasks.spawn(self.run_worker(worker, stop.clone()));
        }
    }

    /// Keeps this node's lease and the metrics until `stop` is cancelled, then leaves the shards to the others.
    pub async fn run(self, stop: CancellationToken) {
        stop.run_until_cancelled(self.keep_lease()).await;
        if let Some((database, node)) = &self.shared {
            let leave = database.run(async |tx| {
                remove_lease(tx, *node);
                Ok(())
            });
            if let Err(error) = leave.await {
                // Meaning: background work is late.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(%error, "cannot release the lease for background work, it will expire");
            }
        }
    }

    async fn keep_lease(&self) {
        let mut seen = Sightings::new();
        loop {
            // After a failure the node keeps its shards: on a full disk, only deletions make room again.
            let changed = self.renew(&mut seen, Instant::now).await.unwrap_or_else(|error| {
                // Meaning: background work is late.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(%error, "cannot renew the lease for background work");
                // The other nodes may not have reached the store either.
                seen.clear();
                None
            });
            for duty in Duty::ALL {
                self.shards(duty).update_metrics(duty);
            }
            let wait = async {
                sleep(LEAST_INTERVAL).await;
                if let Some(changed) = changed
                    && changed.await.is_ok()
                {
                    return;
                }
                std::future::pending().await
            };
            let _ = timeout(RENEW_INTERVAL, wait).await;
        }
    }

    /// Renews this node's lease, removes expired ones, and assigns the shards. Returns a watch on the list of
    /// nodes, unless this process is alone. `clock` must be monotonic.
    async fn renew(&self, seen: &mut Sightings, clock: impl Fn() -> Instant) -> Result<Option<Watch>> {
        let Some((database, own)) = &self.shared else { return Ok(None) };
        let begun = clock();
        let duties: u32 =
            Duty::ALL.into_iter().filter(|duty| self.shards(*duty).is_offered()).map(Duty::bit).sum();
        let renew = database.run(async |tx| {
            let (mut leases, block_bits) = read_live(tx, seen, begun).await?;
            let value = Bytes::from([&duties.to_be_bytes()[..], &rand::random::<[u8; 8]>()].concat());
            WORKER_LEASES.at(*own).set(tx, &value);
            if let Some(carried) = &self.carried {
                carried.write(tx);
            }
            if leases.insert(*own, value).is_none_or(|before| duties_of(&before) != duties) {
                WORKERS_REVISION.at().add(tx, 1);
            }
            Ok((leases, block_bits, tx.watch(&WORKERS_REVISION.key()).await?))
        });
        let (leases, block_bits, changed) = renew.await?;
        if let Some(carried) = &self.carried {
            carried.committed();
        }
        self.nodes.store(leases.len(), Ordering::Relaxed);
        for (duty, shards) in Duty::ALL.into_iter().zip(&self.shards) {
            let nodes = leases.iter().filter(|(_, value)| duties_of(value) & duty.bit() != 0);
            let nodes = nodes.map(|(node, _)| *node);
            let owned: ShardSet =
                Shard::all().filter(|shard| shard.owner(nodes.clone()) == Some(*own)).collect();
            shards.assign(owned.with_block_bits(block_bits));
        }
        let now = clock();
        seen.retain(|node, _| leases.contains_key(node));
        for (node, value) in leases {
            seen.entry(node).or_insert_with(|| LastSeen::new(value.clone(), now)).update(value, now);
        }
        Ok(Some(changed))
    }
}

/// Reads the leases, and removes those that have expired at `now`. Also returns the size of the blocks.
async fn read_live(
    tx: &mut Transaction,
    seen: &Sightings,
    now: Instant,
) -> Result<(BTreeMap<u64, Bytes>, Option<u8>)> {
    let mut live = BTreeMap::new();
    let mut block_bits = None;
    let range = KeyRange::new(WORKER_LEASES.all().begin, BLOCK_BITS.all().end);
    for (key, value) in tx.range(range, RangeOptions::SNAPSHOT).collect().await? {
        if BLOCK_BITS.has(&key) {
            block_bits = Counter::from_value(&value).ok().map(|bits| bits.0.min(56) as u8);
            continue;
        }
        let node = WORKER_LEASES.parse(&key)?;
        if seen
            .get(&node)
            .is_some_and(|seen| *seen.value() == value && seen.unchanged_for(now) >= LEASE_TIMEOUT)
        {
            tx.add_read_conflict(KeyRange::key(&key));
            remove_lease(tx, node);
        } else {
            live.insert(node, value);
        }
    }
    Ok((live, block_bits))
}

fn remove_lease(tx: &mut Transaction, node: u64) {
    WORKER_LEASES.at(node).clear(tx);
    WORKERS_REVISION.at().add(tx, 1);
}

fn duties_of(lease: &[u8]) -> u32 {
    lease.first_chunk().map_or(0, |bits| u32::from_be_bytes(*bits))
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::AccountId;

    use super::*;
    use crate::MemoryEngine;

    async fn renew_all(nodes: &mut [(WorkSharing, Sightings)], now: Instant) {
        for (node, seen) in nodes {
            node.renew(seen, || now).await.expect("renews");
        }
    }

    fn each_has_one_owner(nodes: &[(WorkSharing, Sightings)], duty: Duty) -> bool {
        Shard::all().all(|shard| {
            nodes.iter().filter(|(node, _)| node.shards(duty).owned().contains(shard)).count() == 1
        })
    }

    #[tokio::test]
    async fn large_cluster_divides_work_into_blocks() {
        let database = Database::new(MemoryEngine::new());
        let node = |id| (WorkSharing::among_nodes(database.clone(), Some(id), &Duty::ALL), Sightings::new());
        let mut nodes = [1, 2, 3, 4].map(node);
        let mut block_bits = async |count: usize, accounts| {
            let nodes = &mut nodes[..count];
            renew_all(nodes, Instant::now()).await;
            nodes[count - 1].0.fit_blocks(accounts).await.expect("stored");
            renew_all(nodes, Instant::now()).await;
            let owned: Vec<_> = nodes.iter().map(|(node, _)| node.shards(Duty::Purges).owned()).collect();
            let owners = |id| owned.iter().filter(|shards| shards.has_account(AccountId(id))).count();
            assert!((0..5000).all(|id| owners(id) == 1));
            owned[0].block_bits()
        };
        assert_eq!(block_bits(3, 1_000_000).await, None);
        assert_eq!(block_bits(4, 511).await, None);
        assert_eq!(block_bits(4, 512).await, Some(1));
        assert_eq!(block_bits(4, 100_000).await, Some(8));
        assert_eq!(block_bits(4, 600).await, Some(8));
    }

    #[tokio::test]
    async fn shards_move_from_silent_and_stopped_nodes() {
        let database = Database::new(MemoryEngine::new());
        let node = |id, duties: &[Duty]| {
            (WorkSharing::among_nodes(database.clone(), Some(id), duties), Sightings::new())
        };
        let mut nodes = [node(1, &Duty::ALL), node(2, &[Duty::Packing]), node(3, &Duty::ALL)];
        let start = Instant::now();
        renew_all(&mut nodes, start).await;
        renew_all(&mut nodes[..2], start).await;
        assert!(each_has_one_owner(&nodes, Duty::Packing) && each_has_one_owner(&nodes, Duty::Indexing));
        assert!(nodes[1].0.shards(Duty::Indexing).owned().is_empty());

        renew_all(&mut nodes[..2], start + LEASE_TIMEOUT - RENEW_INTERVAL).await;
        assert!(each_has_one_owner(&nodes, Duty::Packing), "the silent node keeps its shards for a while");
        renew_all(&mut nodes[..2], start + LEASE_TIMEOUT).await;
        assert!(each_has_one_owner(&nodes[..2], Duty::Packing));

        let stop = CancellationToken::new();
        stop.cancel();
        nodes[1].0.clone().run(stop).await;
        renew_all(&mut nodes[..1], start + LEASE_TIMEOUT).await;
        assert_eq!(nodes[0].0.shards(Duty::Packing).owned(), ShardSet::ALL);
    }
}
