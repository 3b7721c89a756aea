//! Hosts with addresses of their own on this machine, and the network between them.
//!
//! Reading order: `host` (a network namespace, in which threads and programs run), `router` (moves packets
//! between the hosts, and delays or drops them).

mod host;
mod router;

pub use host::Host;
pub use router::{Link, Router};
