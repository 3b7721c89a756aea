//! The measurements, in groups that the option `--rows` selects.

mod append;
mod attack;
mod checks;
mod cluster;
mod cold;
mod config;
mod context;
mod crowd;
pub(crate) mod day;
mod deliver;
mod directory;
mod disk;
mod features;
mod fetch;
mod fill;
mod folder;
mod groups;
mod growth;
mod idle;
mod memory;
mod million;
mod outgoing;
mod queue;
mod search;
mod smtp;
mod store;
mod written;

pub(crate) use context::{Bench, BenchContext};
pub(crate) use features::INTERFACES;
pub(crate) use groups::{GROUPS, measure_all};
