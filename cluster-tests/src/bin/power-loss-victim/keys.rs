//! Workload of transactions on the key-value store, without a mail store. The expected content can be
//! computed from the seed and from the number of transactions that each client has committed. So the whole
//! store can be checked against a model.
//!
//! In the notation below, the first word of a key is literal, and the other words are variables. For example,
//! `h c` is the letter `h` followed by the client number `c`. Transaction `n` of client `c` makes these
//! changes:
//!
//! - It stores `n` under the key `h c`.
//! - It sets and clears some of the client's slots. A slot is a pair of keys, `a c slot` and `b c slot`. The
//!   two keys must always have the same value.
//! - It increments the key `count`.
//! - It adds the key `o version`, where `version` is the commit's versionstamp. Versions are consecutive, so
//!   the versions that survive a crash must have no gaps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_storage_kv::{Database, KeyRange, LocalEngine, RangeOptions, Transaction};
use sterna_storage_types::Error;

use crate::Task;
use crate::speech::say;

/// Number of concurrent writers.
const CLIENTS: u8 = 6;
/// Number of slots of each client.
const SLOTS: u8 = 24;

/// Opens the store, checks its content, then writes.
pub(crate) async fn run(task: Task) -> Result<()> {
    let engine = LocalEngine::open(task.engine()).await?;
    let database = Database::new(engine);
    let content = Content::new(task.seed);
    let pairs = loop {
        match database.run(async |tx| content.read(tx).await).await {
            // Retry, because on a slow machine the read version can expire before everything is read.
            Err(Error::Overloaded(_)) => {}
            read => break read?,
        }
    };
    let counts = content.check(pairs)?;
    say(&format_counts(&counts));
    let share = Arc::new(AtomicU64::new(0));
    let clients = counts.into_iter().enumerate().map(|(client, done)| {
        let client = Client { number: client as u8, done, database: database.clone(), content };
        tokio::spawn(client.run(share.clone(), task.commits, task.acks_early))
    });
    for client in clients.collect::<Vec<_>>() {
        client.await??;
    }
    database.close().await;
    Ok(())
}

fn format_counts(counts: &[u64]) -> String {
    let mut lines = String::new();
    for (client, count) in counts.iter().enumerate() {
        lines.extend((1..=*count).map(|number| format!("has {client}.{number}\n")));
    }
    lines + "ready"
}

/// Everything in the store, as key-value pairs.
type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// Computes the expected content of the store.
#[derive(Clone, Copy)]
struct Content {
    seed: u64,
    /// Whether some values are so long that they are stored in the log only.
    has_long_values: bool,
}

/// Changes that one transaction makes to its client's slots: it first clears slots, then sets slots.
struct Work {
    cleared: std::ops::Range<u8>,
    set: Vec<(u8, usize)>,
}

impl Content {
    fn new(seed: u64) -> Self {
        Self { seed, has_long_values: (seed >> 4) % 2 == 1 }
    }

    fn work(&self, client: u8, number: u64) -> Work {
        let mut random = StdRng::seed_from_u64(self.seed << 32 ^ u64::from(client) << 24 ^ number);
        let begin = random.random_range(0..SLOTS);
        let cleared = if random.random_bool(0.3) { begin..SLOTS.min(begin + 5) } else { 0..0 };
        let longest = if self.has_long_values && random.random_bool(0.3) { 9_000 } else { 600 };
        let count = random.random_range(1..=4);
        let mut one = || (random.random_range(0..SLOTS), random.random_range(1..longest));
        Work { cleared, set: (0..count).map(|_| one()).collect() }
    }

    /// Returns the slots of a client after `count` transactions. Each slot maps to a pair: the number of the
    /// transaction that last wrote the slot, and the length of the slot's value.
    fn slots(&self, client: u8, count: u64) -> BTreeMap<u8, (u64, usize)> {
        let mut slots = BTreeMap::new();
        for number in 1..=count {
            let work = self.work(client, number);
            slots.retain(|slot, _| !work.cleared.contains(slot));
            slots.extend(work.set.into_iter().map(|(slot, length)| (slot, (number, length))));
        }
        slots
    }

    async fn read(&self, tx: &mut Transaction) -> sterna_storage_types::Result<Pairs> {
        let mut pairs =
            tx.range(KeyRange::new("a", "p"), RangeOptions { snapshot: true, ..RangeOptions::default() });
        let mut read = Vec::new();
        while let Some((key, value)) = pairs.next().await? {
            read.push((key.to_vec(), value.to_vec()));
        }
        Ok(read)
    }

