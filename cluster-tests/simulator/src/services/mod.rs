//! The services around an installation: name server, buckets, other mail servers, and FoundationDB's test double.

pub(crate) mod bucket;
pub(crate) mod dns;
pub(crate) mod foundationdb;
pub(crate) mod remote;
