//! Tests of a voter that starts from an old copy of its folder, which nothing outside the group reveals.

use std::fs;
use std::path::Path;

use sterna_storage_kv::durable_fs;

use super::*;
use crate::rpc::message::{Request, Response};
use crate::type_config::{AppendRequest, AppendResponse};

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir(to).expect("a folder");
    for entry in fs::read_dir(from).expect("lists").flatten() {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).expect("copies");
        }
    }
}

/// Kills a node, and waits until its folder is closed.
async fn stop(cluster: &mut Cluster, node: NodeId) {
    cluster.kill(node);
    let path = cluster.config(node).path;
    wait_until(|| durable_fs::lock_folder(&path).is_ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_copy_elects_no_lagging_voter() {
    let [current, lagging, copied] = [1, 2, 3].map(NodeId);
    let mut cluster = Cluster::of(3, 1).await;
    count_surely(&cluster.database(current), 0).await;
    cluster.assert_equal().await;
    stop(&mut cluster, lagging).await;
    stop(&mut cluster, copied).await;
    let copy = cluster.folder.path().join("copy");
    copy_folder(&cluster.config(copied).path, &copy);
    // A restarted voter forms a majority while another voter is down.
    cluster.open(copied).await.expect("opens");
    count_surely(&cluster.database(current), 1).await;
    put_back(&mut cluster, &copy, [current, lagging, copied]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_of_former_learner_elects_no_lagging_voter() {
    let mut cluster = Cluster::of(2, 1).await;
    let copied = cluster.learner().await.config.node;
    count_surely(&cluster.database(copied), 0).await;
    cluster.assert_equal().await;
    stop(&mut cluster, copied).await;
    let copy = cluster.folder.path().join("copy");
    copy_folder(&cluster.config(copied).path, &copy);
    cluster.open(copied).await.expect("opens");
    added(&cluster.groups[&NodeId(1)], copied).await;
    cluster.assert_equal().await;
    // The lagging voter does not restart, so only the copy can refuse it.
    let lagging = cluster.follower().await;
    let current = NodeId(3 - lagging.0);
    cluster.net.cut_off(lagging, &[current, copied]);
    count_surely(&cluster.database(current), 1).await;
    put_back(&mut cluster, &copy, [current, lagging, copied]).await;
}

/// Restarts `current`, and `copied` from `copy`. Only these two had the second commit. Asserts that it survives.
async fn put_back(cluster: &mut Cluster, copy: &Path, [current, lagging, copied]: [NodeId; 3]) {
    stop(cluster, copied).await;
    stop(cluster, current).await;
    let folder = cluster.config(copied).path;
    fs::remove_dir_all(&folder).expect("deletes");
    fs::rename(copy, &folder).expect("moves");

    // The only voter with the second commit answers, but starts no election.
    let slow = cluster.open(current).await.expect("opens");
    slow.raft.runtime_config().tick(false);
    if !cluster.groups.contains_key(&lagging) {
        cluster.open(lagging).await.expect("opens");
    }
    cluster.open(copied).await.expect("opens");
    cluster.net.heal();
    let has_leader = || cluster.groups.values().any(|group| group.status().role == Role::Leader);
    // The voters take several election timeouts to ask each other so often.
    let enough = cluster.net.pre_votes() + 80;
    wait_until(|| has_leader() || cluster.net.pre_votes() >= enough).await;
    slow.raft.runtime_config().tick(true);
    assert_eq!(counted(&cluster.database(lagging)).await, 2);
    cluster.assert_equal().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_copy_refuses_former_leader() {
    let mut cluster = Cluster::of(3, 1).await;
    let (former, copied) = {
        let (leader, follower) = cluster.stop_timers().await;
        (leader.config.node, follower.config.node)
    };
    let current = NodeId(6 - former.0 - copied.0);
    let vote = cluster.groups[&former].stored_vote().expect("a vote").vote;
    stop(&mut cluster, copied).await;
    let folder = cluster.config(copied).path;
    let copy = cluster.folder.path().join("copy");
    copy_folder(&folder, &copy);
    cluster.net.cut_off(former, &[current, copied]);
    // Only the restarted voter has timers, so it becomes the leader, and `current` never calls the copy.
    cluster.open(copied).await.expect("opens");
    count_surely(&cluster.database(copied), 1).await;
    stop(&mut cluster, copied).await;
    fs::remove_dir_all(&folder).expect("deletes");
    fs::rename(&copy, &folder).expect("moves");

    // The heartbeat arrives while the copy still waits for a silent voter.
    let group = cluster.open(copied).await.expect("opens");
    let heartbeat = AppendRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    let answer = wait_for(async || match group.answer_local(Request::Append(heartbeat.clone())).await {
        Response::Appended(answer) => Some(answer),
        _ => None,
    })
    .await;
    assert!(matches!(answer, AppendResponse::HigherVote(_)), "{answer:?}");
    assert_ne!(group.stored_vote().expect("a vote").vote, vote);

    cluster.net.heal();
    for group in cluster.groups.values() {
        group.raft.runtime_config().elect(true);
        group.raft.runtime_config().tick(true);
    }
    assert_eq!(counted(&cluster.database(former)).await, 2);
    cluster.assert_equal().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_voters_elect_despite_uncommitted_entry() {
    for leader_returns in [true, false] {
        let mut cluster = Cluster::of(3, 1).await;
        let (leader, follower) = {
            let (leader, follower) = cluster.stop_timers().await;
            (leader.config.node, follower.config.node)
        };
        let third = NodeId(6 - leader.0 - follower.0);
        cluster.groups[&leader].raft.runtime_config().tick(true);
        let committed = cluster.groups[&leader].status().log_entries;
        let has_entry = |group: &Group| group.status().log_entries > committed;
        stop(&mut cluster, third).await;
        cluster.net.stall_log(Some(follower));
        {
            let database = cluster.database(leader);
            tokio::select! {
                () = count_surely(&database, 1) => panic!("committed without a majority"),
                () = wait_until(|| has_entry(cluster.groups[&leader].as_ref())) => {}
            }
        }
        stop(&mut cluster, leader).await;
        stop(&mut cluster, follower).await;
        cluster.net.stall_log(None);

        // The stop may have come before the entry was written.
        let is_kept = leader_returns && has_entry(cluster.open(leader).await.expect("opens").as_ref());
        cluster.open(follower).await.expect("opens");
        cluster.open(third).await.expect("opens");
        assert_eq!(counted(&cluster.database(third)).await, 1 + u64::from(is_kept));
        cluster.assert_equal().await;
    }
}
