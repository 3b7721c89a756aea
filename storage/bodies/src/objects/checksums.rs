//! Adds checksums to the writes to an S3 bucket that demands them, as one with Object Lock does. They are not sent
//! unasked, because not every compatible service accepts their headers.

use std::sync::{Arc, OnceLock};

use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};

use super::error::demands_checksum;

/// A second client of a bucket, which sends checksums. It is created when the service first asks for one.
pub(super) struct ChecksumClient {
    builder: AmazonS3Builder,
    store: OnceLock<Arc<AmazonS3>>,
}

impl ChecksumClient {
    pub(super) fn new(builder: AmazonS3Builder) -> Self {
        // The signature needs this hash anyway.
        Self { builder: builder.with_checksum_algorithm(Checksum::SHA256), store: OnceLock::new() }
    }

    /// Returns the client if the service demands checksums.
    pub(super) fn store(&self) -> Option<&Arc<AmazonS3>> {
        self.store.get()
    }

    /// Creates the client if the error asks for a checksum. The retry of the request then uses it.
    pub(super) fn notice(&self, error: &object_store::Error) {
        if self.store().is_none()
            && demands_checksum(error)
            && let Ok(store) = self.builder.clone().build()
        {
            self.store.get_or_init(|| Arc::new(store));
        }
    }
}
