//! The clocks of the process. They jump to the simulator's time at each turn. Within a turn, each system call and each
//! reading advances them a little, so that a loop that waits for a time ends.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

const READING_NS: u64 = 50;

static MONOTONIC_NS: AtomicU64 = AtomicU64::new(0);
static WALL_OFFSET_NS: AtomicU64 = AtomicU64::new(0);
/// Sum of all advances within turns, which stands for the processor time of each thread.
static BUSY_NS: AtomicU64 = AtomicU64::new(0);

/// Returns the monotonic clock, without advancing it.
pub(crate) fn now() -> u64 {
    MONOTONIC_NS.load(Relaxed)
}

/// Returns whether the process has had a turn.
pub(crate) fn is_set() -> bool {
    now() != 0
}

pub(crate) fn set(monotonic_ns: u64, wall_offset_ns: u64) {
    set_at_least(monotonic_ns);
    WALL_OFFSET_NS.store(wall_offset_ns, Relaxed);
}

pub(crate) fn set_at_least(monotonic_ns: u64) {
    MONOTONIC_NS.store(now().max(monotonic_ns), Relaxed);
}

pub(crate) fn advance(nanoseconds: u64) {
    MONOTONIC_NS.store(now() + nanoseconds, Relaxed);
    BUSY_NS.store(BUSY_NS.load(Relaxed) + nanoseconds, Relaxed);
}

/// Reads a clock for the program, in nanoseconds.
pub(crate) fn read(clock: libc::clockid_t) -> u64 {
    advance(READING_NS);
    match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => now() + WALL_OFFSET_NS.load(Relaxed),
        libc::CLOCK_THREAD_CPUTIME_ID | libc::CLOCK_PROCESS_CPUTIME_ID => BUSY_NS.load(Relaxed),
        _ => now(),
    }
}

/// Reads the time stamp counter, which runs at 1 GHz. Its steps are irregular, though equal in each run: with its
/// default settings, AWS-LC takes entropy from them, and aborts if it finds none.
pub(crate) fn read_counter() -> u64 {
    let time = read(libc::CLOCK_MONOTONIC);
    time + BuildHasherDefault::<DefaultHasher>::new().hash_one(time) % READING_NS
}

/// Reads a clock as a `timespec`.
pub(crate) fn read_parts(clock: libc::clockid_t) -> [u64; 2] {
    let time = read(clock);
    [time / 1_000_000_000, time % 1_000_000_000]
}

/// Converts a time on the wall clock to the monotonic clock.
pub(crate) fn from_wall(wall_ns: u64) -> u64 {
    wall_ns.saturating_sub(WALL_OFFSET_NS.load(Relaxed))
}
