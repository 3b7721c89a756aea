//! The section `[backup]`: where backups are stored, how often they are made, and which are kept.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_storage_stores::bodies::BucketConfig;
use sterna_storage_transfer::backup::KeepRule;

use super::bodies::{BodiesSection, CredentialsSource, StoreKind};
use super::error::InvalidSetting;

/// `[backup]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BackupSection {
    /// Kind of storage: a folder, or a bucket of one of the supported services.
    pub store: BackupStore,
    /// Folder for `store = "folder"`.
    pub folder: Option<PathBuf>,
    /// Name of the bucket, or of the container on Azure.
    pub bucket: Option<String>,
    /// Prefix of all object names.
    pub prefix: String,
    /// Region for request signatures (S3).
    pub region: Option<String>,
    /// URL of the service. If `None`, the cloud provider's standard endpoint is used.
    pub endpoint: Option<String>,
    /// Whether the bucket's name goes into the URL's path instead of its host. With `None`, the path is used
    /// if `endpoint` is set.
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
    /// Time between two automatic backups. With 0, no automatic backups are made.
    pub interval_seconds: u64,
    /// Rate limit for reading and writing, in octets per second; 0 means no limit.
    pub octets_per_second: u64,
    /// Number of most recent backups to keep.
    pub keep_last: usize,
    /// Number of days for which the last backup of the day is kept.
    pub keep_daily: usize,
    /// Number of weeks for which the last backup of the week is kept.
    pub keep_weekly: usize,
    /// Number of months for which the last backup of the month is kept.
    pub keep_monthly: usize,
}

/// Kind of storage for backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BackupStore {
    /// No backups are made.
    #[default]
    None,
    /// A folder, such as a mounted disk.
    Folder,
    /// Amazon S3 or a compatible service.
    S3,
    /// Google Cloud Storage.
    Gcs,
    /// Azure Blob Storage.
    Azure,
}

/// Location of backups.
pub enum BackupLocation {
    /// A folder.
    Folder(PathBuf),
    /// A bucket.
    Bucket(Box<BucketConfig>),
}

impl Default for BackupSection {
    fn default() -> Self {
        Self {
            store: BackupStore::None,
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
            interval_seconds: 60 * 60,
            octets_per_second: 50_000_000,
            keep_last: 24,
            keep_daily: 30,
            keep_weekly: 8,
            keep_monthly: 12,
        }
    }
}

/// Pairs of a bucket setting's name in `[bodies]` and its name in `[backup]`.
const BUCKET_SETTINGS: [(&str, &str); 8] = [
    ("bodies.bucket", "backup.bucket"),
    ("bodies.prefix", "backup.prefix"),
    ("bodies.endpoint", "backup.endpoint"),
    ("bodies.region", "backup.region"),
    ("bodies.account", "backup.account"),
    ("bodies.proxy", "backup.proxy"),
    ("bodies.credentials", "backup.credentials"),
    ("bodies.path_style", "backup.path_style"),
];

impl BackupSection {
    /// Returns where backups are stored, or `None` if backups are turned off.
    pub fn location(&self) -> Option<BackupLocation> {
        match self.store {
            BackupStore::None => None,
            BackupStore::Folder => Some(BackupLocation::Folder(self.folder.clone().unwrap_or_default())),
            _ => self.like_bodies().bucket().map(|bucket| BackupLocation::Bucket(Box::new(bucket))),
        }
    }

    /// Returns which backups are kept.
    pub fn keep_rule(&self) -> KeepRule {
        KeepRule {
            last: self.keep_last,
            daily: self.keep_daily,
            weekly: self.keep_weekly,
            monthly: self.keep_monthly,
        }
    }

    /// Converts this section's bucket settings into a `[bodies]` section. Both sections configure a bucket
    /// with the same settings.
    fn like_bodies(&self) -> BodiesSection {
        let store = match self.store {
            BackupStore::None | BackupStore::Folder => StoreKind::Folder,
            BackupStore::S3 => StoreKind::S3,
            BackupStore::Gcs => StoreKind::Gcs,
            BackupStore::Azure => StoreKind::Azure,
        };
        BodiesSection {
            store,
            bucket: self.bucket.clone(),
            prefix: self.prefix.clone(),
            region: self.region.clone(),
            endpoint: self.endpoint.clone(),
            path_style: self.path_style,
            plain_http: self.plain_http,
            account: self.account.clone(),
            credentials: self.credentials,
            credentials_file: self.credentials_file.clone(),
            authority: self.authority.clone(),
            proxy: self.proxy.clone(),
            ..BodiesSection::default()
        }
    }

    /// Checks combinations of settings.
    pub(super) fn wrong(&self) -> Option<InvalidSetting> {
        if self.store == BackupStore::Folder && self.folder.is_none() {
            return Some(("backup.folder", "is needed for backup.store = \"folder\"".into()));
        }
        let (setting, problem) = self.like_bodies().wrong()?;
        let own = BUCKET_SETTINGS.into_iter().find(|(name, _)| *name == setting);
        Some((own.map_or("backup.store", |(_, own)| own), problem.replace("bodies.", "backup.")))
    }

    /// Returns all paths, so that relative ones can be resolved.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        [&mut self.folder, &mut self.credentials_file, &mut self.authority].into_iter().flatten()
    }
}
