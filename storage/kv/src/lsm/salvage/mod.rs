//! Reads what is left of a damaged store of the local engine, and says for each key whether a later write of it
//! may be lost (`docs/develop/decisions.md#salvage`). Changes none of the store's files.
//!
//! Reading order: `blocks` (one table), `tables` (all of them), `gaps` (what is lost), `scratch` (the merged
//! state), `remains` (adds the log and a backup).

mod blocks;
#[cfg(any(test, feature = "faults"))]
mod file_search;
mod gaps;
mod remains;
mod scratch;
mod tables;
#[cfg(test)]
mod tests;

#[cfg(any(test, feature = "faults"))]
pub use file_search::files_with;
pub use gaps::{Doubt, Gaps};
pub use remains::{Found, Remains};
