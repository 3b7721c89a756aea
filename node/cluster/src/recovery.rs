//! Continues a cluster with this node as its only voter, after a majority of voters is permanently lost.

use std::io::ErrorKind;
use std::sync::Arc;

use anyhow::Context;
use rustls::ClientConfig;
use sterna_node_config::{Config, MetadataEngine, body_storage, cluster_key};
use sterna_storage_kv::{Transaction, read_replica, record_data_loss};
use sterna_storage_raft::cluster::{NodeAddress, Roster};
use sterna_storage_raft::membership::quorum_loss;
use sterna_storage_raft::membership::survivor_data::SurvivorData;
use sterna_storage_raft::{GroupConfig, NodeId, ReplicaFolder};
use sterna_storage_transfer::standby::{self, MissingBodies};
use sterna_storage_types::{Result, Timestamp, boxed};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::files::ClusterFolder;
use super::groups::{CONFIG_GROUP, MAIL_GROUP, group_config};
use super::pki::certificate::public_key_fingerprint;
use super::pki::credentials::NodeCertificate;
use super::pki::identity::Identity;
use super::pki::tls;
use super::region_files::Stage;
use super::rpc::reach::connect_any;
use crate::copies::generation;
use crate::copies::standby::open_records;
use crate::rpc::reach::CONNECT_TIMEOUT;
use crate::stores::open_database;

/// Returns this node's state for each Raft group. Used for recovery after the other voters are lost.
#[boxed]
pub async fn recovery_state(
    config: &Config,
) -> anyhow::Result<Vec<(GroupConfig, quorum_loss::SurvivorState)>> {
    let node = folder_of_node(config)?.1.facts.identity.node;
    let mut found = Vec::new();
    for name in [CONFIG_GROUP, MAIL_GROUP] {
        let remains = latest_state(group_config(config, name, node)).await;
        found.push(remains.with_context(|| format!("inspecting the Raft group {name}"))?);
    }
    Ok(found)
}

/// Returns the state of the group's folder. A folder that is found to be outdated is moved aside as the "old
/// copy", and the other nodes fill a new folder. If those nodes were lost before the new folder was filled,
/// the old copy can have a newer log than the new folder. In that case, returns the state of the old copy.
async fn latest_state(group: GroupConfig) -> Result<(GroupConfig, quorum_loss::SurvivorState)> {
    let folder = ReplicaFolder::of(&group);
    folder.resume()?;
    let remains = quorum_loss::inspect(&group).await?;
    if !folder.old_copy().exists() {
        return Ok((group, remains));
    }
    let old = GroupConfig { path: folder.old_copy(), ..group.clone() };
    let old_remains = quorum_loss::inspect(&old).await?;
    let progress = |state: &quorum_loss::SurvivorState| (state.last_term, state.log_entries);
    Ok(if progress(&old_remains) > progress(&remains) { (old, old_remains) } else { (group, remains) })
}

/// Makes this node the only voter of its cluster. The node's state must still equal `accepted`, an earlier
/// result of [`recovery_state`]. At its next start, the node skips the ids that the lost nodes may have
/// assigned.
#[boxed]
pub async fn force_single_voter(
    config: &Config,
    accepted: &[(GroupConfig, quorum_loss::SurvivorState)],
) -> anyhow::Result<()> {
    let (folder, credentials) = folder_of_node(config)?;
    let node = credentials.facts.identity.node;
    for (group, remains) in accepted {
        let kept = keep_alone(group_config(config, &group.name, node), group, remains).await;
        kept.with_context(|| format!("making this node the only voter of the Raft group {}", group.name))?;
    }
    keep_only(&folder, |other| other == node)
}

/// Makes this node reject the nodes that are not kept, from its next start on. They may have newer data.
pub(crate) fn keep_only(folder: &ClusterFolder, is_kept: impl Fn(NodeId) -> bool) -> anyhow::Result<()> {
    let mut members = folder.members()?;
    members.removed.extend(members.addresses.keys().filter(|other| !is_kept(**other)));
    members.addresses.retain(|other, _| is_kept(*other));
    members.keys.retain(|other, _| is_kept(*other));
    Ok(folder.save_members(&members)?)
}

/// Makes this node the only voter of the group, and keeps the state that is in the folder `accepted.path`.
async fn keep_alone(
    group: GroupConfig,
    accepted: &GroupConfig,
    remains: &quorum_loss::SurvivorState,
) -> Result<()> {
    let folder = ReplicaFolder::of(&group);
    if accepted.path != group.path {
        folder.restore_old_copy()?;
    }
    quorum_loss::force_single_voter(&group, remains).await?;
    // From now on this folder counts as the cluster's current data, even if it was an old copy.
    folder.set_generation(ReplicaFolder::CURRENT)?;
    folder.delete_old_copy()
}

/// Raises the generation that the bucket records for each other known node. If such a node starts again, its
/// data has a lower generation, so the data counts as an old copy and is not served. Must be called before
/// [`force_single_voter`], which deletes these nodes from the saved node list.
#[boxed]
pub async fn give_up_others(config: &Config) -> anyhow::Result<()> {
    let (folder, credentials) = folder_of_node(config)?;
    let Identity { cluster, node } = credentials.facts.identity;
    let members = folder.members()?;
    let others = members.addresses.keys().filter(|other| **other != node);
    let others = others.map(|other| Identity { cluster, node: *other }).collect::<Vec<_>>();
    let bucket = body_storage::open(config, false).await?;
    Ok(generation::give_up(&bucket, &others).await?)
}

