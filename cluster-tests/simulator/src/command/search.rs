//! Runs many seeds, each in a fresh process, and sums up what they have covered.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::thread::{CpuSet, sched_getaffinity};

use super::arguments::{Replay, Search};
use super::child::{self, stay_on};
use super::{reach, shrink};
use crate::scenario::Outcome;
use crate::world::Finding;

/// A search with filters ends after this many seeds, even if none of them passes.
const CANDIDATES: usize = 200_000;

#[derive(Default)]
struct Totals {
    seeds: usize,
    simulated_seconds: f64,
    counts: BTreeMap<String, u64>,
    failed: Vec<Replay>,
}

/// Returns whether no seed has a finding.
pub(super) fn run(search: &Search) -> Result<bool> {
    search.setup.binaries()?;
    let limit = Duration::try_from_secs_f64(search.minutes * 60.0).context("--minutes")?;
    ensure!(search.jobs != Some(0), "--jobs must be at least 1");
    let began = Instant::now();
    let replays =
        (search.from..).take(CANDIDATES).map(|seed| Replay { seed, only: None, setup: search.setup.clone() });
    let selected = replays.filter(|replay| {
        let plan = replay.plan();
        (search.topology.is_empty() || search.topology.contains(&plan.shape.topology))
            && search.with.iter().all(|kind| plan.faults.iter().any(|fault| fault.kind == *kind))
    });
    let selected = Mutex::new(selected.take(search.seeds.unwrap_or(usize::MAX)));
    let totals = Mutex::new(Totals::default());
    let next = || {
        let goes_on = search.keep_going || totals.lock().expect("no panic").failed.is_empty();
        let has_time = began.elapsed() < limit;
        (goes_on && has_time).then(|| selected.lock().expect("no panic").next()).flatten()
    };
    let allowed = sched_getaffinity(None)?;
    let processors: Vec<_> = (0..CpuSet::MAX_CPU).filter(|processor| allowed.is_set(*processor)).collect();
    let jobs = search.jobs.unwrap_or(processors.len()).min(search.seeds.unwrap_or(usize::MAX));
    // The jobs take the last processors.
    let spare = processors
        .first()
        .copied()
        .filter(|_| search.twice && search.jobs.is_some_and(|jobs| jobs < processors.len()));
    let work = |processor: usize| -> Result<()> {
        // A single job lets Linux choose the processor for each run, since other work may run beside it.
        if jobs > 1 || spare.is_some() {
            stay_on(processor)?;
        }
        while let Some(replay) = next() {
            let outcome = if search.twice { run_twice(&replay, spare) } else { child::outcome(&replay) }?;
            totals.lock().expect("no panic").add(replay, outcome, began);
        }
        Ok(())
    };
    thread::scope(|scope| {
        let jobs = processors.iter().rev().cycle().take(jobs);
        let jobs: Vec<_> = jobs.map(|processor| scope.spawn(|| work(*processor))).collect();
        jobs.into_iter().try_for_each(|job| job.join().expect("no panic"))
    })?;
    let totals = totals.into_inner().expect("no panic");
    ensure!(totals.seeds > 0, "no seed has run: check the filters and limits");
    totals.print(began);
    if let Some(first) = totals.failed.first().filter(|_| !search.keep_going && !search.no_shrink) {
        shrink::run(first)?;
    }
    Ok(totals.failed.is_empty())
}

/// During the second run, a thread keeps the processor busy that no job uses.
fn run_twice(replay: &Replay, spare: Option<usize>) -> Result<Outcome> {
    let mut first = child::outcome(replay)?;
    let has_ended = AtomicBool::new(false);
    let second = thread::scope(|scope| {
        scope.spawn(|| {
            let is_placed = spare.is_some_and(|processor| stay_on(processor).is_ok());
            while is_placed && !has_ended.load(Ordering::Relaxed) {
                std::hint::spin_loop();
            }
        });
        let second = child::outcome(replay);
        has_ended.store(true, Ordering::Relaxed);
        second
    })?;
    if first.hash != second.hash {
        let evidence = format!("the hashes are {} and {}", first.hash, second.hash);
        first.finding =
            Some(Finding { rule: "a seed does not replay".into(), subject: String::new(), evidence });
    }
    Ok(first)
}

impl Totals {
    fn add(&mut self, replay: Replay, outcome: Outcome, began: Instant) {
        self.seeds += 1;
        self.simulated_seconds += outcome.simulated_seconds;
        outcome.counts.into_iter().for_each(|(name, count)| *self.counts.entry(name).or_default() += count);
        let (seed, seconds) = (replay.seed, outcome.simulated_seconds);
        println!(
            "{:5.0} s  seed {seed}, hash {}, {seconds:.0} s: {}",
            began.elapsed().as_secs_f64(),
            outcome.hash,
            replay.plan().shape
        );
        if let Some(finding) = outcome.finding {
            println!("FINDING  seed {seed}: {}: {}", finding.rule, finding.evidence);
            println!("replay   {}", replay.command_line("run"));
            self.failed.push(replay);
        }
    }

    fn print(&self, began: Instant) {
        self.counts.iter().for_each(|(name, count)| println!("{count:9}  {name}"));
        reach::missed(&self.counts).for_each(|branch| println!("{:9}  not reached: {branch}", 0));
        let faults: u64 =
            self.counts.iter().filter(|(name, _)| name.starts_with("fault")).map(|(_, count)| count).sum();
        println!(
            "{} seeds, {faults} faults and {:.1} simulated hours in {:.1} minutes; {} findings",
            self.seeds,
            self.simulated_seconds / 3600.0,
            began.elapsed().as_secs_f64() / 60.0,
            self.failed.len()
        );
    }
}
