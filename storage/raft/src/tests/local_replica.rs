//! Tests local replicas: a member can read its own state without the other nodes, and a transaction that has
//! read from a local replica cannot be committed.

use bytes::Bytes;
use sterna_storage_kv::engine::{ChunkLimit, CommitRequest, LocalReplica, Mutation};
use sterna_storage_kv::{Engine, KeyRange};

use super::*;

/// Large enough to be stored as a separated value.
const LARGE_OCTETS: usize = 20_000;

async fn count_in(copy: &dyn LocalReplica) -> u64 {
    let value = copy.get(b"count").await.expect("reads");
    value.map_or(0, |value| u64::from_le_bytes(value[..].try_into().expect("eight octets")))
}

async fn assert_unavailable<T>(outcome: impl Future<Output = Result<T>>) {
    let outcome = outcome.await.map(|_| ());
    assert!(matches!(outcome, Err(Error::Unavailable(_))), "{outcome:?}");
}

/// Commits twenty numbers and one separated value.
async fn fill(cluster: &Cluster) {
    for number in 0..20 {
        count_surely(&cluster.database(NodeId(1 + number % 3)), number).await;
    }
    let large = async |tx: &mut Transaction| {
        tx.set("large", vec![7; LARGE_OCTETS]);
        Ok(())
    };
    cluster.database(NodeId(1)).run_idempotent(large).await.expect("commits");
    cluster.assert_equal().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn learner_replica_is_readable_without_voters() {
    let mut cluster = Cluster::of(3, 1).await;
    let learner = cluster.learner().await;
    let copy = learner.local_replica().expect("a member has a replica");
    fill(&cluster).await;
    let voters = [NodeId(1), NodeId(2), NodeId(3)];
    voters.iter().for_each(|voter| cluster.kill(*voter));
    assert_eq!(count_in(copy.as_ref()).await, 20);
    let limit = ChunkLimit { pairs: 100, octets: usize::MAX, reverse: false };
    assert_eq!(copy.range(KeyRange::prefix(b"k"), limit).await.expect("reads").pairs.len(), 20);
    assert_eq!(copy.get(b"large").await.expect("reads"), Some(vec![7; LARGE_OCTETS].into()));
    let set = Mutation::Set(Bytes::from_static(b"count"), Bytes::new());
    let blind = CommitRequest { mutations: vec![set], ..CommitRequest::default() };
    let here = cluster.database(NodeId(4));
    tokio::join!(
        assert_unavailable(learner.commit(blind)),
        assert_unavailable(count_once(&here, 20)),
        assert_unavailable(learner.read_version()),
    );
    assert_eq!(count_in(copy.as_ref()).await, 20, "nothing was changed");
    for voter in &voters[..2] {
        cluster.open(*voter).await.expect("opens");
    }
    count_surely(&here, 20).await;
    let begun = Instant::now();
    while count_in(copy.as_ref()).await < 21 {
        assert!(begun.elapsed() < PATIENCE, "the learner did not catch up");
        tokio::time::sleep(STEP).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn persisted_replica_survives_restart_without_voters() {
    let mut cluster = Cluster::of(3, 3).await;
    let learner = cluster.learner().await;
    fill(&cluster).await;
    let applied = learner.status().applied_entries;
    learner.persist_replica_and_wait().await;
    assert!(learner.status().persisted_entries >= applied);
    drop(learner);
    (1..=4).for_each(|node| cluster.kill(NodeId(node)));
    let learner = cluster.open(NodeId(4)).await.expect("opens");
    assert!(learner.wait_readable().await);
    let copy = learner.local_replica().expect("a member has a replica");
    assert_eq!(count_in(copy.as_ref()).await, 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_empty_disk_offers_no_replica() {
    let mut cluster = Cluster::of(3, 2).await;
    fill(&cluster).await;
    let lost = cluster.follower().await;
    let copy = cluster.groups[&lost].local_replica().expect("a member has a replica");
    cluster.groups[&lost].close().await;
    assert!(cluster.groups[&lost].local_replica().is_none());
    assert!(matches!(copy.get(b"count").await, Err(Error::Closed)));
    drop(copy);
    cluster.kill(lost);
    let path = cluster.config(lost).path;
    std::fs::remove_dir_all(path).expect("removed");
    let empty = cluster.open(lost).await.expect("opens");
    assert!(empty.local_replica().is_none(), "the node is not a member yet");
    wait_until(|| empty.status().stopped_reason.is_some()).await;
    assert!(empty.local_replica().is_none(), "the group knows the node's lost folder");
}
