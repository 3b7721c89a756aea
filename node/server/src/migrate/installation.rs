//! Opens the metadata of an installation for commands that run without its server: `sterna migrate` and
//! `sterna restored`.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use sterna_node_cluster::join::bootstrap;
use sterna_node_cluster::stores::open_database;
use sterna_node_cluster::{ClusterFolder, OfflineGroups};
use sterna_node_config::{Config, MetadataEngine, cluster_key, data_folder};
use sterna_storage_kv::Database;
use sterna_storage_transfer::migrate::InstallationDatabases;
use sterna_storage_types::{ClusterKey, Timestamp};

use super::body_storage::is_same_folder;

/// An installation with its metadata open.
pub(crate) struct Installation {
    metadata: OpenMetadata,
}

enum OpenMetadata {
    One(Database),
    Groups(OfflineGroups),
}

impl Installation {
    /// Opens an existing installation. Creates nothing if there is none.
    pub(crate) async fn source(config: &Config) -> anyhow::Result<Self> {
        let data = &config.server.data;
        if config.metadata.engine == MetadataEngine::Local && !metadata(data).is_dir() {
            bail!(
                "{} contains no mail: is `server.data` wrong, or are `--config` and `--to` swapped?",
                data.display()
            );
        }
        let opened = Self::open(config).await;
        opened.with_context(|| format!("opening the existing installation, {}", Name(config)))
    }

    /// Opens the new installation. Creates its cluster if the configuration describes a cluster.
    pub(super) async fn target(config: &Config, key: &ClusterKey) -> anyhow::Result<Self> {
        let data = &config.server.data;
        data_folder::make_folder(data)
            .with_context(|| format!("creating the data folder {}", data.display()))?;
        let kept = cluster_key::save(&data.join("cluster.key"), key);
        kept.context("the new installation must have the old one's cluster key (do not run `sterna cluster init` first: the migration creates the cluster)")?;
        let is_node = ClusterFolder::below(data).credentials()?.is_some();
        if config.metadata.engine == MetadataEngine::Raft && !is_node {
            let address = config.cluster.address.as_ref();
            let address = address.context("cluster.address of the new configuration is not set")?;
            bootstrap::init_beside_mail(data, address, Timestamp::now()).context("creating the cluster")?;
        }
        let opened = Self::open(config).await;
        opened.with_context(|| format!("opening the new installation, {}", Name(config)))
    }

    async fn open(config: &Config) -> anyhow::Result<Self> {
        let data = &config.server.data;
        let opened = match config.metadata.engine {
            MetadataEngine::Raft => {
                let groups = OfflineGroups::open(config).await;
                OpenMetadata::Groups(groups.map_err(|error| explain_lock(error, &data.join("groups")))?)
            }
            MetadataEngine::Local | MetadataEngine::FoundationDb => {
                let opened = open_database(config).await;
                OpenMetadata::One(opened.map_err(|error| explain_lock(error.into(), &metadata(data)))?)
            }
        };
        Ok(Self { metadata: opened })
    }

    pub(crate) fn databases(&self) -> InstallationDatabases {
        match &self.metadata {
            OpenMetadata::One(database) => {
                InstallationDatabases { mail: database.clone(), config: database.clone() }
            }
            OpenMetadata::Groups(groups) => {
                InstallationDatabases { mail: groups.mail_database(), config: groups.config_database() }
            }
        }
    }

    pub(crate) async fn close(&self) {
        match &self.metadata {
            OpenMetadata::One(database) => database.close().await,
            OpenMetadata::Groups(groups) => groups.close().await,
        }
    }
}

fn metadata(data: &Path) -> PathBuf {
    data.join("metadata")
}

/// Replaces the error for a locked data folder by one that says what to do.
fn explain_lock(error: anyhow::Error, folder: &Path) -> anyhow::Error {
    match error.chain().any(|cause| cause.to_string().contains("is open in another process")) {
        true => {
            anyhow::anyhow!(
                "a server or another command uses this installation: stop it first ({})",
                folder.display()
            )
        }
        false => error,
    }
}

/// Returns whether both configurations use the same metadata.
pub(super) fn is_same(old: &Config, new: &Config) -> bool {
    let engine = old.metadata.engine;
    engine == new.metadata.engine
        && match engine {
            MetadataEngine::FoundationDb => old.metadata == new.metadata,
            _ => is_same_folder(&old.server.data, &new.server.data),
        }
}

/// Formats a description of an installation for messages to the operator.
pub(super) struct Name<'a>(pub(super) &'a Config);

impl fmt::Display for Name<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Config { metadata, server, .. } = self.0;
        match metadata.engine {
            MetadataEngine::Local => write!(out, "local in {}", server.data.display()),
            MetadataEngine::Raft => write!(out, "raft in {}", server.data.display()),
            MetadataEngine::FoundationDb => {
                write!(out, "foundationdb under the prefix {:?}", metadata.prefix)
            }
        }
    }
}
