//! POP3 session as a state machine (RFC 1939 §3), without I/O or a clock.

mod state;
mod step;

pub use state::Session;
pub(crate) use state::State;
pub(crate) use step::ListingKind;
pub use step::{Listing, Retrieval, Step};
pub use sterna_node_driver::{ConnectionInfo, LoginRefusal};
