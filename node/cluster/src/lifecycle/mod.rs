//! The start of a node, its background tasks, and its groups while they move or are stopped.

pub(crate) mod moving;
pub(crate) mod offline;
pub(crate) mod startup;
pub(crate) mod stopped_groups;
pub(crate) mod workers;
