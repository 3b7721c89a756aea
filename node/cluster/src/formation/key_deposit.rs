//! Keeps the cluster key in FoundationDB, encrypted with the cluster's secret. Nodes without a disk get it from
//! there, even if no other node runs.

use std::time::Duration;

use sterna_storage_kv::{Database, Transaction};
use sterna_storage_raft::cluster::deposited_key;
use sterna_storage_types::{Result, Secret, sealed};

use super::secret::{ClusterSecret, SecretFile};

/// Associated data of the encrypted key.
const CONTEXT: &[u8] = b"sternaK1";
/// Interval at which a node checks that its current secret opens the deposit.
const DEPOSIT_INTERVAL: Duration = Duration::from_secs(5);

/// What the database has.
pub(super) enum Deposit {
    Missing,
    OtherSecret,
    Key(Secret<[u8; 32]>),
}

pub(super) async fn read(tx: &mut Transaction, secret: &ClusterSecret) -> Result<Deposit> {
    let Some(value) = tx.get(&deposited_key()).await? else { return Ok(Deposit::Missing) };
    let key = sealed::open(&secret.deposit_key(), CONTEXT, &value);
    let key = key.and_then(|key| key.expose().as_slice().try_into().ok());
    Ok(key.map_or(Deposit::OtherSecret, |key| Deposit::Key(Secret::new(key))))
}

pub(super) fn write(tx: &mut Transaction, secret: &ClusterSecret, key: &Secret<[u8; 32]>) {
    tx.set(deposited_key(), sealed::seal(&secret.deposit_key(), CONTEXT, key.expose()));
}

/// Deposits the key, and again whenever the secret has changed. Never returns.
pub(crate) async fn keep_deposited(database: Database, secret: SecretFile, key: Secret<[u8; 32]>) {
    loop {
        let secret = secret.current();
        let deposit = database.run(async |tx| {
            let is_current = matches!(read(tx, &secret).await?, Deposit::Key(_));
            if !is_current {
                write(tx, &secret, &key);
            }
            Ok(is_current)
        });
        match deposit.await {
            Ok(true) => {}
            Ok(false) => tracing::info!("new nodes now join with this node's cluster.secret_file"),
            Err(error) => tracing::debug!(%error, "cannot deposit the cluster key, trying again later"),
        }
        tokio::time::sleep(DEPOSIT_INTERVAL).await;
    }
}
