//! Reads bodies, one or many at a time, through a cache of frames.

pub(crate) mod batch;
pub(in crate::bodies) mod frame_cache;
mod helped_map;
pub(crate) mod reader;
