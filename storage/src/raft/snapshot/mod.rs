//! Transfers the whole state to a member that lags too far to catch up from the log.

pub(in crate::raft) mod message;
pub(in crate::raft) mod payload;
pub(in crate::raft) mod receiver;
mod sender;
pub(in crate::raft) mod transfers;
