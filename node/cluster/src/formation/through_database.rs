//! Joins a cluster on FoundationDB, or creates it. The secret opens the cluster key, that opens the key of the CA,
//! and with it the node admits itself.

use anyhow::Context;
use sterna_node_config::{Config, cluster_key};
use sterna_storage_bodies::BodyStore;
use sterna_storage_kv::{DataFormat, Database, release};
use sterna_storage_raft::cluster::{ClusterId, ClusterIdentity, Roster};
use sterna_storage_transfer::migrate::{MigrationState, identity, standing};
use sterna_storage_types::{ClusterKey, Error, Result, Timestamp};

use super::key_deposit::{self, Deposit};
use super::secret::ClusterSecret;
use crate::join::admission::{NewMember, Registrar};
use crate::join::candidate::Candidate;
use crate::node_table::NodeList;
use crate::pki::certificate::Authority;

/// Makes one attempt.
pub(super) async fn join(config: &Config, database: &Database, secret: &ClusterSecret) -> anyhow::Result<()> {
    let data = &config.server.data;
    match standing(database).await? {
        MigrationState::Active => {}
        MigrationState::Moving if config.metadata.move_to.is_some() => {}
        MigrationState::Moving => anyhow::bail!("the metadata is being moved: set metadata.move_to"),
        MigrationState::Retired(to) => anyhow::bail!("this installation has moved to {to}"),
        MigrationState::Incomplete => anyhow::bail!("the move into this database is unfinished"),
    }
    let owner = identity(database).await?.map(|owner| ClusterId(owner.cluster()));
    // A new installation must not leave its records in the target of a move that is not started yet.
    if owner.is_none()
        && let bucket = sterna_node_config::body_storage::open(config, false).await?
        && bucket.owner().await?.is_some()
    {
        anyhow::bail!(
            "{} is in use, but FoundationDB has no installation under metadata.prefix",
            bucket.name()
        );
    }
    let known = cluster_key::load(&data.join("cluster.key")).ok();
    let key = find_key(database, secret, known, owner.is_none()).await?;
    BodyStore::check_cluster_key(database.clone(), &key).await?;
    let roster = Roster::new(database.clone(), key.clone());
    let now = Timestamp::now();
    if let Err(Error::NotFound(_)) = roster.cluster().await {
        let id = owner.unwrap_or_else(ClusterId::random);
        let authority = Authority::new(id, now)?;
        let ca_certificate = authority.certificate().to_vec();
        let cluster = ClusterIdentity { id, ca_certificate, authority_key: authority.key(), founded: now };
        match roster.create(&cluster, None).await {
            // Another node was faster.
            Err(Error::Exists(_)) => {}
            created => created?,
        }
    }
    release::check_readable("the database", NodeList::of(&roster.nodes().await?, None).data_format, None)?;
    let candidate = Candidate::prepare(data)?;
    let address = config.cluster.address.as_ref().context("cluster.address is not set")?;
    let member = NewMember { frontend: config.cluster.frontend, ..candidate.describe(address)? };
    match Registrar::new(roster, key).admit_trusted(&member, DataFormat::CURRENT, now).await {
        // The cluster may have removed the node that had this key.
        Err(error @ Error::Invalid(_)) => {
            candidate.forget()?;
            Err(error.into())
        }
        granted => candidate.enter(&granted?, None).map(drop),
    }
}

/// Returns the cluster key. `known` is the one in the data folder. Only a new installation gets a new key.
async fn find_key(
    database: &Database,
    secret: &ClusterSecret,
    known: Option<ClusterKey>,
    is_new: bool,
) -> Result<ClusterKey> {
    let find =
        database.run_idempotent(async |tx| match (key_deposit::read(tx, secret).await?, known.clone()) {
            (Deposit::Missing, known) if is_new => {
                let key = known.unwrap_or_else(ClusterKey::random);
                key_deposit::write(tx, secret, &key);
                Ok(key)
            }
            // The database may have lost a rotation in a failover.
            (Deposit::Key(key), Some(known)) if known.continues(&key) => Ok(known),
            (Deposit::Key(key), _) | (_, Some(key)) => Ok(key),
            (Deposit::OtherSecret, None) => {
                Err(Error::Invalid("cluster.secret_file is not the cluster's secret".into()))
            }
            (Deposit::Missing, None) => Err(Error::Invalid(
                "start a node that has cluster.key first, with cluster.secret_file set".into(),
            )),
        });
    find.await
}
