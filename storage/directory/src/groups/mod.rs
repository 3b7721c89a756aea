//! Groups and their members.

mod added_members;
pub(crate) mod group;
pub(crate) mod group_members;
pub(crate) mod group_references;
