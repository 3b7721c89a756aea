//! Moves the older mail of an account into segments of its own (`docs/develop/decisions.md#repacking`). The mail
//! store chooses the bodies and their order.
//!
//! Reading order: `batch` (one new segment), `sources` (reads its bodies), `merge` (the second repack), `allowance`
//! (when repacking has to wait, and when garbage collection has to).

pub(crate) mod allowance;
pub(crate) mod batch;
mod merge;
mod sources;
