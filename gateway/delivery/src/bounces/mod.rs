//! Reads bounces and refusals as other servers write them, so that mailing lists count only those that show a
//! dead address. `notice` finds the server's own words in a message, and `cause` interprets them.

mod cause;
mod notice;
#[cfg(test)]
mod tests;

pub(crate) use cause::is_dead_address;
pub(crate) use notice::is_daemon;
pub use notice::{Notice, read};
