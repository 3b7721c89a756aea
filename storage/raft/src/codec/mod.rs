//! Binary encodings for the network and the disk.

pub(crate) mod kv;
pub(crate) mod wire;
