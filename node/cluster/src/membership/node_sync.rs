//! Copies the node list from the database (the stored list) into the in-memory node table, and saves a copy
//! in a local file for the next start. Also corrects this node's site (such as its region) and data format in
//! the stored list.

use std::time::Duration;

use sterna_storage_kv::{CommonFormat, DataFormat};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{Node, NodeAddress, RegionName, Roster, Site};
use sterna_storage_types::{Error, boxed};
use tokio_util::sync::CancellationToken;

use crate::files::ClusterFolder;
use crate::login_calls::login_nodes;
use crate::node_table::{NodeList, NodeTable};

/// How often a node reads the node list even if it was not notified of a change.
const ROSTER_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Retry interval after a failed read of the node list.
pub(crate) const ROSTER_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps this node's view of the cluster up to date.
pub struct NodeSync {
    /// The stored node list.
    pub roster: Roster,
    /// The node table to update.
    pub peers: NodeTable,
    /// The folder in which the node list is saved.
    pub folder: ClusterFolder,
    /// Number of this node.
    pub node: NodeId,
    /// Address of this node.
    pub address: NodeAddress,
    /// This node's site: its region, its mail host names, and whether it is a frontend.
    pub site: Site,
    /// Tracks which data formats all nodes can read. It is updated from the node list.
    pub formats: CommonFormat,
}

/// Progress of the synchronization.
#[derive(Default)]
struct Done {
    /// Whether this node's address is stored in the node list.
    is_told: bool,
    /// The nodes last saved to the disk.
    written: Option<NodeList>,
}

#[boxed]
impl NodeSync {
    /// Stores this node's address in the node list, then applies every change of the list until `stop` is
    /// cancelled.
    pub async fn run(self, stop: CancellationToken) {
        let following = async {
            let mut done = Done::default();
            loop {
                if let Err(error) = self.step(&mut done).await {
                    tracing::debug!(%error, "cannot read the node list, retrying");
                    tokio::time::sleep(ROSTER_RETRY_INTERVAL).await;
                }
            }
        };
        stop.run_until_cancelled(following).await;
    }

    /// Reads the node list once and applies it.
    pub async fn sync_once(&self) -> Result<(), Error> {
        self.apply(&self.roster.nodes().await?, self.roster.primary_region().await?);
        Ok(())
    }

    /// Reads and applies the node list, then waits until it may have changed.
    async fn step(&self, done: &mut Done) -> Result<(), Error> {
        if !done.is_told {
            self.roster.set_address(self.node, &self.address).await?;
            done.is_told = true;
        }
        let (nodes, changed) = self.roster.watched_nodes().await?;
        let members = self.apply(&nodes, self.roster.primary_region().await?);
        if done.written.as_ref() != Some(&members) && self.save(members.clone()).await {
            done.written = Some(members);
        }
        self.correct_record(&nodes).await?;
        tokio::select! {
            changed = changed => changed,
            () = tokio::time::sleep(ROSTER_CHECK_INTERVAL) => Ok(()),
        }
    }

    /// Updates the node table and the common data format from the stored nodes. Returns the new list.
    fn apply(&self, nodes: &[Node], primary_region: Option<RegionName>) -> NodeList {
        self.peers.set_login_nodes(login_nodes(nodes, primary_region.as_ref(), self.node));
        let members = NodeList::of(nodes, primary_region);
        self.formats.set_listed(current(nodes).map(|node| node.data_format));
        if self.peers.replace(members.clone()) {
            let nodes = members.addresses.len();
            let removed = members.removed.len();
            tracing::info!(nodes, removed, "the node list has changed");
            if members.removed.contains(&self.node) {
                // Remedy: after a promotion, let it
                // [return](docs/operate/failover.md#return-of-the-old-primary-region) with its data. Otherwise
                // [set its data folder aside](docs/operate/cluster.md#set-a-data-folder-aside), and join again.
                tracing::error!("this node was removed from the cluster");
            }
        }
        members
    }

    /// Stores this node's site and data format where its record differs.
    async fn correct_record(&self, nodes: &[Node]) -> Result<(), Error> {
        let Some(own) = current(nodes).find(|node| node.id == self.node) else { return Ok(()) };
        if own.site != self.site {
            self.roster.set_site(self.node, &self.site).await?;
        }
        if own.data_format != DataFormat::CURRENT {
            self.roster.set_data_format(self.node, DataFormat::CURRENT).await?;
        }
        Ok(())
    }

    /// Saves the nodes for the next start. Returns false on failure; the next step tries again.
    async fn save(&self, members: NodeList) -> bool {
        let folder = self.folder.clone();
        let written = tokio::task::spawn_blocking(move || folder.save_members(&members)).await;
        match written.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
            Ok(()) => true,
            Err(error) => {
                // Meaning: this node has a disk or network problem.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(%error, "cannot write `cluster/peers.json`, retrying");
                false
            }
        }
    }
}

/// Returns the nodes that were not removed.
fn current(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|node| node.removed.is_none())
}
