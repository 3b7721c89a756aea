//! Copies the metadata of a backup in parts, which the command of the restore and any number of assisting processes
//! take from a list in the target (`docs/develop/decisions.md#restores`).
//!
//! All of them write the same values, so two that copy the same part do no harm.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::channel::mpsc;
use futures::future::{try_join, try_join_all};
use futures::{StreamExt, TryStreamExt};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::liveness::LastSeen;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{Error, Result};
use tokio::time::{Instant, sleep};

use super::markers::{Permit, RESTORE_PARTS, RESTORE_PLAN, RestorePart, RestorePlan, TARGET_MARKER};
use super::page_copier::{InstallationDatabases, PAGES_AT_ONCE, PageCopier};
use super::retry::{Side, refused};

/// Parts that a process copies at once. The second keeps the target busy while the first begins or ends.
const PARTS_AT_ONCE: usize = 2;
/// Interval at which a process records its progress in a part.
const PART_RENEWAL: Duration = Duration::from_secs(5);
/// A part without a renewal for this long goes to another process.
const PART_TIMEOUT: Duration = Duration::from_secs(15);
/// Pause between two looks at the list.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long an assisting process waits for the restore to begin.
const PLAN_TIMEOUT: Duration = Duration::from_secs(300);

type Progress<'a> = &'a (dyn Fn(u64) + Send + Sync);
type Parts = Vec<(u32, RestorePart)>;

/// The copy of a backup's metadata into an installation.
pub struct SharedCopy {
    pub(crate) source: InstallationDatabases,
    pub(crate) target: InstallationDatabases,
    /// Identifies the content of the source, and the release that copies it.
    pub(crate) backup: [u8; 32],
    /// The first key of each part but the first, in ascending order.
    pub(crate) bounds: Vec<Vec<u8>>,
}

/// The work of one process.
struct Share<'a> {
    copy: &'a SharedCopy,
    /// Whether it takes the parts in key order, which suits an engine on one disk. The others choose at random.
    is_in_order: bool,
    /// The parts that others hold. Locked while a part is taken, so that the process does not conflict with itself.
    seen: tokio::sync::Mutex<BTreeMap<u32, LastSeen<RestorePart>>>,
    pairs: AtomicU64,
    progress: Progress<'a>,
}

impl SharedCopy {
    /// Copies parts for the restore of the same backup that another process runs, until all are copied. Returns the
    /// number of pairs that this process has compared. Fails with `Invalid` if no such restore begins.
    pub async fn assist(&self, progress: &(dyn Fn(u64) + Send + Sync)) -> Result<u64> {
        let begun = Instant::now();
        loop {
            match self.state().await? {
                (_, true) => return Ok(0),
                (Some(plan), _) if plan.backup == self.backup => break,
                (Some(_), _) => {
                    return Err(refused(
                        "the running restore copies another backup, is of another release, or has --skip-unreadable",
                    ));
                }
                _ if begun.elapsed() >= PLAN_TIMEOUT => {
                    return Err(refused("no restore runs in this database: start one without --assist"));
                }
                _ => sleep(POLL_INTERVAL).await,
            }
        }
        let share = Share::new(self, false, progress);
        match Box::pin(share.run()).await {
            Err(error) if !matches!(self.state().await, Ok((_, true))) => Err(error),
            _ => Ok(share.pairs.load(Ordering::Relaxed)),
        }
    }

    /// Lists the parts, copies them beside the assisting processes, and ends the permit of those.
    pub(super) async fn lead(&self, run: [u8; 16], progress: Progress<'_>) -> Result<u64> {
        let db = &self.target.mail;
        let plan = RestorePlan { backup: self.backup, run, is_copied: false };
        let open = async || db.run_idempotent(async |tx| self.open(tx, plan).await).await;
        Side::Target.retry(open).await?;
        let share = Share::new(self, true, progress);
        Box::pin(share.run()).await?;
        let close = async || {
            let closed = db.run_idempotent(async |tx| {
                Permit::Run(run).check(tx).await?;
                RESTORE_PLAN.at().set(tx, &RestorePlan { is_copied: true, ..plan });
                Ok(())
            });
            closed.await
        };
        Side::Target.retry(close).await?;
        Ok(share.pairs.load(Ordering::Relaxed))
    }

