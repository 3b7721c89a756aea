//! The cache that all layers use. `moka` takes much machine code for each pair of key and value types, so
//! `table` uses it once, with erased types, and `typed` restores the types.

mod table;
#[cfg(test)]
mod tests;
mod typed;

pub use typed::{Cache, CacheBuilder};
