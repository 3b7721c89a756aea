//! Metrics of this node's Raft groups, and of the cluster's unfinished merges.

use std::sync::Arc;
use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_node_cluster::ClusterNode;
use sterna_storage_kv::shards::{Outcome, Worker};
use sterna_storage_raft::{Group, Role};

/// Interval at which the unfinished merges are counted.
const MERGES_INTERVAL: Duration = Duration::from_secs(5);

const ROLES: [(Role, &str); 6] = [
    (Role::New, "new"),
    (Role::Learner, "learner"),
    (Role::Follower, "follower"),
    (Role::Candidate, "candidate"),
    (Role::Leader, "leader"),
    (Role::Stopped, "stopped"),
];

/// Describes the metrics. They exist only on the nodes of a cluster.
pub(super) fn describe() {
    describe_gauge!(
        "sterna_raft_role",
        "1 for the role that this node has in the Raft group, 0 for others; by group and role"
    );
    describe_gauge!("sterna_raft_has_leader", "1 if this node knows a leader of the Raft group; by group");
    describe_gauge!("sterna_raft_voters", "Voters that the Raft group should have, by group");
    describe_gauge!("sterna_raft_term", "Term of the Raft group, by group. Each election raises it");
    describe_gauge!(
        "sterna_raft_unapplied_entries",
        "Log entries that this node has not applied yet, by group"
    );
    describe_gauge!(
        "sterna_raft_lag_entries",
        "Log entries that the slowest member has not confirmed, by group; 0 on nodes that do not lead"
    );
    describe_gauge!(
        "sterna_region_unfinished_merges",
        "States of a former primary region that nodes have not merged and deleted yet"
    );
}

/// Returns the worker that counts the unfinished merges.
pub fn watch_merges(cluster: Arc<ClusterNode>) -> Worker {
    Worker::calling("merge_metrics", MERGES_INTERVAL, cluster, |cluster, _| {
        Box::pin(async move {
            let merges = cluster.unfinished_merges().await.len();
            gauge!("sterna_region_unfinished_merges").set(merges as f64);
            Ok(Outcome::CAUGHT_UP)
        })
    })
}

/// Updates the metrics of a Raft group from its current state.
pub(super) fn measure(group: &Group) {
    let status = group.status();
    let name = group.name().to_owned();
    for (role, text) in ROLES {
        let is_current = f64::from(u8::from(status.role == role));
        gauge!("sterna_raft_role", "group" => name.clone(), "role" => text).set(is_current);
    }
    let set = |metric: &'static str, value: f64| gauge!(metric, "group" => name.clone()).set(value);
    set("sterna_raft_has_leader", f64::from(u8::from(status.leader.is_some())));
    set("sterna_raft_voters", status.members.iter().filter(|member| member.is_voter).count() as f64);
    set("sterna_raft_term", status.term as f64);
    set("sterna_raft_unapplied_entries", status.log_entries.saturating_sub(status.applied_entries) as f64);
    let lag = status.members.iter().filter_map(|member| member.lag_entries).max();
    set("sterna_raft_lag_entries", lag.unwrap_or(0) as f64);
}
