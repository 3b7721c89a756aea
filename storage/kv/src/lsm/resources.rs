//! How much memory and how many file descriptors a tree may use on a machine.

use rustix::process::{Resource, getrlimit};

/// Number of tables that a tree may keep open under any limit of open files.
pub const OPEN_TABLES_MIN: usize = 256;
/// Number of open tables that suffices for a terabyte.
const OPEN_TABLES_MAX: usize = 16_384;
/// A tree may use this part of the process's file descriptors.
const OPEN_FILES_DIVISOR: u64 = 64;
/// The cache of blocks may take this part of the memory. The operating system caches the compressed tables.
const CACHED_MEMORY_DIVISOR: u64 = 16;
/// A memtable may take this part of the memory. Under load, about three exist at once.
const MEMTABLE_MEMORY_DIVISOR: u64 = 24;
/// A larger memtable would not fill, because the growth of the log also rotates it.
const MEMTABLE_OCTETS_MAX: u64 = 64 << 20;

/// Returns how many tables a tree may keep open under the process's current limit of open files.
pub fn open_tables() -> usize {
    open_tables_within(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

fn open_tables_within(open_files: u64) -> usize {
    usize::try_from(open_files / OPEN_FILES_DIVISOR)
        .unwrap_or(usize::MAX)
        .clamp(OPEN_TABLES_MIN, OPEN_TABLES_MAX)
}

/// Returns the size of the cache of blocks for a process that may use this much memory.
pub fn cache_octets(memory_octets: u64) -> u64 {
    memory_octets / CACHED_MEMORY_DIVISOR
}

/// Returns the size to which memtables may grow in a process that may use this much memory.
pub fn max_memtable_octets(memory_octets: u64) -> u64 {
    (memory_octets / MEMTABLE_MEMORY_DIVISOR).min(MEMTABLE_OCTETS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_follow_the_machine() {
        assert_eq!([1_024, 524_288, u64::MAX].map(open_tables_within), [256, 8_192, 16_384]);
        assert_eq!([768 << 20, 64 << 30].map(max_memtable_octets), [32 << 20, 64 << 20]);
        assert_eq!(cache_octets(1 << 30), 64 << 20);
    }
}
