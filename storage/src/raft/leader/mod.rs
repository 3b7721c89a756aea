//! The leader's tasks: proposing write batches, and giving up the leadership when its disk fails. This module
//! also replaces a leader that has become disconnected.

pub(in crate::raft) mod event;
pub(in crate::raft) mod health;
pub(in crate::raft) mod leadership;
mod loss;
pub(in crate::raft) mod proposer;
