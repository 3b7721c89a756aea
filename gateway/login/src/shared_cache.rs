//! The verified passwords that the nodes of a region share. Each account has two nodes that remember keyed
//! digests of its correct passwords. They never get a password, and never hash one for others
//! (`docs/develop/decisions.md#logins`).
//!
//! Likewise, one node counts the guesses at each login for all.
//!
//! A request is its kind and a digest. The response is [`KNOWN`] or [`UNKNOWN`]; any other response counts as a
//! failure.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use sterna_storage_types::circuit::{Circuit, Permit};
use sterna_storage_types::{Cache, ClusterKey, Live, Secret, boxed, spawn_detached};
use tokio::time::Instant;

use super::external::LOGIN_CACHE_ENTRIES;
use super::throttle::{Guesses, Key};

/// How long a login waits for the nodes that remember its account's password: about twice the time of a hash. In a
/// burst of logins it waits up to 3 seconds.
///
/// Past the limit: the node that the client is connected to hashes the password.
const SHARED_LOGIN_TIMEOUT: Duration = Duration::from_millis(100);
/// Each other call in flight adds this much to that timeout. In a burst of logins the answers are late, and a hash
/// would be later still.
const DELAY_PER_CALL: Duration = Duration::from_millis(10);
/// The longest timeout that results.
const LONGEST_DELAY: Duration = Duration::from_secs(3);
/// Number of nodes that remember an account's password, so that one of them can restart.
const HOLDERS: usize = 2;
/// Consecutive failures after which a node's accounts go to the other nodes. A single late response must not
/// move them, because each move costs a hash.
const FAILURES: u32 = 3;
/// Interval at which one login tries such a node again.
const PROBE_INTERVAL: Duration = Duration::from_secs(30);

const ASK: u8 = 1;
const TELL: u8 = 2;
/// Counts a guess. The response is [`KNOWN`] if the login is locked instead.
const COUNT: u8 = 3;
const UNCOUNT: u8 = 4;
const UNKNOWN: u8 = 0;
const KNOWN: u8 = 1;

/// The nodes that share their verified passwords, and authenticated calls to them.
#[boxed]
pub trait LoginPeers: Send + Sync {
    /// Returns the number of this node.
    fn own(&self) -> u64;

    /// Returns these nodes, this one included. No other node is asked, notified or answered.
    fn nodes(&self) -> Arc<[u64]>;

    /// Returns those of these nodes that remember passwords.
    fn holders(&self) -> Arc<[u64]>;

    /// Returns what [`SharedLoginCache::answer`] returns on `node`, or `None` after a failure or the timeout.
    async fn call(&self, node: u64, request: Bytes, timeout: Duration) -> Option<Bytes>;
}

/// This node's part of the shared cache, and its way to the other parts.
pub struct SharedLoginCache {
    peers: Box<dyn LoginPeers>,
    cluster_key: ClusterKey,
    digests: Live<Cache<[u8; 32], ()>>,
    guesses: Mutex<Guesses>,
    /// The circuit of each node, if the last call to it has failed.
    failing: Mutex<HashMap<u64, Circuit>>,
    /// Each call in flight holds a clone.
    calls: Arc<()>,
}

/// The result of [`SharedLoginCache::look_up`].
pub(crate) enum Lookup {
    /// A node has found that the password matches the hash.
    Verified,
    /// No node that has answered has the password. These entries are to be inserted if it is correct.
    Missing(Vec<Entry>),
}

/// The digest of a password, and the node that is to remember it.
pub(crate) struct Entry {
    node: u64,
    digest: [u8; 32],
}

impl SharedLoginCache {
    /// Creates an empty part. Its entries last for `idle` after their last use.
    pub fn new(peers: Box<dyn LoginPeers>, cluster_key: ClusterKey, idle: Duration) -> Arc<Self> {
        let guesses = Mutex::new(Guesses::new());
        Arc::new(Self {
            peers,
            cluster_key,
            digests: Live::new(digests(idle)),
            guesses,
            failing: Mutex::default(),
            calls: Arc::default(),
        })
    }

    /// Empties this part, and gives its future entries another lifetime.
    pub(crate) fn restart(&self, idle: Duration) {
        self.digests.store(digests(idle));
    }

    /// Handles a request of the node `from`. The response is empty if that node has no right to it, or if the
    /// request is malformed.
    pub fn answer(&self, from: u64, request: &[u8]) -> Bytes {
        let Some((&kind, digest)) = request.split_first() else { return Bytes::new() };
        let Ok(digest) = <[u8; 32]>::try_from(digest) else { return Bytes::new() };
        if !matches!(kind, ASK | TELL | COUNT | UNCOUNT) || !self.peers.nodes().contains(&from) {
            return Bytes::new();
        }
        Bytes::from_static(if self.apply(kind, digest) { &[KNOWN] } else { &[UNKNOWN] })
    }

