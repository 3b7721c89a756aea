//! The folder or bucket in which an installation stores its bodies.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::bail;
use sterna_storage::bodies::{BodyStore, Bucket, BucketConfig};

use crate::config::{Config, MetadataEngine};

/// Location of bodies.
pub(super) enum BodyStorage {
    Folder(PathBuf),
    Bucket(Box<BucketConfig>),
}

impl BodyStorage {
    pub(super) fn of(config: &Config) -> Self {
        match config.bodies.bucket() {
            Some(bucket) => Self::Bucket(Box::new(bucket)),
            None => Self::Folder(config.bodies.folder(&config.server.data)),
        }
    }

    /// Whether both are the same location, whatever credentials they use.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Folder(one), Self::Folder(other)) => is_same_folder(one, other),
            (Self::Bucket(one), Self::Bucket(other)) => {
                let place = |bucket: &BucketConfig| {
                    let BucketConfig { kind, bucket, prefix, endpoint, account, .. } = bucket.clone();
                    (kind, bucket, prefix, endpoint, account)
                };
                place(one) == place(other)
            }
            _ => false,
        }
    }

    /// Opens the location of the old installation. A missing folder is an error and is not created.
    pub(super) async fn source(&self, config: &Config) -> anyhow::Result<Bucket> {
        let path = match self {
            Self::Bucket(bucket) => return Ok(Bucket::connect(bucket)?),
            Self::Folder(path) => path,
        };
        if !path.is_dir() {
            bail!("the installation's bodies are missing: {} is not a folder", path.display());
        }
        let folder = BodyStore::local_folder(path).await?;
        Ok(match config.metadata.engine {
            MetadataEngine::Local if config.bodies.folder.is_none() => folder.into(),
            _ => Bucket::shared_folder(folder, self.to_string()),
        })
    }

    /// Opens the location of the new installation. A folder is marked as shared between nodes; in a data
    /// folder this mark has no effect.
    pub(super) async fn target(&self) -> anyhow::Result<Bucket> {
        match self {
            Self::Bucket(bucket) => Ok(Bucket::connect(bucket)?),
            Self::Folder(path) => {
                Ok(Bucket::shared_folder(BodyStore::local_folder(path).await?, self.to_string()))
            }
        }
    }
}

/// Opens the bodies of the installation that `config` describes.
pub(crate) async fn stored_bodies(config: &Config) -> anyhow::Result<Bucket> {
    BodyStorage::of(config).source(config).await
}

/// Whether both paths are the same folder. A folder that does not exist yet is compared by its path.
pub(super) fn is_same_folder(one: &Path, other: &Path) -> bool {
    let whole = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    whole(one) == whole(other)
}

impl fmt::Display for BodyStorage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => write!(out, "the folder {}", path.display()),
            Self::Bucket(bucket) => write!(out, "the bucket {}", bucket.bucket),
        }
    }
}
