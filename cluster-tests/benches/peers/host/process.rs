//! Reads CPU time, written octets and memory of process trees from `/proc`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

/// Unit of the times in `/proc`: clock ticks per second (USER_HZ).
pub(super) const TICKS_PER_SECOND: f64 = 100.0;

/// Returns these processes and all their descendants.
pub(crate) fn tree(roots: &[u32]) -> BTreeSet<u32> {
    let mut children: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        if let Some(parent) = fields(pid).and_then(|fields| fields.get(1)?.parse().ok()) {
            children.entry(parent).or_default().push(pid);
        }
    }
    let mut found = BTreeSet::new();
    let mut to_visit = roots.to_vec();
    while let Some(pid) = to_visit.pop() {
        if found.insert(pid) {
            to_visit.extend(children.get(&pid).into_iter().flatten());
        }
    }
    found
}

/// Returns the fields of `/proc/PID/stat` that follow the program's name. The first of them is the process
/// state (proc(5)).
fn fields(pid: u32) -> Option<Vec<String>> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, rest) = stat.rsplit_once(')')?;
    Some(rest.split_whitespace().map(str::to_owned).collect())
}

/// Returns whether the process exists and is not a zombie.
pub(crate) fn is_alive(pid: u32) -> bool {
    fields(pid).is_some_and(|fields| fields.first().is_some_and(|state| state != "Z"))
}

/// Returns the CPU seconds that the process trees have used, including children that have ended.
pub(crate) fn cpu_seconds(roots: &[u32]) -> f64 {
    let ticks = |pid| -> u64 {
        // Sum the fields utime, stime, cutime and cstime.
        let fields = fields(pid).unwrap_or_default();
        fields.iter().skip(11).take(4).filter_map(|field| field.parse::<u64>().ok()).sum()
    };
    tree(roots).into_iter().map(ticks).sum::<u64>() as f64 / TICKS_PER_SECOND
}

/// Returns the octets that the process trees have written to disk, including children that have ended. Data
/// that was deleted before the kernel wrote it (`cancelled_write_bytes`) does not count.
pub(crate) fn written_octets(roots: &[u32]) -> u64 {
    let written = |pid| {
        let io = fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
        number_after(&io, "write_bytes:").saturating_sub(number_after(&io, "cancelled_write_bytes:"))
    };
    tree(roots).into_iter().map(written).sum()
}

/// Returns the octets written to disk by the running threads of a process with a name that begins with one of
/// `prefixes`.
pub(crate) fn written_by_threads(pid: u32, prefixes: &[&str]) -> u64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let written = |thread: fs::DirEntry| {
        let read = |file| fs::read_to_string(thread.path().join(file)).unwrap_or_default();
        let name = read("comm");
        prefixes
            .iter()
            .any(|prefix| name.starts_with(prefix))
            .then(|| number_after(&read("io"), "write_bytes:"))
    };
    threads.filter_map(written).sum()
}

/// Memory of processes, in octets.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Memory {
    /// Proportional set size: each page is divided by the number of processes that share it.
    pub(crate) proportional: u64,
    /// Resident set size: a shared page counts once for each process.
    pub(crate) resident: u64,
}

/// Returns the memory of the process trees.
pub(crate) fn memory(roots: &[u32]) -> Memory {
    let mut memory = Memory::default();
    for pid in tree(roots) {
        let rollup = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).unwrap_or_default();
        memory.proportional += number_after(&rollup, "Pss:") * 1024;
        memory.resident += number_after(&rollup, "Rss:") * 1024;
    }
    memory
}

/// Returns the number after a label at the start of a line; 0 if there is none.
fn number_after(text: &str, label: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(label));
    line.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or(0)
}
