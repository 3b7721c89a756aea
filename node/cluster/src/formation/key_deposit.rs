//! Keeps the cluster key in FoundationDB, encrypted with the cluster's secret. Nodes without a disk get it from
//! there, even if no other node runs.

use std::time::Duration;

use sterna_storage_kv::{Database, Transaction};
use sterna_storage_raft::cluster::DEPOSITED_KEY;
use sterna_storage_types::{ClusterKey, Error, Result, sealed};

use super::secret::{ClusterSecret, SecretFile};
use crate::key_announcement::announced_rotations;

/// Associated data of the encrypted key.
const CONTEXT: &[u8] = b"sternaK1";
/// Interval at which a node checks that its current secret opens the deposit.
const DEPOSIT_INTERVAL: Duration = Duration::from_secs(3);
/// A node replaces a deposit with another secret after so many checks in which no node has renewed it.
const UNRENEWED_CHECKS: u32 = 4;
/// A node whose secret is not the cluster's warns once in so many checks.
const CHECKS_PER_WARNING: u32 = 10;

/// What the database has.
pub(super) enum Deposit {
    Missing,
    OtherSecret,
    Key(ClusterKey),
}

pub(super) async fn read(tx: &mut Transaction, secret: &ClusterSecret) -> Result<Deposit> {
    let Some(value) = tx.get(&DEPOSITED_KEY.key()).await? else { return Ok(Deposit::Missing) };
    let key = sealed::open(&secret.deposit_key(), CONTEXT, &value);
    let key = key.and_then(|key| ClusterKey::from_octets(key.expose()));
    Ok(key.map_or(Deposit::OtherSecret, Deposit::Key))
}

pub(super) fn write(tx: &mut Transaction, secret: &ClusterSecret, key: &ClusterKey) {
    tx.set(DEPOSITED_KEY.key(), sealed::seal(&secret.deposit_key(), CONTEXT, key.to_octets().expose()));
}

/// Deposits a rotated key. Fails with `Invalid` unless `secret` is the cluster's, because nodes without a disk
/// could then lose the key.
pub(crate) async fn replace(
    tx: &mut Transaction,
    secret: Option<&ClusterSecret>,
    key: &ClusterKey,
) -> Result<()> {
    match secret {
        Some(secret) if !matches!(read(tx, secret).await?, Deposit::OtherSecret) => {
            write(tx, secret, key);
            Ok(())
        }
        None if tx.get(&DEPOSITED_KEY.key()).await?.is_none() => Ok(()),
        _ => Err(Error::Invalid(
            "rotate the key on a node whose cluster.secret_file has the cluster's secret".into(),
        )),
    }
}

/// Keeps the key deposited. Nodes whose secret opens the deposit renew it, and another secret replaces it only
/// when they no longer do. So one node with a wrong secret cannot change the cluster's. Never returns.
pub(crate) async fn keep_deposited(database: Database, secret: SecretFile, key: ClusterKey) {
    let mut last = None;
    let mut unrenewed = 0;
    let mut refusals = 0;
    loop {
        let secret = secret.current();
        let check = database.run(async |tx| {
            let is_renewed = tx.get(&DEPOSITED_KEY.key()).await? != last;
            let found = read(tx, &secret).await?;
            // A node that has not received the last rotation yet must not deposit its key.
            let is_behind = announced_rotations(tx).await? > key.rotations();
            let writes = match found {
                _ if is_behind => false,
                Deposit::Missing => true,
                Deposit::Key(_) => !is_renewed,
                Deposit::OtherSecret => !is_renewed && unrenewed >= UNRENEWED_CHECKS,
            };
            if writes {
                // The random nonce makes it a new value.
                write(tx, &secret, &key);
            }
            Ok((matches!(found, Deposit::Key(_)), writes, tx.get(&DEPOSITED_KEY.key()).await?))
        });
        match check.await {
            Ok((was_open, has_written, value)) => {
                if !was_open && has_written {
                    tracing::info!("new nodes now join with this node's cluster.secret_file");
                }
                refusals = if was_open || has_written { 0 } else { refusals + 1 };
                if refusals % CHECKS_PER_WARNING == 1 {
                    // Meaning: on FoundationDB, new nodes cannot join with this node's secret.
                    // Remedy: give all nodes [the same secret](docs/operate/engines.md#set-up).
                    tracing::warn!("this node's cluster.secret_file differs from the cluster's secret");
                }
                unrenewed = if value == last { unrenewed + 1 } else { 0 };
                last = value;
            }
            Err(error) => tracing::debug!(%error, "cannot deposit the cluster key, trying again later"),
        }
        tokio::time::sleep(DEPOSIT_INTERVAL).await;
    }
}
