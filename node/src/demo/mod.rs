//! `sterna demo`: starts a single server or a three-node cluster on loopback, with its own certificate and
//! two accounts. The demo sends a message, fills in a company, then keeps the servers running so that the user can try them.
//!
//! Reading order: `run` starts `single` or `cluster`; the other modules are helpers for `single` and
//! `cluster`. `sterna probe` uses the demo's mail client.

mod certificates;
mod client;
#[cfg(feature = "demo-cluster")]
mod cluster;
mod company;
mod environment;
mod instructions;
mod keyboard;
mod mail;
pub mod probe;
pub mod run;
#[cfg(feature = "demo-cluster")]
mod s3;
mod server;
mod single;
mod terminal;

pub use probe::{ProbeArguments, probe};
pub use run::{Arguments, run};
