//! A large store in a folder that is kept, and its filling, which can be interrupted and continued.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::clients::{Clients, HELPERS, each};
use super::figures::{DayFigure, Recorder};
use super::office::Office;
use super::site::{Blueprint, Site};
use crate::host::meter::wait_until_quiet;
use crate::host::process::written_by_threads;
use crate::metrics::Goal;

/// Messages that a medium account gets by APPEND in one step. Each is also copied into two of [`PROJECTS`].
const STEP_MESSAGES: usize = 40;
const PROJECTS: [&str; 4] = ["Project1", "Project2", "Project3", "Project4"];
/// Steps after which the progress is saved. After a crash, so many may be repeated.
const BATCH_STEPS: usize = 75;
/// Prefixes of the names of the server's threads.
const FLUSH_THREADS: &[&str] = &["kv-upkeep", "kv-flush"];
const COMPACTION_THREADS: &[&str] = &["kv-compact"];
/// Longest wait for compaction, packing and indexing to catch up.
pub(super) const CATCH_UP: Duration = Duration::from_secs(30 * 60);

/// The state of the store, in its file `progress.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    accounts: usize,
    /// Each step adds mail to the next active account.
    steps: usize,
    pub(super) messages: u64,
    /// Octets that the server wrote while the store grew from a fifth of the measured size to all of it.
    flushed_octets: u64,
    compacted_octets: u64,
    is_compaction_measured: bool,
    pub(super) is_purged: bool,
}

pub(super) struct Store {
    file: PathBuf,
    pub(super) progress: Progress,
}

impl Store {
    /// Reads the state of the store in `folder`, which need not exist.
    pub(super) fn open(folder: &Path, accounts: usize) -> Result<Self> {
        let file = folder.join("progress.json");
        let progress = match file.exists() {
            true => serde_json::from_slice(&fs::read(&file)?)?,
            false => {
                let is_empty = fs::read_dir(folder).map_or(true, |mut entries| entries.next().is_none());
                ensure!(is_empty, "{} is neither empty nor a store", folder.display());
                Progress { accounts, ..Progress::default() }
            }
        };
        ensure!(progress.accounts == accounts, "the store needs --company {}", progress.accounts);
        ensure!(!progress.is_purged, "a part of the store has been purged");
        Ok(Self { file, progress })
    }

    pub(super) fn save(&self) -> Result<()> {
        let new = self.file.with_extension("new");
        fs::write(&new, serde_json::to_vec(&self.progress)?)?;
        Ok(fs::rename(new, &self.file)?)
    }

    /// Fills the store until it is large enough or the time is up, and records the figures so far.
    pub(super) fn fill(&mut self, recorder: Recorder<'_>, blueprint: &Blueprint<'_>) -> Result<()> {
        if self.progress.messages < recorder.bench.options.day.messages {
            let mut office = Office::new(recorder.bench, blueprint.one()?)?;
            office.site.run();
            if !self.file.exists() {
                office.site.add_accounts(office.clients.company)?;
                self.save()?;
            }
            self.add_mail(recorder, &office)?;
            drop(office.clients);
            office.site.nodes[0].stop();
        }
        let Progress { messages, flushed_octets, compacted_octets, .. } = self.progress;
        recorder
            .record(DayFigure("messages", "size of the store", "messages", Goal::Stated), messages as f64);
        if self.progress.is_compaction_measured && !recorder.bench.options.is_quick {
            if flushed_octets == 0 || compacted_octets == 0 {
                recorder.fail("day-fill", "no writes of the threads for flush or compaction were found");
                return Ok(());
            }
            let figure = DayFigure(
                "compacted",
                "compacted per octet flushed, up to 2.4 million",
                "octets",
                Goal::AtMost(4.0),
            );
            recorder.record(figure, compacted_octets as f64 / flushed_octets as f64);
        }
        Ok(())
    }

    fn add_mail(&mut self, recorder: Recorder<'_>, Office { clients, site }: &Office<'_>) -> Result<()> {
        let options = &recorder.bench.options.day;
        let began = Instant::now();
        let mut before = written(site);
        while self.progress.messages < options.messages
            && began.elapsed().as_secs_f64() < options.fill_seconds
        {
            let progress = &mut self.progress;
            let is_counted =
                !progress.is_compaction_measured && progress.messages >= options.compaction_messages / 5;
            progress.messages += add_batch(clients, progress.steps)?;
            progress.steps += BATCH_STEPS;
            if is_counted && progress.messages >= options.compaction_messages {
                recorder.progress("waiting for the compactions that are due");
                wait_until_quiet(&site.roots(), CATCH_UP);
                progress.is_compaction_measured = true;
            }
            let now = written(site);
            if is_counted {
                progress.flushed_octets += now[0].saturating_sub(before[0]);
                progress.compacted_octets += now[1].saturating_sub(before[1]);
            }
            before = now;
            if progress.steps.is_multiple_of(clients.company.actives()) {
                let [flushed, compacted] =
                    [progress.flushed_octets, progress.compacted_octets].map(|octets| octets / 1_000_000);
                recorder.progress(&format!(
                    "{} messages; counted {flushed} MB flushed, {compacted} MB compacted",
                    progress.messages
                ));
            }
            self.save()?;
        }
        Ok(())
    }
}

/// Does [`BATCH_STEPS`] steps from this one on. Returns the number of new messages.
fn add_batch(clients: &Clients<'_>, first: usize) -> Result<u64> {
    let company = clients.company;
    let added = AtomicU64::new(0);
    each(BATCH_STEPS, HELPERS, |at| {
        let round = (first + at) / company.actives();
        let user = (first + at) % company.actives();
        if round == 0 {
            clients.create_folders(user, &PROJECTS)?;
        }
        let count = clients.add_old_mail(
            user,
            STEP_MESSAGES * company.weight(user),
            &PROJECTS[round % 2 * 2..][..2],
        )?;
        added.fetch_add(count, Ordering::Relaxed);
        Ok(())
    })?;
    Ok(added.into_inner())
}

/// Returns the octets that the server has flushed, and those that it has compacted.
fn written(site: &Site) -> [u64; 2] {
    [FLUSH_THREADS, COMPACTION_THREADS].map(|names| written_by_threads(site.nodes[0].pid(), names))
}
