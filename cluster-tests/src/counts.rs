//! Counts the packets between nodes and their syncs, from outside, for any release and without privileges.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::programs;
use crate::server::TestServer;

/// A library that counts the syncs of a process in the file `FOLDER/PID`. Tracing would slow the process down.
const SYNC_LIBRARY: &str = r#"
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static unsigned long long *count;

__attribute__((constructor)) static void map_count(void) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%d", FOLDER, getpid());
    int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0 || ftruncate(file, sizeof *count) != 0) _exit(99);
    count = mmap(NULL, sizeof *count, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (count == MAP_FAILED) _exit(99);
    close(file);
}

static int counted(long call, int file) {
    __atomic_fetch_add(count, 1, __ATOMIC_RELAXED);
    return syscall(call, file);
}

int fsync(int file) { return counted(SYS_fsync, file); }
int fdatasync(int file) { return counted(SYS_fdatasync, file); }
"#;

/// Returns how many TCP segments with data the open connections between these nodes have carried. Needs `ss`.
pub fn packets<'a>(nodes: impl IntoIterator<Item = &'a TestServer>) -> u64 {
    let ports = nodes.into_iter().filter_map(cluster_port);
    let filters: Vec<_> = ports.map(|port| format!("sport = :{port} or dport = :{port}")).collect();
    if filters.is_empty() {
        return 0;
    }
    let output =
        Command::new("ss").args(["-tinH", "state", "established"]).arg(filters.join(" or ")).output();
    let output = output.expect("ss runs (Debian: iproute2)");
    assert!(output.status.success(), "ss: {}", output.stderr.escape_ascii());
    let sent = |field: &str| field.strip_prefix("data_segs_out:")?.parse::<u64>().ok();
    String::from_utf8_lossy(&output.stdout).split_whitespace().filter_map(sent).sum()
}

fn cluster_port(node: &TestServer) -> Option<u16> {
    let text = fs::read_to_string(node.configuration()).expect("a configuration");
    let address = text.lines().find_map(|line| line.strip_prefix("address = \"")?.strip_suffix('"'))?;
    address.rsplit(':').next()?.parse().ok()
}

/// Counts the calls of `fsync` and `fdatasync`.
#[derive(Debug)]
pub struct SyncCounter {
    folder: TempDir,
    library: &'static str,
}

impl SyncCounter {
    /// Compiles the library that counts. Needs `cc`.
    pub fn compile() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let library: &'static str = folder.path().join("syncs.so").display().to_string().leak();
        let mut command = Command::new("cc");
        command.arg(format!("-DFOLDER={:?}", folder.path()));
        command.args(["-shared", "-fPIC", "-O2", "-o", library, "-x", "c", "-"]);
        programs::run_with(&mut command, SYNC_LIBRARY.as_bytes()).succeeded();
        Self { folder, library }
    }

    /// Counts the syncs of this node from its next start on.
    pub fn watch(&self, node: &mut TestServer) {
        node.preload(self.library);
    }

    /// Returns the number of syncs of these nodes since they started.
    pub fn total<'a>(&self, nodes: impl IntoIterator<Item = &'a TestServer>) -> u64 {
        let count = |node: &TestServer| {
            let octets = fs::read(self.folder.path().join(node.pid().to_string())).expect("a watched node");
            u64::from_ne_bytes(octets.try_into().expect("eight octets"))
        };
        nodes.into_iter().map(count).sum()
    }
}
