//! One run of a metadata migration. The run takes over from earlier runs, then makes repeated passes over all
//! keys and copies the differences to the target. After a pass that finds no differences, the run retires the
//! source and activates the target.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::channel::mpsc;
use futures::future::try_join;
use futures::{StreamExt, TryStreamExt};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{Database, KeyRange, RangeOptions, Transaction, clock_sync};
use sterna_storage_mail::queue::HEARTBEATS;
use sterna_storage_types::{Error, Result};

use super::checksum::Checksums;
use super::markers::{
    MIGRATED_OBJECTS, MIGRATION_UPLOADS, Permit, RESTORE_PARTS, RESTORE_PLAN, RestorePlan, SOURCE_MARKER,
    SourceMarker, TARGET_MARKER, TargetMarker,
};
use super::objects::{identity, set_placed};
use super::page::Page;
use super::page_copier::{Compared, InstallationDatabases, PAGES_AT_ONCE, PageCopier};
use super::retry::{Side, refused};
use super::shared_copy::SharedCopy;

/// Maximum passes of a migration. If the source is idle, the second pass finds no differences.
///
/// Past the limit: `sterna migrate` gives up, because a server is still changing the old installation.
const MIGRATION_PASSES: u32 = 5;

/// Pages after which the progress is recorded. Each write reads that record, so all of them must end before.
const PAGES_PER_RECORD: usize = if cfg!(test) { 16 } else { 256 };

/// Where a run resumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResumePoint {
    /// The target was empty.
    New,
    /// An earlier run has copied part of the data.
    Resumed,
    /// Both sides are equal and the source is retired. Only [`MetadataMigration::activate_target`] is left to
    /// do.
    Left,
    /// An earlier run has completed the migration.
    Done,
}

/// Progress of a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PassProgress {
    /// Number of the pass in this run, from 1.
    pub pass: u32,
    /// Number of the source's key-value pairs that were compared.
    pub pairs: u64,
    /// Total octets of the compared pairs.
    pub octets: u64,
    /// Pairs written because the target lacked them or had another value.
    pub set: u64,
    /// Keys deleted because only the target had them.
    pub cleared: u64,
}

/// Result of a complete pass.
pub struct PassResult {
    /// Progress at the end of the pass.
    pub progress: PassProgress,
    /// Checksums of the source. They end at the first difference.
    pub source: Checksums,
    /// Checksums of the target, likewise.
    pub target: Checksums,
}

impl PassResult {
    /// Adds the next page, in key order.
    fn add(&mut self, Compared { wanted, found, set, cleared }: &Compared) {
        let progress = &mut self.progress;
        progress.pairs += wanted.pairs.len() as u64;
        progress.octets +=
            wanted.pairs.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>();
        progress.set += set;
        progress.cleared += cleared;
        if progress.set + progress.cleared == 0 {
            self.source.add(&wanted.pairs);
            self.target.add(found);
        }
    }
}

/// One run of a metadata migration.
pub struct MetadataMigration {
    source: Option<InstallationDatabases>,
    target: InstallationDatabases,
    marker: TargetMarker,
}

impl MetadataMigration {
    /// Takes over the target from earlier runs. `source` is `None` if the source's metadata cannot be read
    /// yet. In that case only the objects (message bodies) can be copied. Fails with `Invalid` if the target
    /// contains data that this migration did not write. Also fails with `Invalid` if the source is empty, was
    /// migrated elsewhere, or is itself the target of an unfinished migration.
    pub async fn begin(
        source: Option<InstallationDatabases>,
        target: InstallationDatabases,
    ) -> Result<(Self, ResumePoint)> {
        Self::take_over(source, target, None).await
    }

    /// Like [`Self::begin`], for a restore. Keeps the finished parts of the last run, if it has copied the same backup.
    pub async fn begin_shared(copy: &SharedCopy) -> Result<(Self, ResumePoint)> {
        Self::take_over(Some(copy.source.clone()), copy.target.clone(), Some(copy.backup)).await
    }

