//! The cache of sealed frames on the local disk.

use std::fs;
use std::path::PathBuf;

use futures::TryStreamExt;
use sterna_storage_types::{BodyId, Result};

use crate::testing::{Fixture, config, noise, owner, read_whole};
use crate::{BodyStore, BodyStoreConfig, DiskCacheConfig};

/// Opens the store with an empty cache in memory.
async fn restart(fixture: &Fixture, octets: u64, reserve_octets: u64) -> BodyStore {
    let disk_cache =
        Some(DiskCacheConfig { folder: fixture.folder.path().join("cache"), octets, reserve_octets });
    Fixture::open(&fixture.db, &fixture.objects, BodyStoreConfig { disk_cache, ..config() }).await
}

async fn store(fixture: &Fixture, texts: &[Vec<u8>]) -> Vec<BodyId> {
    let mut ids = Vec::new();
    for (uid, text) in (1..).zip(texts) {
        ids.push(fixture.put(text, owner(uid)).await);
    }
    fixture.bodies.pack_once().await.expect("packs");
    ids
}

async fn read_all(bodies: BodyStore, ids: &[BodyId]) -> Result<Vec<Vec<u8>>> {
    let readers = bodies.read_many(ids.to_vec(), 1 << 20);
    let texts = readers.and_then(async |reader| read_whole(&reader).await).try_collect().await;
    bodies.inner.disk_cache.as_ref().expect("a cache").settle().await;
    texts
}

fn cached(fixture: &Fixture) -> Vec<PathBuf> {
    let list = |folder| fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    list(fixture.folder.path().join("cache")).flat_map(list).collect()
}

#[tokio::test]
async fn cache_replaces_damaged_files_and_survives_restart() {
    let fixture = Fixture::new().await;
    let texts = [100, 30_000, 100_000, 200_000, 900_000].map(|octets| noise(1, octets));
    let ids = store(&fixture, &texts).await;
    let read = async || read_all(restart(&fixture, 1 << 30, 0).await, &ids).await.expect("reads");
    assert!(read().await == texts);
    for (number, file) in cached(&fixture).iter().enumerate() {
        let sealed = fs::read(file).expect("a file");
        assert!(memchr::memmem::find(&sealed, &texts[0]).is_none(), "plaintext on the disk");
        let damaged = [&sealed[1..], &vec![0; sealed.len()], &[], &sealed.repeat(3)];
        fs::write(file, damaged[number % damaged.len()]).expect("written");
    }
    assert!(read().await == texts);
    fixture.files().iter().for_each(|object| fs::remove_file(object).expect("removed"));
    assert!(read().await == texts);
    assert!(restart(&fixture, 1 << 30, 0).await.is_damaged(ids[0]).await.expect("reads"));
}

#[tokio::test]
async fn cache_keeps_limit_and_yields_full_disk() {
    let fixture = Fixture::new().await;
    let texts: Vec<_> = (0..1500).map(|seed| noise(seed, 100)).collect();
    let ids = store(&fixture, &texts).await;
    assert!(read_all(restart(&fixture, 512 * 4096, 0).await, &ids).await.expect("reads") == texts);
    let files = cached(&fixture).len();
    assert!((200..=512).contains(&files), "{files}");
    assert!(read_all(restart(&fixture, 1 << 30, u64::MAX).await, &ids).await.expect("reads") == texts);
    assert!(cached(&fixture).len() < files / 4);
}
