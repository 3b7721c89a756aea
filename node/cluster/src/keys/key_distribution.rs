//! Stores the announcement of a new cluster key, and receives it on each node. The announcement is in both
//! databases before a node encrypts anything with the key. So each replica that has such data also has the key,
//! however far a standby has replicated the other database.

use std::time::Duration;

use bytes::Bytes;
use rcgen::PublicKeyData;
use sterna_storage_kv::key_arrival::{CONFIG_ANNOUNCEMENT, MAIL_ANNOUNCEMENT};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, LocalReplica, Transaction, Watch};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{KeyHolder, Roster, key_holders};
use sterna_storage_types::{ClusterKey, Error, Result};
use tokio::time::{sleep, timeout};

use crate::formation::key_deposit;
use crate::formation::secret::SecretFile;
use crate::key_announcement::Announcement;
use crate::keys::key_file::KeyFile;
use crate::pki::credentials::CurrentCertificate;

/// How often a node reads the announcement even if it was not notified of a change.
const KEY_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout of one check. After it, the node reads its local replica instead.
const KEY_CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// Retry interval after a failed check.
const KEY_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// This node's part in the distribution of the cluster key.
pub(crate) struct KeyDistribution {
    pub(crate) node: NodeId,
    pub(crate) certificate: CurrentCertificate,
    pub(crate) file: KeyFile,
    pub(crate) roster: Roster,
    pub(crate) mail: Database,
    pub(crate) secret: Option<SecretFile>,
    /// Whether the cluster key is deposited under the cluster's secret, which it is with FoundationDB.
    pub(crate) has_deposit: bool,
}

impl KeyDistribution {
    /// Keeps this node's key up to date. Never returns.
    pub(crate) async fn follow(self) {
        loop {
            // A node that is cut off may have replicated secrets that need the new key.
            if let Some(replica) = self.roster.database().local_replica()
                && let Err(error) = self.receive_from(&*replica).await
            {
                tracing::debug!(%error, "cannot read the cluster key from the local replica");
            }
            while let Ok(Ok(changed)) = timeout(KEY_CHECK_TIMEOUT, self.check()).await {
                if matches!(timeout(KEY_CHECK_INTERVAL, changed).await, Ok(Err(_))) {
                    break;
                }
            }
            sleep(KEY_RETRY_INTERVAL).await;
        }
    }

    /// Receives and confirms the announced key. Returns a watch for the next announcement.
    async fn check(&self) -> Result<Watch> {
        let check = async {
            let watch = async |tx: &mut Transaction| tx.watch(&CONFIG_ANNOUNCEMENT.key()).await;
            let changed = self.roster.database().run(watch).await?;
            let announced = self.receive().await?;
            // An announcement can be lost, with the last commits or in a restore, while this node has its key.
            if self.confirm().await? && announced < self.file.key.rotations() {
                self.announce(&self.file.key.snapshot()).await?;
            }
            Ok(changed)
        };
        check.await.inspect_err(|error: &Error| tracing::debug!(%error, "cannot check for a new cluster key"))
    }

    /// Completes an announcement that only one database has, and adopts its key. Returns the number of the
    /// announced rotation. Fails with `Invalid` if this node cannot use the announcement.
    pub(crate) async fn receive(&self) -> Result<u16> {
        let places =
            [(self.roster.database(), CONFIG_ANNOUNCEMENT.key()), (&self.mail, MAIL_ANNOUNCEMENT.key())];
        let mut found = Vec::new();
        for (database, key) in &places {
            found.extend(database.run(async |tx| Announcement::read(tx, key).await).await?);
        }
        let Some(newest) = found.iter().max_by_key(|it| it.rotations) else { return Ok(0) };
        if found.iter().filter(|it| it.rotations == newest.rotations).count() < places.len() {
            for (database, key) in &places {
                database.run_idempotent(async |tx| complete(tx, key, newest).await).await?;
            }
        }
        if !newest.is_complete && newest.rotations > self.file.key.rotations() {
            let rotations = newest.rotations;
            self.roster.database().run_idempotent(async |tx| mark_complete(tx, rotations).await).await?;
        }
        self.adopt(newest).await.map(|()| newest.rotations)
    }

    /// Adopts the key that a replica of the directory announces, if the mail database is known to have it too.
    async fn receive_from(&self, replica: &dyn LocalReplica) -> Result<()> {
        let Some(value) = replica.get(&CONFIG_ANNOUNCEMENT.key()).await? else { return Ok(()) };
        let announcement = Announcement::decode(&value)?;
        if announcement.is_complete { self.adopt(&announcement).await } else { Ok(()) }
    }

    async fn adopt(&self, announcement: &Announcement) -> Result<()> {
        if announcement.rotations <= self.file.key.rotations() {
            return Ok(());
        }
        let key = announcement.open(self.node, &self.certificate.current().key).ok_or_else(|| {
            Error::Invalid(
                "the cluster key was rotated without this node: let it join the cluster again".into(),
            )
        })?;
        self.file.adopt_announced(key).await
    }

