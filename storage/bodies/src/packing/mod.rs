//! Packs staged bodies into segments.

pub(crate) mod backlog;
pub(crate) mod pack;
pub(crate) mod standby_copies;
