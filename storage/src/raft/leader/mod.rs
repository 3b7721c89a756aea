//! The leader's tasks: proposing write batches, and giving up the leadership when its disk fails. Also the
//! replacement of a lost leader.

pub(in crate::raft) mod event;
pub(in crate::raft) mod health;
pub(in crate::raft) mod leadership;
mod loss;
pub(in crate::raft) mod proposer;
