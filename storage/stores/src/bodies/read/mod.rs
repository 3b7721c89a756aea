//! Reads bodies, one or many at a time.

pub(crate) mod batch;
mod helped_map;
pub(crate) mod reader;