    async fn take_over(
        source: Option<InstallationDatabases>,
        target: InstallationDatabases,
        backup: Option<[u8; 32]>,
    ) -> Result<(Self, ResumePoint)> {
        let mut known = None;
        let mut left = None;
        if let Some(source) = &source {
            (known, left) = Side::Source.retry(async || look_at_source(source).await).await?;
        }
        let run = rand::random();
        let id = rand::random();
        let begun = async || {
            let is_empty = is_empty(&target).await?;
            target
                .mail
                .run_idempotent(async |tx| {
                    let (mut marker, beginning) = match TARGET_MARKER.at().get(tx).await? {
                        None if left.is_some() => return Err(moved_elsewhere(&left)),
                        None if !is_empty => return Err(not_empty()),
                        None => {
                            let next = Vec::new();
                            let is_whole = false;
                            (TargetMarker { id, run, source: known, next, is_whole }, ResumePoint::New)
                        }
                        Some(marker) => {
                            let beginning = resumed(&marker, known, &left)?;
                            (marker, beginning)
                        }
                    };
                    if beginning != ResumePoint::Done {
                        if let Some(plan) = RESTORE_PLAN.at().get(tx).await?
                            && plan.run == marker.run
                            && Some(plan.backup) == backup
                            && !plan.is_copied
                        {
                            RESTORE_PLAN.at().set(tx, &RestorePlan { run, ..plan });
                        }
                        marker.run = run;
                        marker.source = marker.source.or(known);
                        TARGET_MARKER.at().set(tx, &marker);
                    }
                    Ok((marker, beginning))
                })
                .await
        };
        let (marker, beginning) = Side::Target.retry(begun).await?;
        Ok((Self { source, target, marker }, beginning))
    }

    /// Compares all keys of both sides and writes the differences, in transactions of limited size. If an
    /// earlier run was interrupted, the first pass resumes at the key that the earlier run recorded. A
    /// resumed pass returns `None`, because it did not see all keys. Calls `watcher` after each page.
    pub async fn pass(
        &mut self,
        number: u32,
        watcher: &(dyn Fn(&PassProgress) + Send + Sync),
    ) -> Result<Option<PassResult>> {
        let from = Bytes::from(std::mem::take(&mut self.marker.next));
        let is_whole = from.is_empty();
        let progress = PassProgress { pass: number, ..PassProgress::default() };
        let mut pass = PassResult { progress, source: Checksums::default(), target: Checksums::default() };
        let copier =
            PageCopier { source: self.source()?, target: &self.target, permit: Permit::Run(self.marker.run) };
        let rest = KeyRange::new(from, vec![subspace::ENGINE]);
        let (sender, mut pages) = mpsc::channel(PAGES_AT_ONCE);
        let write = async {
            loop {
                let mut end = None;
                let steps = pages.by_ref().take(PAGES_PER_RECORD).map(|page| Box::pin(copier.step(page)));
                let mut steps = steps.buffered(PAGES_AT_ONCE);
                while let Some(compared) = steps.try_next().await? {
                    pass.add(&compared);
                    watcher(&pass.progress);
                    end = Some(compared.wanted.end);
                }
                let Some(end) = end else { return self.note_progress(&[]).await };
                self.note_progress(&end).await?;
            }
        };
        try_join(Box::pin(copier.read_source(rest, sender)), Box::pin(write)).await?;
        Ok(is_whole.then_some(pass))
    }

    /// Records the key at which the next run resumes.
    async fn note_progress(&self, next: &[u8]) -> Result<()> {
        let marker = TargetMarker { next: next.to_vec(), ..self.marker.clone() };
        let note = async || {
            let run = self.target.mail.run_idempotent(async |tx| {
                Permit::Run(self.marker.run).check(tx).await?;
                TARGET_MARKER.at().set(tx, &marker);
                Ok(())
            });
            run.await
        };
        Side::Target.retry(note).await
    }

