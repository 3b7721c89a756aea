//! Reads all files of the local stores: at intervals, and at once if a read has met damage or another node asks.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use sterna_node_config::Config;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_kv::damage_record::ScrubKind;
use sterna_storage_kv::shards::{Outcome, Shards, Work};
use sterna_storage_kv::store_health::{FileCheck, StoreFile, StoreFiles};
use sterna_storage_types::{ClusterKey, Error, Result, boxed, spawn_blocking};
use tokio::time::Instant;

use super::node_files;
use super::schedule::{ROUND_TIME, Schedule};
use crate::local_stores::LocalStores;
use crate::stores::Stores;

/// How long a device must refuse to read a file before the replica is rebuilt. A shorter fault counts as an outage.
pub(super) const DEVICE_OUTAGE: Duration = Duration::from_secs(60);
/// Interval at which such a file is read again during that time.
const OUTAGE_RECHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Pause between two checks for failed reads. If the first one has found nothing, the fault is not on the disk.
const UNEXPLAINED_PAUSE: Duration = Duration::from_secs(60);
/// Interval at which damaged files are read again, because the fault may have been in the path to the disk.
const RECHECK_INTERVAL: Duration = Duration::from_secs(300);
/// Pause before an urgent check goes on after the process has lacked memory or file descriptors.
const RESOURCES_PAUSE: Duration = Duration::from_secs(5);
/// Name of the file in the data folder that has the position of an unfinished scrub.
const POSITION_FILE: &str = "scrub-position";

/// A store's folder, and the last of its files that was read.
type Position = (PathBuf, StoreFile);

/// The files that a scrub still has to read. Files that are written later belong to the next one.
struct Pass {
    files: VecDeque<(Arc<dyn StoreFiles>, StoreFile)>,
    /// The check of the first file, once it has begun.
    check: Option<Box<dyn FileCheck>>,
    position: Option<Position>,
}

impl Pass {
    fn new(stores: &[Arc<dyn StoreFiles>], after: Option<Position>) -> Self {
        let mut files = VecDeque::new();
        for store in stores {
            let folder = store.health().folder();
            let is_left = |file: &StoreFile| {
                after.as_ref().is_none_or(|(done, last)| (folder, file) > (done.as_path(), last))
            };
            files.extend(store.list().into_iter().filter(is_left).map(|file| (store.clone(), file)));
        }
        Self { files, check: None, position: after }
    }

    /// Reads the next part. Returns false if nothing is left. After a failure it begins the same file again.
    async fn step(&mut self, rate: &TransferRate) -> Result<bool> {
        let Some((store, file)) = self.files.front() else { return Ok(false) };
        if let Some(mut check) = self.check.take().or_else(|| store.check(*file)) {
            let stepped = spawn_blocking(move || check.step().map(|octets| (check, octets))).await;
            if let (check, Some(octets)) = stepped.unwrap_or(Err(Error::Closed))? {
                self.check = Some(check);
                rate.wait_for(octets).await;
                return Ok(true);
            }
        }
        self.position = Some((store.health().folder().to_owned(), *file));
        self.files.pop_front();
        Ok(true)
    }

    /// Reads all that is left.
    async fn finish(mut self, rate: &TransferRate) {
        loop {
            match self.step(rate).await {
                Ok(true) => {}
                Ok(false) => return,
                Err(error) => {
                    tracing::debug!(%error, "cannot check a file, retrying");
                    tokio::time::sleep(RESOURCES_PAUSE).await;
                }
            }
        }
    }
}

/// The scrub of the metadata on this disk.
pub(super) struct Scrub {
    stores: LocalStores,
    schedule: Schedule,
    regular: Option<Pass>,
    next_unexplained: Instant,
    last_recheck: Instant,
    data: PathBuf,
    cluster_key: ClusterKey,
    /// When the small files are read outside a regular scrub: at the start, and while one is damaged.
    next_small_files: Option<Instant>,
}

impl Scrub {
    /// Creates the scrub. `node` is 0 for a single server.
    pub(super) fn new(config: &Config, local: LocalStores, stores: &Stores, node: u64) -> Self {
        let now = Instant::now();
        Self {
            stores: local,
            schedule: Schedule::new(config, stores.mail_db.clone(), ScrubKind::Metadata(node), POSITION_FILE),
            regular: None,
            next_unexplained: now,
            last_recheck: now,
            data: config.server.data.clone(),
            cluster_key: stores.cluster_key.clone(),
            next_small_files: Some(now),
        }
    }

