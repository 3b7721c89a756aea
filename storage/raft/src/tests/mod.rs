//! Tests of groups with real voters and folders, on a simulated network with seeded faults.

mod codec;
mod commit_notices;
mod comparison;
mod conformance;
mod damage;
mod faults;
mod frontend;
mod leader_loss;
mod local_replica;
mod log;
mod membership;
mod network;
mod old_copies;
mod read_index;
mod released;
mod rewrite;
mod serving;
mod snapshots;

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use sterna_storage_kv::engine::TRANSACTION_LIFETIME;

use network::Net;

use super::{ElectionTiming, Group, GroupConfig, GroupRegistry, NodeId, RemoteEngine, Role};
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{Error, Result};

/// Shorter timeouts than a server uses, so that tests run fast.
const TIMING: ElectionTiming = ElectionTiming {
    heartbeat: Duration::from_millis(60),
    election_min: Duration::from_millis(300),
    election_max: Duration::from_millis(500),
};

/// Nodes of one group.
struct Cluster {
    net: Net,
    folder: tempfile::TempDir,
    groups: BTreeMap<NodeId, Arc<Group>>,
    life: Duration,
    log_kept_octets: u64,
    timing: ElectionTiming,
    notice_delay: Duration,
}

impl Cluster {
    fn new(seed: u64, life: Duration) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        Self {
            net: Net::new(seed),
            folder,
            groups: BTreeMap::new(),
            life,
            log_kept_octets: 64 * 1024,
            timing: TIMING,
            notice_delay: Duration::from_millis(2),
        }
    }

    /// Creates a group with this number of voters and waits for a leader.
    async fn of(voters: u64, seed: u64) -> Self {
        Self::living(voters, seed, TRANSACTION_LIFETIME).await
    }

    async fn living(voters: u64, seed: u64, life: Duration) -> Self {
        Self::new(seed, life).with_voters(voters).await
    }

    async fn with_voters(mut self, voters: u64) -> Self {
        for node in 1..=voters {
            self.open(NodeId(node)).await.expect("opens");
        }
        self.bootstrap().await;
        self
    }

    /// Makes all open nodes voters, and waits until each knows that. Until then, only the first one can lead.
    async fn bootstrap(&self) {
        let members: Vec<NodeId> = self.groups.keys().copied().collect();
        self.groups[&NodeId(1)].bootstrap(&members).await.expect("makes the group");
        self.leader().await;
        wait_until(|| self.groups.values().all(|group| group.is_member() && group.route.knows_voters()))
            .await;
    }

    fn config(&self, node: NodeId) -> GroupConfig {
        GroupConfig {
            memtable_octets: 64 * 1024,
            log_segment_octets: 128 * 1024,
            log_retention_octets: self.log_kept_octets,
            transaction_life: self.life,
            value_look: Duration::from_millis(200),
            timing: self.timing,
            commit_notice_delay: self.notice_delay,
            ..GroupConfig::new("mail", self.folder.path().join(node.to_string()), node)
        }
    }

    async fn open(&mut self, node: NodeId) -> Result<Arc<Group>> {
        let begun = Instant::now();
        let group = loop {
            match Group::open(self.config(node), self.net.of(node)).await {
                // A dropped group releases its folder a moment later.
                Err(Error::Unavailable(text)) if begun.elapsed() < PATIENCE => {
                    assert!(text.contains("another process"), "{text}");
                    tokio::time::sleep(STEP).await;
                }
                outcome => break outcome?,
            }
        };
        self.join(node, group.clone());
        Ok(group)
    }

    fn join(&mut self, node: NodeId, group: Arc<Group>) {
        let groups = Arc::new(GroupRegistry::default());
        groups.add(group.clone());
        self.net.add(node, groups);
        self.groups.insert(node, group);
    }

    /// Stops a node as if its process were killed.
    fn kill(&mut self, node: NodeId) {
        self.net.remove(node);
        self.groups.remove(&node);
    }

    async fn leader(&self) -> NodeId {
        let mut leader = None;
        wait_until(|| {
            let leads = |group: &&Arc<Group>| group.status().role == Role::Leader;
            let newest = self.groups.values().filter(leads).max_by_key(|group| group.status().term);
            leader = newest.map(|group| group.config.node);
            leader.is_some()
        })
        .await;
        leader.expect("a leader was found")
    }

    /// Adds a node as a learner.
    async fn learner(&mut self) -> Arc<Group> {
        let node = NodeId(1 + self.groups.len() as u64);
        let group = self.open(node).await.expect("opens");
        self.groups[&NodeId(1)].add_learner(node).await.expect("adds");
        wait_until(|| group.status().role == Role::Learner).await;
        group
    }

    fn others(&self, node: NodeId) -> Vec<NodeId> {
        self.groups.keys().copied().filter(|other| *other != node).collect()
    }

    async fn follower(&self) -> NodeId {
        self.others(self.leader().await)[0]
    }

    fn database(&self, node: NodeId) -> Database {
        Database::new(self.groups[&node].clone()).with_commit_unknown_timeout(Duration::from_secs(3))
    }

    /// Returns the engine of a node without a replica.
    fn remote(&self) -> Arc<RemoteEngine> {
        let node = NodeId(100);
        let voters = self.groups.keys().copied().collect();
        Arc::new(RemoteEngine::new("mail", node, voters, self.net.of(node), self.life))
    }

    /// Stops all heartbeats and elections once the members agree. Returns the leader and a follower.
    async fn stop_timers(&self) -> (Arc<Group>, Arc<Group>) {
        count_surely(&self.database(self.leader().await), 0).await;
        self.groups.values().for_each(|group| group.raft.runtime_config().elect(false));
        let leader = self.groups[&self.leader().await].clone();
        let vote = |group: &Arc<Group>| group.stored_vote().map(|stored| stored.vote);
        wait_until(|| self.groups.values().all(|group| vote(group) == vote(&leader))).await;
        self.assert_equal().await;
        self.groups.values().for_each(|group| group.raft.runtime_config().tick(false));
        (leader, self.groups[&self.follower().await].clone())
    }

    /// Asserts that all nodes have the same state.
    async fn assert_equal(&self) {
        self.leader().await;
        // A follower can apply a committed entry before the leader does.
        let last = self.groups.values().map(|group| group.status().applied_entries).max().expect("has nodes");
        for group in self.groups.values() {
            wait_until(|| group.status().applied_entries >= last).await;
        }
        let mut first = None;
        for (node, group) in &self.groups {
            let hash = group.hash().await.expect("hashes");
            assert_eq!(*first.get_or_insert(hash), hash, "node {node}");
        }
    }
}

