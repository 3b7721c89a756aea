//! Write-ahead log: entries with ascending index and term, durable before they are acknowledged. The log does
//! not wait for an entry to be applied: applying the entries is the caller's job.
//!
//! Reading order: `FileSystem` and `File`, the record format, the format and recovery of a segment,
//! `SegmentList`, the scan of a file, `EndFile`, recovery of the whole log, `WriteQueue`, `Writer` (which appends
//! and syncs), `SegmentCheck`, `Log`, `DamagedLog`.

pub mod file_system;
pub mod log;
pub mod record;
pub(crate) mod salvage;
pub mod segment;
#[cfg(test)]
mod tests;

mod recovery;
mod scan;
mod segment_list;
mod synced_end;
mod verify;
mod write_queue;
mod writer;

pub use log::{Config, Log};
pub use record::{Entry, Position};
pub use synced_end::{accept_lost_end, is_lost_end, is_marked_lost};
pub(crate) use verify::SegmentCheck;
pub use writer::OnFatal;
