//! Tests of the change log: a change made through one handle must reach all other handles.

use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::moving::{DatabaseRole, MOVES, MoveRecord, MovingEngine, Phase};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::AccountId;

use super::fixture::*;
use crate::tables::DIRECTORY_LOG_START;
use crate::{Domain, change_log};

/// Waits until the directory has applied a change later than `version`.
async fn later(directory: &Directory, version: u64) {
    let mut versions = directory.subscribe();
    let newer = versions.wait_for(|known| *known > version);
    tokio::time::timeout(Duration::from_secs(60), newer).await.expect("notified in time").expect("open");
}

#[tokio::test]
async fn change_invalidates_cache_of_other_node() {
    let (here, database) = empty().await;
    let there = Directory::open(database).await.expect("opens");
    let version = there.version();
    here.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    later(&there, version).await;
    assert_eq!(recipients(&there, "ann@a.example").await, "unknown", "the result is now cached");
    let version = there.version();
    let ann = account(&here, "ann@a.example").await;
    later(&there, version).await;
    assert_eq!(recipients(&there, "ann@a.example").await, "ann@a.example");
    let version = there.version();
    here.delete_account(ann.id).await.expect("deleted");
    later(&there, version).await;
    assert_eq!(recipients(&there, "ann@a.example").await, "unknown");
}

/// Returns a node that is prepared for a move, and whose directory has a high version.
async fn prepared_node() -> (Directory, Arc<MovingEngine>) {
    let engine = MovingEngine::new(DatabaseRole::Config, MemoryEngine::new(), MemoryEngine::new());
    let other = Directory::open(engine.source()).await.expect("opens");
    for number in 0..20 {
        other.create_domain(NewDomain::named(name(&format!("d{number}.example")))).await.expect("created");
    }
    let node = Directory::open(Database::new(engine.clone())).await.expect("opens");
    // Paused time passes only when all tasks wait, so the invalidator then waits for its next poll.
    tokio::time::sleep(Duration::from_millis(1)).await;
    (node, engine)
}

/// Ends the move as another node does, and returns that node's directory.
async fn moved(engine: &MovingEngine) -> Directory {
    for (database, phase) in [(engine.target(), Phase::Arrived), (engine.source(), Phase::Moved)] {
        let mut tx = database.begin();
        MOVES.at(DatabaseRole::Config).set(&mut tx, &MoveRecord { id: 1, phase });
        tx.commit().await.expect("commits");
    }
    Directory::open(engine.target()).await.expect("opens")
}

#[tokio::test(start_paused = true)]
async fn version_of_old_database_confirms_no_change_after_move() {
    let (late, engine) = prepared_node().await;
    assert!(late.domain(&name("new.example")).await.expect("reads").is_none());
    let other = moved(&engine).await;
    other.create_domain(NewDomain::named(name("new.example"))).await.expect("created");
    let version = other.latest_version().await.expect("reads");
    assert!(late.version() > version, "the node has not noticed the move");
    late.applied().reach(version).await.expect("reached");
    assert!(late.domain(&name("new.example")).await.expect("reads").is_some());
}

#[tokio::test(start_paused = true)]
async fn changed_domains_are_found_after_move() {
    let (node, engine) = prepared_node().await;
    let mut position = None;
    assert!(node.changed_domains(&mut position).await.expect("reads").is_some());
    let other = moved(&engine).await;
    other.create_domain(NewDomain::named(name("new.example"))).await.expect("created");
    let ann = account(&other, "ann@new.example").await;
    node.catch_up().await.expect("applied");
    assert_eq!(node.changed_domains(&mut position).await.expect("reads"), Some([ann.domain].into()));
    assert_eq!(node.changed_domains(&mut position).await.expect("reads"), None);
}

#[tokio::test(start_paused = true)]
async fn repeated_version_is_new_state_after_move() {
    let engine = MovingEngine::new(DatabaseRole::Config, MemoryEngine::new(), MemoryEngine::new());
    let old = Directory::open(engine.source()).await.expect("opens");
    let new = Directory::open(engine.target()).await.expect("opens");
    for (directory, address) in [(&old, "ann@a.example"), (&new, "bob@a.example")] {
        directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
        account(directory, address).await;
    }
    let node = Directory::open(Database::new(engine.clone())).await.expect("opens");
    let domain = node.domain(&name("a.example")).await.expect("reads").expect("exists").id;
    let (version, generation) = (node.version(), node.generation());
    let listing = node.listing_state(domain).await.expect("reads");
    let mut changes = node.subscribe();
    moved(&engine).await;
    changes.changed().await.expect("open");
    assert_eq!(node.version(), version, "both databases have come equally far");
    assert_ne!(node.generation(), generation);
    assert_ne!(node.listing_state(domain).await.expect("reads"), listing);
}

