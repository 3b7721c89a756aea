//! The budget of a node: its pools of memory, its processors, and each payer's share of them.
//!
//! The part of a reservation above 1 MiB counts as large. All large parts together may use at most three
//! quarters of the memory. The remaining quarter stays available for small reservations, even while large
//! reservations are held or are waiting. One payer may hold a quarter of the memory that is allowed for large
//! parts, and an eighth of the memory in small parts. Its oldest task may hold three such quarters, but only
//! while an eighth of the memory stays free for other payers.

use std::collections::HashMap;
use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use sterna_storage_types::Live;
use tokio::sync::Semaphore;

use super::kept::{Kept, KeptShare};
use super::memory_share::MemoryShare;
use super::payer::Payer;
use super::processor::{ProcessorShare, Processors};
use super::write_share::WriteShare;
use crate::ip_network::{Network, source_networks};

/// Memory that one message may reserve before the memory budget treats the reservation as large, in octets.
/// This is enough for nearly all mail.
const SMALL_RESERVATION_OCTETS: usize = 1 << 20;

/// Jobs that one payer may run at once. Their memory leaves room in its share for other requests.
const PAYER_JOBS: usize = 4;

/// Commits of incoming mail that a node runs at once, for each processor and for at least two. A user's command
/// waits for no more of them. Fewer would leave group commits small, and lower the rate where commits are slow.
///
/// Past the limit: further messages wait, and their sources take turns.
const DELIVERIES_PER_PROCESSOR: usize = 32;

/// Octets per semaphore permit.
pub(super) const UNIT_OCTETS: usize = 1024;
/// Units that a reservation may hold without counting as large.
pub(super) const SMALL_UNITS: usize = SMALL_RESERVATION_OCTETS / UNIT_OCTETS;

/// Budget of a node. It only counts, and allocates nothing. Cheap to clone; clones share it.
#[derive(Debug, Clone)]
pub struct Budget {
    pub(super) pools: Arc<Pools>,
    /// Networks in which many clients share an address. The limits for a single payer do not apply to them
    /// before login.
    shared_sources: Live<Vec<Network>>,
}

#[derive(Debug)]
pub(super) struct Pools {
    pub(super) units: Arc<Semaphore>,
    pub(super) total_units: usize,
    /// Semaphore for the units that a reservation holds beyond its first [`SMALL_UNITS`].
    pub(super) large: Arc<Semaphore>,
    large_units: usize,
    /// The largest reservation.
    max_units: usize,
    /// What must stay free in a pool when a payer exceeds its share.
    pub(super) spare_units: usize,
    processors: Arc<Processors>,
    /// One permit for each commit of incoming mail.
    pub(super) deliveries: Semaphore,
    delivery_slots: usize,
    shares: Mutex<HashMap<Payer, Share>>,
}

/// What one payer may use.
#[derive(Debug, Clone)]
pub(super) struct Share {
    /// The shares for small and for large parts of reservations; `None` for [`Payer::Node`].
    pub(super) memory: Option<[Arc<MemoryShare>; 2]>,
    pub(super) processor: Arc<ProcessorShare>,
    pub(super) writes: Arc<WriteShare>,
    pub(super) jobs: Arc<Semaphore>,
    kept: Arc<KeptShare>,
}

impl Budget {
    /// Creates a budget of `octets`, rounded down to KiB, at least 1 KiB, and of this machine's processors.
    pub fn new(octets: usize) -> Self {
        Self::with_processors(octets, std::thread::available_parallelism().map_or(1, NonZeroUsize::get))
    }

    pub(super) fn with_processors(octets: usize, processors: usize) -> Self {
        let total_units = (octets / UNIT_OCTETS).clamp(1, u32::MAX as usize);
        let large_units = total_units / 4 * 3;
        let max_units = total_units.min(large_units / 4 * 3 + SMALL_UNITS);
        let delivery_slots = DELIVERIES_PER_PROCESSOR * processors.max(2);
        let pools = Pools {
            units: Arc::new(Semaphore::new(total_units)),
            total_units,
            large: Arc::new(Semaphore::new(large_units)),
            large_units,
            max_units,
            spare_units: (total_units / 8).min(total_units - max_units),
            processors: Processors::new(processors),
            deliveries: Semaphore::new(delivery_slots),
            delivery_slots,
            shares: Mutex::default(),
        };
        Self { pools: Arc::new(pools), shared_sources: Live::default() }
    }

    /// Exempts clients in these networks from the limits for a single payer until they log in, because many
    /// of them share one IP address.
    pub fn with_shared_sources(self, networks: Live<Vec<Network>>) -> Self {
        Self { shared_sources: networks, ..self }
    }

    /// Returns the payer for a client that has not logged in.
    pub fn client(&self, address: IpAddr) -> Payer {
        let is_shared = self.shared_sources.load().iter().any(|network| network.contains(address));
        let network = source_networks(address).last().filter(|_| !is_shared);
        network.map_or(Payer::Node, |(network, _)| Payer::Client(network))
    }

    /// Returns the largest possible reservation, in octets.
    pub fn max_reservation_octets(&self) -> usize {
        self.pools.max_units * UNIT_OCTETS
    }

    /// Returns one payer's share of the memory for large parts, in octets.
    pub fn share_octets(&self) -> usize {
        self.pools.large_units / 4 * UNIT_OCTETS
    }

    /// Returns the free octets.
    pub fn available_octets(&self) -> usize {
        self.pools.units.available_permits() * UNIT_OCTETS
    }

    /// Returns the count of what a session of this payer keeps. It starts with nothing.
    pub fn kept(&self, payer: Payer) -> Kept {
        Kept::new(self.share_of(payer).kept)
    }

    pub(super) fn share_of(&self, payer: Payer) -> Share {
        let Pools { total_units, large_units, spare_units, processors, shares, .. } = &*self.pools;
        let mut shares = shares.lock();
        // Before the map grows, it forgets the payers that use nothing and owe nothing.
        if shares.len() == shares.capacity() {
            let now = Instant::now();
            shares.retain(|_, share| share.is_needed(now));
            let kept = shares.len();
            shares.reserve(kept);
        }
        let is_limited = payer != Payer::Node;
        let new = || Share {
            memory: is_limited.then(|| {
                [
                    MemoryShare::new(total_units / 8, total_units - spare_units),
                    MemoryShare::new(large_units / 4, large_units / 4 * 3),
                ]
            }),
            processor: processors.share(is_limited),
            writes: WriteShare::new(payer, self.pools.delivery_slots),
            jobs: Arc::new(Semaphore::new(if is_limited { PAYER_JOBS } else { Semaphore::MAX_PERMITS })),
            kept: KeptShare::new(if is_limited { total_units / 4 * UNIT_OCTETS } else { usize::MAX }),
        };
        shares.entry(payer).or_insert_with(new).clone()
    }

    #[cfg(test)]
    pub(super) fn known_payers(&self) -> usize {
        self.pools.shares.lock().len()
    }
}

impl Share {
    fn is_needed(&self, now: Instant) -> bool {
        Arc::strong_count(&self.processor) > 1
            || Arc::strong_count(&self.jobs) > 1
            || Arc::strong_count(&self.kept) > 1
            || self.processor.is_in_debt(now)
            || self.memory.iter().flatten().any(|share| !share.is_unused())
    }
}
