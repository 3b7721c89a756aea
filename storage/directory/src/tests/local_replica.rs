//! Tests of a node that is cut off from the directory database: which answers the local replica may give, and
//! for how long.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use sterna_storage_kv::testing::intercepted::InterceptedEngine;
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{ClusterKey, Error, Result, Secret};
use tokio::time::Instant;

use super::fixture::*;
use crate::{ConfigOrigin, DirectoryConfig, Domain, MaybeStale};

const TRUSTED: Duration = Duration::from_secs(20);
const PATIENCE: Duration = Duration::from_secs(60);

/// One directory on two nodes, one of which can be disconnected from the database.
struct ReplicaFixture {
    here: Directory,
    there: Directory,
    severed: Arc<InterceptedEngine>,
    is_silent: Arc<AtomicBool>,
}

impl ReplicaFixture {
    /// Creates the domain `a.example` with the account `ann`.
    async fn new() -> Self {
        let engine = MemoryEngine::new();
        let there = Directory::open(Database::new(engine.clone())).await.expect("opens");
        there.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
        account(&there, "ann@a.example").await;
        let is_silent = Arc::<AtomicBool>::default();
        let silent = is_silent.clone();
        let severed =
            InterceptedEngine::with_sync_hook(engine, move |_| match silent.load(Ordering::SeqCst) {
                true => Err(Error::Unavailable("database unreachable".into())),
                false => Ok(()),
            });
        let config = DirectoryConfig { stale_login_limit: TRUSTED, ..DirectoryConfig::default() };
        let here = Directory::open_with(Database::new(severed.clone()), config.into()).await.expect("opens");
        Self { here, there, severed, is_silent }
    }

    /// Opens the directory of the node again, while the node is disconnected.
    async fn restart_cut_off(&mut self) {
        self.is_silent.store(true, Ordering::SeqCst);
        let config = DirectoryConfig { stale_login_limit: TRUSTED, ..DirectoryConfig::default() };
        let database = Database::new(self.severed.clone());
        assert!(Directory::open_with(database.clone(), config.into()).await.is_err());
        self.here = Directory::open_from_replica(database, config.into()).await.expect("opens");
    }

