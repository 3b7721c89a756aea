//! The section `[failover]`: the witness with which a standby takes over by itself.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_storage_raft::cluster::NodeAddress;

use super::error::InvalidSetting;

/// `[failover]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FailoverSection {
    /// Host and port of `sterna witness`. If `None`, only an operator promotes a standby.
    pub witness: Option<NodeAddress>,
    /// File with the witness's secret.
    pub secret_file: Option<PathBuf>,
    /// A standby does not take over if it may lack the mail of more than this time.
    pub max_lag_seconds: u64,
}

impl Default for FailoverSection {
    fn default() -> Self {
        Self { witness: None, secret_file: None, max_lag_seconds: 60 }
    }
}

impl FailoverSection {
    /// Checks combinations of settings. `has_raft_region` says whether this is a node of a Raft cluster that
    /// names its region.
    pub(super) fn wrong(&self, has_raft_region: bool) -> Option<InvalidSetting> {
        self.witness.as_ref()?;
        let problem = match &self.secret_file {
            None => "needs failover.secret_file, with the witness's secret",
            Some(_) if has_raft_region => return None,
            Some(_) => "needs cluster.region and metadata.engine = \"raft\", and must be off during a move",
        };
        Some(("failover.witness", problem.into()))
    }
}
