//! How much one payer may write to the stores at once. All commits of a node pass through one log, so a
//! neighbour's commit waits for those that began before it.

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::payer::Payer;

/// Commits of one payer at once. So many fill a group commit.
const COMMITS: usize = 128;
/// Total size of the copies of messages that one payer makes at once, in KiB. A larger copy is made alone.
pub(super) const COPIED_KIB: u32 = 2 * 1024;
/// The clients without a share of their own get this many shares together.
const COMMON_SHARES: usize = 8;

/// One payer's share of the writes.
#[derive(Debug)]
pub(super) struct WriteShare {
    pub(super) commits: Semaphore,
    pub(super) copied_kib: Semaphore,
    /// The payer's deliveries that have one of the node's slots, or wait for one. An account needs no slot.
    pub(super) deliveries: Option<Semaphore>,
}

impl WriteShare {
    pub(super) fn new(payer: Payer, delivery_slots: usize) -> Arc<Self> {
        let shares = if payer == Payer::Node { COMMON_SHARES } else { 1 };
        Arc::new(Self {
            commits: Semaphore::new(shares * COMMITS),
            copied_kib: Semaphore::new(shares * COPIED_KIB as usize),
            deliveries: (!matches!(payer, Payer::Account(_))).then(|| Semaphore::new(delivery_slots)),
        })
    }
}