    async fn scrub_small_files(&mut self) {
        let stores = self.stores.open();
        let data = self.data.clone();
        let key = self.cluster_key.clone();
        let checked = spawn_blocking(move || {
            let mut checked = node_files::scrub(&data, &key);
            checked.extend(stores.iter().flat_map(|store| store.scrub_small_files()));
            checked
        });
        let checked = checked.await.unwrap_or_default();
        let is_damaged = checked.values().any(Option::is_some);
        self.next_small_files = is_damaged.then(|| Instant::now() + OUTAGE_RECHECK_INTERVAL);
        self.stores.note(checked);
    }

    async fn recheck_damaged(&mut self) {
        let stores = self.stores.open();
        let may_be_outage = stores.iter().any(|store| store.health().may_be_outage(DEVICE_OUTAGE));
        if self.last_recheck.elapsed()
            < if may_be_outage { OUTAGE_RECHECK_INTERVAL } else { RECHECK_INTERVAL }
        {
            return;
        }
        for store in stores.into_iter().filter(|store| store.health().is_damaged()) {
            let files = store.list_damaged().into_iter().map(|file| (store.clone(), file)).collect();
            Pass { files, check: None, position: None }.finish(&self.schedule.urgent_rate()).await;
        }
        self.last_recheck = Instant::now();
    }

    async fn run_urgent_checks(&mut self) {
        for store in self.stores.open() {
            let health = store.health();
            let is_unexplained = health.has_unexplained_failure() && Instant::now() >= self.next_unexplained;
            if !is_unexplained && !health.is_check_requested() {
                continue;
            }
            health.begin_check();
            Pass::new(std::slice::from_ref(&store), None).finish(&self.schedule.urgent_rate()).await;
            health.end_check();
            if is_unexplained && !health.is_damaged() {
                self.next_unexplained = Instant::now() + UNEXPLAINED_PAUSE;
                // Meaning: a read has failed a checksum, but the files on the disk are sound.
                // Remedy: if it repeats, restart the machine and test its memory.
                tracing::warn!(store = %health.folder().display(), "no damaged file explains a failed read");
            }
        }
    }

    /// Continues the regular scrub for a round. Returns whether it is complete.
    async fn advance(&mut self, pass: &mut Pass) -> Result<bool> {
        let end = Instant::now() + ROUND_TIME;
        while pass.step(&self.schedule.rate).await? {
            self.schedule.note_position(&pass.position).await;
            if Instant::now() >= end {
                return Ok(false);
            }
        }
        self.schedule.complete().await?;
        Ok(true)
    }
}

#[boxed]
impl Work for Scrub {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        if self.next_small_files.is_some_and(|due| due <= Instant::now()) {
            self.scrub_small_files().await;
        }
        self.run_urgent_checks().await;
        self.recheck_damaged().await;
        if self.regular.is_none() {
            let stores = self.stores.open();
            let position = self.schedule.due::<Option<Position>>(&stores).await?;
            self.regular = position.map(|position| Pass::new(&stores, position));
            if self.regular.is_some() {
                self.scrub_small_files().await;
            }
        }
        let Some(mut pass) = self.regular.take() else { return Ok(Outcome::CAUGHT_UP) };
        let is_complete = self.advance(&mut pass).await;
        if !matches!(is_complete, Ok(true)) {
            self.regular = Some(pass);
        }
        Ok(if is_complete? { Outcome::CAUGHT_UP } else { Outcome::MORE })
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, LocalConfig, LocalEngine};

    use super::*;

    #[tokio::test]
    async fn pass_resumes_behind_its_position() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = LocalStores::default();
        let mut databases = Vec::new();
        for name in ["b", "a"] {
            let config = LocalConfig { path: folder.path().join(name), ..LocalConfig::default() };
            let database = Database::new(LocalEngine::open(config).await.expect("opens"));
            database.probe_commit().await.expect("commits");
            stores.add(&database);
            databases.push(database);
        }
        let mut pass = Pass::new(&stores.open(), None);
        while pass.position.is_none() {
            assert!(pass.step(&TransferRate::default()).await.expect("reads"));
        }
        let resumed = Pass::new(&stores.open(), pass.position);
        let left: Vec<_> = resumed.files.iter().map(|(store, _)| store.health().folder()).collect();
        assert_eq!(
            left,
            ["a", "b", "b"].map(|name| folder.path().join(name)),
            "each has a log and a manifest"
        );
    }
}
