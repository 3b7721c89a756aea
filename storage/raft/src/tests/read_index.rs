//! The calls that a read version takes, and which votes confirm a leader.

use sterna_storage_kv::{Engine, Read};

use super::{Cluster, count_surely, counted};
use crate::rpc::message::StoredVote;
use crate::type_config::Vote;

#[tokio::test(flavor = "multi_thread")]
async fn read_version_takes_one_call() {
    const READS: usize = 200;
    let cluster = Cluster::of(3, 1).await;
    let (leader, follower) = cluster.stop_timers().await;
    for group in [leader, follower] {
        let before = cluster.net.calls();
        for _ in 0..READS {
            group.read_version().await.expect("a version");
        }
        // Now and then, the leader asks both followers.
        let calls = cluster.net.calls() - before;
        assert!((READS..READS + READS / 4).contains(&calls), "{calls} calls");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_vote_of_another_voter_confirms_leader() {
    let mut cluster = Cluster::of(3, 2).await;
    let learner = cluster.learner().await;
    let (leader, follower) = cluster.stop_timers().await;
    let node = leader.config.node;
    cluster.net.cut_off(node, &cluster.others(node));
    let stored = follower.stored_vote().expect("a vote");
    assert!(leader.confirm_by_votes(Some(stored)).await.is_some());
    let later = Vote::new(stored.vote.leader_id.term + 1, stored.node);
    let useless = [
        None,
        leader.stored_vote(),
        learner.stored_vote(),
        Some(StoredVote { vote: later, ..stored }),
        Some(StoredVote { incarnation: stored.incarnation ^ 1, ..stored }),
    ];
    for caller in useless {
        assert_eq!(leader.confirm_by_votes(caller).await, None, "{caller:?}");
    }
    assert_eq!(follower.confirm_by_votes(leader.stored_vote()).await, None);

    for other in cluster.others(node) {
        cluster.groups[&other].log.change(move |held| held.vote = Some(later)).await.expect("stores");
    }
    cluster.net.heal();
    assert_eq!(leader.confirm_by_votes(None).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_voter_asks_no_learner() {
    let mut cluster = Cluster::of(1, 6).await;
    cluster.learner().await;
    let (leader, learner) = cluster.stop_timers().await;
    cluster.net.cut_off(leader.config.node, &[learner.config.node]);
    assert!(leader.confirm_by_votes(None).await.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_four_voters_confirm_nothing() {
    let cluster = Cluster::of(4, 3).await;
    let (leader, follower) = cluster.stop_timers().await;
    assert_eq!(leader.confirm_by_votes(follower.stored_vote()).await, None);
    assert_eq!(counted(&cluster.database(follower.config.node)).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_after_watch_takes_no_call() {
    let cluster = Cluster::of(3, 5).await;
    let (leader, follower) = cluster.stop_timers().await;
    let node = follower.config.node;
    let database = cluster.database(node);
    let watch = database.begin().watch(b"count").await.expect("watches");
    count_surely(&cluster.database(leader.config.node), 1).await;
    watch.await.expect("completes");
    cluster.net.cut_off(node, &cluster.others(node));
    assert_eq!(database.after_watch(counted(&database)).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_new_read_version_counts_as_confirmation() {
    let cluster = Cluster::of(3, 7).await;
    let (_, follower) = cluster.stop_timers().await;
    let begun = tokio::time::Instant::now();
    let at = follower.read_version().await.expect("a version");
    let confirmed = follower.confirmed_at();
    assert!(confirmed >= Some(begun));
    follower.read(Some(at), &[Read::Key("count".into())]).await.expect("reads");
    assert_eq!(follower.confirmed_at(), confirmed);
}
