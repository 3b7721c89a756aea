//! Restores that open the service before the objects are copied.

use futures::future::join_all;
use sterna_storage_bodies::{ObjectName, RestoreState, UncopiedObjects, VerifyOptions, bodies_in, owners_of};
use sterna_storage_kv::damage_record::FINDINGS_PER_PLACE;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{PageOptions, Pager};
use sterna_storage_types::BodyId;

use super::*;
use crate::migrate::markers::TARGET_MARKER;
use crate::migrate::{MetadataMigration, MigrationState, standing};

/// An installation that has the metadata of a backup, and an empty bucket.
struct Restored {
    db: Database,
    bodies: BodyStore,
    target: BackupTarget,
    /// The objects and their only bodies, in the order of the list.
    objects: Vec<(ObjectName, BodyId)>,
}

impl Restored {
    async fn new(home: &InMemoryInstallation) -> Self {
        let backup = home.target.open(None).await.expect("opens");
        let db = Database::new(MemoryEngine::new());
        let databases = InstallationDatabases { mail: db.clone(), config: db.clone() };
        let copy = Box::pin(backup.shared_copy(databases)).await.expect("divided");
        let mut mover = Box::pin(MetadataMigration::begin_shared(&copy)).await.expect("begins").0;
        mover.copy_shared(&copy, &|_| {}).await.expect("copied");
        let to = bucket(&home.switch);
        let restore = ObjectRestore { to, owner: None, is_resumed: false, skips_unreadable: false };
        backup.defer_objects(&restore, &db, &|_| {}).await.expect("listed");
        mover.activate_target(true).await.expect("commits");
        let settings = BodyStoreConfig { single_node: true, ..testing::config() };
        let bodies =
            BodyStore::open(db.clone(), restore.to, Secret::new(KEY), settings).await.expect("opens");
        let mut objects = Vec::new();
        for (name, _) in
            bodies.uncopied().next(ShardSet::ALL, &mut Bytes::new(), 10_000).await.expect("reads")
        {
            let body = bodies_in(&mut db.begin(), name).await.expect("reads")[0];
            objects.push((name, body));
        }
        Self { db, bodies, target: home.target.clone(), objects }
    }

    async fn progress(&self) -> (RestoreState, u64) {
        self.bodies.uncopied().progress().await.expect("reads").expect("a restore")
    }

    /// Copies the objects of these shards, as a node that has just started.
    async fn copy(&self, shards: ShardSet) -> Result<()> {
        let mut node = SharedRestore::open(&self.target, self.bodies.clone()).await?;
        while node.step(self.progress().await.0, &|| shards).await? {}
        Ok(())
    }

    async fn read(&self, body: BodyId) -> Result<Bytes> {
        self.bodies.open_original(body).await?.read_all(0..4).await
    }

    async fn stored_segments(&self) -> usize {
        self.bodies.objects().list("segments").try_collect::<Vec<_>>().await.expect("lists").len()
    }

    async fn findings(&self) -> Vec<String> {
        let findings = self.bodies.damage_record().all().await.expect("reads");
        findings.into_iter().map(|finding| finding.name).collect()
    }

    async fn problems(&self) -> u64 {
        self.bodies.verify(VerifyOptions { read_bodies: true }, |_| {}).await.expect("verified").problem_count
    }
}

async fn backed_up(objects: u32) -> InMemoryInstallation {
    let home = InMemoryInstallation::new(objects, 0).await;
    home.back_up(&|_| {}).await;
    home
}

#[tokio::test]
async fn bodies_are_read_before_and_after_copy() {
    let home = backed_up(40).await;
    let restored = Restored::new(&home).await;
    let without_backup = restored.read(restored.objects[0].1).await;
    assert!(matches!(without_backup, Err(Error::Unavailable(_))), "{without_backup:?}");
    restored.bodies.read_uncopied_in(home.target.object_source());
    let mut left = 40;
    for shards in [ShardSet::default(), ShardSet::of_node(1, &[2]), ShardSet::of_node(2, &[1])] {
        restored.copy(shards).await.expect("copied");
        left -= restored
            .objects
            .iter()
            .filter(|(name, _)| shards.contains(UncopiedObjects::shard_of(*name)))
            .count();
        assert_eq!((restored.progress().await.1, restored.stored_segments().await), (left as u64, 40 - left));
        for (_, body) in &restored.objects {
            assert_eq!(restored.read(*body).await.expect("reads"), "text");
        }
        assert_eq!(restored.problems().await, 0);
    }
    assert!(left == 0 && restored.bodies.uncopied().is_empty().await.expect("reads"));
    assert_eq!(restored.findings().await, [""; 0]);
}

