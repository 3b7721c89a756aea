//! The memory with which a queue of bodies reads ahead.

/// Grants memory for reading ahead, for example from a user's budget. What it holds is released when it is dropped.
pub trait ReadMemory: Send + Sync {
    /// Grows or shrinks the grant towards `octets`, without waiting, and returns its new size. The grant may stay
    /// below `octets`, but shrinks only if `octets` is smaller.
    fn resize(&mut self, octets: u64) -> u64;
}

/// This many octets, which the caller has accounted for.
#[derive(Debug, Clone, Copy)]
pub struct FixedMemory(pub u64);

impl ReadMemory for FixedMemory {
    fn resize(&mut self, _: u64) -> u64 {
        self.0
    }
}
