//! Free ports and addresses on loopback, and waiting for a condition.

use std::env;
use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Default timeout. It is long because CI machines are slow and shared.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The tests' ports are below those of `sterna demo` and the ephemeral range, so that no demo and no client takes one
/// before the server binds it.
const FIRST_PORT: u16 = 12_000;
const BLOCKS: u16 = 130;
const BLOCK_PORTS: u16 = 100;
/// The ports that [`free_port`] chooses from.
pub const TEST_PORTS: Range<u16> = FIRST_PORT..FIRST_PORT + BLOCKS * BLOCK_PORTS;

/// Returns a TCP port that is free on loopback. No other test process gets it while this one runs, and this one
/// gets it again only after thousands of others.
pub fn free_port() -> u16 {
    static PORTS: Mutex<Ports> = Mutex::new(Ports::new());
    let mut ports = PORTS.lock();
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    (0..BLOCKS * BLOCK_PORTS).map(|_| ports.take()).find(is_free).expect("a free port on loopback")
}

/// The blocks of ports that a process has claimed, each by a lock on a file. A port that is merely unbound may
/// belong to another test, whose server has not started yet or has been killed.
struct Ports {
    blocks: Vec<(u16, File)>,
    taken: usize,
}

impl Ports {
    const fn new() -> Self {
        Self { blocks: Vec::new(), taken: 0 }
    }

    fn take(&mut self) -> u16 {
        let block_ports = usize::from(BLOCK_PORTS);
        if self.taken == self.blocks.len() * block_ports {
            // `cargo test` runs all tests in one process, which must leave blocks to others.
            let block = if self.blocks.len() < usize::from(BLOCKS / 2) { claim_block() } else { None };
            match block {
                Some(block) => self.blocks.push(block),
                None => self.taken = 0,
            }
        }
        let (block, _) = self.blocks.get(self.taken / block_ports).expect("a free block of ports");
        let port = FIRST_PORT + block * BLOCK_PORTS + (self.taken % block_ports) as u16;
        self.taken += 1;
        port
    }
}

fn lock_folder() -> PathBuf {
    env::temp_dir().join(format!("sterna-test-ports-{}", rustix::process::getuid().as_raw()))
}

/// Returns the number of an unclaimed block, and the file that holds its lock.
fn claim_block() -> Option<(u16, File)> {
    let folder = lock_folder();
    fs::create_dir_all(&folder).expect("a writable folder");
    // Beginning at random leaves time between two uses of a block.
    let first = rand::random_range(0..BLOCKS);
    (first..BLOCKS).chain(0..first).find_map(|block| {
        let file = File::create(folder.join(block.to_string())).expect("a writable folder");
        file.try_lock().is_ok().then_some((block, file))
    })
}

/// Returns a loopback address for a server that needs a well-known port. No address is returned twice in a
/// process.
pub fn loopback_address() -> Ipv4Addr {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let [high, low] = NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let pid = std::process::id();
    Ipv4Addr::new(127, 64 + (pid % 128) as u8, (pid / 128 % 250) as u8 ^ high, low.wrapping_add(2))
}

/// Waits until `condition` returns a value; panics with `what` after [`TIMEOUT`].
pub fn wait_for<T>(what: &str, condition: impl FnMut() -> Option<T>) -> T {
    wait_within(TIMEOUT, what, condition)
}

/// As [`wait_for`] with another timeout, for work that takes longer with more data.
pub fn wait_within<T>(timeout: Duration, what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        let asked = Instant::now();
        if let Some(value) = condition() {
            return value;
        }
        assert!(begin.elapsed() < timeout, "timed out waiting for {what}");
        // Checking a condition is often expensive, because many checks start a program. Poll less often the
        // longer the wait lasts, to leave CPU time to other tests.
        let pause = (asked.elapsed() * 5).min(begin.elapsed() / 4);
        std::thread::park_timeout(pause.clamp(Duration::from_millis(20), Duration::from_secs(1)));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn owners_of_ports_share_none() {
        // A lock belongs to an open file, so these two exclude each other as two processes do.
        let mut owners = [Ports::new(), Ports::new()];
        let count = usize::from(3 * BLOCK_PORTS);
        let ports: BTreeSet<u16> = (0..count).map(|number| owners[number % 2].take()).collect();
        assert_eq!(ports.len(), count);
        assert!(owners[0].blocks.iter().all(|(block, _)| {
            let path = lock_folder().join(block.to_string());
            File::open(path).expect("a lock file").try_lock().is_err()
        }));
    }
}
