//! Cache of sealed frames on the local disk, in front of the bucket. Each frame is a file in one of 256
//! subfolders, which share the size limit equally. So the cache needs no index and no scan at the start.
//!
//! The files with the oldest times are evicted first. A frame gets the present time only within the allowance of
//! the account that reads it (`cache_allowance`). Other frames are backdated, so they displace each other.
//!
//! Nothing is synced, and any file may be lost or damaged: a frame counts only if it can be decrypted.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::cache_requests::CacheRequests;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::{AccountId, BodyId, spawn_blocking, spawn_detached};
use tokio::sync::Semaphore;

use super::cache_allowance::{ALLOWANCE_PERIOD, Allowances};
use super::config::DiskCacheConfig;

const FOLDERS: usize = 256;
/// A file takes a multiple of this many octets on the disk.
const BLOCK_OCTETS: u64 = 4096;
/// No sealed frame is longer, in octets.
const FILE_OCTETS: u64 = 128 * 1024;
/// Memory for frames that wait to be written, in octets. Further ones are not cached.
const WAITING_OCTETS: usize = 16 << 20;
/// Maximum threads that write. A slow disk must not use up the blocking pool.
const WRITERS: usize = 2;
/// A read renews the time of a file that is older than this, which protects it from eviction.
const RENEWAL_AGE: Duration = Duration::from_secs(10 * 60);

/// The cache.
pub(super) struct DiskCache {
    config: DiskCacheConfig,
    /// Octets in each subfolder; `None` until they are counted.
    used: [Mutex<Option<u64>>; FOLDERS],
    allowances: Mutex<Allowances>,
    waiting: Arc<Semaphore>,
    writers: Semaphore,
    requests: CacheRequests,
}

impl DiskCache {
    pub(super) fn new(config: DiskCacheConfig) -> Arc<Self> {
        Arc::new(Self {
            allowances: Mutex::new(Allowances::new(config.octets, SystemTime::now())),
            config,
            used: std::array::from_fn(|_| Mutex::default()),
            waiting: Arc::new(Semaphore::new(WAITING_OCTETS)),
            writers: Semaphore::new(WRITERS),
            requests: CacheRequests::new("disk"),
        })
    }

    /// Returns the wanted frames of each body, up to the first one that is missing.
    pub(super) async fn read(
        self: &Arc<Self>,
        wanted: Vec<(BodyId, Range<u32>)>,
        reader: Option<AccountId>,
    ) -> Vec<Vec<Bytes>> {
        let cache = self.clone();
        let read = move || {
            let frame =
                |id, number| cache.requests.count(cache.read_file(&cache.path(id, number), reader).ok());
            wanted
                .into_iter()
                .map(|(id, frames)| frames.map_while(|number| frame(id, number)).collect())
                .collect()
        };
        spawn_blocking(read).await.unwrap_or_default()
    }

    /// Adds a frame in the background, unless too many wait.
    pub(super) fn offer(self: &Arc<Self>, id: BodyId, number: u32, sealed: Bytes, reader: Option<AccountId>) {
        let octets = on_disk(sealed.len() as u64) as u32;
        let Ok(memory) = self.waiting.clone().try_acquire_many_owned(octets) else { return };
        let cache = self.clone();
        spawn_detached(async move {
            let _permits = (memory, cache.writers.acquire().await);
            let writer = cache.clone();
            if let Ok(Err(error)) = spawn_blocking(move || writer.write(id, number, &sealed, reader)).await {
                tracing::debug!(%error, "cannot write to the cache of bodies");
            }
        });
    }

    /// Waits until all offered frames are written.
    #[cfg(test)]
    pub(super) async fn settle(&self) {
        drop(self.waiting.acquire_many(WAITING_OCTETS as u32).await);
    }

    fn read_file(&self, path: &Path, reader: Option<AccountId>) -> io::Result<Bytes> {
        let file = File::open(path)?;
        let facts = file.metadata()?;
        let modified = facts.modified()?;
        if modified.elapsed().map_or(true, |age| age > RENEWAL_AGE) {
            let time = self.file_time(reader, on_disk(facts.len()), Some(modified));
            // A time in the future is replaced too, because it would never be the oldest.
            if time > modified || modified > SystemTime::now() {
                // Without the renewal the file is only evicted earlier.
                let _ = file.set_modified(time);
            }
        }
        let mut sealed = vec![0; facts.len().min(FILE_OCTETS) as usize];
        (&file).read_exact(&mut sealed)?;
        Ok(sealed.into())
    }

    /// Returns the time for a file that `reader` has used. `modified` is its time so far.
    fn file_time(&self, reader: Option<AccountId>, octets: u64, modified: Option<SystemTime>) -> SystemTime {
        let mut allowances = self.allowances.lock();
        let now = SystemTime::now();
        let is_allowed = reader.is_some_and(|account| allowances.charge(account, octets, modified, now));
        if is_allowed { now } else { now - ALLOWANCE_PERIOD }
    }

    fn write(&self, id: BodyId, number: u32, sealed: &[u8], reader: Option<AccountId>) -> io::Result<()> {
        let path = self.path(id, number);
        let folder = durable_fs::parent(&path);
        fs::create_dir_all(folder)?;
        // The metadata may be on the same disk, and needs its space more.
        let has_room = durable_fs::disk_has_free(folder, self.config.reserve_octets);
        let limit = if has_room { self.config.octets / FOLDERS as u64 } else { 0 };
        let octets = on_disk(sealed.len() as u64);
        let mut used = self.used[folder_of(id, number)].lock();
        let before = match used.take() {
            Some(before) if before + octets <= limit => before,
            _ => evict(folder, (limit - limit / 8).saturating_sub(octets))?,
        };
        if octets <= limit {
            let mut file = File::create(&path)?;
            file.write_all(sealed)?;
            // If this fails, the file is only evicted later.
            let _ = file.set_modified(self.file_time(reader, octets, None));
            *used = Some(before + octets);
        }
        Ok(())
    }

    fn path(&self, id: BodyId, number: u32) -> PathBuf {
        self.config.folder.join(format!("{:02x}/{id}-{number}", folder_of(id, number)))
    }
}

/// The frames of a long body are spread over the subfolders.
fn folder_of(id: BodyId, number: u32) -> usize {
    (usize::from(id.0[15]) + number as usize) % FOLDERS
}

fn on_disk(octets: u64) -> u64 {
    octets.max(1).next_multiple_of(BLOCK_OCTETS)
}

/// Removes the least recently used files of a folder until at most `kept_octets` are left. Returns their size.
fn evict(folder: &Path, kept_octets: u64) -> io::Result<u64> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let facts = entry.metadata()?;
        files.push((facts.modified()?, on_disk(facts.len()), entry.path()));
    }
    files.sort_unstable();
    let mut used: u64 = files.iter().map(|(_, octets, _)| octets).sum();
    for (_, octets, path) in files {
        if used <= kept_octets {
            break;
        }
        fs::remove_file(path)?;
        used -= octets;
    }
    Ok(used)
}
