//! Names of the installation's mail servers, as they are published to other systems.

use std::sync::Arc;

use sterna_storage_raft::cluster::Node;
use sterna_storage_types::{DomainName, Error, Result, boxed};

use crate::ClusterNode;

/// Provides the host names from this node's configuration and from the node list.
#[derive(Clone)]
pub struct MailHostSource {
    /// Names of this installation, at least one.
    pub public_names: Vec<DomainName>,
    /// This process as a cluster node, if it is one.
    pub cluster: Option<Arc<ClusterNode>>,
}

/// Names of the mail servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailHosts {
    /// Names of the servers in the primary region; at least one.
    pub primary: Vec<DomainName>,
    /// Names of the servers in backup regions.
    pub backup: Vec<DomainName>,
}

#[boxed]
impl MailHostSource {
    /// Returns all names. Fails with `Invalid` if no node of the primary region has a name.
    pub async fn hosts(&self) -> Result<MailHosts> {
        let own = self.public_names.clone();
        let Some(cluster) = self.cluster.as_ref().filter(|cluster| cluster.site().region.is_some()) else {
            return Ok(MailHosts { primary: own, backup: Vec::new() });
        };
        let primary_region = cluster.peers().current().primary_region.clone();
        let mut hosts = match cluster.is_backup() {
            true => MailHosts { primary: Vec::new(), backup: own },
            false => MailHosts { primary: own, backup: Vec::new() },
        };
        let nodes = cluster.registrar().roster().nodes().await?;
        for Node { site, .. } in nodes.into_iter().filter(|node| node.removed.is_none()) {
            let is_primary = site.region.is_none() || site.region == primary_region;
            let known = if is_primary { &mut hosts.primary } else { &mut hosts.backup };
            for name in site.mail_hosts {
                if !known.contains(&name) {
                    known.push(name);
                }
            }
        }
        if hosts.primary.is_empty() {
            let text =
                "no host name is known for the primary region: run this command on a node in that region";
            return Err(Error::Invalid(text.into()));
        }
        Ok(hosts)
    }
}
