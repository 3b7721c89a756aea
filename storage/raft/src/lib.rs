//! Replicated groups: the transaction interface on several nodes. A group survives the loss of any minority
//! of its voters.
//!
//! # Use
//!
//! - [`Group::open`] opens a [`Group`] from a folder, with the [`Transport`] that reaches the other nodes. A
//!   process may open several groups, each in its own folder.
//! - Add each opened group to the node's [`GroupRegistry`]. The registry is the [`RequestHandler`] that
//!   receives requests from the transport's server.
//! - [`Group::bootstrap`] creates the group, once, from nodes that have opened it with empty folders. Later
//!   members open it with an empty folder, under an id that was never used. They then join through
//!   [`Group::add_learner`] or [`Group::add_voter`]. Both methods can be called on any member, and so can
//!   [`Group::remove`], [`Group::transfer`] and [`Group::status`].
//! - A [`Group`] is the [`sterna_storage_kv::Engine`] of a member. Nodes without a replica use [`RemoteEngine`].
//!   [`sterna_storage_kv::LocalReplica`] reads a member's own state without other nodes.
//! - [`Group::close`] transfers the leadership and shuts down gracefully. A group that stopped (disk full,
//!   log damaged) gives the reason in its status, and its engine sends requests to the other voters. Close
//!   such a group, and open it again once the cause is fixed.
//! - After the permanent loss of a majority, `inspect` and `force_single_voter` let the group continue with
//!   one survivor, and `GroupPromotion` with several learners.
//! - If a node has acknowledged data that its folder no longer contains, the folder is called an old copy.
//!   [`ReplicaFolder`] replaces an old copy with an empty folder before the group is opened.
//!   [`Group::add_voter`] then removes the node from the group and adds it again. A damaged folder is replaced in
//!   the same way, after [`Group::withdraw`]. `VoteGuard` limits the harm of an old copy that goes unnoticed.
//! - [`Group::compare`] finds a replica whose content is wrong although its checksums are sound.
//!
//! # Reading order
//!
//! - Requests between nodes: `Transport`, the binary encoding `Wire`, `GroupRequest`, `GroupClient`,
//!   `GroupRegistry` (server side), `Router`, `Coalescer`.
//! - Storage for openraft: `type_config`, `HardStateFile`, `ReplicaIdentity`, `LogStore` with `EntryCache`,
//!   `StateMachine` with `TreeOpener` and `MemberHistory`.
//! - Snapshots: `SnapshotPart`, `SnapshotPayload`, `SnapshotTransfers`, sender, `SnapshotReceiver`.
//! - `SharedTask`, and `group_loop`, in which openraft runs.
//! - Leader: `Proposer`, leader changes, the leader's health, and the loss of a leader. Then `LogRetention`,
//!   which runs on every member.
//! - The engines of `Group` and `RemoteEngine`, the read index, membership changes, status and quorum loss.
//! - Watches without a replica: `RecentChanges`, `ChangeFeed`. Scans without one: `HeldScans`, `RemoteScan`.
//! - `Group`, which combines all of these and is closed through `Gate` and `OpenFolder`.

mod change_feed;
mod codec;
mod comparison;
mod config;
mod damage;
mod engine;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod group;
mod group_loop;
mod held_scans;
mod leader;
mod leader_contact;
mod lease;
mod local_replica;
pub mod membership;
mod open;
mod read_index;
mod recent_changes;
mod remote;
mod remote_scan;
mod rpc;
mod server;
mod shared_task;
mod status;
mod storage;
mod transport;
mod type_config;
mod voters;

pub mod cluster;

pub use comparison::member::{Compared, ComparisonCursor};
pub use config::{ElectionTiming, GroupConfig};
pub use damage::Withdrawal;
pub use group::{Group, Lease};
pub use remote::RemoteEngine;
pub use server::GroupRegistry;
pub use shared_task::SharedTask;
pub use status::{MemberStatus, Role, Status};
pub use storage::difference::Difference;
pub use storage::replica_folder::ReplicaFolder;
pub use transport::{CallError, CallTimeouts, Channel, NodeId, RequestHandler, Transport};

#[cfg(test)]
mod tests;

pub use rpc::client::CALL_OCTETS;
