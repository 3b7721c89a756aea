//! Logins on several nodes, with counts of their hashes and calls.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain, TemporaryPassword};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{AccountId, ClusterKey, Secret, Timestamp, boxed};

use crate::throttle::SOURCE_FAILURES;
use crate::{Authenticator, LOGIN_FAILURES, LoginConfig, LoginError, LoginPeers, Protocol, SharedLoginCache};

const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

#[derive(Default)]
struct Network {
    caches: Vec<Arc<SharedLoginCache>>,
    /// The receiver and the request of each call.
    calls: Vec<(u64, Bytes)>,
    silent: Option<u64>,
}

struct Peers {
    own: u64,
    network: Arc<Mutex<Network>>,
}

#[boxed]
impl LoginPeers for Peers {
    fn own(&self) -> u64 {
        self.own
    }

    fn nodes(&self) -> Arc<[u64]> {
        (0..self.network.lock().caches.len() as u64).collect()
    }

    fn holders(&self) -> Arc<[u64]> {
        self.nodes()
    }

    async fn call(&self, node: u64, request: Bytes, timeout: Duration) -> Option<Bytes> {
        let cache = {
            let mut network = self.network.lock();
            network.calls.push((node, request.clone()));
            (network.silent != Some(node)).then(|| network.caches[node as usize].clone())
        };
        if cache.is_none() {
            tokio::time::sleep(timeout).await;
        }
        Some(cache?.answer(self.own, &request))
    }
}

struct Cluster {
    directory: Directory,
    nodes: Vec<Authenticator>,
    network: Arc<Mutex<Network>>,
}

impl Cluster {
    async fn new(nodes: u64) -> Self {
        let key = ClusterKey::from(Secret::new([1; 32]));
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
        let config =
            LoginConfig { hash_memory_kib: 64, hash_passes: 1, scram: false, ..LoginConfig::default() };
        let network = Arc::<Mutex<Network>>::default();
        let start = |own| {
            let node = Authenticator::new(directory.clone(), &config).expect("valid costs");
            let peers = Box::new(Peers { own, network: network.clone() });
            let cache = SharedLoginCache::new(peers, key.clone(), config.cache_idle);
            network.lock().caches.push(cache.clone());
            node.set_shared_cache(cache);
            node
        };
        let nodes = (0..nodes).map(start).collect();
        Self { directory, nodes, network }
    }

    async fn hash(&self, password: &str) -> Secret<String> {
        self.nodes[0].passwords().hash(password).await.expect("hashes")
    }

    /// Adds an account with the password `right`.
    async fn add(&self, name: &str) -> AccountId {
        let address = format!("{name}@a.example").parse().expect("address");
        let new = NewAccount { password_hash: Some(self.hash("right").await), ..NewAccount::at(address) };
        self.directory.create_account(new, async |_, _| Ok(())).await.expect("made").id
    }

    async fn update(&self, account: AccountId, update: impl Fn(&mut Account) + Send + Sync) {
        let update = |account: &mut Account| {
            update(account);
            Ok(())
        };
        self.directory.update_account(account, update).await.expect("updated");
    }

    async fn login(&self, node: usize, login: &str, password: &str) -> Result<(), LoginError> {
        let password = Secret::new(password.to_owned());
        let outcome = self.nodes[node].verify(login, &password, HOME, Protocol::Imap).await.map(drop);
        // The task that notifies the account's node holds a further reference.
        let cache = self.nodes[node].shared.shared_cache.get().expect("set");
        while Arc::strong_count(cache) > 2 {
            tokio::task::yield_now().await;
        }
        outcome
    }

    /// Returns the hashes of each node since the last call.
    fn take_hashes(&self) -> Vec<usize> {
        self.nodes.iter().map(|node| node.passwords().checks.swap(0, Ordering::Relaxed)).collect()
    }

    fn take_all_hashes(&self) -> usize {
        self.take_hashes().into_iter().sum()
    }

    /// Returns the calls about verified passwords, without those that count guesses.
    fn take_calls(&self) -> Vec<(u64, Bytes)> {
        let mut calls = std::mem::take(&mut self.network.lock().calls);
        calls.retain(|(_, request)| request[0] <= 2);
        calls
    }
}

