//! Tests of backups with scans that lose their version, as on a busy FoundationDB.

use std::sync::atomic::{AtomicU32, Ordering};

use sterna_storage_kv::engine::{Chunk, ChunkLimit, CommitRequest, Scan, WrittenRanges};
use sterna_storage_kv::{Committed, Engine, PairScan, Version, Watch};
use sterna_storage_types::boxed;

use super::*;
use crate::backup::expiry::expire;
use crate::backup::moment::Moment;

/// An engine that makes its next scans report a lost version.
struct LosingEngine {
    engine: Arc<dyn Engine>,
    losses: AtomicU32,
}

#[boxed]
impl Engine for LosingEngine {
    async fn read_version(&self) -> Result<Version> {
        self.engine.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.engine.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.engine.range(at, range, limit).await
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.engine.commit(commit).await
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        self.engine.watch(key, at)
    }

    async fn full_scan(&self) -> Result<Option<PairScan>> {
        let scan = self.engine.full_scan().await?.expect("a scan");
        let losses = self.losses.load(Ordering::Relaxed);
        self.losses.store(losses.saturating_sub(1), Ordering::Relaxed);
        let scan: PairScan = if losses > 0 { Box::new(LostScan(scan)) } else { scan };
        Ok(Some(scan))
    }

    async fn close(&self) {
        self.engine.close().await;
    }
}

struct LostScan(PairScan);

impl Iterator for LostScan {
    type Item = Result<(Bytes, Bytes)>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next()
    }
}

impl Scan for LostScan {
    fn seek(&mut self, range: &KeyRange) {
        self.0.seek(range);
    }

    fn version(&self) -> Version {
        self.0.version()
    }

    fn written_since(&self, since: Version) -> WrittenRanges {
        self.0.written_since(since)
    }

    fn is_exact(&self) -> bool {
        false
    }
}

#[tokio::test]
async fn backup_is_made_however_many_scans_are_lost() {
    let folder = tempfile::tempdir().expect("a folder");
    let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
    let engine = LocalEngine::open(local).await.expect("opens");
    let engine = Arc::new(LosingEngine { engine, losses: AtomicU32::new(6) });
    let home = Installation::with_database(Database::new(engine.clone()), folder).await;
    let ann = home.account("ann@a.example").await;
    home.append(ann, "INBOX", &texts(2, 100)).await;
    let summary = home.back_up().await;
    assert_eq!((summary.is_exact, summary.messages), (true, 2));

    engine.losses.store(u32::MAX, Ordering::Relaxed);
    home.append(ann, "INBOX", &texts(1, 200)).await;
    let summary = home.back_up().await;
    assert_eq!((summary.is_exact, summary.messages), (false, 3));

    engine.losses.store(0, Ordering::Relaxed);
    assert!(home.back_up().await.is_exact);
}

#[tokio::test]
async fn expiry_keeps_last_exact_backup_of_period() {
    const DAY: i64 = 24 * 60 * 60;
    let home = Installation::new().await;
    home.account("ann@a.example").await;
    let newest = home.back_up().await.at;
    let mut manifest = home.target.manifest(newest).await.expect("reads");
    for (seconds, is_exact) in [(1, true), (DAY, true), (DAY + 1, true), (DAY + 2, false), (DAY + 3, false)] {
        manifest.summary.at = Timestamp::from_secs(seconds);
        manifest.summary.is_exact = is_exact;
        let moment = Moment { era: 0, at: manifest.summary.at, is_point: false };
        home.target.put_manifest(&manifest, moment).await.expect("written");
    }
    let keep = KeepRule { last: 1, daily: 2, ..KEEP_ALL };
    expire(&home.target, &home.db, &home.bodies, keep).await.expect("expires");
    let kept = home.target.backups().await.expect("lists");
    let kept: Vec<_> = kept.iter().map(|moment| moment.at.as_secs()).collect();
    assert_eq!(kept, [DAY + 1, DAY + 3, newest.as_secs()]);
}