    async fn cut(&self, is_silent: bool) {
        self.is_silent.store(is_silent, Ordering::SeqCst);
        let begun = Instant::now();
        while self.here.shared.cache.is_cut_off() != is_silent {
            assert!(begun.elapsed() < PATIENCE, "the cache notices the change in time");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Simulates a database outage that has lasted for the duration `by`.
    fn age(&self, by: Duration) {
        let cache = &self.here.shared.cache;
        cache.mark_synced(Instant::now() - by);
        cache.mark_unavailable();
    }

    /// Waits until this node has applied all changes made on the other node.
    async fn follow(&self) {
        let latest = self.there.latest_version().await.expect("reads");
        let mut versions = self.here.subscribe();
        let followed = tokio::time::timeout(PATIENCE, versions.wait_for(|version| *version >= latest)).await;
        followed.expect("applies all changes in time").expect("open");
    }

    async fn rename_ann(&self, to: &str) {
        let ann = self.there.account_by_address(&address("ann@a.example")).await.expect("reads");
        let rename = |account: &mut Account| {
            account.name = to.to_owned();
            Ok(())
        };
        self.there.update_account(ann.expect("exists").id, rename).await.expect("updated");
    }

    async fn anns_name(&self) -> String {
        let ann = self.here.account_by_address(&address("ann@a.example")).await;
        ann.expect("reads").expect("exists").name.clone()
    }
}

#[track_caller]
fn assert_unavailable<T: std::fmt::Debug>(outcome: Result<T>) {
    assert!(matches!(outcome, Err(Error::Unavailable(_))), "{outcome:?}");
}

async fn is_current_elsewhere(directory: &Directory) -> bool {
    match directory.resolve(&address("x@else.example")).await {
        Ok(Resolution::NotLocal { is_current }) => is_current,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn stale_replica_never_reports_absence() {
    let scene = ReplicaFixture::new().await;
    let ReplicaFixture { here, there, severed, .. } = &scene;
    alias(there, "sales@a.example", &["ann+x@a.example", "out@else.example"]).await;
    severed.freeze_replica().await.expect("reads");
    account(there, "bob@a.example").await;
    scene.follow().await;
    scene.cut(true).await;
    for (to, expected) in [
        ("ann@a.example", "ann@a.example"),
        ("Ann+lists@a.example", "ann@a.example"),
        ("postmaster@a.example", "ann@a.example"),
        ("sales@a.example", ">out@else.example ann@a.example"),
    ] {
        assert_eq!(recipients(here, to).await, expected, "{to}");
    }
    let postmaster = here.resolve_postmaster().await;
    assert!(matches!(postmaster, Ok(Resolution::Deliver { .. })), "{postmaster:?}");
    for absent in ["bob@a.example", "nobody@a.example"] {
        assert_unavailable(here.resolve(&address(absent)).await);
        assert_unavailable(here.account_by_address(&address(absent)).await);
        assert_unavailable(here.account_by_login(absent).await);
        assert_unavailable(here.alias(&address(absent)).await);
    }
    assert_unavailable(here.domain(&name("else.example")).await);
    assert!(!is_current_elsewhere(here).await);
    let ann = here.account_by_address(&address("ann@a.example")).await.expect("reads").expect("exists");
    assert!(here.is_address_of(ann.id, &address("sales@a.example")).await.expect("reads"));
    assert_unavailable(here.may_send_as(ann.id, &address("bob@a.example")).await);
    assert_unavailable(
        here.create_account(NewAccount::at(address("c@a.example")), async |_, _| Ok(())).await,
    );
    scene.cut(false).await;
    assert_eq!(recipients(here, "bob@a.example").await, "bob@a.example");
    assert_eq!(recipients(here, "nobody@a.example").await, "unknown");
    assert!(is_current_elsewhere(here).await);
    assert!(!here.may_send_as(ann.id, &address("bob@a.example")).await.expect("reads"));
}

#[tokio::test]
async fn replica_catch_all_accepts_unknown_recipients() {
    let scene = ReplicaFixture::new().await;
    let catch = |domain: &mut Domain| {
        domain.catch_all = Some(address("ann@a.example"));
        Ok(())
    };
    scene.there.update_domain(&name("a.example"), catch).await.expect("updated");
    scene.severed.freeze_replica().await.expect("reads");
    scene.cut(true).await;
    assert_eq!(recipients(&scene.here, "whoever@a.example").await, "ann@a.example");
}

#[tokio::test]
async fn replica_results_are_not_cached() {
    let scene = ReplicaFixture::new().await;
    scene.severed.freeze_replica().await.expect("reads");
    scene.rename_ann("Anna").await;
    scene.follow().await;
    assert_eq!(scene.anns_name().await, "Anna");
    scene.cut(true).await;
    assert_eq!(scene.anns_name().await, "", "the replica is outdated");
    scene.rename_ann("Annabel").await;
    assert_eq!(scene.anns_name().await, "");
    scene.severed.freeze_replica().await.expect("reads");
    assert_eq!(scene.anns_name().await, "Annabel", "the next read sees the replica's new state");
    scene.cut(false).await;
    assert_eq!(scene.anns_name().await, "Annabel");
}

/// A stale result from the replica must not be cached. Here the cache processes the change log entry of the
/// rename before the node is cut off, so nothing would invalidate the old name later.
#[tokio::test]
async fn stale_replica_results_vanish_after_reconnect() {
    let scene = ReplicaFixture::new().await;
    scene.severed.freeze_replica().await.expect("reads");
    scene.rename_ann("Anna").await;
    scene.follow().await;
    scene.cut(true).await;
    assert_eq!(scene.anns_name().await, "");
    scene.cut(false).await;
    assert_eq!(scene.anns_name().await, "Anna");
}

#[tokio::test]
async fn replica_logins_expire_before_mail_acceptance() {
    let scene = ReplicaFixture::new().await;
    let ReplicaFixture { here, there, severed, .. } = &scene;
    severed.freeze_replica().await.expect("reads");
    let ann = there.account_by_login("ann").await.expect("reads").expect("exists");
    let disable = |account: &mut Account| {
        account.enabled = false;
        Ok(())
    };
    scene.cut(true).await;
    there.update_account(ann.id, disable).await.expect("updated");
    for login in ["ann", "ann@a.example"] {
        assert!(
            here.account_by_login(login).await.expect("reads").expect("exists").enabled,
            "the login uses the outdated replica"
        );
    }
    let MaybeStale { found, is_current } = here.account_of_enabled_domain(ann.id).await.expect("reads");
    assert!(found.is_some_and(|found| found.enabled) && !is_current);
    scene.age(TRUSTED);
    assert_unavailable(here.account_by_login("ann").await);
    assert_unavailable(here.account_of_enabled_domain(ann.id).await);
    assert_eq!(recipients(here, "ann@a.example").await, "ann@a.example");
    assert!(here.account(ann.id).await.expect("reads").is_some());
    scene.cut(false).await;
    assert!(!here.account_by_login("ann").await.expect("reads").expect("exists").enabled);
    let MaybeStale { found, is_current } = here.account_of_enabled_domain(ann.id).await.expect("reads");
    assert!(found.is_some_and(|found| !found.enabled) && is_current);
}

#[tokio::test]
async fn lookups_without_replica_or_quorum_fail() {
    let scene = ReplicaFixture::new().await;
    assert_eq!(recipients(&scene.here, "ann@a.example").await, "ann@a.example");
    scene.cut(true).await;
    assert_unavailable(scene.here.resolve(&address("ann@a.example")).await);
    assert_unavailable(scene.here.account_by_login("ann").await);
    assert_unavailable(scene.here.settings().await);
}

#[tokio::test]
async fn directory_opens_from_replica_without_database() {
    let mut nodes = ReplicaFixture::new().await;
    nodes.severed.freeze_replica().await.expect("reads");
    nodes.restart_cut_off().await;
    let ann = address("ann@a.example");
    assert!(nodes.here.account_by_address(&ann).await.expect("reads").is_some());
    assert!(matches!(nodes.here.resolve(&address("new@a.example")).await, Err(Error::Unavailable(_))));
    assert!(nodes.here.account_by_login("ann@a.example").await.is_err(), "no login before the first contact");
    assert_eq!(nodes.here.age(), Duration::MAX);
    nodes.cut(false).await;
    nodes.rename_ann("Anna").await;
    nodes.follow().await;
    assert!(nodes.here.age() < TRUSTED);
    let found = nodes.here.account_by_login("ann@a.example").await.expect("reads").expect("exists");
    assert_eq!(found.name, "Anna");
}

#[tokio::test]
async fn configuration_comes_from_replica_without_database() {
    let mut two = ReplicaFixture::new().await;
    let key = ClusterKey::random();
    let there = two.there.clone().with_cluster_key(key.clone());
    for (newest, text) in [(0, "first"), (1, "second")] {
        there
            .store_configuration(newest, "ann", ConfigOrigin::Change, &Secret::new(text.to_owned()))
            .await
            .expect("stored");
    }
    two.severed.freeze_replica().await.expect("copies");
    two.restart_cut_off().await;
    let here = two.here.with_cluster_key(key);
    assert_eq!(
        here.configuration().await.expect("reads").text.as_ref().expect("readable").expose(),
        "second"
    );
    let earlier = here.configuration_history(Some(2), 5).await.expect("reads");
    assert_eq!(earlier.iter().flat_map(|one| &one.text).map(Secret::expose).collect::<Vec<_>>(), ["first"]);
}