#[tokio::test(start_paused = true)]
async fn password_is_hashed_once_on_any_nodes() {
    const ACCOUNTS: usize = 20;
    for nodes in [1, 2, 10] {
        let cluster = Cluster::new(nodes as u64).await;
        for account in 0..ACCOUNTS {
            let name = format!("user{account}");
            cluster.add(&name).await;
            for turn in 0..2 * nodes {
                assert_eq!(cluster.login((account + turn) % nodes, &name, "right").await, Ok(()));
            }
        }
        assert_eq!(cluster.take_all_hashes(), ACCOUNTS, "{nodes} nodes");
        let calls = cluster.take_calls().len();
        assert!(
            calls <= 2 * ACCOUNTS * (nodes + 1) && (calls == 0) == (nodes == 1),
            "{calls} calls of {nodes} nodes"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn entry_opens_no_changed_or_other_account() {
    let cluster = Cluster::new(5).await;
    let ann = cluster.add("ann").await;
    assert_eq!(cluster.login(0, "ann", "right").await, Ok(()));
    let other = cluster.hash("other").await;
    let bob = cluster.add("bob").await;
    cluster.update(bob, |account| account.password_hash = Some(other.clone())).await;
    assert_eq!(cluster.login(1, "bob", "right").await, Err(LoginError::Invalid));
    cluster.take_hashes();
    cluster.update(ann, |account| account.enabled = false).await;
    assert_eq!(cluster.login(1, "ann", "right").await, Err(LoginError::Disabled));
    assert_eq!(cluster.take_all_hashes(), 0, "the entry was found");
    cluster.update(ann, |account| account.enabled = true).await;
    for (node, hash) in [(2, Some(other)), (3, None)] {
        cluster.update(ann, |account| account.password_hash.clone_from(&hash)).await;
        assert_eq!(cluster.login(node, "ann", "right").await, Err(LoginError::Invalid));
    }
}

#[tokio::test(start_paused = true)]
async fn temporary_password_is_not_shared() {
    let cluster = Cluster::new(2).await;
    let ann = cluster.add("ann").await;
    let expires = Timestamp::now().plus(Duration::from_secs(3600));
    let temporary = TemporaryPassword { hash: cluster.hash("for a tool").await, expires };
    cluster.update(ann, |account| account.temporary_password = Some(temporary.clone())).await;
    assert_eq!(cluster.login(0, "ann", "for a tool").await, Ok(()));
    cluster.update(ann, |account| account.temporary_password = None).await;
    assert_eq!(cluster.login(1, "ann", "for a tool").await, Err(LoginError::Invalid));
}

#[tokio::test(start_paused = true)]
async fn guesses_are_hashed_and_locked_where_they_arrive() {
    let cluster = Cluster::new(3).await;
    cluster.add("ann").await;
    assert_eq!(cluster.login(0, "ann", "right").await, Ok(()));
    cluster.take_hashes();
    cluster.take_calls();
    for login in ["ann", "nobody"] {
        for node in 0..3 {
            for wrong in 0..LOGIN_FAILURES {
                assert_eq!(cluster.login(node, login, &wrong.to_string()).await, Err(LoginError::Invalid));
            }
        }
        assert!(matches!(cluster.login(1, login, "right").await, Err(LoginError::Locked { .. })));
        assert_eq!(cluster.take_hashes(), [LOGIN_FAILURES; 3], "{login}");
        assert_eq!(cluster.take_calls().len(), 4 * LOGIN_FAILURES, "{login}");
    }
}

#[tokio::test(start_paused = true)]
async fn simultaneous_guesses_on_all_nodes_count_together() {
    let cluster = Cluster::new(3).await;
    cluster.add("ann").await;
    assert_eq!(cluster.login(0, "ann", "right").await, Ok(()));
    for login in ["ann", "nobody"] {
        let mut guesses = tokio::task::JoinSet::new();
        for network in 0..60_u8 {
            let node = cluster.nodes[usize::from(network % 3)].clone();
            guesses.spawn(async move {
                let source = IpAddr::V4(Ipv4Addr::new(198, 18, network, 1));
                node.verify(login, &Secret::new(network.to_string()), source, Protocol::Imap).await.map(drop)
            });
        }
        let mut replies = guesses.join_all().await;
        replies.retain(|reply| !matches!(reply, Err(LoginError::Locked { .. })));
        // Two guesses may have the same short fingerprint.
        assert!((30..=33).contains(&replies.len()), "{login}: {replies:?}");
    }
    assert_eq!(cluster.login(0, "ann", "right").await, Ok(()), "a known source stays open");
}

#[tokio::test(start_paused = true)]
async fn cached_password_passes_queue_unless_source_guesses() {
    let cluster = Cluster::new(3).await;
    cluster.add("ann").await;
    assert_eq!(cluster.login(0, "ann", "right").await, Ok(()));
    let held = cluster.nodes[1].passwords().hold_low_slots().await;
    assert_eq!(cluster.login(1, "ann", "right").await, Ok(()));
    drop(held);

    let held = cluster.nodes[2].passwords().hold_low_slots().await;
    // Paused time passes only when no task can go on.
    let wait = Duration::from_secs(1);
    for number in 0..SOURCE_FAILURES {
        let login = format!("nobody{number}");
        assert!(tokio::time::timeout(wait, Box::pin(cluster.login(2, &login, "wrong"))).await.is_err());
    }
    let mut login = Box::pin(cluster.login(2, "ann", "right"));
    assert!(tokio::time::timeout(wait, &mut login).await.is_err());
    drop(held);
    assert_eq!(login.await, Ok(()));
    assert_eq!(cluster.take_hashes(), [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn entries_outlast_restarts_of_one_node_after_another() {
    let cluster = Cluster::new(4).await;
    cluster.add("ann").await;
    assert_eq!(cluster.login(0, "ann", "right").await, Ok(()));
    for node in &cluster.nodes {
        node.shared.shared_cache.get().expect("set").restart(Duration::from_secs(3600));
        cluster.nodes[0].shared.settings().successes.recent.invalidate_all();
        assert_eq!(cluster.login(0, "ann", "right").await, Ok(()));
    }
    assert_eq!(cluster.take_all_hashes(), 1);
}

#[tokio::test(start_paused = true)]
async fn silent_node_delays_only_first_logins() {
    let cluster = Cluster::new(3).await;
    cluster.network.lock().silent = Some(2);
    let log_in_everywhere = async |name: String| {
        let whom = cluster.add(&name).await.to_string();
        for node in [0, 1] {
            // A login from a known source is not counted as a guess, which would take further calls.
            let shared = &cluster.nodes[node].shared;
            let keys = shared.attempt_keys(&whom, None, HOME, 0);
            shared.throttle.lock().add_known(keys, std::time::Instant::now());
            let start = tokio::time::Instant::now();
            assert_eq!(cluster.login(node, &name, "right").await, Ok(()));
            assert!(start.elapsed() < Duration::from_millis(150));
        }
    };
    for account in 0..60 {
        log_in_everywhere(format!("user{account}")).await;
    }
    let unanswered = cluster.take_calls().iter().filter(|(node, _)| *node == 2).count();
    assert_eq!(unanswered, 2 * 3, "each node gives up after three calls");
    assert_eq!(cluster.take_all_hashes(), 60, "the second node has the entry");

    cluster.network.lock().silent = None;
    tokio::time::sleep(Duration::from_secs(30)).await;
    for account in 60..120 {
        log_in_everywhere(format!("user{account}")).await;
    }
    assert!(cluster.take_calls().iter().filter(|(node, _)| *node == 2).count() > 3, "the node is used again");
    assert_eq!(cluster.take_all_hashes(), 60);
}

#[tokio::test(start_paused = true)]
async fn only_listed_nodes_ask_and_tell() {
    let cluster = Cluster::new(2).await;
    let cache = cluster.network.lock().caches[0].clone();
    let request = |kind: u8| [&[kind][..], &[7; 32]].concat();
    for (from, request) in [(2, request(2)), (1, request(9)), (1, request(2)[..32].to_vec()), (1, Vec::new())]
    {
        assert!(cache.answer(from, &request).is_empty(), "{from} {request:?}");
    }
    assert_eq!(cache.answer(1, &request(1))[..], [0]);
    cache.answer(1, &request(2));
    assert_eq!(cache.answer(1, &request(1))[..], [1]);
    assert!(cache.answer(2, &request(1)).is_empty());
}
