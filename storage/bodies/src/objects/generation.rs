//! Stores the generation of each node's data in a small object in the bucket. The generation is a number that
//! the node raises from time to time. The node also stores it in its data folder. If the generation in the
//! data folder is lower than the one in the bucket, the folder is an old copy.

use std::time::Duration;

use bytes::Bytes;
use object_store::ObjectStoreExt;
use object_store::path::Path;
use sterna_storage_types::{BodyId, Error, Result, boxed};

use super::bucket::Bucket;
use super::client::ObjectClient;
use super::error::sorted_write;

/// How long requests are retried. A node that starts or stops waits for these requests.
const RETRY_TIMEOUT: Duration = Duration::from_secs(3);
/// Start of the object's content. The generation follows.
const START: &str = "sterna generation ";

#[boxed]
impl Bucket {
    /// Returns the generation of a node's data, or `None` if the bucket has none. Fails with `Corrupt` if what
    /// arrives is no generation.
    pub async fn generation(&self, cluster: [u8; 16], node: u64) -> Result<Option<u64>> {
        let client = ObjectClient::new(self.clone(), RETRY_TIMEOUT, None);
        let name = name(cluster, node);
        let Some(text) = client.text(&name).await? else { return Ok(None) };
        let unknown =
            || Error::Corrupt(format!("{} holds an object {name:?} of unknown format", self.name()).into());
        number_in(&text).map(Some).ok_or_else(unknown)
    }

    /// Returns whether the object with a node's generation is damaged in the bucket, and not just on its way
    /// here: it arrives twice with the same damage, and the ownership marker arrives intact in between. Fails if the
    /// marker is damaged too.
    pub async fn is_generation_damaged(&self, cluster: [u8; 16], node: u64) -> Result<bool> {
        let client = ObjectClient::new(self.clone(), RETRY_TIMEOUT, None);
        let name = name(cluster, node);
        let first = client.text(&name).await?;
        if first.as_deref().is_none_or(|text| number_in(text).is_some()) || self.owner().await?.is_none() {
            return Ok(false);
        }
        Ok(client.text(&name).await? == first)
    }

    /// Saves the generation of a node's data. Before saving the first generation, the caller must check that
    /// the bucket has an [owner](Bucket::owner). A bucket without an owner may in fact be a shared folder
    /// that is not mounted.
    pub async fn set_generation(&self, cluster: [u8; 16], node: u64, generation: u64) -> Result<()> {
        let client = ObjectClient::new(self.clone(), RETRY_TIMEOUT, None);
        let path = client.at(&Path::from(name(cluster, node)));
        let text = Bytes::from(format!("{START}{generation}\n"));
        let put = client.retried(0, || client.store().put(&path, text.clone().into())).await;
        put.map(drop).map_err(sorted_write)
    }
}

fn number_in(text: &[u8]) -> Option<u64> {
    std::str::from_utf8(text).ok()?.strip_prefix(START)?.trim().parse().ok()
}

/// Returns the object's name. The name contains the cluster's id, because a starting node uses the object
/// before it has checked the bucket's owner. At that point the bucket might belong to another cluster.
fn name(cluster: [u8; 16], node: u64) -> String {
    format!("node-{}-{node}", BodyId(cluster))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BodyStore;

    #[tokio::test]
    async fn each_node_has_its_generation() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = BodyStore::local_folder(folder.path()).await.expect("opens");
        let bucket = Bucket::shared_folder(store, "the folder".into());
        assert_eq!(bucket.generation([7; 16], 3).await.expect("reads"), None);
        bucket.set_generation([7; 16], 3, 5).await.expect("writes");
        assert_eq!(bucket.generation([7; 16], 3).await.expect("reads"), Some(5));
        assert_eq!(bucket.generation([7; 16], 4).await.expect("reads"), None);
        assert_eq!(bucket.generation([8; 16], 3).await.expect("reads"), None);
    }
}
