//! A real process that has loaded the kernel library, and runs only in the turns that it is given.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use rustix::process::Pid;
use sterna_simulator_wire::{Input, Report, Turn, encode, receive};

use super::events::EventKey;
use super::machine::MachineId;
use super::watchdog::Watchdog;

const LIBRARY: &str = "./usr/lib/kernel.so";

/// The variables of each process. They remove the sources of chance that make no system call.
const ENVIRONMENT: [(&str, &str); 6] = [
    ("STERNA_SIMULATED", "1"),
    ("LD_PRELOAD", LIBRARY),
    // Hides RDRAND and RDSEED from AWS-LC.
    ("OPENSSL_ia32cap", "~0x4000000000000000:~0x40000"),
    // A second arena would read files while it holds a lock. All threads are one thread of Linux, with one rseq area.
    ("GLIBC_TUNABLES", "glibc.malloc.arena_max=1:glibc.pthread.rseq=0"),
    // Returning memory costs real time, and changes nothing that a server does.
    ("_RJEM_MALLOC_CONF", "background_thread:false,narenas:1,dirty_decay_ms:-1,muzzy_decay_ms:-1"),
    ("NO_COLOR", "1"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProcessId(pub(super) usize);

/// A command line. Its first word is a file in the machine's `/usr/bin`.
#[derive(Debug, Clone)]
pub(crate) struct Program {
    pub(crate) words: Vec<String>,
    pub(crate) variables: Vec<(String, String)>,
}

pub(super) struct Running {
    child: Child,
    turns: ChildStdin,
    reports: BufReader<ChildStdout>,
}

impl Running {
    /// Starts a program. All paths are relative, so that its stack has the same addresses in any folder.
    pub(super) fn start(folder: &Path, program: &Program) -> io::Result<Self> {
        // A build may have removed the library. The loader would then let the program run on the real machine.
        std::fs::metadata(folder.join(LIBRARY))?;
        let mut command = Command::new(format!("./usr/bin/{}", program.words[0]));
        command.arg0(&program.words[0]).args(&program.words[1..]).current_dir(folder);
        command.env_clear().envs(ENVIRONMENT).envs(program.variables.clone());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let turns = child.stdin.take().expect("a pipe");
        let reports = BufReader::with_capacity(1 << 16, child.stdout.take().expect("a pipe"));
        Ok(Self { child, turns, reports })
    }

    /// Gives the process a turn. Fails with its status if it has crashed.
    pub(super) fn run(&mut self, turn: &Turn, watchdog: &Watchdog) -> Result<Report, String> {
        let report = watchdog.during(Pid::from_child(&self.child), || {
            self.turns.write_all(&encode(turn)).and_then(|()| receive(&mut self.reports))
        });
        report.map_err(|error| {
            let status = self.child.kill().and_then(|()| self.child.wait());
            status.map_or_else(|_| error.to_string(), |status| status.to_string())
        })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Both fail only if the process has been waited for already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub(super) struct Process {
    pub(super) machine: MachineId,
    /// `None` once it has ended.
    pub(super) running: Option<Running>,
    pub(super) status: Option<i32>,
    /// The inputs for its next turn.
    pub(super) inputs: Vec<Input>,
    pub(super) next_turn: Option<EventKey>,
    /// Spreads the ticks of the processes.
    pub(super) tick_offset_ns: u64,
    /// The number of faults that pause it.
    pub(super) pauses: u32,
    /// The connection of each socket, and which of its ends the socket is.
    pub(super) sockets: BTreeMap<u64, (u64, usize)>,
    /// What it has printed since the last end of a line.
    pub(super) line: Vec<u8>,
    pub(super) last_line: String,
}
