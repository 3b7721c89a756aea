//! Metrics of the process and its build, under the names that Prometheus' client libraries use.

use std::fs;

use metrics::{describe_gauge, gauge};
use sterna_storage_types::Timestamp;

/// Describes the metrics, and sets those that never change.
pub(super) fn describe() {
    describe_gauge!("sterna_build_info", "1, with the version of the program");
    describe_gauge!("process_resident_memory_bytes", "Resident memory size in bytes");
    describe_gauge!("process_open_fds", "Number of open file descriptors");
    describe_gauge!("process_start_time_seconds", "Start time of the process since 1970 in seconds");
    gauge!("sterna_build_info", "version" => env!("CARGO_PKG_VERSION")).set(1);
    gauge!("process_start_time_seconds").set(Timestamp::now().as_secs() as f64);
}

/// Reads the current values from the system.
pub(super) fn measure() {
    if let Some(octets) = resident_octets() {
        gauge!("process_resident_memory_bytes").set(octets);
    }
    if let Ok(files) = fs::read_dir("/proc/self/fd") {
        gauge!("process_open_fds").set(files.count() as f64);
    }
}

fn resident_octets() -> Option<f64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    kib.trim().strip_suffix("kB")?.trim().parse::<f64>().ok().map(|kib| kib * 1024.0)
}
