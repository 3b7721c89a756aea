//! Keys of domains and bodies, and the encrypted frames of a body.

pub(crate) mod frame;
pub(crate) mod keys;
