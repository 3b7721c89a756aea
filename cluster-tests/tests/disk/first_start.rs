//! Interrupts the first start of a server at various points. The next start must always succeed. Folders,
//! keys, the self-signed certificate and the stores are created completely or not at all.
//!
//! `STERNA_START_CUTS` sets the number of interruption points. The points are spread over all disk actions of
//! the first start; if the number is large enough, every action is tried. `STERNA_START_CUT_AT` selects a
//! single point.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use sterna_cluster_tests::faulty_disk::{Disk, DiskFaults};
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::test_env::{print_uncaptured, setting};
use sterna_cluster_tests::{binary, needs, require};

use super::disks::{disks, spread};

/// Number of interruption points in CI.
const CUTS: u64 = 12;

/// A server without users: only the admin API listens, and the server creates its own certificate.
struct Server<'a> {
    disk: &'a Disk,
    folder: tempfile::TempDir,
    port: u16,
}

impl<'a> Server<'a> {
    fn new(disk: &'a Disk) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let port = free_port();
        let nowhere =
            |keys: &[&str]| keys.iter().map(|key| format!("{key} = []\n")).collect::<Vec<_>>().concat();
        let text = [
            format!("[server]\nhost_name = \"mx.example.test\"\ndata = {:?}\n", disk.path().join("data")),
            format!("[smtp]\n{}", nowhere(&["mx", "submission", "submissions"])),
            format!("[imap]\n{}[pop3]\n{}", nowhere(&["imap", "imaps"]), nowhere(&["pop3", "pop3s"])),
            "[managesieve]\nlisten = []\n[backup]\nstore = \"none\"\n".to_owned(),
            format!("[http]\nlisten = [\"127.0.0.1:{port}\"]\n"),
        ];
        fs::write(folder.path().join("sterna.toml"), text.concat()).expect("a writable folder");
        Self { disk, folder, port }
    }

    fn file(&self, name: &str) -> std::path::PathBuf {
        self.folder.path().join(name)
    }

    /// Runs the server until it listens, and then stops it. Also returns if the server exits by itself.
    fn run(&self, plan: DiskFaults) -> ExitStatus {
        let log = fs::File::create(self.file("log")).expect("a log");
        let start = |_: &Path| {
            let mut command = Command::new(binary::sterna());
            command.args(["serve", "--config"]).arg(self.file("sterna.toml"));
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()
        };
        let mut child = self.disk.start(plan, start).expect("the binary runs");
        let mut is_told = false;
        wait_for("the server to exit", || {
            if !is_told && TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).is_ok() {
                kill_process(Pid::from_child(&child), Signal::TERM).expect("a child");
                is_told = true;
            }
            child.try_wait().expect("a child")
        })
    }

    /// Interrupts a first start at disk action number `at`, then checks that the next start succeeds. If `at`
    /// is a multiple of three, the server is killed without a power loss. Otherwise the power is cut too.
    /// Returns false if the first start finished before that action.
    fn start_twice(&self, at: u64) -> bool {
        self.disk.format();
        self.run(DiskFaults { cut_at: Some(at), seed: at, ..DiskFaults::default() });
        let is_cut = self.disk.is_cut();
        if at.is_multiple_of(3) {
            self.disk.keep_power()
        } else {
            self.disk.lose_power()
        }
        let status = self.run(DiskFaults::default());
        let log = fs::read_to_string(self.file("log")).unwrap_or_default();
        assert!(status.success(), "STERNA_START_CUT_AT={at}: {status}\n{log}");
        self.disk.keep_power();
        is_cut
    }
}

#[test]
fn interrupted_first_start_succeeds_when_repeated() {
    require!(needs::fuse());
    let disks = disks();
    let disk = &disks[0];
    let server = Server::new(disk);
    let status = server.run(DiskFaults::default());
    assert!(status.success(), "{status}: {:?}", fs::read_to_string(server.file("log")));
    let actions = disk.actions();
    disk.keep_power();
    let points =
        spread(setting("STERNA_START_CUTS").unwrap_or(CUTS), actions, setting("STERNA_START_CUT_AT"));
    let count = points.len();
    let cut = points.into_iter().filter(|at| server.start_twice(*at)).count();
    print_uncaptured(&format!(
        "tried {count} of {actions} interruption points, {cut} starts were interrupted"
    ));
    assert!(cut > 0, "no start was interrupted");
}
