//! Bodies in a bucket: the body store on an S3 service with all kinds of faults, and whole servers that use
//! it.

mod access;
mod azure;
mod backup;
mod check;
mod default_backups;
mod distant;
mod erasure;
mod faults;
mod outage;
mod real_service;
mod recovery;
mod repack;
pub(crate) mod server;
pub(crate) mod support;
mod unavailable;
