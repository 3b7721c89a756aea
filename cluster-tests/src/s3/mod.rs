//! An S3 server for tests. It runs inside the test process, and a test can make its requests fail or stall.
//!
//! Reading order:
//!
//! - `distance` delays requests as a cloud does, and counts chains of reads.
//! - `plan` decides which requests get which fault, and counts the requests.
//! - `store` keeps the objects in a temporary folder, using the crate `s3s-fs`.
//! - `server` accepts connections and injects the faults that `plan` chooses.

mod distance;
mod plan;
mod server;
mod store;

pub use distance::{Distance, Link, OCTETS_PER_SECOND, READ_LATENCY, ReadCounts};
pub use plan::{Fault, S3Faults};
pub use server::{ACCESS_KEY, S3Server, SECRET_KEY};
