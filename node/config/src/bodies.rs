//! The section `[bodies]`: where message bodies are stored, and how they are packed.

use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use sterna_storage_bodies::{BodyStoreConfig, BucketConfig, BucketKind, DiskCacheConfig};

use super::bucket::{
    CONCURRENT_REQUESTS, CONNECT_TIMEOUT_SECONDS, REQUEST_TIMEOUT_SECONDS, section_with_bucket,
};

/// Default of `grace_seconds` when the bodies are backed up together with the metadata.
const OWN_GRACE_SECONDS: u64 = 60 * 60;
/// Replaces [`OWN_GRACE_SECONDS`] while the backups are beside the bodies, unless the disk is short of space.
pub(super) const BACKUPS_GRACE_SECONDS: u64 = 7 * 24 * 60 * 60;
/// Default of `grace_seconds` when backups of the metadata do not contain the bodies. Deleted bodies are kept
/// this long, so a backup of the metadata can be restored until it reaches this age.
pub(super) const SEPARATE_GRACE_SECONDS: u64 = 30 * 24 * 60 * 60;

/// Free space that the cache on the disk leaves to the metadata, in octets.
const DISK_CACHE_RESERVE_OCTETS: u64 = 2 << 30;

section_with_bucket! {
    /// `[bodies]`
    pub struct BodiesSection {
        pub store: StoreKind,
        /// Timeout for connecting.
        pub connect_timeout_seconds: u64 = CONNECT_TIMEOUT_SECONDS,
        /// Base timeout of a request. One second is added for each MiB.
        ///
        /// Past the limit: the request is retried for about ten seconds. (A service that still responds gets
        /// five minutes to join the parts of a long body.) After the last retry, reading fails with
        /// `NO [UNAVAILABLE]` or `-ERR [SYS/TEMP]`, and new bodies stay with the metadata.
        pub timeout_seconds: u64 = REQUEST_TIMEOUT_SECONDS,
        /// Maximum number of concurrent requests.
        ///
        /// Past the limit: requests to the bucket wait.
        pub requests: usize = CONCURRENT_REQUESTS,
        /// Maximum total size of the long bodies that are stored with the metadata while the bucket is
        /// unavailable, in octets. A body is long if it exceeds `staging_octets`.
        ///
        /// Past the limit: a message longer than `bodies.staging_octets` gets `452 4.3.1`, APPEND
        /// `NO [UNAVAILABLE]`. Shorter ones are accepted.
        pub away_octets: u64 = BodyStoreConfig::default().max_fallback_octets,
        /// Bodies up to this size are staged: they are committed with the metadata and packed into segments
        /// later.
        pub staging_octets: usize = BodyStoreConfig::default().staging_octets,
        /// Segment size: a segment is written once this many staged octets are waiting.
        pub segment_octets: usize = BodyStoreConfig::default().segment_octets,
        /// Maximum time from the arrival of a segment's first body until the segment is written.
        pub segment_age_seconds: u64 = BodyStoreConfig::default().max_staged_age.as_secs(),
        /// Size of the cache of bodies, in octets.
        pub cache_octets: u64 = BodyStoreConfig::default().cache_octets,
        /// Size of the cache of a bucket on the local disk, in octets; 0 for none.
        pub disk_cache_octets: u64 = 1 << 30,
        /// How long an unreferenced object is kept before it is deleted. The default is 30 days. If the data
        /// folder contains the bodies, it is seven days with backups beside them, and otherwise an hour.
        ///
        /// Past the limit: if you restore an older backup of the metadata, the messages that were deleted
        /// after that backup have no bodies. Reading these messages fails, and `sterna bodies verify` lists
        /// them.
        pub grace_seconds: Option<u64> = None,
    }
}

/// Kind of storage for bodies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StoreKind {
    /// A local or shared folder.
    #[default]
    Folder,
    /// Amazon S3 or a compatible service.
    S3,
    /// Google Cloud Storage.
    Gcs,
    /// Azure Blob Storage.
    Azure,
}

