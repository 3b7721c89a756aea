//! A node that a promotion has removed joins the new primary region. Its old state stays beside the new one until
//! its mail is merged.

use std::path::{Path, PathBuf};

use anyhow::Context;
use sterna_node_config::{Config, cluster_key};
use sterna_storage_raft::cluster::NodeAddress;

use super::client;
use super::removed_state::leave_behind_with;
use super::secret::ClusterSecret;
use crate::copies::standby;
use crate::files::ClusterFolder;

/// What the former peers of a removed node say.
pub(super) enum Succeeded {
    /// These nodes continue the cluster after a promotion.
    By(Vec<NodeAddress>),
    /// An operator has removed the node.
    No,
    /// The node that has reported the removal does not answer.
    Unknown(NodeAddress),
}

/// Returns whether this node joins again by itself after a promotion has removed it.
pub(crate) fn returns_by_itself(config: &Config) -> bool {
    let cluster = &config.cluster;
    let takes_turns = cluster.standby || config.failover.witness.is_some();
    config.has_raft_region() && takes_turns && cluster.secret_file.is_some() && !cluster.frontend
}

/// Asks the nodes that `folder` lists. Those of its own epoch may not know of the promotion yet, and would admit
/// the node to a history that has ended.
pub(super) async fn find_successors(
    folder: &ClusterFolder,
    secret: &ClusterSecret,
) -> anyhow::Result<Succeeded> {
    let Some(returning) = folder.returning()? else { return Ok(Succeeded::No) };
    let cluster = folder.credentials()?.context("the folder belongs to no node")?.facts.identity.cluster;
    let epoch = folder.epoch()?;
    let asked = folder.members()?.addresses.into_values().map(|address| async move {
        let (_, theirs) = client::epoch_of(&address, secret).await.ok()?.filter(|(id, _)| *id == cluster)?;
        Some((address, theirs))
    });
    let answers: Vec<_> = futures::future::join_all(asked).await.into_iter().flatten().collect();
    let latest = answers.iter().map(|(_, theirs)| *theirs).max().filter(|latest| *latest > epoch);
    Ok(match latest {
        Some(latest) => {
            Succeeded::By(answers.into_iter().filter(|it| it.1 == latest).map(|it| it.0).collect())
        }
        None if answers.iter().any(|(address, _)| *address == returning.reporter) => Succeeded::No,
        None => Succeeded::Unknown(returning.reporter),
    })
}

/// Returns the folders in `data` whose mail is not merged yet, the latest last.
pub(crate) fn unmerged(data: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(data).with_context(|| format!("reading {}", data.display()))? {
        let entry = entry?;
        let folder = ClusterFolder::below(&entry.path());
        if entry.file_name().as_encoded_bytes().starts_with(b"removed-") && folder.returning()?.is_some() {
            found.push((folder.epoch()?, entry.path()));
        }
    }
    found.sort();
    Ok(found.into_iter().map(|(_, path)| path).collect())
}

/// Moves the state of a returning node aside.
pub(crate) fn set_aside(data: &Path) -> anyhow::Result<()> {
    // The region's bucket may have been lost or replaced meanwhile.
    standby::delete_records(data);
    // The two regions may have rotated the key in different ways. The merge needs this one.
    leave_behind_with(data, &cluster_key::FILES)
}