    /// Checks that `pairs` is exactly what complete transactions would have written. Returns the number of
    /// committed transactions of each client.
    fn check(&self, pairs: Pairs) -> Result<Vec<u64>> {
        let mut counts = vec![0; usize::from(CLIENTS)];
        let mut found = BTreeMap::new();
        let mut versions = Vec::new();
        let mut left_behind = Vec::new();
        for (key, value) in pairs {
            match key.as_slice() {
                [b'h', client] => counts[usize::from(*client)] = number_in(&value)?,
                [b'o', stamp @ ..] => {
                    versions.push(number_in(&stamp[..8])?.swap_bytes());
                    left_behind.push(value);
                }
                _ => drop(found.insert(key, value)),
            }
        }
        let total: u64 = counts.iter().sum();
        let counted = found.remove(&b"count"[..]).map_or(Ok(0), |value| number_in(&value))?;
        ensure!(counted == total, "`count` is {counted}, but the clients' counters add up to {total}");
        let mut expected = BTreeMap::new();
        let mut stamped = Vec::new();
        for (client, count) in (0..CLIENTS).zip(&counts) {
            for (slot, (number, length)) in self.slots(client, *count) {
                for pair in [b'a', b'b'] {
                    expected.insert(vec![pair, client, slot], octets(client, number, slot, length));
                }
            }
            stamped.extend((1..=*count).map(|number| stamp_value(client, number)));
        }
        for (key, value) in &expected {
            ensure!(found.get(key) == Some(value), "{key:?} differs: {:?}", found.get(key).map(Vec::len));
        }
        ensure!(found.len() == expected.len(), "found {} keys, expected {}", found.len(), expected.len());
        left_behind.sort();
        stamped.sort();
        ensure!(left_behind == stamped, "found {} versions, expected {}", left_behind.len(), stamped.len());
        // If long values are stored in the log, the store's own maintenance also makes commits, so the
        // versions may have gaps.
        let has_gap = versions.windows(2).any(|two| two[1] != two[0] + 1);
        ensure!(self.has_long_values || !has_gap, "the versions have a gap: {versions:?}");
        Ok(counts)
    }
}

fn number_in(value: &[u8]) -> Result<u64> {
    Ok(u64::from_le_bytes(value.try_into()?))
}

fn stamp_value(client: u8, number: u64) -> Vec<u8> {
    [&[client][..], &number.to_le_bytes()].concat()
}

/// Returns a value that no other transaction writes.
fn octets(client: u8, number: u64, slot: u8, length: usize) -> Vec<u8> {
    let mut octets = [&[client, slot][..], &number.to_le_bytes()].concat();
    let mut state = number << 16 | u64::from(client) << 8 | u64::from(slot) | 1;
    while octets.len() < length {
        state = state.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        octets.extend_from_slice(&state.to_le_bytes());
    }
    octets
}

/// One of the writers.
struct Client {
    number: u8,
    done: u64,
    database: Database,
    content: Content,
}

impl Client {
    async fn run(mut self, share: Arc<AtomicU64>, commits: u64, lies: bool) -> Result<()> {
        while share.fetch_add(1, Ordering::Relaxed) < commits {
            let next = self.done + 1;
            if lies {
                say(&format!("ack {}.{next}", self.number));
            }
            loop {
                match self.database.run(async |tx| self.transact(tx, next).await).await {
                    Ok(true) => break,
                    Ok(false) => anyhow::bail!("client {} lost an earlier write", self.number),
                    // The machine is slow; nothing was changed.
                    Err(Error::Overloaded(_)) => {}
                    Err(error) => say(&format!("failed {}.{next} {error:?}", self.number)),
                }
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            self.done = next;
            say(&format!("ack {}.{next}", self.number));
        }
        Ok(())
    }

    /// Runs the client's transaction `number`. Returns false if data from the client's earlier transactions
    /// is missing or wrong. Repeating a committed transaction changes nothing.
    async fn transact(&self, tx: &mut Transaction, number: u64) -> sterna_storage_types::Result<bool> {
        let client = self.number;
        let header = tx.get(&[b'h', client]).await?.map(|value| value.to_vec());
        if header.as_deref() == Some(&number.to_le_bytes()) {
            return Ok(true);
        }
        let before = (number > 1).then(|| (number - 1).to_le_bytes().to_vec());
        let work = self.content.work(client, number);
        let looked_at = work.set[0].0;
        let due = self.content.slots(client, number - 1).remove(&looked_at);
        let due = due.map(|(number, length)| octets(client, number, looked_at, length));
        let found = tx.get(&[b'b', client, looked_at]).await?.map(|value| value.to_vec());
        if header != before || found != due {
            return Ok(false);
        }
        for pair in [b'a', b'b'] {
            if !work.cleared.is_empty() {
                let begin = vec![pair, client, work.cleared.start];
                let end = vec![pair, client, work.cleared.end];
                tx.clear_range(KeyRange::new(begin, end));
            }
            for (slot, length) in &work.set {
                tx.set(vec![pair, client, *slot], octets(client, number, *slot, *length));
            }
        }
        tx.set(vec![b'h', client], number.to_le_bytes().to_vec());
        tx.add("count", 1);
        let key = [&b"o"[..], &[0; 10]].concat();
        tx.set_versionstamped_key(key, 1, stamp_value(client, number));
        Ok(true)
    }
}
