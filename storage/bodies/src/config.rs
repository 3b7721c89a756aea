//! Settings of the body store.

use std::path::PathBuf;
use std::time::Duration;

use sterna_storage_kv::test_limits::lowered;
use sterna_storage_types::{Error, Result};
use tokio::sync::Semaphore;

/// Maximum bodies opened together. Their records are read in one transaction.
pub const BODIES_BATCH: usize = 256;

/// Limits and intervals for staging, packing, caching and garbage collection. The defaults suit a single
/// machine with a local folder as well as a cluster with a bucket.
#[derive(Debug, Clone)]
pub struct BodyStoreConfig {
    /// Longest body, in octets, that is staged: committed with the metadata, and packed into a segment later.
    /// A longer one is streamed to an object of its own.
    pub staging_octets: usize,
    /// Limit on the total size, in octets, of the long bodies (above `staging_octets`) that are stored in
    /// the metadata while the object store is unavailable. Beyond this limit, writing a long body fails with
    /// `DiskFull`; short bodies are still staged.
    pub max_fallback_octets: u64,
    /// A segment is written once this many octets are staged.
    pub segment_octets: usize,
    /// Longest time that a body stays staged before its segment is written.
    pub max_staged_age: Duration,
    /// Part length of multipart uploads, in octets. S3 requires at least 5 MiB.
    pub part_octets: usize,
    /// Memory for all concurrent uploads of long bodies, in octets. Each upload needs memory for two parts.
    /// If a writer gets no memory within `retry_timeout`, it stores its body in the metadata, as if the
    /// object store were unavailable.
    pub upload_octets: usize,
    /// Memory for decrypted frames, in octets.
    pub cache_octets: u64,
    /// The cache of sealed frames on the local disk, if there is one.
    pub disk_cache: Option<DiskCacheConfig>,
    /// The folder of the objects, unless they are in a bucket. Repacking leaves space on its disk.
    pub folder: Option<PathBuf>,
    /// How long requests to the object store are retried before they fail with `Unavailable`.
    pub retry_timeout: Duration,
    /// How long an unreferenced object is kept before it is deleted. Must exceed the time that the slowest
    /// reader, backup or standby needs to fetch an object after reading the metadata that refers to it.
    pub deletion_delay: Duration,
    /// A shorter `deletion_delay` for when the disk of `folder` is short of space, and the backups there are gone.
    pub shortened_delay: Option<Duration>,
    /// Repacking by account pauses once it has copied this many octets within `deletion_delay`, on all nodes together.
    pub max_repacked_octets: u64,
    /// Maximum average rate at which this node's sweep repacks segments with garbage.
    pub sweep_octets_per_second: u64,
    /// This many small segments of an account are merged although they do not fill a segment. At least 2.
    pub merged_segments: usize,
    /// Longest time from an upload's first octet to the commit of its record. An upload that takes longer is
    /// abandoned, and its commit fails.
    pub upload_timeout: Duration,
    /// Whether this node is the store's only user, as with the `local` engine.
    pub single_node: bool,
    /// Id to write to the bucket's ownership marker if the store is new. `None` generates a random id. All
    /// nodes of a cluster must pass the same id.
    pub new_owner_id: Option<[u8; 16]>,
    /// Interval between garbage collection runs.
    pub collect_interval: Duration,
}

/// Place and size of the cache on the local disk.
#[derive(Debug, Clone)]
pub struct DiskCacheConfig {
    /// A folder that contains nothing else.
    pub folder: PathBuf,
    /// Maximum size of the files, in octets.
    pub octets: u64,
    /// The cache shrinks while the disk has fewer octets free.
    pub reserve_octets: u64,
}

impl Default for BodyStoreConfig {
    fn default() -> Self {
        Self {
            staging_octets: 256 << 10,
            max_fallback_octets: 1 << 30,
            segment_octets: 8 << 20,
            max_staged_age: Duration::from_secs(60),
            part_octets: 5 << 20,
            upload_octets: 128 << 20,
            cache_octets: 48 << 20,
            disk_cache: None,
            folder: None,
            retry_timeout: Duration::from_secs(10),
            deletion_delay: Duration::from_secs(60 * 60),
            shortened_delay: None,
            max_repacked_octets: 1_000_000_000_000,
            sweep_octets_per_second: 10_000_000,
            // Half a year of weekly repacks.
            merged_segments: lowered("merged_segments", 26).max(2) as usize,
            upload_timeout: Duration::from_secs(lowered("upload_seconds", 4 * 60 * 60)),
            single_node: false,
            new_owner_id: None,
            collect_interval: Duration::from_secs(60),
        }
    }
}

impl BodyStoreConfig {
    /// Fails with `Invalid` if a setting is out of range.
    pub(super) fn check(&self) -> Result<()> {
        let invalid = |what: &'static str| Err(Error::Invalid(what.into()));
        if self.part_octets == 0 || self.part_octets > 256 << 20 {
            return invalid("part_octets must be between 1 octet and 256 MiB");
        }
        if self.upload_octets < self.part_octets * 2 || self.upload_octets > Semaphore::MAX_PERMITS {
            return invalid("upload_octets must be at least twice part_octets");
        }
        if self.staging_octets > 4 << 20 {
            return invalid(
                "staging_octets must be at most 4 MiB: a staged body is committed in one transaction",
            );
        }
        if self.segment_octets == 0 || self.segment_octets > 1 << 30 {
            return invalid("segment_octets must be between 1 octet and 1 GiB");
        }
        Ok(())
    }
}
