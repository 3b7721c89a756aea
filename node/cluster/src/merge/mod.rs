//! Merges the state of a former primary region.

mod configuration;
pub(crate) mod former_node;
mod left_behind;
pub mod merge_changes;
pub mod own_past;
pub mod region_merge;
mod retention;
