//! Packs staged bodies into segments.

pub(crate) mod backlog;
pub(crate) mod pack;
pub(in crate::bodies) mod standby_copies;
