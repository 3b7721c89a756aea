//! Mail in a backup region. Each message is stored in the region's holding store before the SMTP reply. It is
//! handed over to the primary region at once if that region is available, and otherwise later. After the
//! hand-over it is ordinary queued mail of the primary region.
//!
//! Reading order: [`HoldingStore`], [`Primary`] (the stores of the primary region as seen from here),
//! [`BackupMx`] (accepts a message), `hand_over` (passes held messages to the primary region), `former_queue`
//! (merges the queue of a former primary region).

mod accept;
mod former_queue;
mod hand_over;
mod holding_store;
mod in_progress;
mod primary;
#[cfg(test)]
mod tests;

pub use accept::BackupMx;
pub use former_queue::{MergedQueue, merge_queue};
pub use holding_store::{HeldCounts, HoldingStore};
pub use primary::{Primary, PrimaryStores};
