//! The cluster key: its file, its rotation and its way to the nodes.

pub(crate) mod key_distribution;
pub(crate) mod key_file;
pub mod key_rotation;
mod rotation_marker;
