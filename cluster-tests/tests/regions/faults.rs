//! Faults of a single backup node: its disk is full, or its promotion is interrupted.
//!
//! `STERNA_PROMOTION_CUTS` sets the number of interruption points, which are spread over all disk actions of
//! a promotion. `STERNA_PROMOTION_CUT_AT` selects a single point.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};

use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::faulty_disk::{Disk, DiskFaults};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::test_env::{print_uncaptured, setting};
use sterna_cluster_tests::{needs, require};

use super::backup_mx::{found, held, in_region, join};
use super::loss::stated_lag;
use crate::disk::disks::{disks, spread};
use crate::disk::full::{Mount, deliver_until_refused, incompressible};
use crate::support::mail::{self, send_text};

/// Number of interruption points in CI.
const CUTS: u64 = 4;

#[test]
fn full_backup_node_hands_over_held_mail() {
    require!(needs::tmpfs());
    let mount = Mount::new(256);
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let mut primary = node(&in_region("south", &bodies));
    found(&mut primary);
    let data = Some(mount.folder.path().join("data"));
    let mut backup = node(&Options { data, ..in_region("north", &bodies) });
    join(&mut backup, &primary);
    primary.kill();
    let mx = backup.port(Service::Mx);
    wait_for("the backup node to hold mail", || send_text(mx, &address("ann"), "first", "Hello.").ok());

    mount.fill();
    // Long messages quickly use up most of the log's space, and short messages then fill the rest.
    let long = incompressible(200_000);
    let accepted = (0..1_000)
        .take_while(|number| send_text(mx, &address("ann"), &format!("long {number}"), &long).is_ok());
    let accepted = accepted.count() + deliver_until_refused(&backup, 5_000);
    assert!(accepted > 100, "too few messages for more than one hand-over batch: {accepted}");
    let is_mx_open = || TcpStream::connect((Ipv4Addr::LOCALHOST, mx)).is_ok();
    wait_for("port 25 to close", || (!is_mx_open()).then_some(()));
    // The backup node must hand its mail over to the primary while its own disk is still full.
    primary.run();
    let count = accepted + 1;
    wait_for("all mail", || (mail::count(&primary, "ann") >= count).then_some(()));
    mount.empty();
    wait_for("port 25 to open", || is_mx_open().then_some(()));
    wait_for("an empty holding store", || held(&backup).filter(|held| *held == 0));
    assert_eq!(mail::count(&primary, "ann"), count, "each message must arrive exactly once");
}

/// Promotes a copy of a standby's data, on a disk that loses power during the promotion.
struct Promotion<'a> {
    disk: &'a Disk,
    /// One pair of paths for each of three folders: the stopped standby's data folder, and the body folders
    /// of the two regions. Each pair holds the saved original, and the path to which the test copies it.
    originals: [(PathBuf, PathBuf); 3],
    node: TestServer,
}

impl Promotion<'_> {
    fn promote(&self, faults: DiskFaults) -> (ExitStatus, String) {
        let log = self.node.configuration().with_extension("promotion");
        let output = fs::File::create(&log).expect("a writable folder");
        let start = |_: &std::path::Path| {
            let mut command = self.node.command(&["region", "promote", "--accept-loss"]);
            command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()
        };
        let mut child = self.disk.start(faults, start).expect("the binary runs");
        let status = wait_for("the promotion", || child.try_wait().expect("a child"));
        (status, fs::read_to_string(log).unwrap_or_default())
    }

    fn restore(&self) {
        self.disk.format();
        // Copy in a child process, because this process has to serve the disk's FUSE requests.
        for (original, place) in &self.originals {
            run(Command::new("rm").arg("-rf").arg(place)).succeeded();
            run(Command::new("cp").arg("-a").args([original, place])).succeeded();
        }
        run(Command::new("find").arg(self.disk.path()).args(["-exec", "sync", "{}", "+"])).succeeded();
    }

    /// Interrupts the promotion at this point, repeats it, and starts the node. Returns whether the promotion
    /// was interrupted.
    fn interrupt(&mut self, at: u64, before: &[String]) -> bool {
        self.restore();
        self.promote(DiskFaults { cut_at: Some(at), seed: at, ..DiskFaults::default() });
        let is_cut = self.disk.is_cut();
        // Half of the cases simulate a killed process, and the other half a power loss.
        if at.is_multiple_of(2) {
            self.disk.keep_power();
        } else {
            self.disk.lose_power();
        }
        let (status, output) = self.promote(DiskFaults::default());
        assert!(status.success(), "STERNA_PROMOTION_CUT_AT={at}: {status}\n{output}");
        self.disk.keep_power();
        self.node.run();
        assert_eq!(mail::messages(&self.node, "ann"), before, "STERNA_PROMOTION_CUT_AT={at}");
        mail::deliver(&self.node, "ann", "after");
        mail::wait_for_messages(&self.node, "ann", before.len() + 1);
        self.node.kill();
        is_cut
    }
}

#[test]
fn interrupted_promotion_succeeds_when_repeated() {
    require!(needs::fuse());
    let disks = disks();
    let disk = &disks[0];
    let [south_bodies, north_bodies] = [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder"));
    let [south, north] = [&south_bodies, &north_bodies].map(|folder| folder.path().to_owned());
    let mut primary = node(&in_region("south", &south_bodies));
    found(&mut primary);
    let mut options = in_region("north", &south_bodies);
    options.cluster += "standby = true\n";
    options.settings += &format!("[standby]\nbodies = {{ folder = {north:?} }}\n");
    let mut standby = node(&options);
    join(&mut standby, &primary);
    (0..3).for_each(|number| mail::deliver(&primary, "ann", &format!("before {number}")));
    let before = mail::wait_for_messages(&primary, "ann", 3);
    let delivered = std::time::Instant::now();
    wait_for("complete copies", || {
        stated_lag(&standby).filter(|lag| lag.as_secs() + 1 < delivered.elapsed().as_secs())
    });
    primary.kill();
    standby.terminate();
    standby.wait();

    let data = Some(disk.path().join("data"));
    let node = node(&Options { data, ..options });
    let saved = tempfile::tempdir().expect("a temporary folder");
    let originals = [
        (standby.data(), node.data()),
        (saved.path().join("south"), south),
        (saved.path().join("north"), north),
    ];
    for (original, place) in &originals[1..] {
        run(Command::new("cp").arg("-a").args([place, original])).succeeded();
    }
    let mut promotion = Promotion { disk, originals, node };
    promotion.restore();
    let (status, output) = promotion.promote(DiskFaults::default());
    assert!(status.success(), "{status}\n{output}");
    let actions = disk.actions();
    disk.keep_power();
    let points = setting("STERNA_PROMOTION_CUTS").unwrap_or(CUTS);
    let points = spread(points, actions, setting("STERNA_PROMOTION_CUT_AT"));
    let count = points.len();
    let cut = points.into_iter().filter(|at| promotion.interrupt(*at, &before)).count();
    print_uncaptured(&format!("tried {count} of {actions} interruption points, {cut} runs were interrupted"));
    assert!(cut > 0, "nothing was interrupted");
}