#[tokio::test]
async fn only_losses_in_present_backup_become_findings() {
    let home = backed_up(5).await;
    let restored = Restored::new(&home).await;
    let unmounted = BackupTarget::new(bucket(&home.switch), Secret::new(KEY).into());
    let restored = Restored { target: unmounted, ..restored };
    assert!(matches!(restored.copy(ShardSet::ALL).await, Err(Error::NotFound(_))));
    assert!(restored.progress().await.1 == 5 && restored.findings().await.is_empty());

    let restored = Restored { target: home.target.clone(), ..restored };
    let [missing, damaged] = [restored.objects[1], restored.objects[3]];
    let stored = &home.target.objects;
    stored.delete(missing.0).await.expect("deleted");
    let mut octets = stored.get_named(&damaged.0.path()).await.expect("reads").to_vec();
    // The first frame follows the segment's magic number.
    octets[12] ^= 1;
    stored.put_named(&damaged.0.path(), octets.into()).await.expect("written");
    restored.copy(ShardSet::ALL).await.expect("copied");
    assert_eq!(restored.progress().await.1, 0);
    let mut touched = Vec::new();
    for finding in restored.bodies.damage_record().all().await.expect("reads") {
        touched.extend(restored.bodies.touched_bodies(&finding).await.expect("reads").0);
    }
    assert!(
        touched.len() == 2 && touched.contains(&missing.1) && touched.contains(&damaged.1),
        "{touched:?}"
    );
    for (_, body) in &restored.objects {
        assert_eq!(matches!(restored.read(*body).await, Err(Error::Corrupt(_))), touched.contains(body));
    }
}

#[tokio::test]
async fn loss_without_room_for_finding_awaits_operator() {
    let home = backed_up(2).await;
    let restored = Restored::new(&home).await;
    let record = restored.bodies.damage_record();
    for number in 0..=FINDINGS_PER_PLACE {
        record.report(Place::Bodies, &number.to_string(), "it is missing").await.expect("commits");
    }
    home.target.objects.delete(restored.objects[0].0).await.expect("deleted");
    assert!(matches!(restored.copy(ShardSet::ALL).await, Err(Error::Unavailable(_))));
    assert_eq!((restored.progress().await.1, restored.stored_segments().await), (1, 1));

    restored.bodies.uncopied().give_up(1, true).await.expect("commits");
    // A node without the mount cannot know which objects the backup has.
    let unmounted = BackupTarget::new(bucket(&home.switch), Secret::new(KEY).into());
    let restored = Restored { target: unmounted, ..restored };
    assert!(matches!(restored.copy(ShardSet::ALL).await, Err(Error::NotFound(_))));
    assert_eq!(restored.progress().await.1, 1);

    let restored = Restored { target: home.target.clone(), ..restored };
    restored.copy(ShardSet::ALL).await.expect("given up");
    assert_eq!(restored.progress().await.1, 0);
}

#[tokio::test]
async fn backup_that_one_node_finds_is_not_gone() {
    let home = backed_up(3).await;
    let restored = Restored::new(&home).await;
    let uncopied = restored.bodies.uncopied();
    assert!(matches!(uncopied.give_up(2, false).await, Err(Error::Invalid(_))));
    uncopied.give_up(3, false).await.expect("no node has found the backup");
    let gone = restored.progress().await.0;
    assert!(gone.is_backup_gone);

    uncopied.note_backup_seen().await.expect("commits");
    assert!(matches!(uncopied.give_up(3, false).await, Err(Error::Invalid(_))));
    // This node's step has begun before another node has found the backup.
    let unmounted = BackupTarget::new(bucket(&home.switch), Secret::new(KEY).into());
    let mut node = SharedRestore::open(&unmounted, restored.bodies.clone()).await.expect("opens");
    assert!(matches!(node.step(gone, &|| ShardSet::ALL).await, Err(Error::NotFound(_))));
    assert!(restored.progress().await.1 == 3 && restored.findings().await.is_empty());
}

