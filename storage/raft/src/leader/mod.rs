//! The leader's tasks: proposing write batches, and giving up the leadership when its disk fails. This module
//! also replaces a leader that has become disconnected.

pub(crate) mod health;
pub(crate) mod leadership;
mod loss;
pub(crate) mod proposer;
