//! The section `[bodies]`: where message bodies are stored, and how they are packed.

use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use sterna_storage_stores::bodies::{BodyStoreConfig, BucketConfig, BucketKind, Credentials};

use super::error::InvalidSetting;

/// Default of `grace_seconds` when the bodies are backed up together with the metadata.
const OWN_GRACE_SECONDS: u64 = 60 * 60;
/// Default of `grace_seconds` when backups of the metadata do not contain the bodies. Deleted bodies are kept
/// this long, so a backup of the metadata can be restored until it reaches this age.
pub(super) const SEPARATE_GRACE_SECONDS: u64 = 30 * 24 * 60 * 60;

/// `[bodies]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BodiesSection {
    /// Kind of storage: a folder, or a bucket of one of the supported services.
    pub store: StoreKind,
    /// Folder for `store = "folder"`. If `None`, the folder `bodies` in the data folder is used.
    pub folder: Option<PathBuf>,
    /// Name of the bucket, or of the container on Azure.
    pub bucket: Option<String>,
    /// Prefix of all object names.
    pub prefix: String,
    /// Region for request signatures (S3).
    pub region: Option<String>,
    /// URL of the service. If `None`, the cloud provider's standard endpoint is used.
    pub endpoint: Option<String>,
    /// Whether the bucket's name goes into the URL's path instead of its host. If `None`, path style is used
    /// when `endpoint` is set.
    pub path_style: Option<bool>,
    /// Allows an `http://` endpoint.
    pub plain_http: bool,
    /// Storage account (Azure).
    pub account: Option<String>,
    /// Source of the credentials.
    pub credentials: CredentialsSource,
    /// File with the credentials, for `credentials = "file"`.
    pub credentials_file: Option<PathBuf>,
    /// PEM file with an additional CA certificate for the endpoint; the system's CAs stay trusted.
    pub authority: Option<PathBuf>,
    /// URL of a proxy. If `None`, no proxy is used, even if environment variables name one.
    pub proxy: Option<String>,
    /// Timeout for connecting.
    pub connect_timeout_seconds: u64,
    /// Base timeout of a request. One second is added for each MiB.
    pub timeout_seconds: u64,
    /// Maximum number of concurrent requests.
    pub requests: usize,
    /// While the bucket is unavailable, bodies larger than `staging_octets` are stored with the metadata.
    /// This setting limits the total size of such bodies, in octets.
    pub away_octets: u64,
    /// Bodies up to this size are staged: they are committed with the metadata and packed into segments
    /// later.
    pub staging_octets: usize,
    /// Segment size: a segment is written once this many staged octets are waiting.
    pub segment_octets: usize,
    /// Maximum time from the arrival of a segment's first body until the segment is written.
    pub segment_age_seconds: u64,
    /// Size of the cache of bodies, in octets.
    pub cache_octets: u64,
    /// How long an unreferenced object is kept before it is deleted. The default is an hour if a backup of
    /// the data folder contains the bodies too, and 30 days otherwise.
    pub grace_seconds: Option<u64>,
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

/// Source of the bucket's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CredentialsSource {
    /// Environment variables.
    #[default]
    Environment,
    /// The file `credentials_file`.
    File,
    /// The identity that the cloud provider gives to the machine, container or pod.
    Instance,
}

impl Default for BodiesSection {
    fn default() -> Self {
        let floor = BodyStoreConfig::default();
        Self {
            store: StoreKind::Folder,
            folder: None,
            bucket: None,
            prefix: String::new(),
            region: None,
            endpoint: None,
            path_style: None,
            plain_http: false,
            account: None,
            credentials: CredentialsSource::Environment,
            credentials_file: None,
            authority: None,
            proxy: None,
            connect_timeout_seconds: 3,
            timeout_seconds: 5,
            requests: 64,
            away_octets: floor.max_fallback_octets,
            staging_octets: floor.staging_octets,
            segment_octets: floor.segment_octets,
            segment_age_seconds: floor.max_staged_age.as_secs(),
            cache_octets: floor.cache_octets,
            grace_seconds: None,
        }
    }
}

impl BodiesSection {
    /// Returns the settings for the storage layer. `is_separate` means that a backup of the metadata lacks
    /// the bodies.
    pub(super) fn floor(&self, is_separate: bool) -> BodyStoreConfig {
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
            grace_seconds: self.grace_seconds,
            ..other.clone()
        }
    }

    /// Returns the folder for bodies. `data` is the data folder.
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
        let kind = match self.store {
            StoreKind::Folder => return None,
            StoreKind::S3 => BucketKind::S3,
            StoreKind::Gcs => BucketKind::Gcs,
            StoreKind::Azure => BucketKind::Azure,
        };
        let credentials = match (self.credentials, &self.credentials_file) {
            (CredentialsSource::File, path) => Credentials::File(path.clone().unwrap_or_default()),
            (CredentialsSource::Environment, _) => Credentials::Environment,
            (CredentialsSource::Instance, _) => Credentials::Instance,
        };
        Some(BucketConfig {
            kind,
            bucket: self.bucket.clone().unwrap_or_default(),
            prefix: self.prefix.clone(),
            region: self.region.clone(),
            endpoint: self.endpoint.clone(),
            path_style: self.path_style.unwrap_or(self.endpoint.is_some()),
            plain_http: self.plain_http,
            account: self.account.clone(),
            credentials,
            ca_file: self.authority.clone(),
            proxy: self.proxy.clone(),
            connect_timeout: Duration::from_secs(self.connect_timeout_seconds),
            timeout: Duration::from_secs(self.timeout_seconds),
            requests: self.requests,
        })
    }

    /// Checks combinations of settings.
    pub(super) fn wrong(&self) -> Option<InvalidSetting> {
        let bucket = self.bucket()?;
        if self.credentials == CredentialsSource::File && self.credentials_file.is_none() {
            return Some(("bodies.credentials", "\"file\" needs bodies.credentials_file".into()));
        }
        bucket.first_error()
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

    /// Returns all paths, so that relative ones can be resolved.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        [&mut self.folder, &mut self.credentials_file, &mut self.authority].into_iter().flatten()
    }
}
