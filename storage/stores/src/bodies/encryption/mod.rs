//! Keys of domains and bodies, and the encrypted frames of a body.

pub(in crate::bodies) mod frame;
pub(in crate::bodies) mod keys;
