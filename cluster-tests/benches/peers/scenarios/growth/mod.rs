//! How an installation grows with its nodes and its data (invariant I10).

pub(super) mod cluster;
pub(super) mod engines;
mod frontend;
mod load;
pub(super) mod mail;
pub(super) mod rebuild;
