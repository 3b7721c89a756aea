//! Tests that a disconnected leader is replaced before the election timeout, but only if a majority has lost
//! contact with it.

use futures::future::join_all;
use openraft::raft::TransferLeaderRequest;
use sterna_storage_kv::engine::TRANSACTION_LIFETIME;

use super::*;

/// Timeouts so long that no regular election happens during a test.
const NOT_DUE: ElectionTiming = ElectionTiming {
    heartbeat: Duration::from_millis(60),
    election_min: Duration::from_secs(2 * PATIENCE.as_secs()),
    election_max: Duration::from_secs(3 * PATIENCE.as_secs()),
};

/// Creates a group of three voters that have all heard from their leader, and hold no regular election.
pub(super) async fn three() -> Cluster {
    let mut cluster = Cluster::new(1, TRANSACTION_LIFETIME);
    cluster.timing = NOT_DUE;
    let cluster = cluster.with_voters(3).await;
    count_surely(&cluster.database(cluster.leader().await), 1).await;
    cluster.assert_equal().await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_leader_is_replaced_before_election_timeout() {
    let mut cluster = three().await;
    let first = cluster.leader().await;
    cluster.kill(first);
    let left: Vec<_> = cluster.groups.values().cloned().collect();
    join_all(left.iter().map(|group| group.misses(first))).await;
    let second = cluster.leader().await;
    count_surely(&cluster.database(cluster.others(second)[0]), 2).await;
    assert_eq!(counted(&cluster.database(second)).await, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voter_starts_no_election_while_it_stores_its_vote() {
    /// Longer than several pauses between pre-votes.
    const DISK_STALL: Duration = Duration::from_secs(1);
    let mut cluster = three().await;
    let first = cluster.leader().await;
    let vote = cluster.groups[&first].stored_vote().expect("a vote").vote;
    let term = cluster.groups[&first].status().term;
    cluster.kill(first);
    let [candidate, slow] = [0, 1].map(|rank| &cluster.groups[&cluster.others(first)[rank]]);
    let drop_lease = TransferLeaderRequest::new(vote, first.0, None);
    slow.raft.handle_transfer_leader(drop_lease).await.expect("runs").expect("accepts");

    let (resume, resumed) = mpsc::channel();
    let (stall, stalled) = tokio::sync::oneshot::channel();
    let stalling_disk = slow.log.change(move |_| {
        stall.send(()).expect("the test waits");
        resumed.recv().expect("the test resumes");
    });
    let election = async {
        stalled.await.expect("the disk stalls");
        candidate.misses(first).await;
        wait_until(|| candidate.status().role == Role::Candidate).await;
        // A voter answers nothing while it stores a vote.
        wait_for(async || tokio::time::timeout(DISK_STALL, slow.raft.with_raft_state(|_| ())).await.err())
            .await;
        let pre_votes = cluster.net.pre_votes();
        tokio::join!(slow.misses(first), async {
            tokio::time::sleep(DISK_STALL).await;
            resume.send(()).expect("the disk waits");
        });
        pre_votes
    };
    let (stored, pre_votes) = tokio::join!(stalling_disk, election);
    stored.expect("stores");

    count_surely(&cluster.database(slow.config.node), 2).await;
    assert_eq!((cluster.leader().await, candidate.status().term), (candidate.config.node, term + 1));
    assert_eq!(cluster.net.pre_votes(), pre_votes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_reachable_by_majority_stays_leader() {
    let cluster = three().await;
    let leader = cluster.leader().await;
    let term = cluster.groups[&leader].status().term;
    let alone = cluster.groups[&cluster.follower().await].clone();
    let asks_thrice = wait_until(|| cluster.net.pre_votes() >= 3);
    tokio::select! {
        () = alone.misses(leader) => panic!("the leader was replaced"),
        () = asks_thrice => {}
    }
    count_surely(&cluster.database(leader), 2).await;
    assert_eq!((cluster.leader().await, cluster.groups[&leader].status().term), (leader, term));
}