    /// Asks the nodes of the account `whom` whether the normalized password is known to match `hash`. Without
    /// a hash it asks for a random digest, so that the time does not show which accounts exist.
    pub(crate) async fn look_up(
        self: &Arc<Self>,
        whom: &str,
        hash: Option<&Secret<String>>,
        prepared: &Secret<String>,
    ) -> Lookup {
        let key = blake3::derive_key("Sterna: shared cache of logins", self.cluster_key.newest().expose());
        let account_key = *blake3::keyed_hash(&key, whom.as_bytes()).as_bytes();
        let nodes = self.nodes_of(&account_key, &self.peers.holders(), HOLDERS);
        let digest = hash.map_or_else(rand::random, |hash| {
            let hash_key = blake3::keyed_hash(&account_key, hash.expose().as_bytes());
            *blake3::keyed_hash(hash_key.as_bytes(), prepared.expose().as_bytes()).as_bytes()
        });
        let entries: Vec<Entry> = nodes.into_iter().map(|node| Entry { node, digest }).collect();
        let mut asked = Vec::new();
        for entry in &entries {
            asked.push(self.send(ASK, entry));
        }
        let mut answers = join_all(asked).await;
        if hash.is_none() {
            answers.clear();
        }
        let answered = entries.into_iter().zip(&answers);
        let missing =
            answered.filter(|(_, answer)| **answer == Some(false)).map(|(entry, _)| entry).collect();
        if !answers.contains(&Some(true)) {
            return Lookup::Missing(missing);
        }
        self.insert(missing);
        Lookup::Verified
    }

    /// Notifies the account's nodes that the password is correct, without waiting for them.
    pub(crate) fn insert(self: &Arc<Self>, entries: Vec<Entry>) {
        for entry in entries {
            let this = self.clone();
            spawn_detached(async move { this.send(TELL, &entry).await });
        }
    }

    /// Returns the key with which all nodes hash the logins and passwords of guesses.
    pub(crate) fn guess_secret(&self) -> [u8; 32] {
        blake3::derive_key("Sterna: shared counts of guesses", self.cluster_key.newest().expose())
    }

    /// Counts an attempt on the login's node. Returns `false` if the login is locked there. Without an answer, only
    /// this node's own count applies.
    pub(crate) async fn count_guess(&self, login: Key, fingerprint: u64) -> bool {
        let Some(entry) = self.guess_entry(login, fingerprint) else { return true };
        self.send(COUNT, &entry).await != Some(true)
    }

    /// Removes an attempt from that count, without waiting for it.
    pub(crate) fn uncount_guess(self: &Arc<Self>, login: Key, fingerprint: u64) {
        if let Some(entry) = self.guess_entry(login, fingerprint) {
            let this = self.clone();
            spawn_detached(async move { this.send(UNCOUNT, &entry).await });
        }
    }

    /// The digest has the login's key, then 16 bits of the fingerprint: too few to find a password with.
    fn guess_entry(&self, login: Key, fingerprint: u64) -> Option<Entry> {
        let mut digest = [0; 32];
        digest[..16].copy_from_slice(&login);
        let node = self.nodes_of(&digest, &self.peers.nodes(), 1).pop()?;
        digest[16..18].copy_from_slice(&fingerprint.to_le_bytes()[..2]);
        Some(Entry { node, digest })
    }

    /// Chooses up to `count` nodes for an account by rendezvous hashing, among the candidates that answer. Returns
    /// none if this node is alone.
    fn nodes_of(&self, account_key: &[u8; 32], candidates: &[u64], count: usize) -> Vec<u64> {
        let nodes = self.peers.nodes();
        if nodes.len() <= 1 {
            return Vec::new();
        }
        let weight = |node: u64| *blake3::keyed_hash(account_key, &node.to_be_bytes()).as_bytes();
        let mut weighed: Vec<_> = candidates.iter().map(|node| (weight(*node), *node)).collect();
        weighed.sort_unstable();
        let now = Instant::now().into_std();
        let mut failing = self.failing.lock();
        failing.retain(|node, _| nodes.contains(node));
        let answers =
            |node: &u64| failing.get_mut(node).is_none_or(|circuit| circuit.permit(now) != Permit::Skip);
        weighed.into_iter().rev().map(|(_, node)| node).filter(answers).take(count).collect()
    }

    /// Returns whether the entry's node has it after the request, or `None` if that node does not answer.
    async fn send(&self, kind: u8, &Entry { node, digest }: &Entry) -> Option<bool> {
        if node == self.peers.own() {
            return Some(self.apply(kind, digest));
        }
        let request = [&[kind][..], &digest[..]].concat().into();
        let others = u32::try_from(Arc::strong_count(&self.calls) - 1).unwrap_or(u32::MAX);
        let timeout = (SHARED_LOGIN_TIMEOUT + DELAY_PER_CALL * others).min(LONGEST_DELAY);
        let _call = self.calls.clone();
        let response = self.peers.call(node, request, timeout).await;
        let mut failing = self.failing.lock();
        if let Some(&[response @ (UNKNOWN | KNOWN)]) = response.as_deref() {
            failing.remove(&node);
            return Some(response == KNOWN);
        }
        failing
            .entry(node)
            .or_insert(Circuit::new(FAILURES, PROBE_INTERVAL))
            .failed(Instant::now().into_std());
        None
    }

    fn apply(&self, kind: u8, digest: [u8; 32]) -> bool {
        let login: Key = std::array::from_fn(|at| digest[at]);
        let fingerprint = u64::from(u16::from_le_bytes([digest[16], digest[17]]));
        let now = Instant::now().into_std();
        match kind {
            COUNT => return self.guesses.lock().count(login, fingerprint, now).is_some(),
            UNCOUNT => self.guesses.lock().uncount(login, fingerprint, now),
            TELL => {
                self.digests.load().insert(digest, ());
            }
            _ => {}
        }
        self.digests.load().get(&digest).is_some()
    }
}

fn digests(idle: Duration) -> Cache<[u8; 32], ()> {
    Cache::builder().max_capacity(LOGIN_CACHE_ENTRIES).time_to_idle(idle).build()
}