    /// Repeats passes until one finds no difference, and returns the result of that pass. Fails with
    /// `Invalid` if the source keeps changing.
    pub async fn copy_until_equal(
        &mut self,
        watcher: &(dyn Fn(&PassProgress) + Send + Sync),
    ) -> Result<PassResult> {
        for number in 1..=MIGRATION_PASSES {
            let Some(pass) = self.pass(number, watcher).await? else { continue };
            if pass.progress.set + pass.progress.cleared > 0 {
                continue;
            }
            if pass.source.sums() != pass.target.sums() {
                return Err(Error::Corrupt("both sides were found equal, but their checksums differ".into()));
            }
            return Ok(pass);
        }
        let passes = MIGRATION_PASSES;
        Err(refused(format!("the old installation changed during each of {passes} passes: stop its servers")))
    }

    /// Makes the target equal to a backup, together with the processes that [assist](SharedCopy::assist). None of them
    /// can write afterwards. Returns the number of pairs that this process has compared, and reports it after each page.
    pub async fn copy_shared(
        &self,
        copy: &SharedCopy,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<u64> {
        Box::pin(copy.lead(self.marker.run, progress)).await
    }

    /// Returns the heartbeats of processes on the source. [`MetadataMigration::retire_source`] needs them to
    /// detect servers that have run on the source since this call.
    pub async fn heartbeats(&self) -> Result<BTreeMap<Bytes, Bytes>> {
        let source = &self.source()?.mail;
        Side::Source.retry(async || source.run(async |tx| heartbeats(tx).await).await).await
    }

    /// Writes a durable marker to the source, with `to` as the destination of the migration. From then on no
    /// server starts on the source. Fails with `Invalid` if a heartbeat has changed since `seen` was read;
    /// the heartbeats are compared in the transaction that writes the marker.
    pub async fn retire_source(&self, to: &str, seen: &BTreeMap<Bytes, Bytes>) -> Result<()> {
        self.carry_clocks().await?;
        let mark = SourceMarker { migration: self.marker.id, to: to.to_owned() };
        let source = &self.source()?.mail;
        let leave = async || {
            source
                .run_idempotent(async |tx| {
                    if heartbeats(tx).await? != *seen {
                        return Err(refused(
                            "a server of the old installation ran meanwhile: stop it and run the migration again",
                        ));
                    }
                    SOURCE_MARKER.at().set(tx, &mark);
                    Ok(())
                })
                .await
        };
        Side::Source.retry(leave).await
    }

    /// Sets the target's store clocks to those of the source, so that stored data keeps its age. Call this
    /// method directly only if the source is a backup. For any other source,
    /// [`MetadataMigration::retire_source`] calls it.
    pub async fn carry_clocks(&self) -> Result<()> {
        let source = self.source()?;
        for (from, to) in [(&source.config, &self.target.config), (&source.mail, &self.target.mail)] {
            let read = async || from.run(async |tx| clock_sync::read(tx).await).await;
            // If the source has no store clock, the ages of its data were measured by the wall clock. The
            // target's store clock starts from the wall clock too, so nothing needs to be copied.
            let Some(shown) = Side::Source.retry(read).await? else { continue };
            let set = async || {
                let run = to.run_idempotent(async |tx| {
                    clock_sync::write(tx, shown);
                    Ok(())
                });
                run.await
            };
            Side::Target.retry(set).await?;
        }
        Ok(())
    }

    /// Allows the target to serve. This is the last step. `has_moved_bodies` means that the objects were
    /// copied to another bucket, and that this bucket has an ownership marker.
    pub async fn activate_target(&mut self, has_moved_bodies: bool) -> Result<()> {
        self.marker.is_whole = true;
        let finish = async || {
            self.target
                .mail
                .run_idempotent(async |tx| {
                    Permit::Run(self.marker.run).check(tx).await?;
                    tx.set(TARGET_MARKER.key(), self.marker.encode_exclusive());
                    if has_moved_bodies {
                        set_placed(tx);
                    }
                    Ok(())
                })
                .await
        };
        Side::Target.retry(finish).await?;
        self.clean_up().await
    }

    /// Deletes the records that only a running migration needs. Must be called even if
    /// [`MetadataMigration::begin`] returned [`ResumePoint::Done`], since the earlier run may have been
    /// interrupted before its clean-up.
    pub async fn clean_up(&self) -> Result<()> {
        for range in
            [MIGRATED_OBJECTS.all(), MIGRATION_UPLOADS.all(), RESTORE_PARTS.all(), RESTORE_PLAN.all()]
        {
            Side::Target.retry(async || self.target.mail.clear_range_in_batches(range.clone()).await).await?;
        }
        Ok(())
    }

    /// Returns the database that records the migration's progress.
    pub fn progress_db(&self) -> &Database {
        &self.target.mail
    }

    fn source(&self) -> Result<&InstallationDatabases> {
        self.source.as_ref().ok_or_else(|| refused("the old installation is not open"))
    }
}

/// Returns the bucket owner recorded in the source, and the source's marker if a migration has already
/// retired the source. Fails with `Invalid` if the source is itself the target of an unfinished migration.
async fn look_at_source(source: &InstallationDatabases) -> Result<(Option<[u8; 16]>, Option<SourceMarker>)> {
    let id = identity(&source.mail).await?;
    source
        .mail
        .run(async |tx| {
            if TARGET_MARKER.at().get(tx).await?.is_some_and(|marker| !marker.is_whole) {
                return Err(refused("the old installation is an unfinished migration target: are the two configurations swapped?"));
            }
            let id =
                id.ok_or_else(|| refused("the old installation is empty: are the two configurations swapped?"))?;
            Ok((Some(id.cluster()), SOURCE_MARKER.at().get(tx).await?))
        })
        .await
}

fn moved_elsewhere(left: &Option<SourceMarker>) -> Error {
    let to = left.as_ref().map_or("", |left| &left.to);
    refused(format!("the old installation has moved to {to} already"))
}

fn not_empty() -> Error {
    refused(
        "the new installation is not empty: it contains data that this migration did not write. One start of \
         a server is enough for that: stop it, and move its data folder aside, or choose an unused \
         metadata.prefix",
    )
}

fn resumed(
    marker: &TargetMarker,
    known: Option<[u8; 16]>,
    left: &Option<SourceMarker>,
) -> Result<ResumePoint> {
    let is_ours = marker.source.is_none() || known.is_none() || marker.source == known;
    if !is_ours {
        return Err(not_empty());
    }
    match left {
        Some(left) if left.migration != marker.id => Err(moved_elsewhere(&Some(left.clone()))),
        Some(_) if marker.is_whole => Ok(ResumePoint::Done),
        Some(_) => Ok(ResumePoint::Left),
        None if marker.is_whole => Err(not_empty()),
        None => Ok(ResumePoint::Resumed),
    }
}

/// Returns whether the installation contains neither mail nor any domains or accounts.
async fn is_empty(home: &InstallationDatabases) -> Result<bool> {
    let [nodes, clock] = [subspace::CLUSTER, subspace::CLOCK].map(|space| KeyRange::prefix(&[space]));
    let first = Bytes::from_static(&[0]);
    let last = Bytes::from_static(&[subspace::ENGINE]);
    let directory = KeyRange::prefix(&[subspace::DIRECTORY]);
    let below = (&home.mail, KeyRange::new(first, nodes.begin));
    let between = (&home.mail, KeyRange::new(nodes.end, clock.begin));
    let above = (&home.mail, KeyRange::new(clock.end, last));
    for (db, range) in [below, between, above, (&home.config, directory)] {
        if !Page::read(db, &range).await?.pairs.is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn heartbeats(tx: &mut Transaction) -> Result<BTreeMap<Bytes, Bytes>> {
    Ok(tx.range(HEARTBEATS.all(), RangeOptions::default()).collect().await?.into_iter().collect())
}
