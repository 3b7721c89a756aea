//! POP3 session as a state machine (RFC 1939 §3), without I/O or a clock.

mod state;
mod step;

pub use state::POP3_FAILED_LOGINS;
pub(crate) use state::State;
pub use state::{ConnectionInfo, Session};
pub(crate) use step::ListingKind;
pub use step::{Listing, LoginRefusal, Retrieval, Step};
