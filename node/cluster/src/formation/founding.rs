//! Creates a new cluster with this node as its first member. First the cluster's id is saved on this disk,
//! then the id is written to the bucket's ownership marker, then the node's files are created. This order
//! lets an interrupted run continue, because the saved id matches the marker. A node that has lost its disk
//! has no matching id, so it cannot create a second cluster in a bucket that is already in use.

use std::path::Path;

use anyhow::Context;
use sterna_storage_bodies::Bucket;
use sterna_storage_raft::cluster::{ClusterId, NodeAddress};
use sterna_storage_types::Timestamp;

use crate::files::ClusterFolder;
use crate::join::bootstrap;

/// An attempt to create the cluster.
pub(crate) struct Founding<'a> {
    /// Data folder of this node.
    pub(crate) data: &'a Path,
    /// Address of this node.
    pub(crate) address: &'a NodeAddress,
    /// The bucket or shared folder of the new cluster.
    pub(crate) bucket: &'a Bucket,
}

impl Founding<'_> {
    /// Returns whether an earlier run of this node has written the bucket's ownership marker. If so, this
    /// node creates the cluster, whatever the other nodes answer.
    pub(crate) async fn has_begun(&self) -> anyhow::Result<bool> {
        let saved = ClusterFolder::below(self.data).new_cluster()?;
        Ok(saved.is_some() && self.bucket.owner().await?.map(ClusterId) == saved)
    }

    /// Creates the cluster's files. Fails if the bucket does not answer, or if it already belongs to another
    /// cluster.
    pub(crate) async fn create(&self) -> anyhow::Result<()> {
        let folder = ClusterFolder::below(self.data);
        let saved = folder.new_cluster()?;
        let owner = self.bucket.owner().await?.map(ClusterId);
        if let Some(owner) = owner.filter(|owner| Some(*owner) != saved) {
            anyhow::bail!(
                "{} belongs to the cluster {owner}, and no node that answers has its data. Start the nodes that have \
                the data. If the data is permanently lost, see \"All disks are lost\" in docs/operate/recovery.md",
                self.bucket.name()
            );
        }
        let cluster = match saved {
            Some(cluster) => cluster,
            None => {
                let cluster = ClusterId::random();
                folder.save_new_cluster(cluster).context("saving the id of the new cluster")?;
                cluster
            }
        };
        self.bucket.reserve(cluster.0).await?;
        bootstrap::init_as(cluster, self.data, self.address, Timestamp::now())?;
        folder.delete_new_cluster()?;
        folder.delete_joining_key()?;
        Ok(())
    }
}
