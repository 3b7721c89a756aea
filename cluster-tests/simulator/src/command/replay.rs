//! Runs one seed in this process, and prints what has happened.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::thread::sched_getcpu;

use super::arguments::Run;
use super::child::stay_on;
use super::{host, reach};
use crate::scenario;
use crate::world::{Detail, Entry};

const ADDR_NO_RANDOMIZE: u32 = 0x40000;

/// Makes this process and its children use fixed addresses, from which some hash maps take their seeds.
fn fix_addresses() -> Result<()> {
    ensure!(cfg!(all(target_os = "linux", target_arch = "x86_64")), "the simulator needs Linux on x86-64");
    let personality = u32::from_str_radix(std::fs::read_to_string("/proc/self/personality")?.trim(), 16)?;
    if personality & ADDR_NO_RANDOMIZE != 0 {
        return Ok(());
    }
    let error = Command::new("setarch")
        .arg("-R")
        .arg(std::env::current_exe()?)
        .args(std::env::args_os().skip(1))
        .exec();
    Err(error).context("cannot run setarch")
}

/// Returns whether the seed has no finding.
pub(super) fn run(run: &Run) -> Result<bool> {
    fix_addresses()?;
    stay_on(sched_getcpu())?;
    let plan = run.replay.plan();
    let has_fault = |number: &usize| *number == 0 || plan.faults.iter().any(|fault| fault.number == *number);
    ensure!(
        run.replay.only.iter().flatten().all(has_fault),
        "--only names a fault that this seed does not have"
    );
    let (folder, _lock) = host::create_folder()?;
    let (mut outcome, timeline) = scenario::run(&plan, &run.replay.setup.binaries()?, folder.path());
    outcome.counts.extend(reach::counts(&timeline));
    let out = &mut std::io::BufWriter::new(std::io::stdout().lock());
    if run.json {
        writeln!(out, "{}", serde_json::to_string(&outcome)?)?;
        return Ok(outcome.finding.is_none());
    }
    writeln!(out, "seed {}: {}", plan.seed, plan.shape)?;
    let subject =
        outcome.finding.as_ref().map(|finding| finding.subject.as_str()).filter(|it| !it.is_empty());
    let is_about_subject =
        |entry: &Entry| entry.text.split([' ', ',', ':', '<', '>']).any(|word| Some(word) == subject);
    for entry in
        timeline.iter().filter(|entry| run.log || entry.detail == Detail::Story || is_about_subject(entry))
    {
        writeln!(out, "{entry}")?;
    }
    writeln!(out, "{:.0} simulated seconds, hash {}", outcome.simulated_seconds, outcome.hash)?;
    if let Some(finding) = &outcome.finding {
        writeln!(out, "FINDING  {}: {}", finding.rule, finding.evidence)?;
        writeln!(out, "replay   {}", run.replay.command_line("run"))?;
    }
    Ok(outcome.finding.is_none())
}
