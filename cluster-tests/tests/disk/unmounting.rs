//! A test with faulty disks must end while other tests or pods run beside it.

use std::io::Read as _;
use std::process::{Command, Stdio};
use std::thread;

use sterna_cluster_tests::faulty_disk::Disk;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::{needs, require};

#[test]
fn disk_is_removed_while_another_namespace_has_it() {
    require!(needs::fuse(), needs::tmpfs());
    let disk = Disk::mount().expect("a faulty disk");
    let folder = disk.path().to_owned();
    // The namespace lasts until the input is closed.
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", "echo && exec cat"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut holder = command.spawn().expect("starts");
    holder.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("the namespace exists");
    let dropping = thread::spawn(move || drop(disk));
    wait_for("the disk to be dropped", || dropping.is_finished().then_some(()));
    assert!(!folder.exists());
    assert!(holder.wait().expect("ends").success());
}
