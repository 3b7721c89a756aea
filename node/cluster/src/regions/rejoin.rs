//! `sterna region rejoin`: an operator lets a stopped node return after a promotion has removed it.

use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use sterna_node_config::Config;
use sterna_storage_raft::cluster::NodeAddress;
use sterna_storage_types::boxed;

use crate::files::ClusterFolder;
use crate::formation::returning::{set_aside, unmerged};
use crate::node_table::NodeTable;
use crate::pki::credentials::CurrentCertificate;
use crate::pki::identity::Incarnation;
use crate::recovery;
use crate::rpc::client::RpcClient;

/// How long `sterna region rejoin` waits for a node that confirms the removal.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(200);

/// Prepares this stopped node to join again through `successor`. Fails unless it was removed from its cluster.
/// May be repeated until the node has joined.
#[boxed]
pub async fn prepare_return(config: &Config, successor: &NodeAddress) -> anyhow::Result<()> {
    let data = &config.server.data;
    let folder = ClusterFolder::below(data);
    let Some(credentials) = folder.credentials()? else {
        anyhow::ensure!(!unmerged(data)?.is_empty(), "this machine was no node: use `sterna cluster join`");
        return Ok(());
    };
    if !folder.is_removed() {
        recovery::recovery_state(config).await.context("the node's server must be stopped")?;
        let node = credentials.facts.identity.node;
        let peers = NodeTable::new(folder.members()?);
        let caller =
            RpcClient::new(CurrentCertificate::new(credentials), peers.clone(), Incarnation::random());
        // A connection may be reset before its TLS alert about the removal is read.
        let begun = Instant::now();
        while !peers.has_left(node) && begun.elapsed() < CONFIRMATION_TIMEOUT {
            caller.introduce_within(node, CONFIRMATION_TIMEOUT / 2).await;
            tokio::time::sleep(CONFIRMATION_INTERVAL).await;
        }
        if !peers.has_left(node) {
            bail!(
                "no node says that node {node} was removed: start it as it is, or check the link to the other region"
            );
        }
    }
    folder.save_returning(successor.clone())?;
    folder.mark_removed()?;
    set_aside(data)
}
