//! The folder or bucket in which an installation stores its bodies.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::bail;
use sterna_node_config::{Config, MetadataEngine};
use sterna_storage_bodies::{BodyStore, Bucket, BucketConfig};
use sterna_storage_types::boxed;

/// Where message bodies are stored.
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

    /// Whether `self` and `other` are the same location, even if their credentials differ.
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

    /// Opens the body storage of the old installation. A missing folder is an error and is not created.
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

    /// Opens the body storage of the new installation. A folder is always treated as shared between nodes, so
    /// it gets an ownership marker. The marker has no effect if the folder is inside a node's data folder.
    pub(super) async fn target(&self) -> anyhow::Result<Bucket> {
        match self {
            Self::Bucket(bucket) => Ok(Bucket::connect(bucket)?),
            Self::Folder(path) => {
                Ok(Bucket::shared_folder(BodyStore::local_folder(path).await?, self.to_string()))
            }
        }
    }
}

/// Opens the body storage of the installation that `config` describes.
#[boxed]
pub async fn stored_bodies(config: &Config) -> anyhow::Result<Bucket> {
    BodyStorage::of(config).source(config).await
}

/// Whether the two paths lead to the same folder. A folder that does not exist yet is compared by its path.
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
