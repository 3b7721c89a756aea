//! Writes bodies: encrypts each body and stores it either in the metadata or as an object.

pub(crate) mod intent;
pub(crate) mod object_upload;
mod shared_segment;
pub(crate) mod staged;
pub(crate) mod writer;
