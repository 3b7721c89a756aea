//! The servers under measurement. Each runs in its own folder, on free loopback ports.

mod cluster;
mod dovecot;
mod peer;
mod postfix;
mod sterna;
mod target;

pub(crate) use cluster::Cluster;
pub(crate) use dovecot::Users;
pub(crate) use peer::{Peer, PeerKind, missing_packages};
pub(crate) use postfix::Submission;
pub(crate) use sterna::{PASSWORD_HASH, SternaServer, create_users, default_options, restart};
pub(crate) use target::{PASSWORD, Server, address};
