//! Writes bodies: encrypts each body and stores it either in the metadata or as an object.

pub(in crate::bodies) mod intent;
pub(in crate::bodies) mod object_upload;
mod shared_segment;
pub(in crate::bodies) mod staged;
pub(crate) mod writer;
