//! The data folder of a stopped node in a former primary region. The folder is opened to read mail that was
//! accepted in that region and exists nowhere else.

use std::path::Path;

use anyhow::{Context as _, bail};
use sterna_node_config::Config;
use sterna_storage_raft::ReplicaFolder;
use sterna_storage_raft::membership::survivor_data::SurvivorData;
use sterna_storage_transfer::migrate::InstallationDatabases;

use crate::files::ClusterFolder;
use crate::node::ClusterNode;
use crate::recovery::recovery_state;

/// An open data folder. Its databases can only be read.
pub(crate) struct FormerNode {
    groups: [SurvivorData; 2],
    /// The databases in the folder.
    pub(crate) databases: InstallationDatabases,
    /// Whether one of its logs has lost its end.
    pub(crate) is_shortened: bool,
}

impl FormerNode {
    /// Opens the data folder `data` of a node that this cluster has removed. Marks the folder as removed, so
    /// that no server starts with it again.
    pub(crate) async fn open(config: &Config, cluster: &ClusterNode, data: &Path) -> anyhow::Result<Self> {
        let folder = ClusterFolder::below(data);
        let credentials = folder.credentials()?;
        let credentials =
            credentials.with_context(|| format!("{} is not the data folder of a node", data.display()))?;
        let identity = credentials.facts.identity;
        if identity.cluster != cluster.identity().cluster {
            bail!("{} belongs to another cluster", data.display());
        }
        if !cluster.peers().current().removed.contains(&identity.node) {
            bail!(
                "node {} still belongs to the cluster. Only data of nodes that a promotion has removed is merged",
                identity.node
            );
        }
        folder.mark_removed().with_context(|| format!("writing to {}", data.display()))?;
        let mut config = config.clone();
        data.clone_into(&mut config.server.data);
        let [(directory, _), (mail, _)] = &recovery_state(&config).await?[..] else {
            bail!("{} lacks a Raft group", data.display());
        };
        let is_shortened =
            ReplicaFolder::of(directory).is_shortened() || ReplicaFolder::of(mail).is_shortened();
        let directory = SurvivorData::open(directory).await?;
        let mail = match SurvivorData::open(mail).await {
            Ok(mail) => mail,
            Err(error) => {
                directory.close().await;
                return Err(error.into());
            }
        };
        let applied = async {
            Ok(InstallationDatabases { config: directory.apply_log().await?, mail: mail.apply_log().await? })
        };
        match applied.await {
            Ok(databases) => Ok(Self { groups: [directory, mail], databases, is_shortened }),
            Err(error) => {
                directory.close().await;
                mail.close().await;
                Err(error)
            }
        }
    }

    /// Returns the latest versions of the directory's database and of the mail store's.
    pub(crate) fn versions(&self) -> [u64; 2] {
        self.groups.each_ref().map(SurvivorData::applied_version)
    }

    /// Closes the folder.
    pub(crate) async fn close(self) {
        for group in self.groups {
            group.close().await;
        }
    }
}
