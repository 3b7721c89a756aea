//! Carries the calls with which the serving nodes of a region share verified passwords, and decides which nodes
//! take part (`docs/develop/decisions.md#logins`). The gateway defines the content of the calls.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_raft::cluster::{Node, RegionName};
use sterna_storage_raft::{Channel, NodeId, Transport};
use sterna_storage_types::boxed;

use crate::node_table::{LoginNodes, NodeTable};
use crate::rpc::client::RpcClient;

/// First octet of these calls, which use [`Channel::Changes`].
pub(crate) const LOGIN_CALL: u8 = b'L';

/// Returns the response to a request of the node with this number. It must check that node's right.
pub type LoginHandler = Box<dyn Fn(u64, &[u8]) -> Bytes + Send + Sync>;

/// The handler of a node that serves logins. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct LoginAnswers(Arc<OnceLock<LoginHandler>>);

impl LoginAnswers {
    pub(crate) fn set(&self, handler: LoginHandler) {
        self.0.get_or_init(|| handler);
    }

    /// The response is empty while this node serves no logins.
    pub(crate) fn answer(&self, from: NodeId, request: &[u8]) -> Bytes {
        self.0.get().map(|handler| handler(from.0, request)).unwrap_or_default()
    }
}

/// The way to the nodes that share verified passwords with this one.
pub struct LoginCalls {
    pub(crate) own: NodeId,
    pub(crate) peers: NodeTable,
    pub(crate) caller: Arc<RpcClient>,
}

#[boxed]
impl LoginCalls {
    /// Returns the number of this node.
    pub fn own(&self) -> u64 {
        self.own.0
    }

    /// Returns the numbers of these nodes, this one included. There are none if this node takes no part.
    pub fn nodes(&self) -> Arc<[u64]> {
        self.peers.login_nodes().all
    }

    /// Returns those of these nodes that remember passwords.
    pub fn holders(&self) -> Arc<[u64]> {
        self.peers.login_nodes().holders
    }

    /// Returns the response of `node`, or `None` after a failure or the timeout.
    pub async fn call(&self, node: u64, request: Bytes, timeout: Duration) -> Option<Bytes> {
        let request = [&[LOGIN_CALL][..], &request[..]].concat().into();
        self.caller.call(NodeId(node), Channel::Changes, request, timeout.into()).await.ok()
    }
}

/// Returns the nodes that serve logins in the region of `own`. A node of a
/// backup region serves none. A node without a region counts as one of the primary region.
pub(crate) fn login_nodes(nodes: &[Node], primary: Option<&RegionName>, own: NodeId) -> LoginNodes {
    let serving = nodes.iter().filter_map(|node| {
        let region = node.site.region.as_ref().or(primary);
        let serves = node.removed.is_none() && (node.site.is_frontend || region == primary);
        serves.then_some((node, region))
    });
    let own_region = serving.clone().find(|(node, _)| node.id == own).map(|(_, region)| region);
    let local = serving.filter(|(_, region)| Some(*region) == own_region).map(|(node, _)| node);
    let all: Arc<[u64]> = local.clone().map(|node| node.id.0).collect();
    let lasting: Arc<[u64]> = local.filter(|node| !node.site.is_frontend).map(|node| node.id.0).collect();
    LoginNodes { holders: if lasting.is_empty() { all.clone() } else { lasting }, all }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::DataFormat;
    use sterna_storage_raft::cluster::{Fingerprint, Site};
    use sterna_storage_types::Timestamp;

    use super::*;

    #[test]
    fn only_serving_nodes_of_region_share_logins() {
        let region = |name: &str| RegionName::try_from(name.to_owned()).expect("a name");
        let time = Timestamp::from_secs(0);
        let node = |id, name: Option<&str>, is_frontend| Node {
            id: NodeId(id),
            address: "node.example:1".to_owned().try_into().expect("an address"),
            key: Fingerprint([0; 32]),
            certified_until: time,
            joined: time,
            removed: None,
            data_format: DataFormat::CURRENT,
            site: Site { region: name.map(region), is_frontend, ..Site::default() },
        };
        let nodes = [
            node(1, Some("south"), false),
            node(2, None, true),
            Node { removed: Some(time), ..node(3, Some("south"), false) },
            node(5, Some("north"), false),
            node(6, Some("north"), true),
            node(7, Some("north"), true),
        ];
        let seen_by = |own| login_nodes(&nodes, Some(&region("south")), NodeId(own)).all.to_vec();
        let holders = |own| login_nodes(&nodes, Some(&region("south")), NodeId(own)).holders.to_vec();
        assert_eq!([2, 6].map(holders), [vec![1], vec![6, 7]]);
        assert_eq!([1, 2, 6].map(seen_by), [[1, 2], [1, 2], [6, 7]]);
        assert!([3, 5, 8].map(seen_by).iter().all(Vec::is_empty));
    }
}
