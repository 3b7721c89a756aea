//! Reads bodies, one or many at a time, through a cache of frames.

pub(in crate::bodies) mod batch;
pub(in crate::bodies) mod frame_cache;
mod helped_map;
pub(in crate::bodies) mod reader;
