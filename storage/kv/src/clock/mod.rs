//! The store clock: each database has one stored timestamp that decides when its data expires. It is
//! independent of the nodes' wall clocks (`docs/develop/decisions.md#store-clock`).

pub(super) mod reading;

pub use reading::Clock;

#[cfg(test)]
mod tests;
