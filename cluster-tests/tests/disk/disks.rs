//! Shared by the tests on faulty disks: mounts the disks, finds the crash writer, and distributes the work.

use std::path::Path;
use std::sync::Mutex;

use sterna_cluster_tests::faulty_disk::Disk;

/// Number of disks in use at the same time. With several disks, one program can work while another waits for
/// its disk. The number is also enough for a cluster of three nodes with one disk each.
const DISKS: usize = 3;

/// Returns the path of the crash writer, the program that the tests run on the faulty disks.
pub(crate) fn victim() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_power-loss-victim"))
}

/// Mounts the disks.
pub(crate) fn disks() -> Vec<Disk> {
    (0..DISKS).map(|_| Disk::mount().expect("a faulty disk")).collect()
}

/// Runs `work` for each number, several at a time, each on its own disk.
pub(crate) fn on_each(
    disks: &[Disk],
    numbers: impl Iterator<Item = u64> + Send,
    work: impl Fn(&Disk, u64) + Sync,
) {
    let numbers = &Mutex::new(numbers);
    let work = &work;
    std::thread::scope(|scope| {
        for disk in disks {
            scope.spawn(move || {
                loop {
                    let next = numbers.lock().expect("not poisoned").next();
                    let Some(number) = next else { return };
                    work(disk, number);
                }
            });
        }
    });
}

/// Returns `count` numbers spread evenly from 1 to `last`. If `only` is set, returns just that number.
pub(crate) fn spread(count: u64, last: u64, only: Option<u64>) -> Vec<u64> {
    let count = count.clamp(1, last.max(1));
    only.map_or_else(|| (0..count).map(|number| 1 + number * last / count).collect(), |only| vec![only])
}
