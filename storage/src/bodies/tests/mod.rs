//! Tests of the whole body store, on real engines and a real folder.

pub(super) mod faults;
mod gc;
mod model;
mod packing;
mod read_write;
mod recover;
mod relocation;
mod unavailable;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::ObjectStore;
use tempfile::TempDir;

use super::{BodyReader, BodyStore, BodyStoreConfig, Owner, Problem, StagedBody, VerifyOptions};
use crate::kv::local::{LocalConfig, LocalEngine};
use crate::kv::{Database, MemoryEngine};
use crate::types::{AccountId, BodyId, DomainId, MailboxId, MailboxKey, Secret, Uid};

pub(super) const DOMAIN: DomainId = DomainId(1);

/// A body store and the parts behind it.
pub(super) struct Fixture {
    pub(super) bodies: BodyStore,
    pub(super) db: Database,
    pub(super) objects: Arc<dyn ObjectStore>,
    pub(super) folder: TempDir,
}

/// Settings without delays and retries.
pub(super) fn config() -> BodyStoreConfig {
    BodyStoreConfig {
        part_octets: 1 << 20,
        retry_timeout: Duration::ZERO,
        deletion_delay: Duration::ZERO,
        upload_timeout: Duration::ZERO,
        ..BodyStoreConfig::default()
    }
}

impl Fixture {
    pub(super) async fn new() -> Self {
        Self::with(config()).await
    }

    pub(super) async fn with(config: BodyStoreConfig) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Self::over(Database::new(MemoryEngine::new()), folder, config).await
    }

    /// Creates the fixture on the durable engine. The engine's files and the objects share one temporary
    /// folder.
    pub(super) async fn on_disk(config: BodyStoreConfig) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        let engine =
            LocalEngine::open(LocalConfig { log_segment_octets: 1 << 20, ..local }).await.expect("opens");
        Self::over(Database::new(engine), folder, config).await
    }

    /// Drops all in-memory state and opens the folder again, as a new process would.
    pub(super) async fn restarted(self) -> Self {
        let Self { bodies, db, objects, folder } = self;
        db.close().await;
        drop((bodies, db, objects));
        let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        let engine =
            LocalEngine::open(LocalConfig { log_segment_octets: 1 << 20, ..local }).await.expect("opens");
        Self::over(Database::new(engine), folder, config()).await
    }

    async fn over(db: Database, folder: TempDir, config: BodyStoreConfig) -> Self {
        let objects = BodyStore::local_folder(folder.path().join("objects")).await.expect("a folder");
        let bodies = Self::open(&db, &objects, config).await;
        Self { bodies, db, objects, folder }
    }

    /// Opens the same stores again, with empty caches.
    pub(super) async fn reopened(&self) -> BodyStore {
        Self::open(&self.db, &self.objects, config()).await
    }

    /// Creates a fixture with an object store that can be made to fail.
    pub(super) async fn with_faults(config: BodyStoreConfig) -> (Self, Arc<faults::Switch>) {
        let mut house = Self::new().await;
        let switch = Arc::<faults::Switch>::default();
        house.objects = Arc::new(faults::Faulty { inner: house.objects, switch: switch.clone() });
        house.bodies = Self::open(&house.db, &house.objects, config).await;
        (house, switch)
    }

    /// Returns the files that contain bodies.
    pub(super) fn files(&self) -> Vec<PathBuf> {
        let in_folder =
            |folder| std::fs::read_dir(self.folder.path().join("objects").join(folder)).expect("a folder");
        let files = ["bodies", "segments"].into_iter().flat_map(in_folder);
        files.map(|file| file.expect("a file").path()).collect()
    }

    /// Packs and collects garbage until nothing is left to do.
    pub(super) async fn settle(&self) {
        self.bodies.pack_once().await.expect("packs");
        for _ in 0..3 {
            self.bodies.run_gc().await.expect("collects");
        }
    }

    pub(super) async fn verify(&self) -> Vec<Problem> {
        let options = VerifyOptions { read_bodies: true };
        self.bodies.verify(options, |_| ()).await.expect("walks").problems
    }

    async fn open(db: &Database, objects: &Arc<dyn ObjectStore>, config: BodyStoreConfig) -> BodyStore {
        let key = Secret::new([42; 32]);
        BodyStore::open(db.clone(), objects.clone(), key, config).await.expect("opens")
    }

    pub(super) async fn commit(&self, staged: &StagedBody, owner: Owner) -> crate::Result<()> {
        self.db.run(async |tx| staged.commit_into(tx, owner).await).await
    }

    /// Writes and commits a body.
    pub(super) async fn put(&self, octets: &[u8], owner: Owner) -> BodyId {
        let staged = self.bodies.write(DOMAIN, octets).await.expect("written");
        self.commit(&staged, owner).await.expect("committed");
        staged.id
    }

    pub(super) async fn drop_reference(&self, id: BodyId, owner: Owner) {
        let dropped = self.db.run(async |tx| {
            self.bodies.drop_reference(tx, id, owner);
            Ok(())
        });
        dropped.await.expect("committed");
    }
}

pub(super) fn owner(uid: u32) -> Owner {
    let uid = Uid::new(uid).expect("not 0");
    let mailbox = MailboxKey { account: AccountId(1), mailbox: MailboxId(1) };
    Owner::Message { mailbox, uid }
}

/// Returns incompressible octets, the same for the same seed.
pub(super) fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut octets = vec![0; length];
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_be_bytes());
    hasher.finalize_xof().fill(&mut octets);
    octets
}

pub(super) async fn read_whole(reader: &BodyReader) -> crate::Result<Vec<u8>> {
    let chunks: Vec<Bytes> = reader.read(0..u64::MAX).try_collect().await?;
    Ok(chunks.concat())
}

/// Opens a body and reads all of it.
pub(super) async fn read(bodies: &BodyStore, id: BodyId) -> crate::Result<Vec<u8>> {
    read_whole(&bodies.open_body(id).await?).await
}
