//! The verified passwords that the nodes of a region share. Each account has one node that remembers keyed
//! digests of its correct passwords. That node never gets a password, and never hashes one for others
//! (`docs/develop/decisions/0058`).
//!
//! Likewise, one node counts the guesses at each login for all.
//!
//! A request is its kind and a digest. The response is [`KNOWN`] or [`UNKNOWN`]; any other response counts as a
//! failure.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::circuit::{Circuit, Permit};
use sterna_storage_types::{Cache, ClusterKey, Live, Secret, boxed, spawn_detached};
use tokio::time::Instant;

use super::external::LOGIN_CACHE_ENTRIES;
use super::throttle::{Guesses, Key};

/// How long a login waits for the node that remembers its account's password: about twice the time of a hash.
///
/// Past the limit: the node that the client is connected to hashes the password.
const SHARED_LOGIN_TIMEOUT: Duration = Duration::from_millis(100);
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
}

/// The result of [`SharedLoginCache::look_up`].
pub(crate) enum Lookup {
    /// A node has found that the password matches the hash.
    Verified,
    /// The account's node does not have this entry.
    Missing(Entry),
    /// No node has answered, or the password is not shared.
    Skipped,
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

    /// Asks the node of the account `whom` whether the normalized password is known to match `hash`. Without
    /// a hash it asks for a random digest, so that the time does not show which accounts exist.
    pub(crate) async fn look_up(
        &self,
        whom: &str,
        hash: Option<&Secret<String>>,
        prepared: &Secret<String>,
    ) -> Lookup {
        let key = blake3::derive_key("Sterna: shared cache of logins", self.cluster_key.newest().expose());
        let account_key = *blake3::keyed_hash(&key, whom.as_bytes()).as_bytes();
        let Some(node) = self.node_of(&account_key) else { return Lookup::Skipped };
        let digest = hash.map_or_else(rand::random, |hash| {
            let hash_key = blake3::keyed_hash(&account_key, hash.expose().as_bytes());
            *blake3::keyed_hash(hash_key.as_bytes(), prepared.expose().as_bytes()).as_bytes()
        });
        let entry = Entry { node, digest };
        match self.send(ASK, &entry).await.filter(|_| hash.is_some()) {
            Some(true) => Lookup::Verified,
            Some(false) => Lookup::Missing(entry),
            None => Lookup::Skipped,
        }
    }

    /// Notifies the account's node that the password is correct, without waiting for it.
    pub(crate) fn insert(self: &Arc<Self>, entry: Entry) {
        let this = self.clone();
        spawn_detached(async move { this.send(TELL, &entry).await });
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
        let node = self.node_of(&digest)?;
        digest[16..18].copy_from_slice(&fingerprint.to_le_bytes()[..2]);
        Some(Entry { node, digest })
    }

    /// Chooses the account's node by rendezvous hashing, among the nodes that answer. Returns `None` if this
    /// node is alone.
    fn node_of(&self, account_key: &[u8; 32]) -> Option<u64> {
        let nodes = Some(self.peers.nodes()).filter(|nodes| nodes.len() > 1)?;
        let weight = |node: u64| *blake3::keyed_hash(account_key, &node.to_be_bytes()).as_bytes();
        let mut left: Vec<_> = nodes.iter().map(|node| (weight(*node), *node)).collect();
        let now = Instant::now().into_std();
        let mut failing = self.failing.lock();
        failing.retain(|node, _| nodes.contains(node));
        loop {
            let (_, node) = *left.iter().max()?;
            if failing.get_mut(&node).is_none_or(|circuit| circuit.permit(now) != Permit::Skip) {
                return Some(node);
            }
            left.retain(|(_, other)| *other != node);
        }
    }

    /// Returns whether the entry's node has it after the request, or `None` if that node does not answer.
    async fn send(&self, kind: u8, &Entry { node, digest }: &Entry) -> Option<bool> {
        if node == self.peers.own() {
            return Some(self.apply(kind, digest));
        }
        let request = [&[kind][..], &digest[..]].concat().into();
        let response = self.peers.call(node, request, SHARED_LOGIN_TIMEOUT).await;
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