impl StoreKind {
    fn bucket_kind(self) -> Option<BucketKind> {
        match self {
            Self::Folder => None,
            Self::S3 => Some(BucketKind::S3),
            Self::Gcs => Some(BucketKind::Gcs),
            Self::Azure => Some(BucketKind::Azure),
        }
    }
}

impl BodiesSection {
    /// Returns the settings for the storage layer. `is_separate` means that a backup of the metadata lacks
    /// the bodies.
    pub(super) fn store_config(&self, is_separate: bool) -> BodyStoreConfig {
        let default_grace = if is_separate { SEPARATE_GRACE_SECONDS } else { OWN_GRACE_SECONDS };
        BodyStoreConfig {
            max_fallback_octets: self.away_octets,
            staging_octets: self.staging_octets,
            segment_octets: self.segment_octets,
            max_staged_age: Duration::from_secs(self.segment_age_seconds),
            cache_octets: self.cache_octets,
            deletion_delay: Duration::from_secs(self.grace_seconds.unwrap_or(default_grace)),
            ..BodyStoreConfig::default()
        }
    }

    /// Returns the settings of the cache in the data folder `data`. Only a bucket is cached there.
    pub fn disk_cache(&self, data: &Path) -> Option<DiskCacheConfig> {
        (self.store != StoreKind::Folder && self.disk_cache_octets > 0).then(|| DiskCacheConfig {
            folder: data.join("cache"),
            octets: self.disk_cache_octets,
            reserve_octets: DISK_CACHE_RESERVE_OCTETS,
        })
    }

    /// Returns whether `self` and `other` name the same bucket or folder.
    pub(super) fn is_same_place(&self, other: &Self) -> bool {
        let place = |section: &Self| match section.store {
            StoreKind::Folder => (section.store, section.folder.clone(), None),
            _ => {
                let Self { bucket, prefix, endpoint, account, .. } = section.clone();
                (section.store, None, Some((bucket, prefix, endpoint, account)))
            }
        };
        place(self) == place(other)
    }

    /// Returns a copy of these settings that uses the bucket or folder of `other`. The connection settings
    /// are also taken from `other`.
    pub(super) fn moved_to(&self, other: &Self) -> Self {
        Self {
            away_octets: self.away_octets,
            staging_octets: self.staging_octets,
            segment_octets: self.segment_octets,
            segment_age_seconds: self.segment_age_seconds,
            cache_octets: self.cache_octets,
            disk_cache_octets: self.disk_cache_octets,
            grace_seconds: self.grace_seconds,
            ..other.clone()
        }
    }

    /// Returns the folder for bodies. The default is `bodies` in the data folder `data`.
    pub fn folder(&self, data: &Path) -> PathBuf {
        self.folder.clone().unwrap_or_else(|| data.join("bodies"))
    }

    /// Returns whether bodies are stored below the data folder `data`.
    pub(super) fn is_within(&self, data: &Path) -> bool {
        let folder = self.folder(data);
        let below = folder.strip_prefix(data);
        self.store == StoreKind::Folder
            && below.is_ok_and(|below| below.components().all(|part| part != Component::ParentDir))
    }

    /// Returns the bucket's settings, or `None` if bodies are stored in a folder.
    pub fn bucket(&self) -> Option<BucketConfig> {
        Some(BucketConfig {
            connect_timeout: Duration::from_secs(self.connect_timeout_seconds),
            timeout: Duration::from_secs(self.timeout_seconds),
            requests: self.requests,
            ..self.bucket_with_default_limits()?
        })
    }

    /// Returns a warning about settings that have no effect.
    pub(super) fn ignored_settings(&self) -> Option<String> {
        let is_folder = self.store == StoreKind::Folder;
        if is_folder && (self.bucket.is_some() || self.endpoint.is_some()) {
            return Some("bodies.bucket and bodies.endpoint are ignored: bodies.store is \"folder\"".into());
        }
        (!is_folder && self.folder.is_some())
            .then(|| "bodies.folder is ignored: bodies.store is not \"folder\"".into())
    }
}
