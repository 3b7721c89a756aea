//! Keeps reads that wait for the disk from blocking the other tasks of an async worker.
//!
//! `lsm_tree` cannot be asked whether a read will find its blocks in memory, and handing the worker's tasks
//! to another thread costs more than a cached read. So each wait for the disk pays for a number of
//! hand-offs. While the tables are in memory there are none; while waits are frequent, every read has one.

use std::fs::File;
use std::io::Read;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::runtime::{Handle, RuntimeFlavor};

/// A read that takes longer may have waited for the disk.
const SLOW_READ: Duration = Duration::from_micros(400);
/// The wait that pays for one hand-off, in microseconds.
const HAND_OFF_MICROS: u64 = 25;
/// Maximum number of reads with a hand-off after the last wait.
const HAND_OFFS_MAX: u64 = 4_096;

/// The recent waits of a store's reads.
#[derive(Default)]
pub(super) struct DiskWaits {
    // Number of coming reads that get a hand-off.
    hand_offs: AtomicU64,
    // What `disk_read_octets` returned after the last slow read.
    read_octets: AtomicU64,
}

impl DiskWaits {
    /// Calls `read`. If it is likely to wait, another thread first takes over this worker's other tasks.
    pub(super) fn read<T>(&self, read: impl FnOnce() -> T) -> T {
        let timed = || {
            let started = Instant::now();
            let result = read();
            let duration = started.elapsed();
            if duration > SLOW_READ {
                self.note_slow_read(duration, disk_read_octets());
            }
            result
        };
        if self.take_hand_off() { tokio::task::block_in_place(timed) } else { timed() }
    }

    fn take_hand_off(&self) -> bool {
        let has_workers = |runtime: Handle| runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
        self.hand_offs.load(Ordering::Relaxed) > 0
            && Handle::try_current().is_ok_and(has_workers)
            && self
                .hand_offs
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
                .is_ok()
    }

    fn note_slow_read(&self, duration: Duration, read_octets: Option<u64>) {
        // Without a read from the disk, the processor was busy, and hand-offs would only add to its load.
        if read_octets.is_some_and(|octets| self.read_octets.swap(octets, Ordering::Relaxed) == octets) {
            return;
        }
        let paid = duration.as_micros() as u64 / HAND_OFF_MICROS;
        let left = self.hand_offs.load(Ordering::Relaxed);
        self.hand_offs.store((left + paid).min(HAND_OFFS_MAX), Ordering::Relaxed);
    }
}

/// Returns how many octets this process has read from disks, if the system reveals it.
fn disk_read_octets() -> Option<u64> {
    let mut buffer = [0; 256];
    let length = File::open("/proc/self/io").ok()?.read(&mut buffer).ok()?;
    let text = std::str::from_utf8(&buffer[..length]).ok()?;
    text.lines().find_map(|line| line.strip_prefix("read_bytes: "))?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT: Duration = Duration::from_millis(1);

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn only_disk_waits_pay_for_hand_offs() {
        let waits = DiskWaits::default();
        let hand_offs = || (0..2 * HAND_OFFS_MAX).filter(|_| waits.take_hand_off()).count() as u64;
        assert_eq!(hand_offs(), 0);
        waits.note_slow_read(WAIT, Some(4096));
        assert_eq!(hand_offs(), 1_000 / HAND_OFF_MICROS);
        waits.note_slow_read(WAIT, Some(4096));
        assert_eq!(hand_offs(), 0);
        waits.note_slow_read(Duration::from_secs(60), None);
        assert_eq!(hand_offs(), HAND_OFFS_MAX);
    }

    /// The read ends only after another task has run, and the runtime has one worker.
    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_a_read_waits() {
        let reader = tokio::spawn(async {
            let waits = DiskWaits::default();
            waits.note_slow_read(WAIT, None);
            let (sender, receiver) = std::sync::mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            waits.read(|| receiver.recv_timeout(Duration::from_secs(60)))
        });
        assert_eq!(reader.await.expect("ends"), Ok(()));
    }

    #[tokio::test]
    async fn runtime_without_workers_reads_in_place() {
        let waits = DiskWaits::default();
        waits.note_slow_read(WAIT, None);
        assert_eq!(waits.read(|| 7), 7);
    }
}