/// Returns the messages whose bodies are missing from this standby's own copy of the body store. Returns
/// `None` if the standby has no such copy, or already uses the copy as its body store. `remains` is the
/// result of [`recovery_state`].
#[boxed]
pub async fn missing_bodies(
    config: &Config,
    remains: &[(GroupConfig, quorum_loss::SurvivorState)],
) -> anyhow::Result<Option<MissingBodies>> {
    let has_own_bodies = has_own_bodies(config)?;
    if config.metadata.engine == MetadataEngine::FoundationDb && has_own_bodies {
        let metadata = read_replica(open_database(config).await?.as_replica());
        return compare_bodies(config, Ok(metadata.begin())).await.map(Some);
    }
    let mail = remains.iter().find(|(group, _)| group.name == MAIL_GROUP);
    let Some((mail, _)) = mail.filter(|_| has_own_bodies) else { return Ok(None) };
    let data = SurvivorData::open(mail).await.context("opening the copy of the metadata")?;
    let found = compare_bodies(config, data.begin()).await;
    data.close().await;
    found.map(Some)
}

async fn compare_bodies(config: &Config, metadata: Result<Transaction>) -> anyhow::Result<MissingBodies> {
    let mut metadata = metadata?;
    let records = open_records(config).await?;
    let found = standby::missing_bodies(&mut metadata, &records).await;
    records.close().await;
    found.context("comparing the copy of the bodies with the metadata")
}

/// Removes all other nodes of a cluster on FoundationDB. The next start skips the ids that FoundationDB may have
/// lost in its own failover.
#[boxed]
pub async fn remove_other_nodes(config: &Config) -> anyhow::Result<()> {
    let node = folder_of_node(config)?.1.facts.identity.node;
    let database = open_database(config).await?;
    record_data_loss(&database).await?;
    let key = cluster_key::load(&config.server.data.join("cluster.key"))?;
    Ok(Roster::new(database, key).remove_lost_nodes(&[node], Timestamp::now()).await?)
}

/// Returns whether this node copies the bodies to a second bucket that is not the body store yet.
pub(crate) fn has_own_bodies(config: &Config) -> anyhow::Result<bool> {
    let folder = ClusterFolder::below(&config.server.data);
    let is_promoted = match folder.regions()?.filter(|_| config.has_raft_region()) {
        None => config.standby.is_promoted,
        Some(regions) => {
            let is_begun = folder.promotion()?.is_some_and(|it| matches!(it.stage, Stage::Applied(_)));
            let is_primary = folder.members()?.primary_region == config.cluster.region;
            is_begun || (is_primary && !crate::copies::standby::has_unused_copy(config, &regions))
        }
    };
    Ok(config.standby.bodies.is_some() && !is_promoted)
}

/// Returns the addresses of the other nodes that vote. `remains` is the result of [`recovery_state`].
pub fn other_voters(
    config: &Config,
    remains: &[(GroupConfig, quorum_loss::SurvivorState)],
) -> anyhow::Result<Vec<NodeAddress>> {
    let Some((group, state)) = remains.first() else { return Ok(Vec::new()) };
    let mut addresses = folder_of_node(config)?.0.members()?.addresses;
    Ok(state
        .voters
        .iter()
        .filter(|voter| **voter != group.node)
        .filter_map(|voter| addresses.remove(voter))
        .collect())
}

/// Tries the last known address of each other node, and returns the addresses at which a server is still
/// running.
#[boxed]
pub async fn reachable_nodes(config: &Config) -> anyhow::Result<Vec<String>> {
    let (folder, credentials) = folder_of_node(config)?;
    let mut others = folder.members()?.addresses;
    others.remove(&credentials.facts.identity.node);
    running_among(&credentials, &others.into_values().collect::<Vec<_>>()).await
}

/// Returns those addresses at which a server is running.
pub(crate) async fn running_among(
    own: &NodeCertificate,
    addresses: &[NodeAddress],
) -> anyhow::Result<Vec<String>> {
    let client = tls::join_client_config(public_key_fingerprint(&own.authority)?)?;
    let running = futures::future::join_all(addresses.iter().map(|at| is_running(at, client.clone()))).await;
    Ok(addresses
        .iter()
        .zip(running)
        .filter(|(_, is_running)| *is_running)
        .map(|(at, _)| at.to_string())
        .collect())
}

/// Returns whether a server is running at `address`. A server counts as running even if the TLS handshake
/// fails (for example, because a certificate has expired), or if the server is paused and does not answer. If
/// the other side just closes the connection, the server counts as not running, because a proxy closes
/// connections when no server is behind it.
async fn is_running(address: &NodeAddress, client: ClientConfig) -> bool {
    let connected = timeout(CONNECT_TIMEOUT, connect_any(address)).await;
    let Ok(Ok(socket)) = connected else { return false };
    let handshake = TlsConnector::from(Arc::new(client)).connect(tls::any_name(), socket);
    match timeout(CONNECT_TIMEOUT, handshake).await {
        Ok(Err(error)) => !matches!(
            error.kind(),
            ErrorKind::UnexpectedEof
                | ErrorKind::ConnectionReset
                | ErrorKind::ConnectionAborted
                | ErrorKind::BrokenPipe
        ),
        Ok(Ok(_)) | Err(_) => true,
    }
}

pub(crate) fn folder_of_node(config: &Config) -> anyhow::Result<(ClusterFolder, NodeCertificate)> {
    let folder = ClusterFolder::below(&config.server.data);
    let credentials = folder.credentials()?.context("this machine is not a node of a cluster")?;
    Ok((folder, credentials))
}
