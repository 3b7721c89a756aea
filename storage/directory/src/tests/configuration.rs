//! Tests of the revisions of the cluster's configuration.

use sterna_storage_kv::testing::faulty::{CommitFault, FaultyEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{ClusterKey, Error, Result, Secret};

use super::fixture::*;
use crate::ConfigOrigin;
use crate::tables::CONFIG_REVISIONS;

async fn open(database: &Database, key: impl Into<ClusterKey>) -> Directory {
    Directory::open(database.clone()).await.expect("opens").with_cluster_key(key)
}

async fn store(directory: &Directory, newest: u64, text: &str) -> Result<()> {
    directory
        .store_configuration(newest, "ann@a.example", ConfigOrigin::Change, &Secret::new(text.to_owned()))
        .await
}

async fn numbers(directory: &Directory, before: Option<u64>, limit: usize) -> Vec<u64> {
    directory
        .configuration_history(before, limit)
        .await
        .expect("reads")
        .iter()
        .map(|one| one.number)
        .collect()
}

#[tokio::test]
async fn revision_reaches_other_node_and_refuses_stale_writer() {
    let database = Database::new(MemoryEngine::new());
    let key = ClusterKey::random();
    let here = open(&database, key.clone()).await;
    let there = open(&database, key).await;
    assert_eq!(there.configuration().await.expect("reads").number, 0);
    let mut changes = there.subscribe();
    store(&here, 0, "first").await.expect("stored");
    changes.changed().await.expect("open");
    assert_eq!(
        there.configuration().await.expect("reads").text.as_ref().expect("readable").expose(),
        "first"
    );
    for newest in [0, 2] {
        assert!(matches!(store(&there, newest, "other").await, Err(Error::Changed(_))));
    }
    assert!(matches!(store(&there, 1, &"x".repeat(65 << 10)).await, Err(Error::TooLarge(_))));
}

#[tokio::test]
async fn history_keeps_newest_hundred() {
    let directory = empty().await.0.with_cluster_key(ClusterKey::random());
    for newest in 0..102 {
        store(&directory, newest, "").await.expect("stored");
    }
    assert_eq!(numbers(&directory, None, 1000).await, Vec::from_iter((3..=102).rev()));
    assert_eq!(numbers(&directory, Some(50), 2).await, [49, 48]);
    assert!(matches!(store(&directory, 1, "").await, Err(Error::Changed(_))));
}

#[tokio::test]
async fn revision_is_sealed_with_newest_key() {
    let database = Database::new(MemoryEngine::new());
    let old = ClusterKey::random();
    store(&open(&database, old.clone()).await, 0, "password").await.expect("stored");
    let stored =
        database.begin().get_snapshot(&CONFIG_REVISIONS.key(1)).await.expect("reads").expect("exists");
    assert!(!stored.escape_ascii().to_string().contains("password"));
    let new = old.rotated().expect("rotates");
    assert_eq!(open(&database, new.clone()).await.reseal().await.expect("reseals"), 1);
    let read = open(&database, new.newest()).await.configuration().await;
    assert_eq!(
        read.expect("reads").text.as_ref().expect("opens with the new key alone").expose(),
        "password"
    );
    assert!(matches!(open(&database, old).await.configuration().await, Err(Error::Corrupt(_))));
}

#[tokio::test]
async fn commit_with_unknown_result_makes_one_revision() {
    let engine = FaultyEngine::new(1);
    let directory = open(&Database::new(engine.clone()), ClusterKey::random()).await;
    for (newest, done) in [(0, true), (1, false)] {
        engine.script_commits([CommitFault::Unknown { done }], 0);
        store(&directory, newest, "").await.expect("stored");
        assert_eq!(engine.ends_left(), 0);
    }
    assert_eq!(numbers(&directory, None, 5).await, [2, 1]);
}