    /// Stores the plan with all parts. If the run has inherited it, frees the parts, since the last run has held some.
    async fn open(&self, tx: &mut Transaction, plan: RestorePlan) -> Result<()> {
        Permit::Run(plan.run).check(tx).await?;
        if RestorePlan::read(tx).await? == Some(plan) {
            // A part that is finished meanwhile is only compared once more.
            for (number, part) in parts(tx).await? {
                RESTORE_PARTS.at(number).set(tx, &RestorePart { holder: None, ..part });
            }
            return Ok(());
        }
        RESTORE_PLAN.at().set(tx, &plan);
        tx.clear_range(RESTORE_PARTS.all());
        let mut begin = Vec::new();
        for (number, end) in (0_u32..).zip(self.bounds.iter().cloned().chain([vec![subspace::ENGINE]])) {
            let begin = std::mem::replace(&mut begin, end.clone());
            RESTORE_PARTS.at(number).set(tx, &RestorePart { begin, end, holder: None, renewals: 0 });
        }
        Ok(())
    }

    /// Returns the plan, and whether nothing is left to copy.
    async fn state(&self) -> Result<(Option<RestorePlan>, bool)> {
        let read = async || {
            let state = self.target.mail.run(async |tx| {
                let plan = RestorePlan::read(tx).await?;
                let is_whole = TARGET_MARKER.at().get(tx).await?.is_some_and(|marker| marker.is_whole);
                Ok((plan, is_whole || plan.is_some_and(|plan| plan.is_copied)))
            });
            state.await
        };
        Side::Target.retry(read).await
    }
}

/// Reads the parts that are left, without a conflict.
async fn parts(tx: &mut Transaction) -> Result<Parts> {
    let pairs = tx.range(RESTORE_PARTS.all(), RangeOptions::SNAPSHOT).collect().await?;
    RESTORE_PARTS.entries(&pairs)
}

impl<'a> Share<'a> {
    fn new(copy: &'a SharedCopy, is_in_order: bool, progress: Progress<'a>) -> Self {
        Self { copy, is_in_order, seen: tokio::sync::Mutex::default(), pairs: AtomicU64::new(0), progress }
    }

    /// Copies parts until the list is empty.
    async fn run(&self) -> Result<()> {
        try_join_all((0..PARTS_AT_ONCE).map(|_| Box::pin(self.keep_copying()))).await.map(drop)
    }

    async fn keep_copying(&self) -> Result<()> {
        while let Some((number, part)) = Box::pin(self.take()).await? {
            let next = parking_lot::Mutex::new(Bytes::from(part.begin.clone()));
            let is_copied = tokio::select! {
                biased;
                copied = Box::pin(self.copy_part(&part, &next)) => copied.map(|()| true)?,
                lost = Box::pin(self.keep_renewing(number, &part, &next)) => lost.map(|()| false)?,
            };
            if is_copied {
                Box::pin(self.record(number, &part, None)).await?;
            }
        }
        Ok(())
    }