    /// Publishes this node's public key, and which rotation it has saved. Returns `false` if the node list
    /// does not have this node.
    pub(crate) async fn confirm(&self) -> Result<bool> {
        let key_pair = self.certificate.current().key_pair();
        let key_pair =
            key_pair.map_err(|error| Error::Corrupt(format!("this node's key: {error}").into()))?;
        let holder = KeyHolder {
            public_key: key_pair.subject_public_key_info(),
            rotations: self.file.key.rotations(),
        };
        self.file.save().await?;
        self.roster.publish_key_holder(self.node, &holder).await
    }

    /// Announces a key to all nodes in the node list. A rotation takes effect with this commit.
    pub(crate) async fn announce(&self, cluster_key: &ClusterKey) -> Result<()> {
        let secret = self.secret.as_ref().map(SecretFile::current);
        let announce = async |tx: &mut Transaction| {
            let last = Announcement::read(tx, &CONFIG_ANNOUNCEMENT.key()).await?;
            if let Some(last) = last.filter(|last| last.rotations >= cluster_key.rotations()) {
                let other = || Error::Overloaded("another rotation of the cluster key has just begun".into());
                return if last.is_known_to(cluster_key) { Ok(()) } else { Err(other()) };
            }
            let announcement = Announcement::new(cluster_key, &public_keys(tx).await?)?;
            if self.has_deposit {
                key_deposit::replace(tx, secret.as_ref(), cluster_key).await?;
            }
            tx.set(CONFIG_ANNOUNCEMENT.key(), announcement.encode());
            Ok(())
        };
        self.roster.database().run_idempotent(announce).await
    }

    /// Returns the nodes that have not confirmed this node's key.
    pub(crate) async fn pending_nodes(&self) -> Result<Vec<NodeId>> {
        let mut holders = self.roster.database().run(async |tx| key_holders(tx).await).await?;
        holders
            .retain(|(_, holder)| holder.as_ref().is_none_or(|it| it.rotations < self.file.key.rotations()));
        Ok(holders.into_iter().map(|(node, _)| node).collect())
    }
}

/// Stores an announcement under `key`, unless it or a later one is there.
async fn complete(tx: &mut Transaction, key: &Bytes, announcement: &Announcement) -> Result<()> {
    if Announcement::read(tx, key).await?.is_none_or(|stored| stored.rotations < announcement.rotations) {
        tx.set(key.clone(), announcement.encode());
    }
    Ok(())
}

/// Records in the directory's database that both databases announce this rotation.
async fn mark_complete(tx: &mut Transaction, rotations: u16) -> Result<()> {
    let stored = Announcement::read(tx, &CONFIG_ANNOUNCEMENT.key()).await?;
    if let Some(mut stored) = stored.filter(|it| it.rotations == rotations && !it.is_complete) {
        stored.is_complete = true;
        tx.set(CONFIG_ANNOUNCEMENT.key(), stored.encode());
    }
    Ok(())
}

/// Returns the public keys of all nodes. Fails with `Invalid` if a node has published none.
pub(crate) async fn public_keys(tx: &mut Transaction) -> Result<Vec<(NodeId, Vec<u8>)>> {
    let public_key = |(node, holder): (NodeId, Option<KeyHolder>)| match holder {
        Some(holder) => Ok((node, holder.public_key)),
        None => Err(Error::Invalid(
            format!("node {node} has not run this release yet: start it once, or remove it").into(),
        )),
    };
    key_holders(tx).await?.into_iter().map(public_key).collect()
}

#[cfg(test)]
mod tests {
    use sterna_node_config::cluster_key;
    use sterna_storage_kv::MemoryEngine;
    use sterna_storage_types::Timestamp;

    use super::*;
    use crate::files::ClusterFolder;
    use crate::join::bootstrap;

    #[tokio::test]
    async fn key_is_unused_until_both_databases_announce() {
        let data = tempfile::tempdir().expect("a folder");
        let address = "127.0.0.1:8426".parse().expect("an address");
        let credentials = bootstrap::init(data.path(), &address, Timestamp::now()).expect("created");
        let old = cluster_key::load(&data.path().join("cluster.key")).expect("a key");
        let [config, mail] = [(); 2].map(|()| Database::new(MemoryEngine::new()));
        let process = || KeyDistribution {
            node: credentials.facts.identity.node,
            certificate: CurrentCertificate::new(credentials.clone()),
            file: KeyFile::new(data.path(), old.snapshot()),
            roster: Roster::new(config.clone(), old.snapshot()),
            mail: mail.clone(),
            secret: None,
            has_deposit: false,
        };
        let [connected, cut_off] = [(); 2].map(|()| process());
        let folder = ClusterFolder::below(data.path());
        bootstrap::bootstrap(&connected.roster, &folder, &address).await.expect("stored");
        assert!(connected.confirm().await.expect("published"));

        connected.announce(&old.rotated().expect("rotates")).await.expect("announced");
        cut_off.receive_from(&*config.as_replica()).await.expect("read");
        assert_eq!(cut_off.file.key.rotations(), 0, "the mail database lacks the announcement");
        assert_eq!(connected.receive().await.expect("completed"), 1);
        cut_off.receive_from(&*config.as_replica()).await.expect("read");
        assert_eq!(cut_off.file.key.rotations(), 1);
    }
}
