//! When a regular scrub of this node begins, how fast it reads, and where it goes on after a restart.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use sterna_node_config::{Config, ScrubSection};
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_kv::damage_record::{DamageRecord, ScrubKind};
use sterna_storage_kv::store_health::StoreFiles;
use sterna_storage_kv::{Database, checked_file};
use sterna_storage_types::{Result, spawn_blocking};
use tokio::time::Instant;

/// How long a scrub runs before its worker looks for more urgent work.
pub(super) const ROUND_TIME: Duration = Duration::from_secs(1);
/// A check that something waits for is this many times as fast as the regular scrub.
const URGENT_RATE_FACTOR: u64 = 20;
/// The regular scrub leaves the disk to a starting node for this long.
const START_DELAY: Duration = Duration::from_secs(60);
/// Longest time between two questions whether the regular scrub is due.
const DUE_CHECK_INTERVAL: Duration = Duration::from_secs(3600);
/// Interval at which the regular scrub saves its position.
const POSITION_INTERVAL: Duration = Duration::from_secs(60);

/// The schedule of one kind of scrub.
pub(super) struct Schedule {
    database: Database,
    kind: ScrubKind,
    settings: ScrubSection,
    position_file: PathBuf,
    pub(super) rate: TransferRate,
    next_due_check: Instant,
    next_save: Instant,
    /// The time of the last request that has started a scrub.
    served_request: Option<std::time::Instant>,
}

impl Schedule {
    /// `database` has the record of damage. The file `position_name` in the data folder has the position of an
    /// unfinished scrub.
    pub(super) fn new(config: &Config, database: Database, kind: ScrubKind, position_name: &str) -> Self {
        let now = Instant::now();
        Self {
            database,
            kind,
            settings: config.scrub.clone(),
            position_file: config.server.data.join(position_name),
            rate: TransferRate::new(Some(config.scrub.octets_per_second)),
            next_due_check: now + START_DELAY.min(config.scrub.interval()),
            next_save: now,
            served_request: None,
        }
    }

    pub(super) fn urgent_rate(&self) -> TransferRate {
        TransferRate::new(Some(self.settings.octets_per_second.saturating_mul(URGENT_RATE_FACTOR)))
    }

    /// Returns where to begin if the scrub is requested or due, or was interrupted by a restart. The default position
    /// is the start.
    pub(super) async fn due<P: DeserializeOwned + Default>(
        &mut self,
        stores: &[Arc<dyn StoreFiles>],
    ) -> Result<Option<P>> {
        let requested = stores.iter().filter_map(|store| store.health().scrub_requested()).max();
        if requested > self.served_request {
            self.served_request = requested;
            // The saved position lets it go on after a restart, although it is not due.
            self.next_save = Instant::now();
            return Ok(Some(P::default()));
        }
        if stores.is_empty() || Instant::now() < self.next_due_check {
            return Ok(None);
        }
        if !self.settings.metadata {
            // The setting also ends an interrupted scrub. A later one must not begin at its position.
            self.save(None).await;
            self.next_due_check = Instant::now() + DUE_CHECK_INTERVAL;
            return Ok(None);
        }
        let path = self.position_file.clone();
        let saved = spawn_blocking(move || checked_file::read(&path).ok().flatten()).await.ok().flatten();
        let position: Option<P> = saved.and_then(|json| serde_json::from_slice(&json).ok());
        let last =
            DamageRecord::new(self.database.clone()).last_scrub(self.kind).await?.map(|last| last.ended);
        let now = self.database.now().await?;
        let age = last.filter(|last| *last <= now && position.is_none()).map(|last| now.since(last));
        let left = age.map_or(Duration::ZERO, |age| self.settings.interval().saturating_sub(age));
        self.next_due_check = Instant::now() + left.min(DUE_CHECK_INTERVAL);
        self.next_save = Instant::now() + POSITION_INTERVAL;
        Ok(left.is_zero().then(|| position.unwrap_or_default()))
    }

    /// Saves the position from time to time.
    pub(super) async fn note_position(&mut self, position: &(impl Serialize + Sync)) {
        if Instant::now() >= self.next_save {
            self.save(serde_json::to_vec(position).ok()).await;
        }
    }

    /// Records that the scrub is complete.
    pub(super) async fn complete(&mut self) -> Result<()> {
        DamageRecord::new(self.database.clone()).scrub_completed(self.kind).await?;
        self.save(None).await;
        self.next_due_check = Instant::now() + self.settings.interval().min(DUE_CHECK_INTERVAL);
        tracing::debug!(kind = self.kind.name(), "scrub complete");
        Ok(())
    }

    /// Saves the position, or deletes it. A failure only makes the next start read some data again.
    async fn save(&mut self, json: Option<Vec<u8>>) {
        self.next_save = Instant::now() + POSITION_INTERVAL;
        let path = self.position_file.clone();
        let saved = spawn_blocking(move || match json {
            Some(json) => checked_file::write(&path, &json),
            None if path.exists() => Ok(std::fs::remove_file(path)?),
            None => Ok(()),
        });
        if let Ok(Err(error)) = saved.await {
            tracing::debug!(%error, "cannot save the position of the scrub");
        }
    }
}
