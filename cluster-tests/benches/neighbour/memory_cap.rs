//! A memory cap that needs no privileges: it kills a server that exceeds it, as a container's limit does.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use sterna_cluster_tests::process::Process;

const INTERVAL: Duration = Duration::from_millis(50);

/// Watches the server until the case is over. Returns the peak of its resident memory, together with that of
/// its child processes.
pub(crate) fn enforce(server: Process, cap_octets: u64, is_over: &AtomicBool) -> u64 {
    server.reset_peak().expect("a running server");
    let mut peak = 0;
    loop {
        let is_last = is_over.load(Ordering::Relaxed);
        let all = server.children().into_iter().chain([server]).filter_map(|one| one.status("VmRSS:"));
        peak = peak.max(all.sum()).max(server.status("VmHWM:").unwrap_or(0));
        if peak > cap_octets {
            let pid = i32::try_from(server.0).ok().and_then(Pid::from_raw).expect("a process id");
            // The server may have ended already.
            let _ = kill_process(pid, Signal::KILL);
            return peak;
        }
        if is_last {
            return peak;
        }
        std::thread::park_timeout(INTERVAL);
    }
}
