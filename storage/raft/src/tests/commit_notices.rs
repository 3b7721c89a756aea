//! The calls that a commit takes, and which followers get a notice of it at once.

use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::Database;
use sterna_storage_kv::engine::{Engine, TRANSACTION_LIFETIME, Version};

use super::{Cluster, counted, wait_until};
use crate::Group;
use crate::voters::watch_roles;

/// Longer than any test.
const NEVER: Duration = Duration::from_secs(3600);

/// Starts three voters, and stops their heartbeats, which also report commits. The leader is returned first.
async fn start(seed: u64, notice_delay: Duration) -> (Cluster, [Arc<Group>; 3]) {
    let mut cluster = Cluster::new(seed, TRANSACTION_LIFETIME);
    cluster.notice_delay = notice_delay;
    let cluster = cluster.with_voters(3).await;
    let (leader, _) = cluster.stop_timers().await;
    let others = cluster.others(leader.config.node);
    let groups = [leader, cluster.groups[&others[0]].clone(), cluster.groups[&others[1]].clone()];
    (cluster, groups)
}

/// Commits without a read version.
async fn add(database: &Database) -> Version {
    let mut tx = database.begin();
    tx.add("count", 1);
    tx.commit().await.expect("commits").version
}

fn has(group: &Group, version: Version) -> bool {
    group.state.store().latest_version() >= version.0
}

#[tokio::test(flavor = "multi_thread")]
async fn next_entry_carries_commit_notice() {
    const COMMITS: usize = 50;
    let (cluster, [leader, follower, _]) = start(1, NEVER).await;
    // Each commit takes an append for each follower. Other nodes add their request, and a follower its notice.
    let [on_leader, on_follower] = [leader, follower].map(|group| cluster.database(group.config.node));
    for (database, most) in [(on_leader, 2), (on_follower, 4), (Database::new(cluster.remote()), 3)] {
        let before = cluster.net.calls();
        for _ in 0..COMMITS {
            add(&database).await;
        }
        let calls = cluster.net.calls() - before;
        assert!(calls <= most * COMMITS + COMMITS / 5, "{calls} calls");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_follower_gets_notice_at_once() {
    let (cluster, [leader, first, second]) = start(2, NEVER).await;
    let on_leader = cluster.database(leader.config.node);
    let version = add(&on_leader).await;
    // The slower follower may get the entry after its commit.
    assert!(!has(&first, version) || !has(&second, version));

    first.read_version().await.expect("a version");
    wait_until(|| has(&first, version)).await;

    let version = add(&cluster.database(second.config.node)).await;
    wait_until(|| has(&second, version)).await;

    // A node without a replica reads on any voter.
    let remote = Database::new(cluster.remote());
    let version = add(&remote).await;
    assert_eq!(counted(&remote).await, 4);
    wait_until(|| has(&first, version) && has(&second, version)).await;

    // It may also read at the version of its commit.
    let version = add(&remote).await;
    for follower in [&first, &second] {
        let read = follower.get_local(version, b"count").await.expect("reads");
        assert!(read.is_some(), "the follower must not lag");
    }
    assert_eq!(counted(&on_leader).await, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_wake_no_watcher_of_roles() {
    let (cluster, [leader, follower, _]) = start(4, Duration::from_millis(10)).await;
    let database = cluster.database(leader.config.node);
    let version = add(&database).await;
    wait_until(|| has(&follower, version)).await;
    let roles = watch_roles(&follower.raft);
    for _ in 0..3 {
        let version = add(&database).await;
        wait_until(|| has(&follower, version)).await;
    }
    assert!(!roles.has_changed().expect("the group runs"));
}

#[tokio::test(flavor = "multi_thread")]
async fn last_commit_reaches_followers_after_delay() {
    let (cluster, [leader, first, second]) = start(3, Duration::from_millis(10)).await;
    let version = add(&cluster.database(leader.config.node)).await;
    wait_until(|| has(&first, version) && has(&second, version)).await;
}
