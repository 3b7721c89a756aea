//! Runs the crash writer (the program in `bin/power-loss-victim`) on a faulty disk, and records what data the
//! writer's next run must find.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

use crate::faulty_disk::{Disk, DiskFaults};

/// Arguments of the crash writer.
#[derive(Debug, Clone, Copy)]
pub struct Task<'a> {
    /// Path of the program.
    pub binary: &'a Path,
    /// Seed for the program's settings and data.
    pub seed: u64,
    /// Number of this run among the runs on the same folder.
    pub life: u64,
    /// Whether the program writes mail with bodies. Otherwise it writes bare keys.
    pub has_mail: bool,
    /// Number of commits.
    pub commits: u64,
    /// Whether the program reports commits before it makes them.
    pub acks_early: bool,
}

/// What the program reported, and how it ended.
#[derive(Debug, Default)]
pub struct RunReport {
    /// Items that the program found after opening the stores.
    pub has: BTreeSet<String>,
    /// Items that the store acknowledged as committed.
    pub acknowledged: BTreeSet<String>,
    /// Items that the program was about to remove.
    pub dropped: BTreeSet<String>,
    /// Items that the program has removed.
    pub gone: BTreeSet<String>,
    /// Failed attempts, with the reason.
    pub failed: Vec<String>,
    /// The disk error that prevented the program from opening the stores, if any.
    pub refused: Option<String>,
    /// Reports of content that differs from what was written.
    pub damage: Vec<String>,
    /// Whether the program has finished reporting what it found in the stores.
    pub is_ready: bool,
    /// Whether the program has made all its commits.
    pub is_done: bool,
    /// Exit status.
    pub status: ExitStatus,
    /// The program's standard error.
    pub log: String,
}

/// What must exist when the folder is opened next, and what must not.
#[derive(Debug, Default)]
pub struct ExpectedState {
    promised: BTreeSet<String>,
    gone: BTreeSet<String>,
}

/// Runs the program until it exits or the planned power cut kills it.
pub fn run(disk: &Disk, plan: DiskFaults, task: Task<'_>) -> std::io::Result<RunReport> {
    let mut child = disk.start(plan, |folder| {
        let mut command = Command::new(task.binary);
        command.arg(folder).args([task.seed, task.life].map(|number| number.to_string()));
        command.arg(if task.has_mail { "mail" } else { "keys" }).arg(task.commits.to_string());
        command.arg(if task.acks_early { "liar" } else { "honest" });
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()
    })?;
    let mut told = RunReport::default();
    for line in BufReader::new(child.stdout.take().expect("is piped")).lines() {
        told.hear(&line?);
    }
    let output = child.wait_with_output()?;
    told.status = output.status;
    told.log = String::from_utf8_lossy(&output.stderr).into_owned();
    Ok(told)
}

impl RunReport {
    fn hear(&mut self, line: &str) {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("has", name) => drop(self.has.insert(name.into())),
            ("ack", name) => drop(self.acknowledged.insert(name.into())),
            ("drop", name) => drop(self.dropped.insert(name.into())),
            ("gone", name) => drop(self.gone.insert(name.into())),
            ("failed", what) => self.failed.push(what.into()),
            ("refused", what) => self.refused = Some(what.into()),
            ("ready", _) => self.is_ready = true,
            ("done", _) => self.is_done = true,
            _ => self.damage.push(line.into()),
        }
    }
}

impl ExpectedState {
    /// Adds the report of a run. Returns an error if data was damaged or lost, or if removed data has
    /// reappeared.
    pub fn settle(&mut self, told: RunReport) -> Result<(), String> {
        if !told.damage.is_empty() {
            return Err(told.damage.join("\n"));
        }
        if told.is_ready {
            let lost: Vec<_> = self.promised.difference(&told.has).collect();
            let risen: Vec<_> = self.gone.intersection(&told.has).collect();
            if !lost.is_empty() || !risen.is_empty() {
                return Err(format!("lost: {lost:?}; deleted, but present again: {risen:?}"));
            }
            // Everything that this run found must also be found by later runs.
            self.promised = told.has;
        }
        self.promised.extend(told.acknowledged);
        self.promised.retain(|name| !told.dropped.contains(name));
        self.gone.extend(told.gone);
        Ok(())
    }
}
