//! Copies of the databases: a standby's, a backup node's, and outdated ones.

pub(crate) mod generation;
pub(crate) mod mirror;
pub mod old_copies;
pub(crate) mod standby;
pub(crate) mod standby_objects;
