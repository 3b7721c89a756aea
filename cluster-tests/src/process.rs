//! Memory and open files of a process, as the system reports them.

use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// A running process, by its id.
#[derive(Debug, Clone, Copy)]
pub struct Process(pub u32);

impl Process {
    /// Returns its child processes.
    pub fn children(self) -> Vec<Process> {
        let threads = fs::read_dir(format!("/proc/{}/task", self.0)).into_iter().flatten().flatten();
        let lists = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
        lists.collect::<String>().split_whitespace().filter_map(|pid| pid.parse().ok().map(Process)).collect()
    }

    /// Returns the process's resident memory in octets.
    pub fn resident_octets(self) -> u64 {
        self.status("VmRSS:").expect("a running process")
    }

    /// Returns the process's peak resident memory in octets.
    pub fn peak_octets(self) -> u64 {
        self.status("VmHWM:").expect("a running process")
    }

    /// Resets the process's peak resident memory to its current resident memory (`clear_refs` in proc(5)).
    pub fn reset_peak(self) -> std::io::Result<()> {
        fs::write(format!("/proc/{}/clear_refs", self.0), "5")
    }

    /// Returns the number of file descriptors that the process has open.
    pub fn descriptors(self) -> usize {
        fs::read_dir(format!("/proc/{}/fd", self.0)).expect("a running process").count()
    }

    /// Returns an amount of memory from the process's status in octets, or `None` if the process has ended.
    pub fn status(self, key: &str) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.0)).ok()?;
        let line = status.lines().find(|line| line.starts_with(key))?;
        line.split_whitespace().nth(1)?.parse::<u64>().ok().map(|kib| kib * 1024)
    }
}

/// Raises this process's limit of open files to the hard limit, because some tests open thousands of
/// connections.
pub fn raise_descriptors() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum {
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
            .expect("the limit of open files can be raised to the hard limit");
    }
}
