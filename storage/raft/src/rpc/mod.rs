//! Calls between members: messages, client, the sender of snapshots, the router that finds the leader, and the
//! guard of a restarted voter's votes.

mod bundler;
pub(crate) mod client;
pub(crate) mod coalescer;
pub(crate) mod commit_notices;
pub(crate) mod message;
pub(crate) mod openraft_network;
pub(crate) mod router;
pub(super) mod snapshot_sender;
pub(crate) mod vote_guard;
