//! The section `[backup]`: where backups are stored, how often they are made, and which are kept.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_storage_bodies::{BucketConfig, BucketKind};
use sterna_storage_transfer::backup::KeepRule;

use super::bodies::BodiesSection;
use super::bucket::section_with_bucket;
use super::error::InvalidSetting;

section_with_bucket! {
    /// `[backup]`
    pub struct BackupSection {
        pub store: BackupStore,
        /// Time between two automatic backups. With 0, no automatic backups are made.
        pub interval_seconds: u64 = 60 * 60,
        /// Time between two restore points, which hold the changes between backups. With 0, there are none.
        pub point_interval_seconds: u64 = 60,
        /// Rate limit for reading and writing, in octets per second; 0 means no limit.
        pub octets_per_second: u64 = 50_000_000,
        /// Number of most recent backups to keep.
        pub keep_last: usize = 24,
        /// Number of days for which the last backup of the day is kept.
        pub keep_daily: usize = 30,
        /// Number of weeks for which the last backup of the week is kept.
        pub keep_weekly: usize = 8,
        /// Number of months for which the last backup of the month is kept.
        pub keep_monthly: usize = 12,
        /// Whether `sterna doctor` reports a problem while the backups are beside the bodies.
        pub second_place: bool = true,
        /// Fingerprint of the recovery code of which the operator has a copy.
        pub saved_key: Option<String> = None,
        /// Whether the backups are another installation's, as in a trial copy.
        #[serde(skip)]
        pub is_read_only: bool = false,
        /// In a trial copy: `[bodies]` of the original.
        #[serde(skip)]
        pub original_bodies: Option<Box<BodiesSection>> = None,
    }
}

/// Kind of storage for backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BackupStore {
    /// The bucket or folder of the bodies. These backups have only the metadata.
    #[default]
    Bodies,
    /// No backups are made.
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

impl BackupStore {
    fn bucket_kind(self) -> Option<BucketKind> {
        match self {
            Self::Bodies | Self::None | Self::Folder => None,
            Self::S3 => Some(BucketKind::S3),
            Self::Gcs => Some(BucketKind::Gcs),
            Self::Azure => Some(BucketKind::Azure),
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
    /// Returns whether the installation has backups.
    pub fn is_enabled(&self) -> bool {
        self.store != BackupStore::None
    }

    /// Returns where backups are stored, or `None` if they have no place of their own.
    pub fn location(&self) -> Option<BackupLocation> {
        match self.store {
            BackupStore::Bodies | BackupStore::None => None,
            BackupStore::Folder => Some(BackupLocation::Folder(self.folder.clone().unwrap_or_default())),
            _ => self.bucket_with_default_limits().map(|bucket| BackupLocation::Bucket(Box::new(bucket))),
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

    /// Checks combinations of settings.
    pub(super) fn wrong(&self) -> Option<InvalidSetting> {
        if self.store == BackupStore::Folder && self.folder.is_none() {
            return Some(("backup.folder", "is needed for backup.store = \"folder\"".into()));
        }
        let (setting, problem) = self.wrong_bucket()?;
        let own = BUCKET_SETTINGS.into_iter().find(|(name, _)| *name == setting);
        Some((own.map_or("backup.store", |(_, own)| own), problem.replace("bodies.", "backup.")))
    }
}
