//! Runs a seed in a fresh process of the simulator.

use std::process::{Command, Stdio};

use anyhow::Result;
use rustix::thread::{CpuSet, sched_setaffinity};

use super::arguments::Replay;
use crate::scenario::Outcome;
use crate::world::Finding;

/// Ends a run that the watchdog cannot end, because the simulator itself is in an endless loop.
const TIMEOUT: &str = "20m";

/// Binds this thread to one processor, and with it the processes that it starts. Only one process of a run is active at
/// a time, and it hands over fastest on the same processor.
pub(super) fn stay_on(processor: usize) -> Result<()> {
    let mut set = CpuSet::new();
    set.set(processor);
    Ok(sched_setaffinity(None, &set)?)
}

fn command(replay: &Replay) -> Result<Command> {
    let mut command = Command::new("timeout");
    command
        .args(["--signal=KILL", TIMEOUT])
        .arg(std::env::current_exe()?)
        .arg("run")
        .args(replay.arguments());
    command.stdin(Stdio::null());
    Ok(command)
}

/// Returns the outcome of a run. One that ends without an outcome counts as a finding.
pub(super) fn outcome(replay: &Replay) -> Result<Outcome> {
    let output = command(replay)?.arg("--json").output()?;
    Ok(serde_json::from_slice(&output.stdout).unwrap_or_else(|_| {
        let evidence = format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim());
        let finding = Finding { rule: "the simulator fails".into(), subject: String::new(), evidence };
        Outcome { finding: Some(finding), ..Outcome::default() }
    }))
}

pub(super) fn print_timeline(replay: &Replay) -> Result<()> {
    command(replay)?.status()?;
    Ok(())
}
