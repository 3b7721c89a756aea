//! Creates a cluster in two steps. First the files of the first node are written. Then, when that node starts
//! for the first time, the cluster's records are stored in the database.

use std::path::Path;

use anyhow::{Context, bail};
use sterna_node_config::cluster_key;
use sterna_storage_kv::DataFormat;
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{
    ClusterBootstrap, ClusterId, ClusterIdentity, Node, NodeAddress, Roster, Site,
};
use sterna_storage_types::{Secret, Timestamp, boxed};

use super::unused_folder::{check_no_node, check_unused};
use crate::files::ClusterFolder;
use crate::node_table::NodeList;
use crate::pki::certificate::{
    Authority, CERTIFICATE_LIFETIME, CERTIFICATE_SKEW, CertificateInfo, CertificateRequest,
};
use crate::pki::credentials::NodeCertificate;
use crate::pki::identity::Identity;

/// Number of the first node of every cluster.
const FIRST: NodeId = NodeId(1);

/// Creates a cluster with this machine as its first node. `address` is where other nodes reach it.
pub fn init(data: &Path, address: &NodeAddress, now: Timestamp) -> anyhow::Result<NodeCertificate> {
    create_cluster(check_unused(data)?, data, address, ClusterId::random(), now)
}

/// Like [`init`], but with a cluster id that was chosen already. Can be called again after an interrupted
/// call.
pub(crate) fn init_as(
    cluster: ClusterId,
    data: &Path,
    address: &NodeAddress,
    now: Timestamp,
) -> anyhow::Result<NodeCertificate> {
    create_cluster(check_unused(data)?, data, address, cluster, now)
}

/// Like [`init`], for a migration: the data folder may already contain the mail of a single server. The
/// migration moves that mail into the cluster.
pub fn init_beside_mail(
    data: &Path,
    address: &NodeAddress,
    now: Timestamp,
) -> anyhow::Result<NodeCertificate> {
    create_cluster(check_no_node(data)?, data, address, ClusterId::random(), now)
}

fn create_cluster(
    folder: ClusterFolder,
    data: &Path,
    address: &NodeAddress,
    cluster: ClusterId,
    now: Timestamp,
) -> anyhow::Result<NodeCertificate> {
    let authority = Authority::new(cluster, now)?;
    let key = rcgen::KeyPair::generate()?;
    let request = CertificateRequest::read(&CertificateRequest::make(&key)?)?;
    let certificate = authority.issue(FIRST, &request, now, CERTIFICATE_LIFETIME)?;
    let credentials = NodeCertificate::of_key(certificate, &key, authority.certificate().clone())?;
    cluster_key::load_or_create(&data.join("cluster.key")).context("creating the cluster key")?;
    folder.save_authority_key(&authority.key())?;
    folder.save_members(&NodeList { addresses: [(FIRST, address.clone())].into(), ..NodeList::default() })?;
    // The certificate is written last, because its presence marks the folder as belonging to a node.
    folder.save_certificate(&credentials)?;
    Ok(credentials)
}

/// Returns the CA key and the node certificate if this is the first node and the cluster's records are not in
/// the database yet. Fails if the folder contains a CA key that is left over from an interrupted `init`. A
/// key counts as left over if it does not match the CA certificate, or if this is not the first node.
pub(crate) fn bootstrap_secrets(
    folder: &ClusterFolder,
) -> anyhow::Result<Option<(Secret<Vec<u8>>, NodeCertificate)>> {
    let Some(authority_key) = folder.bootstrap_authority_key()? else { return Ok(None) };
    let credentials = folder.credentials()?.context("the data folder belongs to no cluster")?;
    let Identity { cluster, node } = credentials.facts.identity;
    let authority = Authority::from_parts(cluster, credentials.authority.clone(), authority_key.expose());
    if node != FIRST || authority.is_err() {
        bail!(
            "authority.key in the folder `cluster` does not belong to node {node}'s cluster: it is left over from an interrupted `sterna cluster init`; delete it"
        );
    }
    Ok(Some((authority_key, credentials)))
}

/// Stores the new cluster with its CA in the database, then deletes the local CA key. Does nothing except at
/// the first start of the cluster's first node.
#[boxed]
pub async fn bootstrap(roster: &Roster, folder: &ClusterFolder, address: &NodeAddress) -> anyhow::Result<()> {
    let Some((authority_key, credentials)) = bootstrap_secrets(folder)? else { return Ok(()) };
    let CertificateInfo { identity, from, until, key } = credentials.facts;
    let founded = from.plus(CERTIFICATE_SKEW);
    let authority = credentials.authority.to_vec();
    let cluster = ClusterIdentity { id: identity.cluster, ca_certificate: authority, authority_key, founded };
    let address = address.clone();
    let joined = founded;
    let node = Node {
        id: identity.node,
        address,
        key,
        certified_until: until,
        joined,
        removed: None,
        data_format: DataFormat::CURRENT,
        site: Site::default(),
    };
    roster.bootstrap(&ClusterBootstrap { cluster, node }).await.context("storing the new cluster")?;
    folder.delete_authority_key()?;
    tracing::info!(cluster = %identity.cluster, "cluster created");
    Ok(())
}
