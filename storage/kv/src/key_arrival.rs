//! Where a new cluster key is announced, and the wait for its arrival on this node.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_types::{ClusterKey, Error, Result, boxed};
use tokio::time::{Instant, sleep};

use crate::table::presets;
use crate::tables;

/// How long a node waits for a key that other nodes already use. A connected node needs milliseconds.
const KEY_ARRIVAL_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval at which a waiting task looks for the key.
const KEY_ARRIVAL_INTERVAL: Duration = Duration::from_millis(20);

tables! {
    /// The announcement of the last rotation. The nodes encode it, because they have the key pairs.
    pub CONFIG_ANNOUNCEMENT: Bytes {
        key: [b"dK"],
        database: Config, stripe: Subspace, owner: Installation,
        rotation: By("KeyDistribution::announce"),
        ..presets::INTERNAL
    }
    /// The same announcement in the mail database.
    pub MAIL_ANNOUNCEMENT: Bytes {
        key: [b"br"],
        database: Mail, stripe: Kind, owner: Installation,
        rotation: By("KeyDistribution::receive"),
        ..presets::INTERNAL
    }
    /// Exists while a rotation is not finished. Its value is the last time at which a node worked on it, in
    /// milliseconds of the store clock.
    pub UNFINISHED_ROTATION: u64 {
        key: [b"Wk"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

/// Waits until `cluster_key` has been rotated so often. Fails with `Unavailable` after a few seconds.
#[boxed]
pub async fn wait_for_rotation(cluster_key: &ClusterKey, rotations: u16) -> Result<()> {
    let mut deadline = None;
    while cluster_key.rotations() < rotations {
        if Instant::now() > *deadline.get_or_insert_with(|| Instant::now() + KEY_ARRIVAL_TIMEOUT) {
            return Err(Error::Unavailable(
                "the cluster key was rotated, and this node lacks the new one".into(),
            ));
        }
        sleep(KEY_ARRIVAL_INTERVAL).await;
    }
    Ok(())
}
