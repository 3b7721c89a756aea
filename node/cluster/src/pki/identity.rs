//! Two ids of a node: the identity in its certificate, and the id of one run of its process.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::ClusterId;
use sterna_storage_types::Error;

/// Identifies a node of a cluster. The node's certificate contains the identity as a URI in the subject
/// alternative names: `sterna://CLUSTER/node/NUMBER`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    /// Id of the cluster.
    pub cluster: ClusterId,
    /// Node number.
    pub node: NodeId,
}

impl fmt::Display for Identity {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "sterna://{}/node/{}", self.cluster, self.node)
    }
}

impl FromStr for Identity {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let invalid = || Error::Invalid("not a node identity: expected sterna://CLUSTER/node/NUMBER".into());
        let parts = text.strip_prefix("sterna://").and_then(|rest| rest.split_once("/node/"));
        let (cluster, number) = parts.ok_or_else(invalid)?;
        let node = number.parse::<u64>().map(NodeId).map_err(|_| invalid())?;
        let identity = Self { cluster: cluster.parse().map_err(|_| invalid())?, node };
        // Each identity has exactly one text form, which has no plus sign and no leading zeros.
        if identity.to_string() == text { Ok(identity) } else { Err(invalid()) }
    }
}

/// Random id of one process run (128 bits). If two runs use the same node identity at the same time, a data
/// folder was copied.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incarnation([u8; 16]);

impl Incarnation {
    /// Generates an id.
    pub fn random() -> Self {
        Self(rand::random())
    }
}

impl fmt::Debug for Incarnation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Incarnation({:032x})", u128::from_be_bytes(self.0))
    }
}
