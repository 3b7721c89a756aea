//! Durable queue of messages that were accepted and are not yet delivered. A claim gives one worker in the
//! cluster exclusive access to an entry. The caller decides when to retry, and what the payload of an entry
//! contains.
//!
//! Reading order: `Entry` (stored forms), `Queue` (the handle), `Claim` (taking due entries and finishing
//! them), heartbeats and the takeover of claims (when a node has stopped), entries that their senders
//! can follow or cancel, the lag of the store clock, entries that cause crashes,
//! entries that cannot be read, entries that may be committed late, the index of due times, and the wait for
//! the next due entry. The module also stores the counts of recipients, the holds of the hourly limit, and the ids of the entries
//! that were in the queue after a data loss. `former` takes over the entries of a former primary region.
//! `destinations` has the entries that wait for their turn at another server.
//! `node_settings` stores what each process reports about its settings. `restored` holds entries after a restore.

mod all_tables;
mod claim;
mod clock_lag;
pub(crate) mod consistency;
mod crashes;
mod destinations;
mod due_index;
mod entry;
mod former;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod heartbeat;
mod held_junk;
mod hourly_limit;
mod known_ids;
mod late_entries;
mod node_settings;
mod restored;
mod sent;
mod store;
mod submitted;
mod takeover;
mod unreadable;
mod wait;
mod waiting;

#[cfg(test)]
mod tests;

pub(crate) use all_tables::TABLES;
pub use claim::{Claim, NextAttempt, Wake};
pub use clock_lag::ClockLag;
pub use entry::QUEUE_PAYLOAD_OCTETS;
pub use entry::{DestinationId, Entry, Incarnation, ListedEntry, Place};
pub use former::{FormerEntry, entry_ids};
pub use heartbeat::{HEARTBEATS, data_format as heartbeat_format};
pub use hourly_limit::{HourlyCount, ScriptCount};
pub use node_settings::{NodeSettings, RunningNodes};
pub use restored::hold_restored;
pub use sent::{LimitCause, RecipientCounter, RecipientLimit, SentRecipients};
pub use store::{Counts, Queue, QueueConfig};
