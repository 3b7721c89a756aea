//! Reads bodies, one or many at a time.

pub(crate) mod batch;
pub(crate) mod reader;
