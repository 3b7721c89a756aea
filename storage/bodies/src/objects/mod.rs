//! Client of the object store.
//!
//! Reading order: `Bucket` (where it is stored), `BucketConfig` and
//! credentials (how a bucket is reached), `ObjectClient` (requests with retries) with its circuit breaker and
//! errors, its fallback during a restore, listings, multipart uploads, conditional writes, objects with
//! caller-chosen names, the copier between buckets, the checks of a bucket's owner, features and writers, request
//! metrics, and the local folder that can serve as a bucket.

mod bucket;
pub(crate) mod capabilities;
mod checksums;
mod circuit_breaker;
mod client;
mod completion;
mod conditional;
mod config;
mod connect;
pub(crate) mod copier;
mod credentials;
mod error;
mod expected_owner;
mod fallback;
mod generation;
mod hedging;
mod identity;
mod listing;
mod local_folder;
mod metrics;
mod multipart;
mod named_object;
mod ownership;
mod probe;
mod read_errors;
mod reservation;
mod service_url;
mod source;
#[cfg(test)]
pub(crate) mod tests;
mod transfer_rate;

pub use bucket::Bucket;
pub use capabilities::{BucketReport, ConditionalPut};
pub use conditional::ObjectVersion;
pub use config::{BucketConfig, BucketKind, Credentials};
pub use metrics::{RequestKind, RequestMetrics, RequestTotals};

pub(crate) use circuit_breaker::Failures;
pub use client::ObjectClient;
pub use copier::{CopyResult, CopySide, Integrity, ObjectCopier, Presence};
pub use expected_owner::BucketOwnerId;
pub use expected_owner::ExpectedOwner;
pub use expected_owner::set_owner;
pub(crate) use expected_owner::{claim, record_marked};
pub(crate) use fallback::Fallback;
pub use local_folder::open as local_folder;
pub use local_folder::open_existing as existing_folder;
pub(crate) use multipart::{MultipartWrite, Sending};
pub use probe::PROBE_INTERVAL;
pub use source::ObjectSource;
pub(crate) use source::{ObjectWindow, WINDOW_OCTETS};
pub use transfer_rate::TransferRate;
