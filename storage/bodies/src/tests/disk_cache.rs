//! The cache of sealed frames on the local disk.

use std::fs;
use std::path::PathBuf;

use bytes::Bytes;
use futures::TryStreamExt;
use sterna_storage_kv::in_background;
use sterna_storage_types::{AccountId, BodyId, Result};

use crate::cache_allowance::ALLOWANCE_PERIOD;
use crate::disk_cache::DiskCache;
use crate::testing::{Fixture, config, noise, owner, read_many, read_whole};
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
    let readers = read_many(&bodies, ids, 1 << 20).await;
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

/// Reads the bodies one by one, as a client that fetches single messages does.
async fn read_each(bodies: BodyStore, ids: &[BodyId]) {
    for id in ids {
        read_all(bodies.clone(), &[*id]).await.expect("reads");
    }
}

#[tokio::test]
async fn heavy_reader_leaves_entries_of_others() {
    // Each subfolder has room for 8 files, and each account has an allowance of 128.
    const OCTETS: u64 = 256 * 8 * 4096;
    let folder = tempfile::tempdir().expect("a folder");
    let cache =
        DiskCache::new(DiskCacheConfig { folder: folder.path().into(), octets: OCTETS, reserve_octets: 0 });
    // All frames are in one subfolder, except those with which the heavy reader uses up its allowance.
    let id = |number: u128, folder: u128| BodyId(((number << 8) | folder).to_be_bytes());
    let offer = async |id: BodyId, reader: Option<AccountId>| {
        cache.offer(id, 0, Bytes::from_static(b"sealed"), reader);
        cache.settle().await;
    };
    let hot = [1, 2, 3, 4].map(|number| id(number, 0));
    for id in hot {
        offer(id, Some(AccountId(1))).await;
    }
    for folder in 1..=128 {
        offer(id(0, folder), Some(AccountId(2))).await;
    }
    for reader in [Some(AccountId(2)), None] {
        for number in 10..50 {
            offer(id(number, 0), reader).await;
            let again = cache.read(vec![(id(number, 0), 0..1)], reader).await;
            assert_eq!(again.concat().len(), 1, "the heavy reader still uses the rest");
        }
        let found = cache.read(hot.iter().map(|id| (*id, 0..1)).collect(), None).await;
        assert_eq!(found.concat().len(), hot.len());
    }
}

#[tokio::test]
async fn only_single_reads_of_users_are_preferred() {
    let fixture = Fixture::new().await;
    let texts: Vec<_> = (0..40).map(|seed| noise(seed, 100)).collect();
    let ids = store(&fixture, &texts).await;
    let is_recent = |file: &&PathBuf| {
        let modified = fs::metadata(file).and_then(|facts| facts.modified()).expect("a time");
        modified.elapsed().unwrap_or_default() < ALLOWANCE_PERIOD / 2
    };
    let preferred = || cached(&fixture).iter().filter(is_recent).count();
    let bodies = restart(&fixture, 1 << 30, 0).await;
    read_all(bodies.for_account(AccountId(1)), &ids[..34]).await.expect("reads");
    read_each(bodies.clone(), &ids[34..36]).await;
    read_each(in_background(async { bodies.for_account(AccountId(1)) }).await, &ids[36..38]).await;
    assert_eq!((cached(&fixture).len(), preferred()), (38, 0));
    // A later read by a user renews a file of the scan.
    read_each(restart(&fixture, 1 << 30, 0).await.for_account(AccountId(1)), &ids[37..]).await;
    assert_eq!((cached(&fixture).len(), preferred()), (40, 3));
}