#[tokio::test]
async fn own_change_is_new_generation_at_once() {
    let here = two_domains().await;
    let ann = account(&here, "ann@a.example").await;
    for _ in 0..3 {
        let latest = here.latest_version().await.expect("reads");
        later(&here, latest - 1).await;
        let before = here.generation();
        here.end_sessions(ann.id, None).await.expect("ended");
        assert_ne!(here.generation(), before);
    }
}

#[tokio::test]
async fn account_subscriber_receives_only_its_changes() {
    let (here, database) = empty().await;
    here.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let ann = account(&here, "ann@a.example").await;
    let bob = account(&here, "bob@a.example").await;
    let there = Directory::open(database).await.expect("opens");
    let mut of_ann = there.subscribe_to(ann.id);
    let of_bob = there.subscribe_to(bob.id);
    let disable = |account: &mut Account| {
        account.enabled = false;
        Ok(())
    };
    here.update_account(ann.id, disable).await.expect("updated");
    let told = tokio::time::timeout(Duration::from_secs(10), of_ann.changed()).await;
    told.expect("notified in time").expect("open");
    let seen = there.account(ann.id).await.expect("reads").expect("exists");
    assert!(!seen.enabled, "a read after the notification returns the change");
    assert!(!of_bob.has_changed().expect("open"));
}

#[tokio::test]
async fn disabled_domain_notifies_account_subscribers() {
    let (here, database) = empty().await;
    here.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let ann = account(&here, "ann@a.example").await;
    let there = Directory::open(database).await.expect("opens");
    assert!(there.account_of_enabled_domain(ann.id).await.expect("reads").found.is_some());
    let mut of_ann = there.subscribe_to(ann.id);
    let disable = |domain: &mut Domain| {
        domain.enabled = false;
        Ok(())
    };
    here.update_domain(&name("a.example"), disable).await.expect("updated");
    let told = tokio::time::timeout(Duration::from_secs(10), of_ann.changed()).await;
    told.expect("notified in time").expect("open");
    let seen = there.account_of_enabled_domain(ann.id).await.expect("reads");
    assert!(seen.found.is_none() && seen.is_current);
}

#[tokio::test]
async fn change_applies_locally_when_call_returns() {
    let directory = two_domains().await;
    for round in 0..50 {
        assert_eq!(recipients(&directory, "ann@a.example").await, "unknown", "{round}");
        let ann = account(&directory, "ann@a.example").await;
        assert_eq!(recipients(&directory, "ann@a.example").await, "ann@a.example", "{round}");
        directory.delete_account(ann.id).await.expect("deleted");
    }
}

#[tokio::test]
async fn concurrent_readers_never_return_stale_account() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    let readers: Vec<_> = (0..4)
        .map(|_| {
            let directory = directory.clone();
            let id = ann.id;
            tokio::spawn(async move {
                let mut quota = Some(0);
                while quota != Some(100) {
                    let seen = directory.account(id).await.expect("reads").expect("exists").quota_octets;
                    assert!(
                        seen >= quota || quota == Some(0),
                        "an older value after a newer one: {seen:?} after {quota:?}"
                    );
                    quota = seen.or(quota);
                    tokio::task::yield_now().await;
                }
            })
        })
        .collect();
    for quota in 1..=100 {
        let update = |account: &mut Account| {
            account.quota_octets = Some(quota);
            Ok(())
        };
        let updated = directory.update_account(ann.id, update).await.expect("updated");
        assert_eq!(updated.quota_octets, Some(quota));
    }
    for reader in readers {
        reader.await.expect("every reader saw the last change");
    }
}

#[tokio::test]
async fn node_behind_trimmed_log_clears_cache() {
    let (here, database) = empty().await;
    let there = Directory::open(database.clone()).await.expect("opens");
    here.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    account(&here, "ann@a.example").await;
    later(&there, 0).await;
    assert_eq!(change_log::trim(&database, Duration::from_secs(3600)).await.expect("trims"), 0);
    assert_eq!(change_log::trim(&database, Duration::ZERO).await.expect("trims"), 2);
    assert_eq!(change_log::trim(&database, Duration::ZERO).await.expect("trims"), 0);
    let version = there.version();
    account(&here, "bob@a.example").await;
    later(&there, version).await;
    assert_eq!(recipients(&there, "bob@a.example").await, "bob@a.example");
    assert!(there.account(AccountId(999)).await.expect("reads").is_none());
}

#[tokio::test]
async fn trimmed_log_position_never_decreases() {
    let (here, database) = empty().await;
    let further = [0xfe; 10];
    let trimmed_further = database.run(async |tx| {
        tx.set(DIRECTORY_LOG_START.key(), further.to_vec());
        Ok(())
    });
    trimmed_further.await.expect("written");
    here.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    assert_eq!(change_log::trim(&database, Duration::ZERO).await.expect("trims"), 1);
    let mark = database.run(async |tx| tx.get(&DIRECTORY_LOG_START.key()).await).await.expect("reads");
    assert_eq!(mark.as_deref(), Some(&further[..]));
}
