//! A body store for tests, on real engines and a real folder.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::ObjectStore;
use sterna_storage_kv::local::{LocalConfig, LocalEngine};
use sterna_storage_kv::{Database, KeyRange, MemoryEngine, RangeOptions};
use sterna_storage_types::{AccountId, BodyId, DomainId, MailboxId, MailboxKey, Secret, Uid};
use tempfile::TempDir;

use super::faults;
use crate::{
    BodyReader, BodyStore, BodyStoreConfig, Extent, FixedMemory, Owner, Problem, StagedBody, VerifyOptions,
    WantedBody,
};

pub const DOMAIN: DomainId = DomainId(1);

/// A body store and the parts behind it.
pub struct Fixture {
    pub bodies: BodyStore,
    pub db: Database,
    pub objects: Arc<dyn ObjectStore>,
    pub folder: TempDir,
}

/// Settings without delays and retries.
pub fn config() -> BodyStoreConfig {
    BodyStoreConfig {
        part_octets: 1 << 20,
        retry_timeout: Duration::ZERO,
        deletion_delay: Duration::ZERO,
        upload_timeout: Duration::ZERO,
        ..BodyStoreConfig::default()
    }
}

impl Fixture {
    pub async fn new() -> Self {
        Self::with(config()).await
    }

    pub async fn with(config: BodyStoreConfig) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Self::over(Database::new(MemoryEngine::new()), folder, config).await
    }

    /// Creates the fixture on the durable engine. The engine's files and the objects share one temporary
    /// folder.
    pub async fn on_disk(config: BodyStoreConfig) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        let engine =
            LocalEngine::open(LocalConfig { log_segment_octets: 1 << 20, ..local }).await.expect("opens");
        Self::over(Database::new(engine), folder, config).await
    }

    /// Drops all in-memory state and opens the folder again, as a new process would.
    pub async fn restarted(self) -> Self {
        let Self { bodies, db, objects, folder } = self;
        db.close().await;
        drop((bodies, db, objects));
        let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        let engine =
            LocalEngine::open(LocalConfig { log_segment_octets: 1 << 20, ..local }).await.expect("opens");
        Self::over(Database::new(engine), folder, config()).await
    }

    pub async fn over(db: Database, folder: TempDir, config: BodyStoreConfig) -> Self {
        let objects = BodyStore::local_folder(folder.path().join("objects")).await.expect("a folder");
        let bodies = Self::open(&db, &objects, config).await;
        Self { bodies, db, objects, folder }
    }

    /// Opens the same stores again, with empty caches.
    pub async fn reopened(&self) -> BodyStore {
        Self::open(&self.db, &self.objects, config()).await
    }

    /// Creates a fixture with an object store that can be made to fail.
    pub async fn with_faults(config: BodyStoreConfig) -> (Self, Arc<faults::Switch>) {
        let mut fixture = Self::new().await;
        let switch = Arc::<faults::Switch>::default();
        fixture.objects = Arc::new(faults::Faulty { inner: fixture.objects, switch: switch.clone() });
        fixture.bodies = Self::open(&fixture.db, &fixture.objects, config).await;
        (fixture, switch)
    }

    /// Returns the files that contain bodies.
    pub fn files(&self) -> Vec<PathBuf> {
        let in_folder =
            |folder| std::fs::read_dir(self.folder.path().join("objects").join(folder)).expect("a folder");
        let files = ["bodies", "segments"].into_iter().flat_map(in_folder);
        files.map(|file| file.expect("a file").path()).collect()
    }

    /// Returns all pairs of a range.
    pub async fn pairs(&self, range: KeyRange) -> Vec<(Bytes, Bytes)> {
        self.db.begin().range(range, RangeOptions::SNAPSHOT).collect().await.expect("reads")
    }

    /// Packs and collects garbage until nothing is left to do.
    pub async fn settle(&self) {
        self.bodies.pack_once().await.expect("packs");
        for _ in 0..3 {
            self.bodies.run_gc().await.expect("collects");
        }
    }

    pub async fn verify(&self) -> Vec<Problem> {
        let options = VerifyOptions { read_bodies: true };
        self.bodies.verify(options, |_| ()).await.expect("walks").problems
    }

    pub async fn open(db: &Database, objects: &Arc<dyn ObjectStore>, config: BodyStoreConfig) -> BodyStore {
        let key = Secret::new([42; 32]);
        BodyStore::open(db.clone(), objects.clone(), key, config).await.expect("opens")
    }

    pub async fn commit(&self, staged: &StagedBody, owner: Owner) -> sterna_storage_types::Result<()> {
        self.db.run(async |tx| staged.commit_into(tx, owner).await).await
    }

    /// Writes and commits a body.
    pub async fn put(&self, octets: &[u8], owner: Owner) -> BodyId {
        let staged = self.bodies.write(DOMAIN, octets).await.expect("written");
        self.commit(&staged, owner).await.expect("committed");
        staged.id
    }

    pub async fn drop_reference(&self, id: BodyId, owner: Owner) {
        let dropped = self.db.run(async |tx| {
            self.bodies.drop_reference(tx, id, owner);
            Ok(())
        });
        dropped.await.expect("committed");
    }
}

pub fn owner(uid: u32) -> Owner {
    let uid = Uid::new(uid).expect("not 0");
    let mailbox = MailboxKey { account: AccountId(1), mailbox: MailboxId(1) };
    Owner::Message { mailbox, uid }
}

/// Returns incompressible octets, the same for the same seed.
pub fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut octets = vec![0; length];
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_be_bytes());
    hasher.finalize_xof().fill(&mut octets);
    octets
}

pub async fn read_whole(reader: &BodyReader) -> sterna_storage_types::Result<Vec<u8>> {
    let chunks: Vec<Bytes> = reader.read(0..u64::MAX).try_collect().await?;
    Ok(chunks.concat())
}

/// Opens a body and reads all of it.
pub async fn read(bodies: &BodyStore, id: BodyId) -> sterna_storage_types::Result<Vec<u8>> {
    read_whole(&bodies.open_body(id).await?).await
}

/// Describes a body for a queue. A body without a record counts as empty.
pub async fn wanted(bodies: &BodyStore, id: BodyId, extent: Extent) -> WantedBody {
    let record = bodies.record(&mut bodies.inner.db.begin(), id).await;
    WantedBody { id, size_octets: record.map_or(0, |record| record.header.size), extent }
}

/// Opens bodies through a queue with this much memory.
pub async fn read_many(
    bodies: &BodyStore,
    ids: &[BodyId],
    ahead_octets: u64,
) -> BoxStream<'static, sterna_storage_types::Result<BodyReader>> {
    let mut queue = bodies.queue(Box::new(FixedMemory(ahead_octets)));
    for id in ids {
        queue.push(wanted(bodies, *id, Extent::Whole).await);
    }
    stream::unfold(queue, |mut queue| async move { Some((queue.open_next().await?, queue)) }).boxed()
}
