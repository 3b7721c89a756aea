//! Free ports and addresses on loopback, and waiting for a condition.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

/// Default timeout. It is long because CI machines are slow and shared.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns a TCP port that is free on loopback. No port is returned twice in a process. Ports are below the
/// ephemeral range, so that no client takes one before the server binds it.
pub fn free_port() -> u16 {
    const FIRST: u16 = 12_000;
    const COUNT: u16 = 20_000;
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let seed = (std::process::id() % u32::from(COUNT)) as u16;
    for _ in 0..COUNT {
        let step = NEXT.fetch_add(1, Ordering::Relaxed);
        let port = FIRST + (u32::from(seed) * 31 % u32::from(COUNT)) as u16 / 2 + step % (COUNT / 2);
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return port;
        }
    }
    panic!("no free port on loopback");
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