#[tokio::test]
async fn early_service_has_exclusive_marker_and_keys() {
    let restored = Restored::new(&backed_up(1).await).await;
    let marker = restored.db.begin().get(&TARGET_MARKER.key()).await.expect("reads").expect("a marker");
    assert_eq!(marker[0], 2, "Sterna 1.0 reads only version 1");
    assert_eq!(standing(&restored.db).await.expect("reads"), MigrationState::Active);
    assert!(restored.bodies.objects().size(ObjectName::DomainKey(DOMAIN)).await.expect("asks").is_some());
}

#[tokio::test(start_paused = true)]
async fn mail_deleted_during_copy_leaks_no_object() {
    // The second node finishes the objects, and garbage collection forgets them, while the first one is stalled.
    for has_second_node in [false, true] {
        let home = backed_up(3).await;
        let restored = Restored::new(&home).await;
        home.switch.distant.store(true, Ordering::SeqCst);
        let mut stalled = Box::pin(restored.copy(ShardSet::ALL));
        while home.switch.traffic.lock().requests < 3 * 4 {
            assert!(tokio::time::timeout(Duration::from_millis(1), &mut stalled).await.is_err());
        }
        for (_, body) in restored.objects.iter().copied() {
            let owner = owners_of(&mut restored.db.begin(), body, None).await.expect("reads")[0];
            let mut tx = restored.db.begin();
            restored.bodies.drop_reference(&mut tx, body, owner);
            tx.commit().await.expect("commits");
        }
        let collect = async || {
            for _ in 0..3 {
                restored.bodies.run_gc().await.expect("collects");
            }
        };
        collect().await;
        if has_second_node {
            restored.copy(ShardSet::ALL).await.expect("skipped");
            collect().await;
        }
        assert_eq!(restored.stored_segments().await, 0, "the uploads are still under way");
        stalled.await.expect("copied");
        assert_eq!(restored.stored_segments().await, if has_second_node { 0 } else { 3 });
        collect().await;
        assert_eq!((restored.stored_segments().await, restored.progress().await.1), (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn each_node_copies_300_objects_each_second() {
    const OBJECTS: u32 = 1500;
    let home = backed_up(OBJECTS).await;
    for nodes in [&[1][..], &[1, 2, 3]] {
        let restored = Restored::new(&home).await;
        // Objects have random names, so the nodes' shares differ from run to run.
        let share = |node: &u64| {
            let shards = ShardSet::of_node(*node, nodes);
            restored
                .objects
                .iter()
                .filter(|(name, _)| shards.contains(UncopiedObjects::shard_of(*name)))
                .count()
        };
        let largest_share = nodes.iter().map(share).max().expect("a node") as f64;
        assert!(largest_share <= 1.4 * f64::from(OBJECTS) / nodes.len() as f64, "{largest_share} objects");
        home.switch.distant.store(true, Ordering::SeqCst);
        home.take_traffic();
        // The clock is paused, so it counts only requests in a row.
        let begun = Instant::now();
        let copies = join_all(nodes.iter().map(|node| restored.copy(ShardSet::of_node(*node, nodes)))).await;
        assert!(copies.iter().all(Result::is_ok) && restored.progress().await.1 == 0);
        assert_eq!(home.take_traffic().0, 5 * OBJECTS as usize);
        // The window of each node takes four copies in a row to open, which a long restore does not notice.
        let seconds = begun.elapsed().as_secs_f64() - 4.0 * 0.17;
        assert!(largest_share / seconds >= 300.0, "{largest_share} objects in {seconds} s on {nodes:?}");
        home.switch.distant.store(false, Ordering::SeqCst);
    }
}

#[tokio::test(start_paused = true)]
async fn restore_reads_metadata_in_parallel() {
    let home = InMemoryInstallation::new(1, 400).await;
    let at = home.back_up(&|_| {}).await.at;
    let pieces = home.target.names("metadata").await.expect("lists").len() as u32;
    let backup = home.target.open(Some(at)).await.expect("opens");
    home.switch.distant.store(true, Ordering::SeqCst);
    let begun = Instant::now();
    let range = KeyRange::new(free_key(0), free_key(400));
    let mut pager = Pager::new(range, PageOptions::pairs(50));
    let mut pairs = 0;
    while let Some(page) = pager.next(&backup.databases.mail).await.expect("reads") {
        pairs += page.len();
    }
    let in_a_row = begun.elapsed().div_duration_f32(Duration::from_millis(30)) as u32;
    assert!(pairs == 400 && pieces > 100 && 6 * in_a_row < pieces, "{in_a_row} of {pieces}");
}
