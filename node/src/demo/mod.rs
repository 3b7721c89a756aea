//! `sterna demo`: starts a server on loopback, or a cluster of three, with its own certificate and two
//! accounts, sends a message through it, and keeps it running so that the user can try it. Reading order:
//! `run` starts `single` or `cluster`; the other modules support these two. `sterna probe` uses the demo's
//! mail client.

mod certificates;
mod client;
#[cfg(feature = "demo-cluster")]
mod cluster;
mod environment;
mod instructions;
mod keyboard;
mod mail;
mod probe;
mod run;
#[cfg(feature = "demo-cluster")]
mod s3;
mod server;
mod single;
mod terminal;

pub use probe::{ProbeArguments, probe};
pub use run::{Arguments, run};
