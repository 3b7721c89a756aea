//! Settings of a group on one node.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::SnapshotPolicy;
use sterna_storage_kv::engine::TRANSACTION_LIFETIME;
use sterna_storage_kv::test_limits::lowered;
use sterna_storage_kv::wal::log::LOG_SEGMENT_OCTETS;
use sterna_storage_types::{Error, Result};

use crate::transport::NodeId;

/// Maximum entries in an AppendEntries request.
pub(super) const RAFT_REQUEST_ENTRIES: u64 = 256;
/// Maximum entries appended to the write-ahead log at once.
const RAFT_WAL_BATCH_ENTRIES: u64 = 16;
/// Default size of the log kept for lagging voters, in octets.
///
/// Past the limit: a voter that lags further receives a snapshot of the whole state, unless that state is
/// [large](docs/reference/rare-operations.md#rebuilding-a-voter). Each voter needs this much disk per group.
const RAFT_LOG_RETENTION_OCTETS: u64 = 256 << 20;
/// How long a commit waits for a leader and its majority. If the commit was already submitted when this
/// timeout expires, it fails with `CommitUnknown`.
///
/// Past the limit: `451 4.3.0`, `NO [UNAVAILABLE]`, `-ERR [SYS/TEMP]`. If the change may have been committed,
/// see `COMMIT_UNKNOWN_TIMEOUT`.
pub(super) const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Settings of a group on one node.
#[derive(Debug, Clone)]
pub struct GroupConfig {
    /// The group's name, the same on every node.
    pub name: String,
    /// Folder of the group on this node, created if missing. One process at a time can open it.
    pub path: PathBuf,
    /// Id of this node.
    pub node: NodeId,
    /// Size of the cache for blocks of the tree's files.
    pub cache_octets: u64,
    /// Size of one memtable. Under load several exist at once.
    pub memtable_octets: u64,
    /// If this is larger, memtables grow with the store up to this size.
    pub max_memtable_octets: u64,
    /// Size at which each log segment is preallocated.
    pub log_segment_octets: u64,
    /// Size of the log that is kept for lagging voters. A voter that lags further receives a snapshot.
    pub log_retention_octets: u64,
    /// Maximum age of a read version.
    pub transaction_life: Duration,
    /// Initial interval between scans of a log segment for values that are still in use. A segment is scanned
    /// only if it is kept just for its separated values (large values that stay in the log).
    pub value_look: Duration,
    /// Heartbeat and election timeouts.
    pub timing: ElectionTiming,
    /// How long the leader waits for another entry before it reports a commit to a follower in a call of its own.
    /// It delays that follower's watches and local replica, but none of its transactions.
    pub commit_notice_delay: Duration,
}

/// Heartbeat and election timeouts. Must be the same on every node.
#[derive(Debug, Clone, Copy)]
pub struct ElectionTiming {
    /// Interval of the leader's heartbeats.
    pub heartbeat: Duration,
    /// Lower bound of the random part of the election timeout; `election_max` is the upper bound. A follower
    /// starts an election after it has received no heartbeat for `election_max` plus the random part.
    /// `election_min` must exceed the longest stall of a disk.
    pub election_min: Duration,
    /// See [`ElectionTiming::election_min`].
    pub election_max: Duration,
}

impl Default for ElectionTiming {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(150),
            election_min: Duration::from_millis(700),
            election_max: Duration::from_millis(1000),
        }
    }
}

impl GroupConfig {
    /// Returns the default settings for a server.
    pub fn new(name: impl Into<String>, path: impl Into<PathBuf>, node: NodeId) -> Self {
        Self {
            name: name.into(),
            path: path.into(),
            node,
            cache_octets: 24 * 1024 * 1024,
            memtable_octets: lowered("memtable_octets", 16 * 1024 * 1024),
            max_memtable_octets: 0,
            log_segment_octets: lowered("log_file_octets", LOG_SEGMENT_OCTETS),
            log_retention_octets: lowered("log_retention_octets", RAFT_LOG_RETENTION_OCTETS),
            transaction_life: TRANSACTION_LIFETIME,
            value_look: Duration::from_secs(lowered("value_scan_seconds", 60)),
            timing: ElectionTiming::default(),
            commit_notice_delay: Duration::ZERO,
        }
    }

    /// Returns openraft's settings.
    pub(super) fn consensus(&self) -> Result<Arc<openraft::Config>> {
        let millis = |duration: Duration| duration.as_millis() as u64;
        let ElectionTiming { heartbeat, election_min, .. } = self.timing;
        let config = openraft::Config {
            cluster_name: self.name.clone(),
            heartbeat_interval: millis(heartbeat),
            // A follower that has just confirmed entries needs no heartbeat. An idle one gets every heartbeat.
            heartbeat_min_interval: Some(millis(heartbeat.min(election_min.saturating_sub(heartbeat)) / 2)),
            election_timeout_min: millis(election_min),
            election_timeout_max: millis(self.timing.election_max),
            enable_pre_vote: Some(true),
            // `watch_membership` enables elections once this replica is a member of the group.
            enable_elect: false,
            // A restarted leader does not know which entries were committed, so it must be elected again.
            enable_leader_restore: Some(false),
            // A follower's disk may lose synced entries in a way that its start cannot notice. The leader must
            // then send them again, or that follower gets no entry until the next election.
            allow_log_reversion: Some(true),
            // The tree itself serves as the snapshot, so openraft never needs to build one on its own.
            // `LogRetention` decides which log entries are purged. A voter gets a snapshot only if entries
            // that it needs have been purged.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            replication_lag_threshold: u64::MAX,
            max_payload_entries: RAFT_REQUEST_ENTRIES,
            max_append_entries: Some(RAFT_WAL_BATCH_ENTRIES),
            ..openraft::Config::default()
        };
        let checked = config.validate().map_err(|error| Error::Invalid(error.to_string().into()))?;
        Ok(Arc::new(checked))
    }
}
