//! An S3 server for tests. It runs inside the test process, and a test can make its requests fail or stall.
//!
//! Reading order:
//!
//! - `plan` decides which requests get which fault, and counts the requests.
//! - `store` keeps the objects in a temporary folder, using the crate `s3s-fs`.
//! - `server` accepts connections and injects the faults that `plan` chooses.

mod plan;
mod server;
mod store;

pub use plan::{Fault, S3Faults};
pub use server::{ACCESS_KEY, S3Server, SECRET_KEY};