/// Groups close on separate threads: wait for them, so that their folders are not removed too early.
impl Drop for Cluster {
    fn drop(&mut self) {
        self.groups.keys().for_each(|node| self.net.remove(*node));
        self.groups.clear();
        let folders = std::fs::read_dir(self.folder.path()).expect("lists").flatten();
        let locks: Vec<File> =
            folders.filter_map(|folder| File::open(folder.path().join("lock")).ok()).collect();
        let (told, ended) = mpsc::channel();
        std::thread::spawn(move || told.send(locks.iter().try_for_each(File::lock)));
        if !matches!(ended.recv_timeout(PATIENCE), Ok(Ok(()))) {
            self.folder.disable_cleanup(true);
        }
    }
}

const PATIENCE: Duration = Duration::from_secs(60);
const STEP: Duration = Duration::from_millis(5);

async fn wait_until(mut condition: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < PATIENCE, "timed out");
        tokio::time::sleep(STEP).await;
    }
}

/// Repeats an attempt until it has a result.
async fn wait_for<T>(mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(result) = attempt().await {
            return result;
        }
        assert!(begun.elapsed() < PATIENCE, "timed out");
        tokio::time::sleep(STEP).await;
    }
}

/// Runs a membership change and retries it as long as the error is one that asks for a retry.
async fn until_done(change: impl AsyncFn() -> Result<()>) {
    let begun = Instant::now();
    loop {
        match change().await {
            Ok(()) => return,
            Err(error)
                if error.to_string().ends_with(": repeat the command") && begun.elapsed() < PATIENCE => {}
            Err(error) => panic!("{error}"),
        }
    }
}

async fn added(group: &Group, node: NodeId) {
    until_done(async || group.add_voter(node).await).await;
}

/// Increments the key `count` and writes a key for `number`. This takes effect only once per number, even if
/// the response is lost.
async fn count_once(database: &Database, number: u64) -> Result<()> {
    let operation = sterna_storage_types::OperationId::derived(&[b"count", &number.to_be_bytes()]);
    let add = async |tx: &mut Transaction| {
        tx.add("count", 1);
        tx.set(format!("k{number:06}"), vec![number as u8; 300]);
        Ok(())
    };
    database.run_once(operation, add).await
}

/// Retries [`count_once`] until it succeeds.
async fn count_surely(database: &Database, number: u64) {
    let begun = Instant::now();
    while let Err(error) = count_once(database, number).await {
        assert!(error.is_temporary(), "{error}");
        assert!(begun.elapsed() < PATIENCE, "timed out: {error}");
    }
}

async fn counted(database: &Database) -> u64 {
    let begun = Instant::now();
    loop {
        match database.run(async |tx| tx.get(b"count").await).await {
            Ok(value) => {
                return value
                    .map_or(0, |value| u64::from_le_bytes(value[..].try_into().expect("eight octets")));
            }
            Err(error) => assert!(error.is_temporary() && begun.elapsed() < PATIENCE, "{error}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_leader_loses_no_acknowledged_commits() {
    let mut cluster = Cluster::of(3, 1).await;
    for number in 0..20 {
        let node = NodeId(1 + number % 3);
        count_surely(&cluster.database(node), number).await;
    }
    let killed = cluster.leader().await;
    cluster.kill(killed);
    let survivor = cluster.others(killed)[0];
    count_surely(&cluster.database(survivor), 20).await;
    assert_eq!(counted(&cluster.database(survivor)).await, 21);
    cluster.open(killed).await.expect("opens");
    assert_eq!(counted(&cluster.database(killed)).await, 21);
    cluster.assert_equal().await;
}