    /// Waits for a part that is free or abandoned, and takes it. Returns `None` once all are copied.
    async fn take(&self) -> Result<Option<(u32, RestorePart)>> {
        let db = &self.copy.target.mail;
        let holder: u64 = rand::random();
        let mut seen = self.seen.lock().await;
        loop {
            let now = Instant::now();
            let silent = seen.iter().filter(|(_, seen)| seen.unchanged_for(now) >= PART_TIMEOUT);
            let silent: Parts = silent.map(|(number, seen)| (*number, seen.value().clone())).collect();
            let take = async || db.run_idempotent(async |tx| self.try_take(tx, holder, &silent).await).await;
            let mut left = Side::Target.retry(take).await?;
            if let Some(own) = left.iter().position(|(_, part)| part.holder == Some(holder)) {
                return Ok(Some(left.swap_remove(own)));
            }
            if left.is_empty() {
                return Ok(None);
            }
            let now = Instant::now();
            seen.retain(|number, seen| {
                left.iter().any(|(other, part)| other == number && part == seen.value())
            });
            for (number, part) in left {
                seen.entry(number).or_insert_with(|| LastSeen::new(part, now));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Gives `holder` a part that is free, or still as in `silent`. Returns all parts that are left.
    async fn try_take(
        &self,
        tx: &mut Transaction,
        holder: u64,
        silent: &[(u32, RestorePart)],
    ) -> Result<Parts> {
        Permit::Backup(self.copy.backup).check(tx).await?;
        let mut left = parts(tx).await?;
        let is_free = |place: &usize| left[*place].1.holder.is_none() || silent.contains(&left[*place]);
        let free: Vec<usize> = (0..left.len()).filter(is_free).collect();
        // A commit with an unknown result may have taken one.
        if free.is_empty() || left.iter().any(|(_, part)| part.holder == Some(holder)) {
            return Ok(left);
        }
        let choice = if self.is_in_order { 0 } else { (holder % free.len() as u64) as usize };
        let (number, part) = &mut left[free[choice]];
        part.holder = Some(holder);
        tx.add_read_conflict(KeyRange::key(&RESTORE_PARTS.key(*number)));
        RESTORE_PARTS.at(*number).set(tx, part);
        Ok(left)
    }

    /// Copies a part. `next` follows the first key that is not copied yet.
    async fn copy_part(&self, part: &RestorePart, next: &parking_lot::Mutex<Bytes>) -> Result<()> {
        let SharedCopy { source, target, backup, .. } = self.copy;
        let copier = PageCopier { source, target, permit: Permit::Backup(*backup) };
        let (sender, pages) = mpsc::channel(PAGES_AT_ONCE);
        let read = copier.read_source(KeyRange::new(part.begin.clone(), part.end.clone()), sender);
        let mut steps = pages.map(|page| Box::pin(copier.verified_step(page))).buffered(PAGES_AT_ONCE);
        let write = async {
            while let Some(page) = steps.try_next().await? {
                let pairs = page.pairs.len() as u64;
                (self.progress)(self.pairs.fetch_add(pairs, Ordering::Relaxed) + pairs);
                *next.lock() = page.end;
            }
            Ok::<(), Error>(())
        };
        try_join(Box::pin(read), Box::pin(write)).await.map(drop)
    }

    /// Records the progress in a part, until another process has taken it.
    async fn keep_renewing(
        &self,
        number: u32,
        own: &RestorePart,
        next: &parking_lot::Mutex<Bytes>,
    ) -> Result<()> {
        loop {
            sleep(PART_RENEWAL).await;
            let next = next.lock().clone();
            if !self.record(number, own, Some(next)).await? {
                return Ok(());
            }
        }
    }

    /// Records the first key that is left of a part, or with `None` its end. Returns whether this process held it.
    async fn record(&self, number: u32, own: &RestorePart, next: Option<Bytes>) -> Result<bool> {
        let record = async || {
            let recorded = self.copy.target.mail.run_idempotent(async |tx| {
                let stored = RESTORE_PARTS.at(number).get(tx).await?;
                let Some(mut part) = stored.filter(|part| part.holder == own.holder) else {
                    return Ok(false);
                };
                match &next {
                    Some(next) => {
                        part.begin = next.to_vec();
                        part.renewals += 1;
                        RESTORE_PARTS.at(number).set(tx, &part);
                    }
                    None => RESTORE_PARTS.at(number).clear(tx),
                }
                Ok(true)
            });
            recorded.await
        };
        Side::Target.retry(record).await
    }
}
