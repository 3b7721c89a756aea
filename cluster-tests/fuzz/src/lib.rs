//! Helpers for the fuzz targets: they split input into pieces, limit the memory that a closure uses, and
//! check the output of each protocol.

pub mod memory;
pub mod replies;
pub mod wire;
