//! Mail in a backup region. Each message is written to the backup region's holding store before the SMTP
//! reply. If the primary region is available, the message is handed over to it at once. Otherwise the
//! hand-over happens later. After the hand-over it is ordinary queued mail of the primary region. If
//! the cluster has a standby, the holding store keeps the message until the standby has it too. The other
//! nodes of the region keep copies, and hand them over if the accepting node is lost.
//!
//! Reading order: [`HoldingStore`], [`Primary`] (access to the stores of the primary region), [`BackupMx`]
//! (accepts a message), `hand_over` (passes held messages to the primary region), `kept` and `release` (keep
//! them for the standbys), [`Peers`] (calls to the region's other nodes), `copying` (sends them copies),
//! `answer` and `copies` (store the copies), `take_over` (drops them or hands them over), `damaged` (repairs from
//! them). The merge of a former primary region: `former_mail` (its steps), `former_progress` (entries that both
//! regions have), `former_queue` (entries that only that region has).

mod accept;
mod answer;
mod copies;
mod copying;
mod damaged;
mod former_mail;
mod former_progress;
mod former_queue;
mod hand_over;
mod holding_store;
mod in_progress;
mod kept;
mod peers;
mod primary;
mod release;
mod take_over;
#[cfg(test)]
mod tests;

pub use accept::{BackupMx, Orphans};
pub use former_mail::{MergedMail, merge_mail};
pub use former_progress::hold_overdue;
pub use former_queue::MergedQueue;
pub use holding_store::{HeldCounts, HoldingStore};
pub use peers::{NO_HOLDING_STORE, PeerError, Peers, ask_for_stuck_mail};
pub use primary::{Primary, PrimaryStores};
